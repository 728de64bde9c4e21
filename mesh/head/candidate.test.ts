import { describe, expect, test } from 'vitest'
import { logKey, type PeerId } from '../ids.ts'
import type { Ballot, Successor } from '../log-types.ts'
import { PointerStore } from '../pointer.ts'
import { snapshotBlocks } from '../registry/blocks.ts'
import { Follower } from '../registry/follower.ts'
import { emptyRegistry } from '../registry/state.ts'
import { Bench, boot, peer, pointerOf, store, storedAs } from '../test-support/role.ts'
import { Candidate } from './candidate.ts'

const REPLICAS = ['a', 'b', 'c', 'd', 'e']
const pointer = pointerOf('a', REPLICAS)

/** A candidate on a peer that keeps nothing, if it is not named: every answer comes from the test. */
class Campaign {
  readonly bench: Bench
  /** What it asked its own store. */
  readonly own: string[] = []
  readonly chosen: string[] = []
  readonly gone: PeerId[] = []
  /** The replicas whose stores are copies. */
  readonly copied: string[] = []
  isWellLinked = true
  readonly #candidate: Candidate

  constructor(nonce = '1', self = 'z') {
    this.bench = new Bench(self, REPLICAS, nonce)
    const { env } = this.bench
    // A copy of the log's snapshot is at hand, as on any peer that once kept it.
    const blocks = snapshotBlocks(emptyRegistry(pointer.meshId), env.codec)
    this.bench.blocks.set(pointer.key, blocks)
    const follower = new Follower(env)
    follower.moveTo(pointer)
    for (const block of blocks) follower.apply(block)
    this.#candidate = new Candidate(env, new PointerStore(env, storedAs(pointer), () => {}), follower, {
      isGone: (id) => this.gone.includes(id),
      isWellLinked: () => this.isWellLinked,
      chooseReplicas: () => [{ peer: peer('e'), store: store('e') }],
      holds: (_log, _term, then) => then(),
      chosen: ({ key }) => this.chosen.push(key),
    })
  }

  /** A replica says that another candidate has its promise. */
  rivalled(by: string, n: number): void {
    this.#candidate.rivalled({ n, boot: boot(by) })
  }
  /** Whether it tries now. */
  get tries(): boolean {
    this.#candidate.campaign('none')
    this.bench.settle()
    return this.bench.take('seal').length > 0
  }
  /** The ballot that it asks for now. */
  begin(): Ballot {
    this.#candidate.campaign('consent')
    this.bench.settle(({ kind }) => this.own.push(kind))
    return this.bench.take('seal')[0]!.ballot
  }
  sealed(
    from: string,
    ballot: Ballot,
    length = 0,
    accepted?: { ballot: Ballot; successor: Successor },
  ): void {
    const answer = { log: pointer.key, store: store(from), ballot, length, hash: '' }
    const rest = {
      ...(accepted && { accepted }),
      ...(this.copied.includes(from) && { copied: true as const }),
    }
    this.#candidate.handle(peer(from), { kind: 'sealed', ...answer, ...rest })
    this.bench.settle(({ kind }) => this.own.push(kind))
  }
  /** The replica that was asked for blocks cannot read them. */
  fetchedNothing(from: string, { n }: Ballot): void {
    this.#candidate.handle(peer(from), { kind: 'fetched', log: pointer.key, from: 1, id: n, proofs: [] })
  }
  unknown(from: string): void {
    this.#candidate.handle(peer(from), { kind: 'unknown', log: pointer.key, store: store(from) })
    this.bench.settle()
  }
  accepted(from: string, ballot: Ballot): void {
    this.#candidate.handle(peer(from), { kind: 'accepted', log: pointer.key, store: store(from), ballot })
    this.bench.settle()
  }
  /** The replica of the next term says that it holds so much of this log. */
  acknowledged(log: string, length: number): void {
    this.#candidate.handle(peer('e'), {
      kind: 'ack',
      log: logKey(log),
      store: store('e'),
      length,
    })
    this.bench.settle()
  }
  /** Nothing is answered for so long that the step is given up, and the next may begin. */
  wait(): void {
    for (let time = 0; time < 4; time++) {
      this.bench.env.now += 20_000
      this.#candidate.tick()
    }
    this.bench.settle()
    this.bench.sent.length = 0
  }
  /** Lets time pass, and returns whether the attempt still runs. */
  lasts(ms: number): boolean {
    this.bench.env.now += ms
    this.#candidate.tick()
    this.bench.settle()
    return this.#candidate.active
  }
  /** What it proposes, if it does. */
  proposal(): Successor | undefined {
    return this.bench.take('accept')[0]?.successor
  }
  get isReading(): boolean {
    return this.bench.take('fetch').length > 0
  }
}

