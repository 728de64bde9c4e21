import { describe, expect, test } from 'vitest'
import { actorKey, bootId, logKey, type PeerId, peerId, peerOfBoot } from '../ids.ts'
import type { HostCandidate } from '../placement/fit.ts'
import { HomePlan } from './home-plan.ts'
import { emptyRegistry } from './state.ts'
import type { ActorEntry, ActorOptions, PeerEntry } from './types.ts'

const [lost, a, b, odd] = ['lost', 'a', 'b', 'odd'].map(peerId) as [PeerId, PeerId, PeerId, PeerId]
const boot = (peer: PeerId) => bootId(peer, '1')
const options: ActorOptions = { maxRestarts: -1, class: { level: 'replicated', keepers: 3 }, labels: {} }
const ACTORS = 3000

/** Only the peer `odd` has these. */
const EXTRAS = {
  types: ['Cell', 'Cart', 'Rare'],
  labels: { disk: 'ssd' },
  keyId: 'key',
  resources: { gpu: 1000 },
  abilities: { Cell: { version: 1, methods: [] } },
}

/** The new homes of a lost peer's actors, in their order, and the number of choices that this took. */
function recover(change: (n: number) => Partial<ActorEntry>, extras: Partial<HostCandidate> = EXTRAS) {
  const table = emptyRegistry(logKey('log-0'))
  table.peers.set(odd, { boot: boot(odd) } as PeerEntry)
  const actors = Array.from(
    { length: ACTORS },
    (_, n): ActorEntry => ({
      key: actorKey('Cell', `${n}`),
      options: structuredClone(options),
      init: new Uint8Array(),
      incarnation: 1,
      epoch: 0,
      home: boot(lost),
      sources: [],
      base: 0,
      restarts: 0,
      status: { kind: 'running' },
      ...change(n),
    }),
  )
  for (const actor of actors) table.actors.set(actor.key, actor)
  const candidates = [lost, a, b, odd].map(
    (peer): HostCandidate => ({
      peer,
      boot: boot(peer),
      live: peer !== lost,
      leaving: false,
      canHost: true,
      head: false,
      labels: {},
      types: ['Cell', 'Cart'],
      occupancy: table.actors.at(boot(peer)),
      ...(peer === odd && extras),
    }),
  )
  let choices = 0
  const plan = new HomePlan(
    table,
    () => candidates,
    (actor) => {
      choices++
      return !actor.home || actor.sources.length > 0 || actor.options.class.level === 'synced' ? [odd] : []
    },
  )
  const homes = plan.place(actors)
  return { plan, choices, homes: actors.map(({ key }) => peerOfBoot(homes.get(key)!)) }
}

describe('many actors are placed in batches', () => {
  test('which takes few choices, and spreads and counts them evenly', () => {
    const { plan, choices, homes } = recover((n) => ({ key: actorKey(n % 2 ? 'Cell' : 'Cart', `${n}`) }), {})
    expect(choices).toBeLessThan(ACTORS / 5)
    for (const peer of [lost, a, b, odd]) {
      const { length } = homes.filter((home) => home === peer)
      expect(plan.places.at(boot(peer))?.occupancy.load).toBe(length)
      if (peer !== lost) expect(Math.abs(length - ACTORS / 3)).toBeLessThan(ACTORS / 200)
    }
  })

  test('a type with few actors is still spread', () => {
    const { homes } = recover((n) => (n < 3 ? { key: actorKey('Cart', `${n}`) } : {}), {})
    expect(new Set(homes.slice(0, 3)).size).toBe(3)
  })

  test('a type that another one avoids gets its share of the peers', () => {
    const apart = { ...options, placement: { apartFrom: ['Cell'] } }
    const { homes } = recover((n) => (n % 2 ? { key: actorKey('Cart', `${n}`), options: apart } : {}), {})
    expect(new Set(homes.filter((_, n) => n % 2 === 0)).size).toBe(2)
  })

  const isRare = (n: number): boolean => n % 101 === 50

  test.each<[string, (n: number) => Partial<ActorEntry>]>([
    ['type', (n) => ({ key: actorKey('Rare', `${n}`) })],
    ['labels', () => ({ options: { ...options, labels: EXTRAS.labels } })],
    ['key', () => ({ options: { ...options, keyId: 'key' } })],
    ['resources', () => ({ options: { ...options, placement: { resources: { gpu: 1 } } } })],
    ['version', () => ({ version: 1 })],
    ['failed starts', () => ({ unfit: [boot(a), boot(b)] })],
    ['move', () => ({ status: { kind: 'moving', to: odd } })],
  ])('an actor gets the home for its own %s, and takes no other actor along', (_, change) => {
    const { homes } = recover((n) => (isRare(n) ? change(n) : {}))
    expect(new Set(homes.filter((_, n) => isRare(n)))).toEqual(new Set([odd]))
    expect(homes.filter((_, n) => isRare(n - 1))).not.toContain(odd)
  })

  test.each<[string, Partial<ActorEntry>]>([
    ['source', { sources: [{ journal: logKey('log-1'), length: 1, epoch: 0, order: 1 }] }],
    ['home', { home: null }],
    ['durability', { options: { ...options, class: { level: 'synced', keepers: 3 } } }],
  ])('an actor with another %s starts where its own journal is', (_, change) => {
    const { homes } = recover((n) => (isRare(n) ? change : {}), {})
    expect(new Set(homes.filter((_, n) => isRare(n)))).toEqual(new Set([odd]))
  })
})
