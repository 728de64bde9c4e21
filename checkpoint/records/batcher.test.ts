import { describe, expect, test } from 'vitest'
import { logKey, parseActorKey } from '../../mesh/ids.ts'
import { ActorLog } from './actor-log.ts'
import { Batcher, type BlockLog, type RecordSource } from './batcher.ts'
import { CallTable } from './call-table.ts'
import { type EncodedRecord, PART_BYTES, readHeader } from './records.ts'

class FakeJournal implements BlockLog {
  readonly key
  rolled = false
  /** What `hasRoomFor` allows. */
  room = Number.POSITIVE_INFINITY
  rollsAsked = 0
  readonly largeBytes: number[] = []
  readonly blocks: Uint8Array[] = []
  readonly #answers: {
    readonly resolve: (blockNumber: number) => void
    readonly reject: (error: Error) => void
  }[] = []
  constructor(name: string) {
    this.key = logKey(name)
  }
  followsOpenJournal = (): boolean => false
  hasRoomFor(bytes: number): boolean {
    return bytes <= this.room
  }
  roll(): void {
    this.rollsAsked++
  }
  get unacknowledgedBytes(): number {
    return this.blocks
      .slice(this.blocks.length - this.#answers.length)
      .reduce((sum, { length }) => sum + length, 0)
  }
  append(block: Uint8Array, largeBytes: number): Promise<number> {
    this.largeBytes.push(largeBytes)
    this.blocks.push(block)
    return new Promise((resolve, reject) => this.#answers.push({ resolve, reject }))
  }
  acknowledge(): void {
    this.#answers.shift()?.resolve(this.blocks.length - this.#answers.length - 1)
  }
  acknowledgeLast(): void {
    this.#answers.at(-1)?.resolve(this.blocks.length - 1)
  }
  fail(): void {
    this.#answers.shift()?.reject(new Error('sealed'))
  }
}

class Source implements RecordSource {
  readonly acks: string[] = []
  readonly taken: string[] = []
  readonly cuts: string[] = []
  #pending: number[] = []
  #sequence = 0
  readonly name: string
  constructor(name: string) {
    this.name = name
  }
  add(bytes: number): this {
    this.#pending.push(bytes)
    return this
  }
  get largeBytes(): number {
    return this.#pending.reduce((sum, bytes) => sum + bytes, 0)
  }
  take(journal: string): readonly EncodedRecord[] {
    this.taken.push(journal)
    const actor = parseActorKey(`T/${this.name}`)
    return this.#pending.splice(0).map((bytes) => ({
      head: { actor, incarnation: 1, epoch: 1, sequence: ++this.#sequence, kind: 'snapshot' as const },
      body: new Uint8Array(bytes),
    }))
  }
  acknowledged(
    sequence: number,
    journal: string,
    blockNumber: number,
    _: number,
    earlier: readonly number[] = [],
  ): void {
    this.acks.push(`${sequence}@${journal}[${[...earlier, blockNumber]}]`)
  }
  cutOff(journal: string): void {
    this.cuts.push(journal)
    this.add(10)
  }
}

class FakeClock {
  readonly timers = new Set<{ readonly at: number; readonly callback: () => void }>()
  #now = 0
  now = (): number => this.#now
  setTimer(delayMs: number, callback: () => void): { cancel(): void } {
    const timer = { at: this.#now + delayMs, callback }
    this.timers.add(timer)
    return { cancel: () => this.timers.delete(timer) }
  }
  async pass(ms: number): Promise<void> {
    await settle()
    this.#now += ms
    for (const timer of this.timers) if (timer.at <= this.#now && this.timers.delete(timer)) timer.callback()
    await settle()
  }
}

const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))
const names = (block: Uint8Array): string[] =>
  readHeader(block).map(
    (entry) => `${entry.actor.slice(2)}${entry.sequence}${entry.parts > 1 ? `/${entry.part}` : ''}`,
  )

