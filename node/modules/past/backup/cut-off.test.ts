// A peer without a majority waits no longer for a backup than for a call, and gives only advice that its caller can follow.

import { expect, test } from 'vitest'
import { runtimeMesh } from '../../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../../../api/actor.ts'

class Counter extends Actor {
  count(): void {}
}

test('a backup, the list of pools and a first call fail after half a minute', async () => {
  const mesh = runtimeMesh()
  for (const name of 'abc') await mesh.add(name, [Counter])
  await mesh.clock.run(10_000)
  mesh.crash('b')
  mesh.crash('c')
  const { past, pools } = mesh.node('a').runtime
  await mesh.clock.run(5000)
  const call = mesh.node('a').runtime.ref(Counter, 'new').count()
  const errors: Error[] = []
  for (const work of [past.backups.send(async () => {}, {}), pools.list(), call])
    work.catch((error) => errors.push(error))
  await mesh.clock.run(35_000)
  expect(errors.map(String)).toEqual(Array(3).fill(expect.stringContaining('"mesh status"')))
  expect(errors.join()).not.toContain('allowPartial')
})
