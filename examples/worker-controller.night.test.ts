// The controller and its workers on a test mesh, with faults all through a training.

import { everyCrash } from 'actor-mesh/test'
import { expect, test } from 'vitest'
import { Controller, Worker } from './worker-controller.ts'

/** A training has about a hundred records, and each run computes for a second. So only some records get their faults. */
const RECORDS = [1, 2, 20, 46, 47]

test('two rounds give the same weights through crashes and deployments', async () => {
  const only = (crash: string) => RECORDS.some((n) => [`after ${n}`, `deployment ${n}`].includes(crash))
  let expected: Float64Array | undefined
  await everyCrash({ actors: { Controller, Worker }, only }, async (mesh) => {
    const weights = await mesh.actor(Controller, 'run').train(2)
    expected ??= weights
    expect(weights).toEqual(expected)
  })
})
