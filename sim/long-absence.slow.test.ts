// A peer returns with its disk after more terms than a pointer names (docs/adr/0009).

import { expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import { NAMED_ANCESTORS } from '../mesh/lineage.ts'
import { defaultMembershipSettings } from '../mesh/membership/settings.ts'
import { ActorMesh } from './actor-mesh.ts'

const settings = { registryMaxBlocks: 4, membership: { ...defaultMembershipSettings, forgetAfterMs: 4000 } }

const driver = (on: ActorMesh, id: PeerId) => on.mesh.peers.get(id)!.driver
const storeOf = (on: ActorMesh, id: PeerId) => on.mesh.disks.get(id)!.durableHardState!.storeId

async function passTerms(on: ActorMesh, at: PeerId): Promise<void> {
  const last = driver(on, at).pointer!.term + NAMED_ANCESTORS + 8
  while (driver(on, at).pointer!.term < last) await on.mesh.await(driver(on, at).command({ kind: 'noop' }))
}

async function start(on: ActorMesh, ...ids: PeerId[]): Promise<void> {
  for (const id of ids) await on.mesh.start(id)
  await on.mesh.until('they are admitted', () => ids.every((id) => driver(on, id).admitted))
}

test('[store-knows-all-ancestors]: it makes a majority with a peer that has only its disk', async () => {
  const on = await ActorMesh.of(3, { settings })
  const [a, b, away] = on.ids as [PeerId, PeerId, PeerId]
  await on.place('x', away, 'before')
  const store = storeOf(on, away)
  on.mesh.kill(away)
  await passTerms(on, a)
  await on.call(a, 'x', 'add', 'meanwhile')
  for (const id of [a, b]) on.mesh.kill(id)
  await start(on, away, b)
  expect(await on.tokens(away, 'x')).toEqual(['before', 'meanwhile'])
  expect(storeOf(on, away)).toBe(store)
  on.end()
})

test('it was forgotten, and meets only peers that joined long after it went', { tags: 'night' }, async () => {
  const on = await ActorMesh.of(3, { settings: { ...settings, maxCopies: 3 } })
  const [a, b, away] = on.ids as [PeerId, PeerId, PeerId]
  await on.place('x', away, 'before')
  const store = storeOf(on, away)
  on.mesh.kill(away)
  await passTerms(on, a)
  await start(on, ...[3, 4, 5].map((n) => on.mesh.name(n)))
  for (const id of [a, b]) {
    await on.mesh.clock.run(15_000)
    on.mesh.kill(id)
  }
  await on.mesh.clock.run(15_000)
  expect(on.registry().peers.has(away)).toBe(false)
  await start(on, away)
  expect(await on.tokens(away, 'x')).toEqual(['before'])
  expect(storeOf(on, away)).toBe(store)
  on.end()
})

test('[follow-own-history]: it refuses old copies of the others, however far they have gone', {
  tags: 'night',
}, async () => {
  const on = await ActorMesh.of(3, { settings })
  const [a, b, away] = on.ids as [PeerId, PeerId, PeerId]
  const images = [a, b].map((id) => [id, on.mesh.disks.get(id)!.image()] as const)
  await on.place('x', away, 'answered')
  const { key } = driver(on, away).pointer!
  for (const id of on.ids) on.mesh.kill(id)
  for (const [id, image] of images) on.mesh.disks.get(id)!.restore(image)
  await start(on, a, b)
  await passTerms(on, a)
  await on.mesh.start(away)
  await on.mesh.clock.run(10_000)
  expect([...driver(on, away).diverged().keys()].sort()).toEqual([a, b])
  expect(driver(on, away).pointer!.key).toBe(key)
})