const successor = (key: string): Successor => ({ ...pointer, term: 4, key: logKey(key) })

describe('[adopt-highest-accepted]: what was accepted is adopted', () => {
  const low = { ballot: { n: 1, boot: boot('b') }, successor: successor('low') }
  const high = { ballot: { n: 2, boot: boot('c') }, successor: successor('high') }
  for (const order of [
    [low, high],
    [high, low],
  ])
    test(`adoptLowestBallot: of two, that of the highest ballot (${order[0] === low ? 'last' : 'first'} to come)`, () => {
      const campaign = new Campaign()
      const ballot = campaign.begin()
      campaign.sealed('a', ballot, 3, order[0])
      campaign.sealed('b', ballot, 9)
      campaign.sealed('c', ballot, 3, order[1])
      expect(campaign.proposal()?.key).toBe('high')
    })
})

test('[longest-copy-needs-proof] an attempt ends at once if the longest copy turns out to be damaged', () => {
  const campaign = new Campaign()
  const ballot = campaign.begin()
  for (const from of ['a', 'b', 'c']) campaign.sealed(from, ballot, from === 'b' ? 9 : 3)
  expect([campaign.isReading, campaign.lasts(10)]).toEqual([true, true])
  campaign.fetchedNothing('b', ballot)
  expect(campaign.lasts(10)).toBe(false)
})

test('[copied-store-needs-all] the seal of a copied store completes no majority', () => {
  const campaign = new Campaign()
  campaign.copied.push('c')
  const ballot = campaign.begin()
  for (const from of ['a', 'b', 'c']) campaign.sealed(from, ballot, 9)
  expect(campaign.isReading).toBe(false)
  campaign.sealed('d', ballot, 9)
  expect(campaign.isReading).toBe(true)
})

test('minoritySeal: nothing is read or proposed before a majority answered this very ballot', () => {
  const campaign = new Campaign()
  const first = campaign.begin()
  campaign.wait()
  const ballot = campaign.begin()
  campaign.sealed('a', ballot, 2)
  campaign.sealed('b', ballot, 2)
  campaign.sealed('b', ballot, 2)
  campaign.sealed('c', first, 2)
  expect(campaign.isReading).toBe(false)
  campaign.sealed('c', ballot, 2)
  expect(campaign.isReading).toBe(true)
})

test('shortestLog: the next term begins from the longest of the copies that were sealed', () => {
  for (const lengths of [
    [2, 5, 3],
    [5, 3, 2],
    [2, 3, 5],
  ]) {
    const campaign = new Campaign()
    const ballot = campaign.begin()
    for (const [i, length] of lengths.entries()) campaign.sealed(REPLICAS[i]!, ballot, length)
    expect(campaign.bench.take('fetch')[0]?.upTo).toBe(5)
  }
})

test('minorityAccept: a successor is chosen once a majority accepted it under this very ballot', () => {
  const campaign = new Campaign()
  const first = campaign.begin()
  campaign.wait()
  const ballot = campaign.begin()
  const accepted = { ballot: first, successor: successor('x') }
  for (const name of ['a', 'b', 'c']) campaign.sealed(name, ballot, 3, accepted)
  for (const name of ['a', 'b', 'b']) campaign.accepted(name, ballot)
  campaign.accepted('c', first)
  expect(campaign.chosen).toEqual([])
  campaign.accepted('d', ballot)
  expect(campaign.chosen).toEqual(['x'])
})

test('[lost-data-never-votes] unknownVotesForATerm: a replica that knows nothing of the log is no vote', () => {
  const campaign = new Campaign()
  const ballot = campaign.begin()
  campaign.sealed('a', ballot, 2)
  campaign.sealed('b', ballot, 2)
  campaign.unknown('c')
  expect(campaign.isReading).toBe(false)
})

test('[one-successor-per-ballot] ballotReuse: an attempt that was given up is followed by one with a higher ballot', () => {
  const campaign = new Campaign()
  const first = campaign.begin()
  campaign.wait()
  expect(campaign.begin().n).toBeGreaterThan(first.n)
})

