// A pool in a mesh that peers of 0.6 may still join.

import { expect, test } from 'vitest'
import { FIRST_VERSION } from '../mesh/versions.ts'
import { PoolWorker } from '../node/index.ts'
import { nameOf } from '../testnet/in-process/mesh.ts'
import { meshOf } from './actor-stage.ts'
import { WideLedger } from './ledger.ts'

class Echo extends PoolWorker {
  static readonly actorName = 'Ledger'
  work(input: unknown): unknown {
    return input
  }
}

test('[write-by-mesh-version]: before finalization, a job is refused with advice, and leaves no shard', async () => {
  const { mesh, runtimes } = await meshOf(3, { types: [Echo, WideLedger], meshVersion: FIRST_VERSION })
  const { pools, parts } = runtimes.get(nameOf(0))!
  await expect(mesh.await(pools.submit('Ledger', 'a', [1], { workers: 1 }))).rejects.toThrow(
    'mesh upgrade finalize',
  )
  await expect(mesh.await(pools.job('a'))).rejects.toThrow('mesh upgrade finalize')
  expect(await mesh.await(pools.list())).toEqual([])
  expect([...parts.mesh.registry!.shards.values()]).toEqual([])
})
