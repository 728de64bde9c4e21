// Meshes that are small, or shrink (docs/adr/0047).

import { expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import { defaultMembershipSettings } from '../mesh/membership/settings.ts'
import { nameOf } from '../testnet/in-process/mesh.ts'
import type { ActorMesh, ActorMeshOptions } from './actor-mesh.ts'
import { code, meshOf } from './actor-stage.ts'

const [LOWER, SERVER, HIGHER] = [nameOf(1), nameOf(2), nameOf(3)]
const FORGET_MS = 20_000
const forgetful = { settings: { membership: { ...defaultMembershipSettings, forgetAfterMs: FORGET_MS } } }
const listed = (at: ActorMesh): readonly PeerId[] => [...at.registry().peers.keys()].sort()

async function serverWith(second: PeerId, options: ActorMeshOptions = {}): Promise<ActorMesh> {
  const at = await meshOf(0, options)
  await at.mesh.start(SERVER, true)
  await at.call(SERVER, 'here', 'add', 'alone')
  await at.mesh.start(second)
  await at.mesh.clock.run(10_000)
  return at
}

const ENDS: Readonly<Record<string, (at: ActorMesh, second: PeerId) => unknown>> = {
  'is killed': (at, second) => at.mesh.kill(second),
  'is cut off': (at, second) => at.split([second], [SERVER]),
  freezes: (at, second) => at.mesh.freeze(second),
  'is gone after a restart': (at, second) => {
    for (const id of [second, SERVER]) at.mesh.kill(id)
    return at.mesh.start(SERVER)
  },
}

for (const [end, happen] of Object.entries(ENDS))
  test(`a server goes on when its second peer ${end}`, async () => {
    for (const second of [LOWER, HIGHER]) {
      const at = await serverWith(second)
      expect(at.head).toBe(second === LOWER ? LOWER : SERVER)
      await at.place('here', SERVER, 'both')
      await at.place('there', second, 'both')
      expect(at.replicas('here')).toHaveLength(2)
      await happen(at, second)
      await at.mesh.await(
        Promise.all(['here', 'there', 'new'].map((name) => at.send(SERVER, name, 'add', ['after'], 15_000))),
      )
      expect(await at.tokens(SERVER, 'here')).toEqual(['alone', 'both', 'after'])
      expect(await at.tokens(SERVER, 'there')).toEqual(['both', 'after'])
    }
  })

test('the second peer acknowledges nothing alone, and gets its copies again after a cut', async () => {
  const at = await serverWith(LOWER)
  await at.place('there', LOWER, 'both')
  at.split([LOWER], [SERVER])
  const refused = code(at.send(LOWER, 'there', 'add', ['lost'], 20_000))
  await at.call(SERVER, 'there', 'add', 'after')
  expect(await at.mesh.await(refused)).toMatch(/^[A-Z_]+$/)
  at.mesh.network.heal()
  await at.mesh.clock.run(20_000)
  expect(await at.tokens(LOWER, 'there')).toEqual(['both', 'after'])
  expect(at.replicas('there')).toHaveLength(2)
})

test('a server that lost its power has every answered call, without the other copy', async () => {
  const at = await serverWith(HIGHER)
  await at.place('here', SERVER, 'both')
  await at.call(SERVER, 'here', 'add', 'last')
  at.mesh.kill(HIGHER)
  at.mesh.kill(SERVER, true)
  await at.mesh.start(SERVER)
  expect(await at.tokens(SERVER, 'here')).toEqual(['alone', 'both', 'last'])
})

test('a peer that neither hosts nor keeps never becomes head', async () => {
  const at = await serverWith(LOWER, {
    describe: (id) => (id === LOWER ? { canHost: false, canKeep: false } : {}),
  })
  for (const id of [HIGHER, nameOf(4)]) await at.mesh.start(id)
  await at.mesh.clock.run(5000)
  at.mesh.kill(SERVER)
  await at.mesh.clock.run(20_000)
  const heads = at.mesh.peers.get(LOWER)!.events.flatMap((event) => (event.kind === 'head' ? event.peer : []))
  expect([...new Set(heads)]).toEqual([SERVER, HIGHER])
})

test('a peer that stays away and was replaced is forgotten, and finds its boot dead if it returns', async () => {
  const at = await meshOf(4, forgetful)
  const away = at.ids[2]!
  const boot = at.boot(away)
  await at.place('a', away, 'before')
  at.split([away], at.others(away))
  await at.mesh.clock.run(FORGET_MS)
  expect(listed(at)).toEqual(at.ids)
  await at.mesh.clock.run(20_000)
  expect(listed(at)).toEqual(at.others(away))
  expect(at.registry().boots.get(boot)?.status).toBe('dead')
  expect(at.mesh.disks.get(at.head)!.durableHardState!.peers[away]).toEqual([])
  await at.call(at.head, 'a', 'add', 'meanwhile')
  at.mesh.network.heal()
  await at.mesh.clock.run(20_000)
  expect(await at.tokens(away, 'a')).toEqual(['before', 'meanwhile'])
  expect(listed(at)).toEqual(at.ids)
})

test('peers whose copies a recovery waits for are not forgotten', async () => {
  const at = await meshOf(5, forgetful)
  await at.place('a', at.ids[4]!, 'before')
  const away = at.replicas('a').slice(0, 2)
  for (const id of away) at.mesh.kill(id)
  await at.mesh.clock.run(2 * FORGET_MS)
  expect(listed(at)).toEqual(at.ids)
  await at.mesh.start(away[1]!)
  expect(await at.tokens(at.head, 'a')).toEqual(['before'])
})

test('a killed peer that only called leaves no report, and is forgotten', async () => {
  const describe = (id: PeerId) => (id === LOWER ? { canHost: false, canKeep: false } : {})
  const at = await serverWith(LOWER, { ...forgetful, describe })
  await at.call(LOWER, 'here', 'add', 'script')
  at.mesh.kill(LOWER)
  await at.mesh.clock.run(2 * FORGET_MS)
  expect([listed(at), at.registry().reports]).toEqual([[SERVER], []])
})
