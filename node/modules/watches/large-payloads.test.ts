// Few watches with many bytes.

import { expect, test } from 'vitest'
import { runtimeMesh } from '../../../testnet/in-process/test-support/runtime-mesh.ts'
import type { Watch } from '../../api/watch.ts'
import { Doc, docs, LARGE, times } from '../../kernel/test-support/docs.ts'

class Watched extends Doc {
  static override readonly options = { methods: { read: { read: true }, total: { read: true } } }
  async total(names: string[]): Promise<number> {
    return (await this.context.states(Watched, names)).length
  }
}

function opened(watch: Watch<unknown>): Watch<unknown> {
  watch.subscribe(() => {})
  return watch
}

test('[largest-watch-ends]: also if it grows later, and a small one always finds room', async () => {
  const { mesh, doc, outcomes } = await docs(runtimeMesh(), Watched, { watchBytes: 3.05 * LARGE })
  const watches = times(5, (n) => opened(doc(0).watch.read(n)))
  const living = async () =>
    (await outcomes(watches.map((watch) => watch.fresh()))).filter((its) => its === 'ok').length
  expect(await living()).toBe(5)
  await mesh.await(Promise.all([doc(0).fill(LARGE), doc(1).fill(LARGE / 10), doc(2).fill(2 * LARGE)]))
  expect(await living()).toBe(3)
  expect(await outcomes([opened(doc(1).watch.read()).fresh()])).toEqual(['ok'])
  expect(await living()).toBe(2)
  expect(await outcomes([opened(doc(2).watch.read()).fresh()])).toEqual(['OVERLOADED'])
  await mesh.await(doc(0).fill(1))
  await mesh.clock.run(1000)
  expect(await outcomes([opened(doc(2).watch.read()).fresh()])).toEqual(['ok'])
})

test('[largest-watch-ends]: a live query counts with its inputs, and a shared input counts once', async () => {
  const { mesh, doc, outcomes } = await docs(runtimeMesh(), Watched, { watchBytes: 3.5 * LARGE })
  await mesh.await(Promise.all(times(5, (n) => doc(n).fill(LARGE))))
  expect(await outcomes([opened(doc(11).watch.total(times(5, String))).fresh()])).toEqual(['OVERLOADED'])
  const sharing = times(6, (n) => opened(doc(5 + n).watch.total(times(3, String))))
  for (let round = 0; round < 2; round++) {
    for (const watch of sharing) expect(await outcomes([watch.fresh()])).toEqual(['ok'])
    await mesh.clock.run(5000)
  }
})
