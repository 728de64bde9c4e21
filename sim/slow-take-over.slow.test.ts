// Changes of the registry log. Meanwhile nothing is committed, and every lost actor waits. So no step waits for a dead
// peer, and no running step is ended because it is slow.

import { describe, expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import { defaultMeshSettings } from '../mesh/settings.ts'
import { ANSWERED_MS } from '../testnet/bounds.ts'
import { nameOf } from '../testnet/in-process/mesh.ts'
import { Stage, stage, threeCopies } from './stage.ts'

/** A change of head takes some ten messages and syncs of a few milliseconds each, far less than the time-out of an answer. */
const AT_ONCE_MS = 700

/**
 * The registry needs another replica, which dies or falls silent before it has the snapshot. Returns how long this
 * delays commands.
 */
async function lostWhileItIsTaken(lose: (on: Stage, spare: PeerId) => void): Promise<number> {
  const on = await stage(1, 4)
  const { head } = on
  const replicas = on.driver(head).pointer!.replicas.map(({ peer }) => peer)
  const spare = on.ids.find((id) => !replicas.includes(id))!
  let since: number | undefined
  on.seen.push((from, to, message) => {
    const isSnapshot = message.kind === 'append' && message.class === 'registry' && !message.pointer
    if (since !== undefined || !isSnapshot || from !== head || to !== spare) return
    since = on.mesh.clock.now
    lose(on, spare)
  })
  on.mesh.kill(replicas.find((id) => id !== head)!)
  await on.mesh.until('its place is being taken', () => since !== undefined)
  await on.mesh.await(on.driver(head).command({ kind: 'noop' }))
  const heldUpMs = on.mesh.clock.now - since!
  on.mesh.thaw(spare)
  await on.whole()
  return heldUpMs
}

test('a replica of the next term ends before it has the snapshot: others replace it at once', async () =>
  expect(await lostWhileItIsTaken((on, spare) => on.mesh.kill(spare))).toBeLessThan(AT_ONCE_MS))

test('a replica of the next term falls silent before it has the snapshot: others replace it when it is declared dead', async () =>
  expect(await lostWhileItIsTaken((on, spare) => on.mesh.freeze(spare))).toBeLessThan(
    defaultMeshSettings.stepTimeoutMs,
  ))

test('successive candidates do not interrupt each other if every step is slow', async () => {
  // The links still count as good. A candidate whose links turn bad gives way.
  const membership = { ...defaultMeshSettings.membership, probeTimeoutMs: 1000 }
  const on = await stage(3, 5, threeCopies, { membership })
  const { head } = on
  const first = on.ids.find((id) => id !== head)
  // Longer than one candidate waits after the other.
  on.mesh.network.fate = () => 350
  const proposed = new Set<PeerId>()
  on.seen.push((from, _to, message) => message.kind === 'accept' && proposed.add(from))
  on.mesh.kill(head)
  await on.mesh.until('a new head', () => [...on.mesh.peers.values()].some(({ driver }) => driver.isHead))
  expect([on.head, ...proposed]).toEqual([first, first])
  await on.whole()
})

describe.each([1, 3, 4, 6])('seed %d: the head is lost, and slow links are all there is', (seed) => {
  async function takeOver(on: Stage): Promise<void> {
    on.mesh.kill(on.head)
    const head = () => [...on.mesh.peers.values()].find(({ driver }) => driver.isHead)
    await on.mesh.until('a new head', () => head() !== undefined, 3 * ANSWERED_MS)
    await on.mesh.clock.run(2 * ANSWERED_MS)
    expect(head()!.driver.pointer!.replicas).toHaveLength(5)
    on.sound()
  }

  test('every link is slow', { tags: 'night' }, async () => {
    const on = await stage(seed, 5)
    on.mesh.network.fate = () => 350
    await takeOver(on)
  })

  test('two pairs are left, far from each other', async () => {
    const on = await stage(seed, 5)
    const far = on.ids.filter((id) => id !== on.head).slice(0, 2)
    on.mesh.network.fate = (from, to) => (far.includes(from) === far.includes(to) ? 0 : 170)
    await on.mesh.clock.run(8000)
    await takeOver(on)
  })
})

/** Delays everything between peers at different sites. `sites` has one letter for each peer. */
function spread(on: Stage, sites: string, oneWayMs: number): void {
  const siteOf = (id: PeerId) => sites[on.ids.indexOf(id)]
  on.mesh.network.chaos = (from, to) => ({ heldMs: siteOf(from) === siteOf(to) ? 0 : oneWayMs })
}

/** The replicas of the peer's open journal. */
const replicasOf = (on: Stage, id: PeerId): PeerId[] =>
  [...on.registry.journals.values()]
    .findLast(({ boot, status }) => boot === on.driver(id).boot && status.kind === 'open')!
    .replicas.map(({ peer }) => peer)

test('[no-seal-over-bad-links]: one pair is left, and a peer far from both: the pair takes over', async () => {
  const on = await stage(1, 4)
  spread(on, 'aaab', 170)
  await on.mesh.clock.run(8000)
  const { now } = on.mesh.clock
  await replaceHead(on)
  expect(on.mesh.clock.now - now).toBeLessThan(ANSWERED_MS)
  on.sound()
})

test('the only good link leads to a peer that cannot keep', async () => {
  const on = await new Stage(1, 6, threeCopies, {}, (id) => ({ canKeep: id !== nameOf(6) })).begin()
  spread(on, 'xabcda', 170)
  await on.mesh.clock.run(8000)
  await replaceHead(on)
  await on.mesh.clock.run(2 * ANSWERED_MS)
  expect(on.driver(on.head).pointer!.replicas).toHaveLength(5)
  expect(replicasOf(on, nameOf(2)).length).toBeGreaterThanOrEqual(3)
  on.sound()
})

test('a host that cannot keep, with a good link to one replica only, does not write to that disk alone', {
  tags: 'night',
}, async () => {
  const on = await new Stage(1, 4, threeCopies, {}, (id) => ({ canKeep: id !== nameOf(4) })).begin()
  spread(on, 'aaba', 170)
  on.mesh.network.cut(nameOf(4), nameOf(2))
  on.mesh.network.cut(nameOf(2), nameOf(4))
  await on.mesh.clock.run(8000)
  on.mesh.kill(nameOf(4))
  await on.start(nameOf(4))
  let fewest = 3
  await on.mesh.clock.run(20_000, () => {
    const journals = [...(on.driver(nameOf(1)).registry?.journals.values() ?? [])]
    fewest = Math.min(fewest, ...journals.map(({ replicas }) => replicas.length))
    return false
  })
  expect(fewest).toBeGreaterThan(1)
  await on.whole()
})

/** Two pairs of peers are far apart, and a fifth returns with a fifth of its packets lost. Counts for 30 s. */
async function lossyPeerReturns(seed: number): Promise<{ terms: number; writes: number }> {
  const on = await stage(seed, 5)
  const { mesh, head: lossy } = on
  await replaceHead(on)
  await mesh.clock.run(4000)
  spread(on, 'xaabb', 150)
  await mesh.clock.run(8000)
  const { head } = on
  const { term } = on.driver(head).pointer!
  mesh.network.grey.set(lossy, 0.2)
  on.start(lossy).catch(() => {}) // it may never be admitted
  let writes = 0
  on.oracle.onAcknowledged = ({ id }) => {
    if (id === head) writes++
  }
  await mesh.clock.run(30_000)
  const counted = { terms: on.driver(head).pointer!.term - term, writes }

  mesh.network.grey.clear()
  mesh.network.chaos = undefined
  on.sound()
  return counted
}

test('a lossy peer returns: terms are rare, and journals keep their fast replicas', {
  tags: 'night',
  timeout: 600_000, // each seed takes about five seconds of processor time
}, async () => {
  const seeds = 12
  let allTerms = 0
  for (let seed = 1; seed <= seeds; seed++) {
    const { terms, writes } = await lossyPeerReturns(seed)
    expect(terms, `seed ${seed}`).toBeLessThanOrEqual(3) // [few-terms-per-change]
    // About 1,150 with a replica nearby, and under 100 if every write waits for a distant one.
    expect(writes, `seed ${seed}`).toBeGreaterThan(1000)
    allTerms += terms
  }
  // Loss is random: about one seed in four has a term or two. Without any part of the rule, the mean is above two.
  expect(allTerms / seeds).toBeLessThanOrEqual(1)
})

test('round trips of 1.4 s need longer time-outs', { tags: 'night' }, async () => {
  // As in docs/reference/options-and-errors.md.
  const on = await stage(1, 5, threeCopies, {
    membership: {
      ...defaultMeshSettings.membership,
      probeTimeoutMs: 2000,
      suspicionMinMs: 5000,
      suspicionMaxMs: 10_000,
    },
    headTimeoutMs: 7500,
    candidateStaggerMs: 1500,
    stickinessMs: 5000,
    stepTimeoutMs: 10_000,
  })
  spread(on, 'xaabb', 700)
  await on.mesh.clock.run(8000)
  const { term } = on.driver(on.head).pointer!
  await replaceHead(on)
  await on.mesh.clock.run(20_000)
  expect(on.driver(on.head).pointer!.term).toBe(term + 1)
  const events = [...on.mesh.peers.values()].flatMap(({ events }) => events)
  expect(events.filter(({ kind }) => kind === 'fenced')).toEqual([])
  on.sound()
})

/** Slows a simulated disk down to about a second for each sync. */
const SLOW_DISK = 330

/** Kills the head, and returns the number of terms that it takes until there is another. */
async function replaceHead(on: Stage): Promise<number> {
  const hasHead = () => [...on.mesh.peers.values()].some(({ driver }) => driver.isHead)
  if (!hasHead()) await on.mesh.until('the change of term has ended', hasHead)
  const { term } = on.driver(on.head).pointer!
  on.mesh.kill(on.head)
  await on.mesh.until('a new head', hasHead, 60_000)
  on.sound()
  return on.driver(on.head).pointer!.term - term
}

test('all disks take a second for a sync: the registry is taken over with few attempts', async () => {
  for (const size of [3, 4, 5]) {
    const on = await stage(2, size)
    for (const id of on.ids) on.mesh.diskSlowness.set(id, SLOW_DISK)
    const attempts = new Set<string>()
    on.seen.push((from, _to, message) => {
      if (message.kind === 'seal' && message.registry) attempts.add(`${from} ${message.ballot.n}`)
    })
    await replaceHead(on)
    expect(attempts.size).toBeLessThan(3 * size)
  }
})

test('another candidate completes a take-over: the peer that proposed it is head of that term', async () => {
  const on = await stage(2, 5)
  const first = on.ids.find((id) => id !== on.head)
  on.mesh.network.fate = (_from, to, { kind }) => (kind === 'accepted' && to === first ? 'lost' : 0)
  expect(await replaceHead(on)).toBe(1)
  expect(on.head).toBe(first)
})

test('a chosen term waits for slow disks: the fast replicas let it begin', async () => {
  const on = await stage(2, 6)
  const { term } = on.driver(on.head).pointer!
  on.seen.push((_from, _to, message) => {
    if (message.kind !== 'pointer' || message.pointer.term !== term + 1) return
    for (const { peer } of message.pointer.replicas.slice(2)) on.mesh.diskSlowness.set(peer, 3 * SLOW_DISK)
  })
  expect(await replaceHead(on)).toBe(1)
})

test('the disk of a new head hangs before its term has begun: another peer takes over', async () => {
  const on = await stage(1, 5)
  const { term } = on.driver(on.head).pointer!
  const { clock, diskSlowness } = on.mesh
  on.seen.push((from, _to, message) => {
    if (message.kind === 'pointer' && message.pointer.term > term && diskSlowness.size === 0)
      diskSlowness.set(from, 1e9)
  })
  const since = clock.now
  expect(await replaceHead(on)).toBe(2)
  expect(clock.now - since).toBeLessThan(ANSWERED_MS)
})

const frozen = (on: Stage, head: PeerId): void => on.mesh.freeze(head)
const cutOff = (on: Stage, head: PeerId): void => {
  for (const id of on.ids.filter((each) => each !== head)) {
    on.mesh.network.cut(id, head, 'unnoticed')
    on.mesh.network.cut(head, id, 'unnoticed')
  }
}
const silenced = async (silence: typeof frozen): Promise<void> => {
  const on = await stage(3, 5)
  const { head } = on
  const others = [...on.mesh.peers.values()].filter(({ id }) => id !== head)
  const since = on.mesh.clock.now
  silence(on, head)
  await on.mesh.until('a new head', () => others.some(({ driver }) => driver.isHead))
  // The time until it is missed, and as much for one more heartbeat as for all following steps.
  const { headTimeoutMs, heartbeatMs } = defaultMeshSettings
  expect(on.mesh.clock.now - since).toBeLessThan(headTimeoutMs + heartbeatMs)
  on.mesh.thaw(head)
  on.mesh.network.heal()
  await on.whole()
}

test('the head is frozen, and its streams look open: the next term does not wait for it', () =>
  silenced(frozen))

test('the head is cut off, and its streams look open: the next term does not wait for it', () =>
  silenced(cutOff))