test('[new-boot-new-ballot] ballotOfThePeer: the next process of a peer has ballots of its own', () => {
  expect(new Campaign('1').begin()).not.toEqual(new Campaign('2').begin())
})

test('[snapshot-before-proposal] identifyByTerm: a replica’s word for the log of an earlier attempt is none for this one', () => {
  const campaign = new Campaign()
  const attempt = () => {
    const ballot = campaign.begin()
    for (const name of ['a', 'b', 'c']) campaign.sealed(name, ballot, 1)
  }
  attempt()
  campaign.wait()
  attempt()
  campaign.acknowledged('made-0', 1)
  expect(campaign.proposal()).toBe(undefined)
  campaign.acknowledged('made-1', 1)
  expect(campaign.proposal()?.key).toBe('made-1')
})

describe('another candidate gets the time to finish', () => {
  test('once: one that asks again and again, because it hears no answer, is not waited for', () => {
    const campaign = new Campaign()
    campaign.rivalled('b', 1)
    expect(campaign.tries).toBe(false)
    let waited = 0
    for (; waited < 20_000 && !campaign.tries; waited += 250) {
      campaign.bench.env.now += 250
      campaign.rivalled('b', 1 + Math.floor(waited / 2000))
    }
    expect(waited).toBeLessThanOrEqual(2 * campaign.bench.env.settings.stepTimeoutMs)
  })

  test('[highest-ballot-goes-first] not after it has fallen silent', () => {
    const campaign = new Campaign()
    campaign.rivalled('b', 2)
    campaign.bench.env.now += campaign.bench.env.settings.headTimeoutMs
    campaign.rivalled('c', 1)
    expect(campaign.tries).toBe(true)
  })

  test('not when it is held to be gone', () => {
    const campaign = new Campaign()
    campaign.rivalled('b', 1)
    campaign.gone.push(peer('b'))
    expect(campaign.tries).toBe(true)
  })
})

test('[seal-own-copy-last] sealOwnFirst: it seals its own copy once that decides, so who is cut off and does not know it seals none', () => {
  const campaign = new Campaign('1', 'e')
  const ballot = campaign.begin()
  campaign.sealed('b', ballot, 2)
  expect(campaign.own).toEqual([])
  campaign.sealed('c', ballot, 2)
  expect(campaign.own).toEqual(['seal'])
})

test('[no-seal-over-bad-links] a candidate with bad links tries in the end, if nobody else has taken over', () => {
  const campaign = new Campaign()
  campaign.isWellLinked = false
  campaign.wait()
  expect(campaign.tries).toBe(true)
})

test('[no-seal-over-bad-links] sealForNothing: a candidate without links to other replicas seals nothing, so others can take over', () => {
  const campaign = new Campaign()
  campaign.isWellLinked = false
  expect(campaign.tries).toBe(false)
  campaign.isWellLinked = true
  expect(campaign.tries).toBe(true)
})

describe('[slow-step-continues]: a slow step', () => {
  test('replicas that are there are waited for, and everybody hears of it', () => {
    const campaign = new Campaign()
    const ballot = campaign.begin()
    expect(campaign.lasts(10_000)).toBe(true)
    expect(campaign.bench.take('campaigning')).toMatchObject(REPLICAS.map(() => ({ ballot })))
    expect(campaign.lasts(30_000)).toBe(false)
  })

  test('not if most replicas are gone or refuse', () => {
    const campaign = new Campaign()
    campaign.begin()
    campaign.gone.push(peer('a'), peer('b'))
    campaign.unknown('c')
    expect(campaign.lasts(1000)).toBe(true)
    expect(campaign.bench.take('campaigning')).toEqual([])
    expect(campaign.lasts(1000)).toBe(false)
  })
})

test('[snapshot-before-proposal]: a successor is proposed only when its replicas have its snapshot', () => {
  const campaign = new Campaign()
  const ballot = campaign.begin()
  const { length } = campaign.bench.blocks.get(pointer.key)!
  for (const from of ['a', 'b', 'c']) campaign.sealed(from, ballot, length)
  campaign.acknowledged('made-0', 0)
  expect(campaign.proposal()).toBeUndefined()
  campaign.acknowledged('made-0', length)
  expect(campaign.proposal()?.key).toBe('made-0')
})
