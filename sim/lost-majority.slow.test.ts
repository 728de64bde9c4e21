import { expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import { Actor } from '../node/api/actor.ts'
import { Runtime } from '../node/runtime.ts'
import { SimMesh } from '../testnet/in-process/mesh.ts'
import { Invariants } from './invariants.ts'

class Counter extends Actor<{ count: number }> {
  override state = { count: 0 }
  increment(): number {
    this.state.count += 1
    return this.state.count
  }
}

const losses = [
  [
    'a journal that loses its majority is left behind: its host goes on in a fresh one, and may die then',
    false,
  ],
  ['a journal whose replicas come back with empty disks is left behind: what its host has is not lost', true],
] as const
test.each(losses)('%s', async (_title, comeBack) => {
  const runtimes = new Map<PeerId, Runtime>()
  const mesh: SimMesh = new SimMesh({
    seed: 11,
    capabilities: (id) => runtimes.get(id)!.capabilities,
    onStart: (peer) => {
      invariants.watch(peer)
      const { id, driver, store, clock } = peer
      runtimes.set(id, new Runtime({ mesh: driver, store, clock, types: [Counter] }))
    },
  })
  const invariants = new Invariants(mesh)
  const ids = Array.from({ length: 6 }, (_, index) => mesh.name(index))
  for (const [index, id] of ids.entries()) await mesh.start(id, index === 0)
  await mesh.until('everybody is admitted', () =>
    [...mesh.peers.values()].every(({ driver }) => driver.admitted),
  )
  await mesh.clock.run(6000)
  const call = (from: PeerId) =>
    runtimes.get(from)!.call('Counter', 'a', 'increment', [], { timeoutMs: 60_000 })
  expect(await mesh.await(call(ids[0]!))).toBe(1)
  const registry = () => mesh.peers.get(ids[0]!)!.driver.registry!
  const actor = [...registry().shards.values()][0]!
  const journal = [...registry().journals.values()].find(({ boot }) => boot === actor.owner)!
  const host = journal.replicas.find(({ peer }) => actor.owner!.startsWith(peer))!.peer
  const replicas = journal.replicas.map(({ peer }) => peer).filter((peer) => peer !== host)
  expect(replicas).toHaveLength(2)
  const survivor = ids.find((id) => id !== host && !replicas.includes(id))!
  for (const replica of replicas) {
    invariants.remember(mesh.disks.get(replica)!)
    if (comeBack) mesh.wipe(replica)
    else mesh.kill(replica)
  }
  if (comeBack) for (const replica of replicas) await mesh.start(replica)
  expect(await mesh.await(call(survivor), 90_000)).toBe(2)
  await mesh.until('the journal without a majority is closed', () => {
    const state = mesh.peers.get(survivor)!.driver.registry!
    return state.journals.get(journal.key)?.status.kind !== 'open'
  })
  await mesh.clock.run(5000)
  mesh.kill(host)
  expect(await mesh.await(call(survivor), 90_000)).toBe(3)
  expect([...invariants.broken, ...mesh.failures]).toEqual([])
})
