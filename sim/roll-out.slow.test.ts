// What a rolling restart costs, and when the mesh stops waiting for a peer (mesh/head/roll-out.ts).

import { describe, expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import { leave } from '../node/peer/leave.ts'
import { sweep } from '../test/sweep.ts'
import { nameOf } from '../testnet/in-process/mesh.ts'
import type { ActorMesh } from './actor-mesh.ts'
import { meshOf } from './actor-stage.ts'
import type { Listed } from './ledger.ts'

const GRACE_MS = 10_000
/** Longer than the mesh waits for a replica that has crashed, and for a newcomer to be stable. */
const PAUSE_MS = 4500
const NAMES = Array.from({ length: 60 }, (_, n) => `s${n}`)
const tokenOf = (name: string): string => name.padEnd(1200, '.')

const coldSegments = (at: ActorMesh) =>
  [...at.registry(at.live[0]!.id).journals.values()].filter(({ coldSegment }) => coldSegment)
const keptBy = (at: ActorMesh, id: PeerId) =>
  coldSegments(at).filter(({ replicas }) => replicas.some(({ peer }) => peer === id))
const loadOf = (at: ActorMesh, id: PeerId): number => at.registry().shards.at(at.boot(id)).load
const epochs = (at: ActorMesh): number =>
  at
    .registry()
    .shards.values()
    .reduce((sum, { epoch }) => sum + epoch, 0)

async function withColdSegments(peers: number, shards = 4): Promise<ActorMesh> {
  const settings = { shards, journalMaxBytes: 16 * 1024, restartGraceMs: GRACE_MS }
  const at = await meshOf(peers, { idleMs: 400, settings })
  for (let from = 0; from < NAMES.length; from += 10) {
    const calls = NAMES.slice(from, from + 10).map((name) => at.send(at.head, name, 'add', [tokenOf(name)]))
    await at.mesh.await(Promise.all(calls))
    await at.mesh.clock.run(800)
  }
  expect(coldSegments(at)).not.toEqual([])
  return at
}

async function expectData(at: ActorMesh): Promise<void> {
  const all = await at.mesh.await(Promise.all(NAMES.map((name) => at.send(at.live[0]!.id, name, 'all'))))
  expect(all.map((each) => (each as Listed).tokens)).toEqual(NAMES.map((name) => [tokenOf(name)]))
}

async function stop(at: ActorMesh, id: PeerId): Promise<void> {
  const { driver } = at.mesh.peers.get(id)!
  await at.mesh.await(leave(driver, at.runtimes.get(id)!), 2000)
  expect(driver.handedOver).toBe(true)
  at.mesh.kill(id)
}

sweep([
  { peers: 3, terms: 2 },
  { peers: 4, terms: 4 }, // The spare takes a place in the registry.
  { peers: 5, terms: 2 },
])(
  'a rolling restart moves only the shards of peers that stop, and no cold segment: $peers peers',
  async ({ peers, terms }) => {
    const at = await withColdSegments(peers, 40)
    const term = (): number => at.live[0]!.driver.pointer!.term
    const before = { cold: coldSegments(at), epochs: epochs(at), term: term() }
    let handedOver = 0
    for (const id of at.ids) {
      handedOver += loadOf(at, id)
      await stop(at, id)
      await at.mesh.clock.run(PAUSE_MS)
      expect(coldSegments(at)).toEqual(expect.arrayContaining(before.cold)) // [cold-copies-await-restart]
      await at.mesh.start(id)
      await at.mesh.clock.run(PAUSE_MS)
    }
    expect(epochs(at) - before.epochs).toBe(handedOver) // [balancer-rests-in-roll-out]
    expect(handedOver).toBeLessThan(1.5 * at.registry().shards.size)
    expect(term() - before.term).toBeLessThanOrEqual(terms)
    await at.mesh.until('the last peer has shards again', () => loadOf(at, at.ids.at(-1)!) > 0, GRACE_MS)
    await expectData(at)
  },
)

describe('[cold-copies-await-restart]: the cold segments of a stopped peer get other copies', () => {
  const ENDS: Record<string, (at: ActorMesh, stopped: PeerId, fellow: PeerId) => unknown> = {
    'it stays away': (at) => at.mesh.clock.run(GRACE_MS),
    'it is removed': (at, peer) => at.mesh.await(at.live[0]!.driver.command({ kind: 'remove', peer })),
    'a replacement joins': (at) => at.mesh.start(nameOf(9)),
    'a second replica stops': (at, _, fellow) => stop(at, fellow),
    'a second replica crashes': (at, _, fellow) => at.mesh.kill(fellow),
  }

  test.each(Object.entries(ENDS))('when %s', async (_, end) => {
    const at = await withColdSegments(5)
    const { replicas } = coldSegments(at).find((journal) => journal.replicas.length === 3)!
    const [stopped, fellow] = replicas.map(({ peer }) => peer).filter((peer) => peer !== at.head) as [
      PeerId,
      PeerId,
    ]
    await stop(at, stopped)
    await at.mesh.clock.run(1000)
    expect(keptBy(at, stopped)).not.toEqual([])
    await end(at, stopped, fellow)
    await at.mesh.until('it keeps none', () => keptBy(at, stopped).length === 0, PAUSE_MS)
    await expectData(at)
  })
})
