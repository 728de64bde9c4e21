// A peer without a majority waits no longer for a backup than for a call, and gives only advice that its caller can follow.

import { expect, test } from 'vitest'
import { runtimeMesh } from '../../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../../../api/actor.ts'

class Counter extends Actor {}

test('a backup and the list of pools fail after half a minute', async () => {
  const mesh = runtimeMesh()
  for (const name of 'abc') await mesh.add(name, [Counter])
  await mesh.clock.run(10_000)
  mesh.crash('b')
  mesh.crash('c')
  const { past, pools } = mesh.node('a').runtime
  const errors: Error[] = []
  for (const work of [past.backups.send(async () => {}, {}), pools.list()])
    work.catch((error) => errors.push(error))
  await mesh.clock.run(35_000)
  expect(errors).toMatchObject([{ code: 'MESH_UNAVAILABLE' }, { code: 'MESH_UNAVAILABLE' }])
  expect(errors.join()).not.toContain('allowPartial')
})