describe('batcher', () => {
  const make = (journals: FakeJournal[], failed: unknown[] = [], clock = new FakeClock()) =>
    new Batcher({
      stamp: () => 0,
      journal: async () => journals.at(-1)!,
      failed: (cause) => failed.push(cause),
      clock,
    })

  function tiedLogs(batcher: Batcher, states: readonly object[]): readonly ActorLog[] {
    const logs = states.map((state, n) => {
      const life = { actor: parseActorKey(`T/${'ab'[n]}`), incarnation: 1, epoch: 1 }
      return new ActorLog(
        { state, calls: new CallTable(), sequence: 1 },
        { life, isGone: () => false, mark: (log) => batcher.mark(log) },
      )
    })
    ActorLog.tie(logs, () => {
      for (const log of logs) log.commit(undefined, undefined)
    })
    return logs
  }

  test('[tied-records-share-block]: neither a full block nor a roll separates tied records', async () => {
    const [first, second] = [new FakeJournal('j'), new FakeJournal('k')]
    const journals = [first]
    const batcher = make(journals)
    batcher.mark(new Source('x').add(200_000))
    const state = { text: 'x'.repeat(50_000) }
    const [a, b] = tiedLogs(batcher, [state, state])
    await settle()
    first.rolled = true
    journals.push(second)
    b!.rolled(first.key)
    await settle()
    expect([...first.blocks, ...second.blocks].map((block) => names(block).join())).toEqual([
      'x1,a2,b2',
      'a3,b3',
    ])
    second.acknowledge()
    await settle()
    expect([a!.canTie, b!.canTie]).toEqual([true, true])
  })

  test.each([0, 1])(
    '[tied-records-share-block]: if actor %i is evicted first, no record is written',
    async (n) => {
      const journal = new FakeJournal('j')
      const logs = tiedLogs(make([journal]), [{}, {}])
      logs[n]!.fail(new Error('evicted'))
      await settle()
      expect(journal.blocks).toEqual([])
      await expect(logs[1 - n]!.whenDurable(2)).rejects.toThrow('evicted')
    },
  )

  test('[tied-records-share-block]: if one record cannot be made, none is written', async () => {
    const journal = new FakeJournal('j')
    const broken = {
      get text(): never {
        throw new Error('broken')
      },
    }
    const [a] = tiedLogs(make([journal]), [{}, broken])
    await expect(a!.whenDurable(2)).rejects.toThrow('broken')
    expect(journal.blocks).toEqual([])
  })

  test.each([10, 250_000])(
    '[large-copies-yield]: copies of large states take turns with changes of %i bytes',
    async (bytes) => {
      const journal = new FakeJournal('j')
      const batcher = make([journal])
      for (const name of 'abcdef')
        batcher.mark(Object.assign(new Source(name).add(262_144), { isLargeCopy: true }))
      const called = new Source('x')
      await settle()
      for (let n = 0; n < 6; n++) {
        if (called.acks.length === called.taken.length) batcher.mark(called.add(bytes))
        journal.acknowledge()
        await settle()
      }
      expect(journal.blocks.flatMap(names).join(' ')).toMatch(/^a1 x1 b1 .*x2 .*d1/)
    },
  )

  test('[acks-in-order]: an actor hears of its blocks in their order, however their promises settle', async () => {
    const [journal, clock, source] = [new FakeJournal('J'), new FakeClock(), new Source('a')]
    const batcher = make([journal], [], clock)
    for (let n = 0; n < 2; n++) {
      batcher.mark(source.add(10))
      await clock.pass(10)
    }
    journal.acknowledgeLast()
    await settle()
    journal.acknowledge()
    await settle()
    expect(source.acks).toEqual(['1@J[0]', '2@J[1]'])
  })

  /** A block with that many changes was acknowledged after `tripMs`, and one more change has come since. */
  async function afterBlock(changes: number, tripMs: number, bytes = 10) {
    const [journal, clock] = [new FakeJournal('J'), new FakeClock()]
    const batcher = make([journal], [], clock)
    const change = (count: number): void => {
      for (let n = 0; n < count; n++) batcher.mark(new Source(`s${n}`).add(bytes))
    }
    change(changes)
    await clock.pass(tripMs)
    journal.acknowledge()
    await settle()
    change(1)
    await settle()
    return { batcher, clock, change, sizes: () => journal.blocks.map((block) => names(block).length) }
  }

  test('[linger-after-full-batch]: after a crowded block, the next one waits until most of its callers are back', async () => {
    const { clock, change, sizes } = await afterBlock(20, 4)
    change(13)
    await clock.pass(1)
    expect(sizes()).toEqual([20])
    change(1)
    await settle()
    expect(sizes()).toEqual([20, 15])
    expect(clock.timers.size).toBe(0)
  })

  test.each([
    { tripMs: 4, delayMs: 4 },
    { tripMs: 500, delayMs: 10 },
  ])(
    '[linger-after-full-batch]: after a trip of $tripMs ms, callers that stay away cost $delayMs ms',
    async ({ tripMs, delayMs }) => {
      const { clock, sizes } = await afterBlock(20, tripMs)
      await clock.pass(delayMs - 1)
      expect(sizes()).toEqual([20])
      await clock.pass(1)
      expect(sizes()).toEqual([20, 1])
    },
  )

  test.each([
    { what: 'few changes', changes: 7, tripMs: 4, bytes: 10 },
    { what: 'a trip that is shorter than any timer', changes: 20, tripMs: 0.5, bytes: 10 },
    { what: 'many bytes', changes: 20, tripMs: 4, bytes: 10_000 },
  ])(
    '[linger-after-full-batch]: nothing waits after a block with $what',
    async ({ changes, tripMs, bytes }) => {
      const { sizes } = await afterBlock(changes, tripMs, bytes)
      expect(sizes()).toEqual([changes, 1])
    },
  )

  test('[linger-after-full-batch]: a batcher that has stopped leaves no timer', async () => {
    const { batcher, clock } = await afterBlock(20, 4)
    batcher.stop()
    expect(clock.timers.size).toBe(0)
  })

  test.each([
    { changes: 1, gapMs: 4 },
    { changes: 256, gapMs: 81 },
  ])(
    '[paced-pipeline]: behind $changes changes, the next block leaves after $gapMs ms',
    async ({ changes, gapMs }) => {
      const [journal, clock] = [new FakeJournal('J'), new FakeClock()]
      const batcher = make([journal], [], clock)
      for (let n = 0; n < changes; n++) batcher.mark(new Source(`s${n}`).add(10))
      await settle()
      batcher.mark(new Source('a').add(10))
      await clock.pass(gapMs - 1)
      batcher.mark(new Source('b').add(10))
      await clock.pass(1)
      expect(journal.blocks.slice(1).map(names)).toEqual([['a1', 'b1']])
      batcher.mark(new Source('c').add(10))
      batcher.stop()
      expect(clock.timers.size).toBe(0)
    },
  )

  test.each([
    { replicas: 'far', trips: [2, 40, 40, 41], blocks: 2 },
    { replicas: 'busy', trips: [2, 30, 20], blocks: 1 },
  ])('[paced-pipeline]: $replicas replicas get $blocks blocks within 10 ms', async ({ trips, blocks }) => {
    const [journal, clock] = [new FakeJournal('J'), new FakeClock()]
    const batcher = make([journal], [], clock)
    for (const ms of [...trips, 0, 10]) {
      batcher.mark(new Source('a').add(10))
      await clock.pass(ms)
      if (trips.includes(ms)) journal.acknowledge()
      await settle()
    }
    expect(journal.blocks).toHaveLength(trips.length + blocks)
  })

  test.each([
    { bytes: 10, blocks: 32 },
    { bytes: 100_000, blocks: 4 },
  ])('[paced-pipeline]: silent replicas get $blocks blocks of $bytes bytes', async ({ bytes, blocks }) => {
    const [journal, clock] = [new FakeJournal('J'), new FakeClock()]
    const batcher = make([journal], [], clock)
    for (let n = 0; n < 40; n++) {
      batcher.mark(new Source(`s${n}`).add(bytes))
      await clock.pass(100)
    }
    expect(journal.blocks).toHaveLength(blocks)
    journal.acknowledge()
    await settle()
    expect(journal.blocks).toHaveLength(blocks + 1)
  })

  test('while a block is in flight the next one fills, with many actors', async () => {
    const journal = new FakeJournal('J')
    const batcher = make([journal])
    const sources = ['a', 'b', 'c'].map((name) => new Source(name))
    batcher.mark(sources[0]!.add(10))
    await settle()
    for (const source of sources) batcher.mark(source.add(10).add(10))
    await settle()
    expect(journal.blocks.map(names)).toEqual([['a1']])
    journal.acknowledge()
    await settle()
    expect(journal.blocks.map(names)).toEqual([['a1'], ['a2', 'a3', 'b1', 'b2', 'c1', 'c2']])
    expect(batcher.backlogBytes).toBe(60)
    journal.acknowledge()
    await settle()
    expect(sources.map((source) => source.acks)).toEqual([['1@J[0]', '3@J[1]'], ['2@J[1]'], ['2@J[1]']])
    expect(batcher.backlogBytes).toBe(0)
  })

  /** Acknowledges one block in each `tripMs`, until none is in flight. */
  async function acknowledgeAll(
    journal: FakeJournal,
    clock: FakeClock,
    tripMs: number,
    each = () => {},
  ): Promise<void> {
    for (await settle(); journal.unacknowledgedBytes > 0; await settle()) {
      each()
      await clock.pass(tripMs)
      journal.acknowledge()
    }
  }

  test('[records-in-sequence]: other actors pass between the parts of a large record, and its own next record does not', async () => {
    const journal = new FakeJournal('J')
    const clock = new FakeClock()
    const batcher = make([journal], [], clock)
    const large = new Source('l').add(4.5 * PART_BYTES)
    batcher.mark(large)
    await settle()
    batcher.mark(large.add(10))
    batcher.mark(new Source('s').add(10))
    await acknowledgeAll(journal, clock, 100)
    expect(journal.blocks.map(names).join(' ')).toBe('l1/0 l1/1 l1/2 s1 l1/3 l1/4 l2')
    expect(large.acks).toEqual(['1@J[0,1,2,4,5]', '2@J[6]'])
  })

  test.each([
    { link: 'fast', tripMs: 1, leastParts: 60, mostParts: 73 },
    { link: 'slow', tripMs: 500, leastParts: 2, mostParts: 4 },
  ])(
    '[bounded-bytes-ahead]: on a $link link, at most $mostParts parts are ahead of a small record',
    async ({ tripMs, leastParts, mostParts }) => {
      const journal = new FakeJournal('J')
      const clock = new FakeClock()
      make([journal], [], clock).mark(new Source('l').add(300 * PART_BYTES))
      let most = 0
      await acknowledgeAll(journal, clock, tripMs, () => {
        most = Math.max(most, Math.round(journal.unacknowledgedBytes / PART_BYTES))
      })
      expect(most).toBeGreaterThanOrEqual(leastParts)
      expect(most).toBeLessThanOrEqual(mostParts)
    },
  )

  test('[short-transfers-overtake]: a shorter record passes a long one, which goes on meanwhile', async () => {
    const journal = new FakeJournal('J')
    const clock = new FakeClock()
    const batcher = make([journal], [], clock)
    batcher.mark(new Source('l').add(40 * PART_BYTES))
    batcher.mark(new Source('m').add(5 * PART_BYTES))
    await acknowledgeAll(journal, clock, 500)
    const order = journal.blocks.flatMap(names)
    expect(order.indexOf('m1/4')).toBeGreaterThan(order.indexOf('l1/3'))
    expect(order.indexOf('m1/4')).toBeLessThan(order.indexOf('l1/7'))
  })

  test('[large-record-gets-room]: a large record waits for a new journal, while small ones go on', async () => {
    const full = Object.assign(new FakeJournal('J'), { room: 0 })
    const journals = [full]
    const clock = new FakeClock()
    const batcher = make(journals, [], clock)
    const large = new Source('l').add(10 * PART_BYTES)
    batcher.mark(large)
    batcher.mark(new Source('s').add(10))
    await acknowledgeAll(full, clock, 1)
    expect(full.blocks.map(names)).toEqual([['s1']])
    expect(full.rollsAsked).toBeGreaterThan(0)

    const next = new FakeJournal('K')
    journals.push(next)
    full.rolled = true
    batcher.rolled()
    await acknowledgeAll(next, clock, 1)
    expect(large.taken).toEqual(['K'])
    expect(new Set(next.largeBytes)).toEqual(new Set([10 * PART_BYTES]))
    expect(clock.timers.size).toBe(0)
  })

  test.each([
    ['until the earlier journal is closed', 1000, false],
    ['for 15 s at most', 15_000, true],
  ])(
    '[slow-replica-catches-up]: a large change waits %s, while small ones go on',
    async (_, ms, staysOpen) => {
      const journal = Object.assign(new FakeJournal('K'), { followsOpenJournal: (): boolean => true })
      const clock = new FakeClock()
      const batcher = make([journal], [], clock)
      const large = new Source('l').add(10 * PART_BYTES)
      batcher.mark(large)
      batcher.mark(new Source('s').add(10))
      await acknowledgeAll(journal, clock, 1)
      await clock.pass(ms - 500)
      expect(journal.blocks.map(names)).toEqual([['s1']])
      journal.followsOpenJournal = () => staysOpen
      await clock.pass(500)
      await acknowledgeAll(journal, clock, 1)
      expect(large.acks).toHaveLength(1)
    },
  )

  test('[large-record-gets-room]: during a large record no roll is asked for, and only a much shorter one joins', async () => {
    const journal = new FakeJournal('J')
    const clock = new FakeClock()
    const batcher = make([journal], [], clock)
    const first = new Source('a').add(40 * PART_BYTES)
    batcher.mark(first)
    await settle()
    journal.room = 0
    const long = new Source('l').add(30 * PART_BYTES)
    const short = new Source('s').add(10 * PART_BYTES)
    batcher.mark(long)
    batcher.mark(short)
    await acknowledgeAll(journal, clock, 100, () => expect(journal.rollsAsked).toBe(0))
    expect([first, short, long].map(({ acks }) => acks.length)).toEqual([1, 1, 0])
    expect(journal.rollsAsked).toBeGreaterThan(0)
  })

  test('[large-record-gets-room]: if no new journal comes, the record goes into the full one', async () => {
    const journal = Object.assign(new FakeJournal('J'), { room: 0 })
    const clock = new FakeClock()
    const large = new Source('l').add(10 * PART_BYTES)
    make([journal], [], clock).mark(large)
    await clock.pass(3000)
    await acknowledgeAll(journal, clock, 1)
    expect(large.acks).toHaveLength(1)
  })

  test('if a journal rolls in the middle of a large record, the record starts again in the next one', async () => {
    const journals = [new FakeJournal('J')]
    const batcher = make(journals)
    const large = new Source('l').add(4.5 * PART_BYTES)
    batcher.mark(large)
    await settle()
    journals[0]!.rolled = true
    journals.push(new FakeJournal('K'))
    batcher.rolled()
    journals[0]!.acknowledge()
    await settle()
    journals[1]!.acknowledge()
    await settle()
    expect(journals.map((journal) => journal.blocks.map(names))).toEqual([
      [['l1/0'], ['l1/1'], ['l1/2']],
      [['l2']],
    ])
    expect(large.cuts).toEqual(['J'])
    expect(large.acks).toEqual(['2@K[0]'])
  })

  // One block; three on their way, the last with the record's end; and three of five.
  test.each([
    { bytes: 10, blocks: 1 },
    { bytes: 2.5 * PART_BYTES, blocks: 3 },
    { bytes: 4.5 * PART_BYTES, blocks: 3 },
  ])(
    '[stop-after-failed-append]: after a failed append nothing more is written or acknowledged',
    async ({ bytes, blocks }) => {
      const journal = new FakeJournal('J')
      const failed: unknown[] = []
      const clock = new FakeClock()
      const batcher = make([journal], failed, clock)
      const source = new Source('a').add(bytes)
      batcher.mark(source)
      await settle()
      expect(journal.blocks).toHaveLength(blocks)
      journal.fail()
      await settle()
      for (let turn = 0; turn < 3; turn++) {
        batcher.mark(source.add(10))
        journal.acknowledge()
        await clock.pass(100) // Otherwise the gap alone would hold the next block back.
      }
      expect({ blocks: journal.blocks.length, failed: failed.length, acks: source.acks }).toEqual({
        blocks,
        failed: 1,
        acks: [],
      })
    },
  )
})
