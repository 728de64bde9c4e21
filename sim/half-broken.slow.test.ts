// Partly broken networks that nobody reports: packets are dropped, and every stream looks open. Peers that were cut off
// do no harm, and reachable actors are served. availability.ts has the bounds.

import { describe, expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import { sweep } from '../test/sweep.ts'
import { ANSWERED_MS, SERVED_AGAIN_MS, UNTOUCHED_MS } from '../testnet/bounds.ts'
import type { ActorMesh } from './actor-mesh.ts'
import { meshOf } from './actor-stage.ts'
import { around, behindBridge, between, cutPairs, ring } from './cuts.ts'
import { slowLoop } from './slow-loop.ts'
import { calls, commands, writes } from './waits.ts'

/** Far longer than a call takes, and far shorter than any time-out. */
const AT_ONCE_MS = 200

/** Long enough for a peer to be declared dead and its actors to move. Afterwards, TCP would need almost as long again. */
const CUT_MS = 7000

/** Five peers, each with one actor that is named after its owner. */
async function populated(): Promise<ActorMesh> {
  const at = await meshOf(5)
  for (const id of at.ids) await at.place(id, id, 'first')
  return at
}

/** The head, or another peer. */
const someone = (at: ActorMesh, who: 'head' | 'other'): PeerId =>
  who === 'head' ? at.head : at.others(at.head)[0]!

/** Wrong actions against peers that reached each other all the time. */
function harm(at: ActorMesh, cutOff: PeerId): string[] {
  return at.live.flatMap(({ id, events }) =>
    events.flatMap((event) => {
      if (id === cutOff) return []
      if (event.kind === 'fenced') return [`${id} was fenced`]
      const isFalse = event.kind === 'peer' && event.after === 'dead' && event.peer !== cutOff
      return isFalse ? [`${id} held ${event.peer} dead`] : []
    }),
  )
}

describe('a peer reaches only one other, which reaches everybody', () => {
  const bridged = async (who: 'head' | 'other') => {
    const at = await populated()
    const id = someone(at, who)
    const bridge = at.others(id, ...at.replicas(id))[0]!
    cutPairs(at.mesh.network, behindBridge(id, bridge, at.ids))
    return { at, id, bridge, rest: at.others(id, bridge) }
  }

  test('its actors answer all peers that reach a majority of their replicas', async () => {
    const { at, id, bridge, rest } = await bridged('other')
    const waits = calls(at, [bridge, ...rest], [id])
    await at.mesh.clock.run(2 * ANSWERED_MS)
    expect(waits.longestMs).toBeLessThan(ANSWERED_MS)
  })

  test('it gets answers over the bridge', async () => {
    const { at, id, rest } = await bridged('other')
    const waits = calls(at, [id], [id, ...rest])
    await at.mesh.clock.run(2 * ANSWERED_MS)
    expect(waits.longestMs).toBeLessThan(ANSWERED_MS)
  })

  test('it is the head: the others get a head that can commit', async () => {
    const { at, rest } = await bridged('head')
    const waits = commands(at, rest)
    await at.mesh.clock.run(2 * ANSWERED_MS)
    expect(waits.longestMs).toBeLessThan(ANSWERED_MS)
  })

  test('no peer that reaches the others is declared dead or fenced', async () => {
    const { at, id } = await bridged('other')
    await at.mesh.clock.run(CUT_MS)
    at.mesh.network.heal()
    await at.mesh.clock.run(CUT_MS)
    expect(harm(at, id)).toEqual([])
  })
})

describe('a peer is cut off for a while and returns', () => {
  const returned = async (who: 'head' | 'other', isBusy: boolean) => {
    const at = await populated()
    const id = someone(at, who)
    const rest = at.others(id)
    const undisturbed = calls(at, rest.slice(2), rest.slice(0, 1))
    const taken = calls(at, rest.slice(2), [id])
    if (isBusy) for (const each of at.ids) slowLoop(at.mesh, each, at.mesh.random)
    const mend = cutPairs(at.mesh.network, between([id], rest))
    await at.mesh.clock.run(CUT_MS)
    mend()
    const again = calls(at, [id], [id, rest[0]!])
    await at.mesh.clock.run(CUT_MS)
    return { harm: harm(at, id), undisturbed, taken, again }
  }

  test('the head: no other peer is declared dead or fenced', async () =>
    expect((await returned('head', false)).harm).toEqual([]))
  test('another peer: no others are declared dead or fenced', async () =>
    expect((await returned('other', false)).harm).toEqual([]))
  test('the head, on busy machines: no other peer is declared dead or fenced', async () =>
    expect((await returned('head', true)).harm).toEqual([]))
  test('another peer, on busy machines: no others are declared dead or fenced', async () =>
    expect((await returned('other', true)).harm).toEqual([]))

  for (const who of ['head', 'other'] as const)
    test(`${who}: actors elsewhere answer at once, its own soon, and it is served again soon`, async () => {
      const { undisturbed, taken, again } = await returned(who, false)
      expect(undisturbed.longestMs).toBeLessThan(AT_ONCE_MS)
      expect(taken.longestMs).toBeLessThan(ANSWERED_MS)
      expect(again.longestMs).toBeLessThan(SERVED_AGAIN_MS)
    })

  test.each([1, 2])(
    '[ignore-cut-off-accuser]: the verdicts of %i do not count at a head that cannot ask the accused',
    async (count) => {
      const at = await populated()
      const { clock, network } = at.mesh
      const [accused, ...rest] = at.others(at.head)
      const returning = rest.slice(0, count)
      cutPairs(network, between([at.head], [accused!]))
      await clock.run(CUT_MS)
      const mend = cutPairs(network, between(returning, at.others(...returning)))
      await clock.run(CUT_MS)
      const before = at.live.map(({ events }) => events.length)
      mend()
      await clock.run(CUT_MS)
      const deaths = at.live.flatMap(({ id, events }, n) =>
        returning.includes(id)
          ? []
          : events
              .slice(before[n])
              .filter(
                (each) => each.kind === 'peer' && each.after === 'dead' && !returning.includes(each.peer),
              ),
      )
      expect(deaths).toEqual([])
    },
  )
})

describe('writes among the other peers take no longer than without a fault', () => {
  const FAULTS = {
    'cut off': (at: ActorMesh, id: PeerId) => cutPairs(at.mesh.network, around(id, at.ids)),
    'behind a bridge': (at: ActorMesh, id: PeerId) =>
      cutPairs(at.mesh.network, behindBridge(id, at.others(id, ...at.replicas(id))[0]!, at.ids)),
    grey: (at: ActorMesh, id: PeerId) => at.mesh.network.grey.set(id, 0.56),
  }
  for (const who of ['head', 'other'] as const)
    sweep(Object.entries(FAULTS), 2)(`${who} is %s, and returns`, async (_, inject) => {
      const at = await populated()
      const { clock, network } = at.mesh
      const id = someone(at, who)
      const waits = writes(at, at.others(id))
      await clock.run(2000)
      const calmMs = waits.longestMs
      inject(at, id)
      await clock.run(CUT_MS)
      network.grey.clear()
      network.heal()
      await clock.run(SERVED_AGAIN_MS)
      // Without one replica, a write waits for the other one, and not for the faster of the two.
      expect(waits.longestMs).toBeLessThan(calmMs + 2 * network.maxDelayMs)
    })
})

test.each([0.4, 0.5, 0.6, 0.7])(
  'the head of four is cut off, and another loses %d of its packets: the other two take over',
  { tags: 'night' },
  async (loss) => {
    const at = await meshOf(4)
    const { clock, network, peers } = at.mesh
    const replicas = peers.get(at.head)!.driver.pointer!.replicas.map(({ peer }) => peer)
    const [deaf] = at.others(...replicas)
    const healthy = at.others(at.head, deaf!)
    network.grey.set(deaf!, loss)
    await clock.run(CUT_MS)
    cutPairs(network, around(at.head, at.ids))
    const waits = commands(at, healthy)
    await clock.run(2 * ANSWERED_MS)
    expect(waits.longestMs).toBeLessThan(ANSWERED_MS)
  },
)

test('one of three is slow when the registry is due for compaction: the head can still be lost', async () => {
  const at = await meshOf(3, { settings: { registryMaxBlocks: 200 } })
  const { clock, network } = at.mesh
  const { head } = at
  const [near, slow] = at.others(head)
  network.chaos = (from, to) => (from === slow || to === slow ? { heldMs: 160 } : undefined)
  commands(at, [near!, near!])
  await clock.run(12_000)
  at.mesh.kill(head)
  network.chaos = undefined
  const waits = commands(at, at.others(head))
  await clock.run(3 * ANSWERED_MS)
  expect(waits.longestMs).toBeLessThan(2 * ANSWERED_MS)
})

test('a head that has lost its majority fences nobody: the other two of three peers continue unchanged', async () => {
  const at = await meshOf(3)
  const { head } = at
  for (const id of at.ids) await at.place(id, id, 'first')
  const mend = cutPairs(at.mesh.network, between([head], at.others(head)))
  await at.mesh.clock.run(CUT_MS)
  mend()
  await at.mesh.clock.run(CUT_MS)
  expect(harm(at, head)).toEqual([])
})

test.each([0.3, 0.4, 0.56])(
  'of what is sent to a newcomer %d is lost: the registry takes a few terms for it, and not one after the other',
  async (share) => {
    const at = await meshOf(4, { seed: 3 })
    const newcomer = at.mesh.name(5)
    at.mesh.network.grey.set(newcomer, share)
    await at.mesh.start(newcomer)
    await at.mesh.clock.run(6 * ANSWERED_MS)
    expect(at.mesh.peers.get(at.head)!.driver.pointer!.term).toBeLessThan(7)
  },
)

test.each([
  [10, 0.15],
  [13, 0.15],
  [27, 0.15],
])(
  'seed %d: of what is sent to the head %d is lost: it does not end up with the registry alone',
  async (seed, share) => {
    const at = await meshOf(5, { seed })
    at.mesh.network.grey.set(at.head, share)
    const sizes = new Set<number>()
    for (let left = 12_000; left > 0; left -= 100) {
      await at.mesh.clock.run(100)
      for (const { driver } of at.live) sizes.add(driver.pointer!.replicas.length)
    }
    expect(Math.min(...sizes)).toBeGreaterThanOrEqual(3)
  },
)

test('a host is told to move its actor, but cannot answer the head: the actor stays', async () => {
  const at = await meshOf(6)
  const owner = someone(at, 'other')
  await at.place(owner, owner, 'first')
  const near = at.replicas(owner).find((id) => id !== owner && id !== at.head)!
  const next = at.others(owner, near, at.head)[0]!
  const far = at.others(owner, near, next)
  cutPairs(at.mesh.network, [...between([owner], [next, ...far]), ...between([near], far)])
  const waits = calls(at, [near], [owner])
  await at.mesh.until('it has to move', () => at.entry(owner, owner)!.status.kind === 'moving')
  await at.mesh.clock.run(ANSWERED_MS)
  expect(waits.longestMs).toBeLessThan(UNTOUCHED_MS)
})

test('every peer reaches two neighbours: actors answer all peers that reach a majority of their replicas', async () => {
  const at = await populated()
  cutPairs(at.mesh.network, ring(at.ids))
  const waits = calls(at, at.ids, at.ids)
  await at.mesh.clock.run(2 * ANSWERED_MS)
  expect(waits.longestMs).toBeLessThan(ANSWERED_MS)
})

test.each(['head', 'other'] as const)(
  'most of what is sent to a peer (%s) is late by time-outs of TCP: it is treated as one that is cut off',
  { tags: 'night' },
  async (who) => {
    const at = await populated()
    const id = someone(at, who)
    at.mesh.network.grey.set(id, 0.56)
    const rest = at.others(id).slice(2)
    const waits = [calls(at, rest, [id]), commands(at, rest)]
    await at.mesh.clock.run(6 * ANSWERED_MS)
    for (const { longestMs } of waits) expect(longestMs).toBeLessThan(ANSWERED_MS)
  },
)

test('a new peer with the lowest ID reaches only a minority: it does not become head', {
  tags: 'night',
}, async () => {
  const at = await populated()
  const { network } = at.mesh
  const newcomer = at.mesh.name(-1)
  await at.mesh.start(newcomer)
  const waits = commands(at, at.ids)
  await at.mesh.clock.run(2000)
  cutPairs(network, between([newcomer], at.others(at.head, at.others(at.head)[0]!)))
  await at.mesh.clock.run(4 * ANSWERED_MS)
  expect(waits.longestMs).toBeLessThan(ANSWERED_MS)
})

test('a peer that reaches only a minority can leave soon, without handing over anything', async () => {
  const at = await populated()
  const few = at.others(at.head).slice(-2)
  cutPairs(at.mesh.network, between(few, at.others(...few)))
  await at.mesh.clock.run(ANSWERED_MS)
  const { driver } = at.mesh.peers.get(few[0]!)!
  expect(await at.mesh.await(driver.leave(), ANSWERED_MS)).toBe(false)
})

test('[no-boot-after-leave]: a peer that has left a minority stays away if the network is repaired while its process ends', async () => {
  const at = await populated()
  const few = at.others(at.head).slice(-2)
  const mend = cutPairs(at.mesh.network, between(few, at.others(...few)))
  await at.mesh.clock.run(CUT_MS)
  const leaver = few[0]!
  const { driver } = at.mesh.peers.get(leaver)!
  await at.mesh.await(driver.leave(), ANSWERED_MS)
  const { boot } = driver
  mend()
  await at.mesh.clock.run(ANSWERED_MS)
  expect(driver.boot).toBe(boot)
  for (const id of at.others(leaver))
    expect(
      at.mesh.peers
        .get(id)!
        .driver.members()
        .find(({ peer }) => peer === leaver)?.liveness,
    ).toBe('left')
})

describe('the head', () => {
  const heads = (at: ActorMesh, since: number): PeerId[] =>
    at.mesh.peers
      .get(at.ids.at(-1)!)!
      .events.flatMap((event) => (event.kind === 'head' && event.term > since ? [event.peer] : []))
  const termOf = (at: ActorMesh): number => at.mesh.peers.get(at.ids.at(-1)!)!.driver.pointer!.term

  /** The registry needs another replica, and only one peer can be it. */
  const lackingReplica = async (size: number) => {
    const at = await meshOf(size)
    const { head } = at
    const replicas = at.mesh.peers.get(head)!.driver.pointer!.replicas.map(({ peer }) => peer)
    const spare = at.others(...replicas)[0]!
    at.mesh.kill(replicas.find((id) => id !== head)!)
    return { at, head, spare, rest: at.others(head, spare) }
  }

  test('is cut off after it has sealed its own log for a new term: others take over', async () => {
    const { at, head, spare, rest } = await lackingReplica(6)
    const { network } = at.mesh
    let isDeaf = false
    network.trace = (from, _to, message) => {
      if (isDeaf || from !== head || message.kind !== 'seal' || !message.registry) return
      isDeaf = true
      for (const other of [spare, ...rest]) network.cut(other, head, 'unnoticed')
    }
    await at.mesh.until('the head seals its log to have another replica', () => isDeaf)
    const waits = commands(at, rest)
    await at.mesh.clock.run(2 * ANSWERED_MS)
    expect(waits.longestMs).toBeLessThan(ANSWERED_MS)
  })

  test('continues although a peer is silent that it wants as a replica', async () => {
    const { at, spare, rest } = await lackingReplica(4)
    await at.mesh.clock.run(1600)
    cutPairs(at.mesh.network, around(spare, at.ids))
    const waits = commands(at, rest)
    await at.mesh.clock.run(ANSWERED_MS)
    expect(waits.longestMs).toBeLessThan(AT_ONCE_MS)
  })

  test('puts off a compaction while its links are degraded', async () => {
    const at = await meshOf(3, { settings: { registryMaxBlocks: 20 } })
    const { clock, network, peers } = at.mesh
    const { head } = at
    const before = termOf(at)
    network.fate = (_from, to, { kind }) => (to === head && kind === 'pong' ? 'lost' : 0)
    await clock.run(800)
    for (let n = 0; n <= 20; n++) await at.mesh.await(peers.get(head)!.driver.command({ kind: 'noop' }))
    await clock.run(AT_ONCE_MS)
    expect(termOf(at)).toBe(before)
    network.fate = undefined
    await at.mesh.until('the registry is compacted', () => termOf(at) > before)
  })

  test('changes once if two peers with lower IDs come one after the other', async () => {
    const at = await meshOf(5) // with the greatest number of replicas for a registry
    const before = termOf(at)
    await at.mesh.start(at.mesh.name(-2))
    await at.mesh.clock.run(500)
    const lowest = at.mesh.name(-1)
    await at.mesh.start(lowest)
    await at.mesh.clock.run(3 * ANSWERED_MS)
    const others = heads(at, before).filter((peer) => peer !== at.ids[0])
    expect(new Set(others)).toEqual(new Set([lowest]))
  })

  test('that took over does not return the registry at once to the one that had lost it', async () => {
    const at = await meshOf(5)
    const { head } = at
    const isHead = (id: PeerId): boolean => at.mesh.peers.get(id)!.driver.isHead
    await at.mesh.clock.run(ANSWERED_MS)
    const offers: PeerId[] = []
    at.mesh.network.trace = (from, _to, { kind }) => void (kind === 'offer' && offers.push(from))
    // It answers pings, so it stays alive in everybody's view, but its replicas hear nothing from it.
    at.mesh.network.fate = (from, _to, message) => (from === head && 'log' in message ? 'lost' : 0)
    await at.mesh.until('another peer is the head', () => at.others(head).some(isHead))
    at.mesh.network.fate = undefined
    await at.mesh.clock.run(2000)
    expect(offers).toEqual([])
    await at.mesh.until('it is the head again', () => isHead(head))
  })

  test('was about to leave when the power failed: it is head again, and hands nothing over', async () => {
    const at = await meshOf(5)
    const { head } = at
    at.mesh.peers.get(head)!.driver.leave()
    const isLeaving = () =>
      at.live.some(({ driver }) => driver.registry!.peers.get(head)?.leaving && driver.pointer!.writer)
    await at.mesh.until('it is known to leave', isLeaving)
    for (const id of at.ids) at.mesh.kill(id)
    for (const id of at.ids) await at.mesh.start(id)
    await at.mesh.until('there is a head', () => at.live.some(({ driver }) => driver.isHead))
    const first = at.head
    await at.mesh.clock.run(2000)
    expect(at.head).toBe(first)
  })

  test('ends while two of the other three have no link: the first that reaches a majority takes over, and nobody else tries', async () => {
    const at = await meshOf(4)
    const { head } = at
    const replicas = at.mesh.peers.get(head)!.driver.pointer!.replicas.map(({ peer }) => peer)
    const [first, middle] = at.others(head).filter((id) => replicas.includes(id)) as [PeerId, PeerId]
    const last = at.others(head, first, middle)[0]!
    cutPairs(at.mesh.network, between([first], [last]))
    await at.mesh.clock.run(ANSWERED_MS)
    const sealing = new Set<PeerId>()
    at.mesh.network.trace = (from, _to, message) =>
      void (message.kind === 'seal' && message.registry && sealing.add(from))
    at.mesh.kill(head)
    await at.mesh.until('there is a head', () => at.live.some(({ driver }) => driver.isHead))
    expect([...sealing]).toEqual([first])
  })

  test('keeps its replicas if peers go, and return one after the other', async () => {
    const at = await meshOf(5)
    const [one, other] = at.others(at.head) as [PeerId, PeerId]
    const mend = [one, other].map((id) => cutPairs(at.mesh.network, around(id, at.ids)))
    const { driver } = at.mesh.peers.get(at.head)!
    const before = driver.pointer!.term
    await at.mesh.clock.run(2 * ANSWERED_MS)
    mend[0]!()
    await at.mesh.clock.run(600)
    mend[1]!()
    await at.mesh.clock.run(ANSWERED_MS)
    expect(driver.pointer!.term).toBe(before)
  })
})

test('a host that is cut off loses its actors soon, even if its link to one replica still answers pings', async () => {
  const at = await populated()
  const host = someone(at, 'other')
  const replica = at.replicas(host).find((peer) => peer !== host)!
  cutPairs(at.mesh.network, behindBridge(host, replica, at.ids))
  at.mesh.network.fate = (_from, to, { kind }) =>
    kind === 'pingAck' || (to === host && kind !== 'ping' && kind !== 'pong') ? 'lost' : 0
  const waits = calls(at, at.others(host), [host])
  await at.mesh.clock.run(2 * ANSWERED_MS)
  expect(waits.longestMs).toBeLessThan(ANSWERED_MS)
})

test('a host that is cut off hands its actors over in peace if its last link works, however slowly', async () => {
  const at = await populated()
  await at.mesh.clock.run(ANSWERED_MS)
  const host = someone(at, 'other')
  const replica = at.replicas(host).find((peer) => peer !== host && peer !== at.head)!
  cutPairs(at.mesh.network, behindBridge(host, replica, at.ids))
  at.mesh.network.fate = (_from, to, { kind }) => (to === host && kind === 'records' ? 600 : 0)
  await at.mesh.clock.run(2 * ANSWERED_MS)
  expect(at.owner(host)).not.toBe(host)
  expect(at.mesh.peers.get(host)!.events.filter(({ kind }) => kind === 'fenced')).toEqual([])
})

test('a recovery that is called off leaves no seal that fences the idle host later', async () => {
  const at = await populated()
  const { clock, peers } = at.mesh
  const host = someone(at, 'other')
  const { boot, registry } = peers.get(host)!.driver
  const {
    key: log,
    ordinal,
    replicas,
  } = [...registry!.journals.values()].findLast((each) => each.boot === boot)!
  const { peer, store } = replicas.find(({ peer }) => peer !== host && peer !== at.head)!
  const ballot = { n: 1, boot: peers.get(at.head)!.driver.boot }
  peers.get(peer)!.driver.message(at.head, ballot.boot, {
    kind: 'seal',
    log,
    store,
    ordinal,
    ballot,
    registry: false,
    force: 'cut-off',
  })
  await clock.run(ANSWERED_MS)
  await at.call(at.head, host, 'add', 'later')
  await clock.run(AT_ONCE_MS)
  expect(peers.get(host)!.driver.boot).toBe(boot)
})

test.each([
  ['a write', 'append', 'add'],
  ['a read', 'confirm', 'size'],
] as const)('%s that was lost with a link goes on as soon as the link is back', async (_, lost, method) => {
  const at = await populated()
  const { clock, network } = at.mesh
  const host = someone(at, 'other')
  const replica = at.replicas(host).find((peer) => peer !== host)!
  let isAnswered = false
  network.fate = (from, _to, { kind }) => (from === host && kind === lost ? 'lost' : 0)
  void at.send(host, host, method, ['second']).then(() => {
    isAnswered = true
  })
  await clock.run(20)
  expect(isAnswered).toBe(false)
  network.fate = () => 0
  network.reset(host, replica)
  network.maintain() // the redial
  await clock.run(AT_ONCE_MS)
  expect(isAnswered).toBe(true)
})
