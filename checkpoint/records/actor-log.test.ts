// Tests an actor's log, its blocks, their inventory and the replay together. For every prefix of the journal, the replay
// gives the state and the calls that the live actor had at that record.

import { isDeepStrictEqual } from 'node:util'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { bootId, logKey, parseActorKey, peerId } from '../../mesh/ids.ts'
import { MemoryDisk } from '../store/memory-disk.ts'
import { openMemoryStore } from '../store/memory-store.ts'
import { ActorLog } from './actor-log.ts'
import { CallTable } from './call-table.ts'
import { decode, encode } from './codec.ts'
import { type ActorEpoch, JournalInventory } from './journal-inventory.ts'
import { KEYS, PIECES, VALUE } from './patches.ts'
import { cut, encodeBlock, type RecordPart, readHeader, UnreadableBlock } from './records.ts'
import { replay } from './replay.ts'
import type { Slicing } from './slices.ts'

const life: ActorEpoch = { actor: parseActorKey('T/x'), incarnation: 1, epoch: 3 }
const caller = bootId(peerId('p'), 'n')
const J = logKey('J')

interface State {
  items: Record<string, number>
  list: number[]
  set: Set<number>
  map: Map<string, { at: Date; bytes: Uint8Array }>
}
const initial = (): State => ({ items: {}, list: [], set: new Set(), map: new Map() })

type Change = (state: State) => void
const set = (items: Record<string, number>, key: string, item: number): void => {
  items[key] = item
}
const change: fc.Arbitrary<Change> = fc.oneof(
  fc.tuple(fc.constantFrom('a', 'b', 'c'), fc.integer()).map(
    ([key, item]): Change =>
      (state) =>
        set(state.items, key, item),
  ),
  fc.constantFrom('a', 'b', 'c').map(
    (key): Change =>
      (state) =>
        void delete state.items[key],
  ),
  fc.integer().map(
    (item): Change =>
      (state) =>
        void state.list.push(item),
  ),
  fc.constant<Change>((state) => void state.list.shift()),
  fc.nat(5).map(
    (blockNumber): Change =>
      (state) =>
        void state.list.splice(blockNumber, 1, 7, 8),
  ),
  fc.nat(5).map(
    (item): Change =>
      (state) =>
        void state.set.add(item),
  ),
  fc.nat(5).map(
    (item): Change =>
      (state) =>
        void state.set.delete(item),
  ),
  fc.tuple(fc.constantFrom('x', 'y'), fc.nat(1000)).map(
    ([key, at]): Change =>
      (state) =>
        void state.map.set(key, { at: new Date(at), bytes: new Uint8Array([at % 256]) }),
  ),
  fc.constant<Change>((state) => {
    for (const item of state.map.values()) item.at = new Date(item.at.getTime() + 1)
  }),
)

const inSmallSlices: Slicing = { largeBytes: 0, sliceBytes: 30, pause: () => Promise.resolve() }
const makeLog = (state: object, slicing?: Slicing) =>
  new ActorLog(
    { state, calls: new CallTable(), sequence: 0 },
    { life, slicing, isGone: () => false, mark: () => {} },
  )

const appending = (length: number, item: unknown) => encode([KEYS, [], 'list', [PIECES, [0, length, [item]]]])

/** Replaces the fields that the change has altered. */
function commit(log: ActorLog, n: number, made: Change): boolean {
  const [before, after] = [log.state as State, structuredClone(log.state) as State]
  made(after)
  const altered = (Object.keys(after) as (keyof State)[]).filter(
    (key) => !isDeepStrictEqual(before[key], after[key]),
  )
  if (altered.length === 0) return false
  const patches = [KEYS, [], ...altered.flatMap((key) => [key, [VALUE, after[key]]])]
  log.commit(encode(patches), { caller, n, path: '', lowWaterMarks: { own: 0, all: 0 }, result: encode(n) })
  return true
}

/** A record of another actor, so that blocks contain more than one. */
const noise = (sequence: number): RecordPart => ({
  actor: parseActorKey('T/y'),
  incarnation: 1,
  epoch: 3,
  sequence,
  kind: 'snapshot',
  part: 0,
  parts: 1,
  bytes: new Uint8Array(3),
})

/** The blocks of the actor's state. Undefined if the journal is not that long. */
const neededIn = async (
  inventory: JournalInventory,
  length: number,
): Promise<readonly number[] | undefined> =>
  (await inventory.read(length, life.actor))
    ? (inventory.traces(life.actor, length)[0]?.blocks ?? [])
    : undefined

describe('actor log', () => {
  // The batcher puts a record that was left over into the next block, together with the newer ones.
  test('records that are taken one by one into the same block are read back once', () => {
    const log = makeLog(initial())
    const blocks = [1, 2, 2].map((records, blockNumber) => {
      const parts = Array.from({ length: records }).flatMap(() => {
        commit(log, log.sequence, ({ list }) => void list.push(blockNumber))
        return log.take(J).flatMap((record) => cut(record))
      })
      for (const { sequence } of parts) log.acknowledged(sequence, J, blockNumber)
      return encodeBlock(parts)
    })
    const read = log.written!.blocks.map((blockNumber) => blocks[blockNumber]!)
    expect(replay(life, read)?.state).toEqual(log.state)
  })

  test.each([
    ['at once', undefined],
    ['in slices [consistent-sliced-snapshot]', inSmallSlices],
  ])(
    'any prefix of the journal replays to what the actor was at its last whole record in it: snapshots made %s',
    async (_, slicing) => {
      await fc.assert(
        fc.property(
          fc.array(fc.tuple(change, fc.boolean()), { maxLength: 150 }),
          fc.nat(),
          async (changes, seed) => {
            const log = makeLog(initial(), slicing)
            void log.writeSnapshot().catch(() => {})
            const blocks: Uint8Array[] = []
            const after = new Map<number, { state: object; calls: number }>([
              [1, { state: structuredClone(log.state), calls: 0 }],
            ])
            const flush = (): void => {
              // Parts are small, so that snapshots are split over blocks like large ones.
              const parts = log
                .take(J)
                .flatMap((record) => cut(record, record.head.kind === 'delta' ? 1e6 : 40))
              for (let at = 0; at < parts.length; at += 3)
                blocks.push(encodeBlock([noise(blocks.length), ...parts.slice(at, at + 3)]))
            }
            if (seed % 2 === 0) flush() // otherwise it is called before its first state is written
            for (const [n, [made, full]] of changes.entries()) {
              // A snapshot shows a moment between changes, and another one may be requested while it is being made.
              for (let turn = slicing === undefined ? 0 : (n * 7 + seed) % 5; turn > 0; turn--) await null
              if (commit(log, n, made))
                after.set(log.sequence, { state: structuredClone(log.state), calls: log.calls.size })
              if (full) void log.writeSnapshot().catch(() => {})
              if ((n + seed) % 3 === 0) flush()
              after.set(log.sequence, { state: structuredClone(log.state), calls: log.calls.size })
            }
            flush()
            for (let turn = slicing === undefined ? 0 : 500; turn > 0; turn--) {
              await null
              flush()
            }
            const store = await openMemoryStore({ disk: new MemoryDisk(), random: () => '00' })
            const journal = await store.createLog()
            for (const block of blocks) await store.append(journal, block)
            const inventory = new JournalInventory(journal, store, async () => {})
            for (const length of [blocks.length, seed % (blocks.length + 1), blocks.length]) {
              const needed = await neededIn(inventory, length)
              const restored = replay(
                life,
                needed!.map((at) => blocks[at]!),
              )
              if (restored === undefined) continue
              const expected = after.get(restored.sequence)!
              expect(restored.state).toEqual(expected.state)
              expect(restored.calls.size).toBe(expected.calls)
              expect(needed!.every((at) => at < length)).toBe(true)
            }
            const last = replay(
              life,
              (await neededIn(inventory, blocks.length))!.map((at) => blocks[at]!),
            )
            expect(last?.sequence).toBe(log.sequence)
          },
        ),
        { numRuns: 60 },
      )
    },
  )

  test('[start-is-a-change]: a migrated state is a record, and not durable before that is acknowledged', async () => {
    let marked = 0
    const log = new ActorLog(
      { state: initial(), calls: new CallTable(), sequence: 4 },
      { life, isGone: () => false, mark: () => void marked++ },
    )
    log.migrate({ state: { list: [] }, version: 1, fields: [] })
    expect([marked, log.sequence, log.durable]).toEqual([1, 5, 4])
    expect(log.take(J)).toMatchObject([{ head: { kind: 'snapshot', sequence: 5 } }])
    log.acknowledged(5, J, 0)
    await log.whenDurable(5)
    expect([log.durable, log.state]).toEqual([5, { list: [] }])
  })

  describe('[deferred-gets-written] changes that are deferred', () => {
    const started = () => {
      let marked = 0
      const state = initial()
      const log = new ActorLog(
        { state, calls: new CallTable(), sequence: 0 },
        { life, isGone: () => false, mark: () => void marked++ },
      )
      void log.writeSnapshot().catch(() => {})
      log.take(J)
      log.acknowledged(1, J, 0)
      marked = 0
      const defer = (n: number): void => {
        const patches = appending(n, n)
        log.commit(
          patches,
          { caller, n, path: '', lowWaterMarks: { own: n, all: n }, result: encode(n) },
          [],
          true,
        )
      }
      return { log, defer, marked: () => marked }
    }

    test('are written when somebody waits for them, or with the next ordinary change', async () => {
      const { log, defer, marked } = started()
      defer(0)
      defer(1)
      expect([marked(), log.sequence, log.durable]).toEqual([0, 3, 1])
      const durable = log.whenDurable(2)
      expect(marked()).toBe(1)
      expect(log.take(J).map(({ head }) => head.sequence)).toEqual([2, 3])
      defer(2)
      log.acknowledged(3, J, 1)
      await durable
      // Changes after the take are in no record.
      expect([log.durable, log.sequence]).toEqual([3, 4])
      expect((log.state as State).list).toEqual([0, 1, 2])
      expect(marked()).toBe(1)
      commit(log, 9, (state) => void state.list.push(3))
      expect(marked()).toBe(2)
      expect(log.take(J).map(({ head }) => head.sequence)).toEqual([4, 5])
    })

    test('leave no gap if they become a snapshot before the first record is taken', () => {
      for (let changes = 1; changes < 60; changes++) {
        const log = makeLog(initial())
        void log.writeSnapshot()
        for (let n = 0; n < changes; n++) log.commit(appending(n, n), undefined, [], true)
        const block = encodeBlock(log.take(J).flatMap((record) => cut(record)))
        expect(replay(life, [block])?.state).toEqual(log.state)
      }
    })

    test('take a limited amount of memory, because many of them become one snapshot', () => {
      const { log, defer, marked } = started()
      for (let n = 0; n < 10_000; n++) defer(n)
      expect(marked()).toBe(0)
      void log.whenDurable(log.sequence)
      const records = log.take(J)
      expect(records).toMatchObject([{ head: { kind: 'snapshot', sequence: 10_001 } }])
      expect(log.calls.size).toBe(1)
      const restored = replay(life, [encodeBlock(records.flatMap((record) => cut(record)))])!
      expect((restored.state as State).list.length).toBe(10_000)
    })
  })

  test('[hand-over-is-last] no record follows a hand-over: a request for a snapshot gets the hand-over', async () => {
    const log = makeLog(initial())
    const handedOver = log.handOver()
    const last = log.sequence
    const asked = log.writeSnapshot()
    expect(log.sequence).toBe(last)
    expect(log.take(J).map(({ head }) => [head.sequence, head.kind])).toEqual([[last, 'handOver']])
    log.acknowledged(last, J, 0)
    await Promise.all([handedOver, asked])
    void log.writeSnapshot()
    expect(log.sequence).toBe(last)
  })

  test('[hand-over-is-last] a hand-over that is written again ends with its last copy', async () => {
    const log = makeLog(initial())
    const handedOver = log.handOver().then(() => log.durable)
    const [first] = log.take(J)
    log.rolled(J)
    const [again] = log.take(J)
    expect(again!.head.kind).toBe('handOver')
    log.acknowledged(first!.head.sequence, J, 0)
    await new Promise(setImmediate)
    log.acknowledged(again!.head.sequence, J, 1)
    expect(await handedOver).toBe(again!.head.sequence)
  })

  test('[rewrite-after-roll] a roll asks for one snapshot, and only if records of that journal are not acknowledged', () => {
    let marks = 0
    const contents = { state: initial(), calls: new CallTable(), sequence: 0 }
    const log = new ActorLog(contents, { life, isGone: () => false, mark: () => void marks++ })
    const next = logKey('next')
    const marksOf = (journal: typeof J): number => {
      marks = 0
      log.rolled(journal)
      return marks
    }
    log.commit(undefined, undefined)
    log.take(J)
    log.commit(undefined, undefined, [], true)
    expect([marksOf(next), marksOf(J)]).toEqual([0, 1])
    expect(log.take(next).map(({ head }) => [head.sequence, head.kind])).toEqual([[2, 'snapshot']])
    log.acknowledged(2, next, 0)
    log.commit(undefined, undefined, [], true)
    expect(marksOf(next)).toBe(0)
  })

  test('the first state has its own record, even if calls came before it was written', () => {
    const log = makeLog(initial())
    void log.writeSnapshot().catch(() => {})
    commit(log, 0, (state) => void state.list.push(1))
    commit(log, 1, (state) => void state.list.push(2))
    const records = log.take(J)
    expect(records.map(({ head }) => [head.sequence, head.kind])).toEqual([
      [1, 'snapshot'],
      [2, 'delta'],
      [3, 'delta'],
    ])
    const [first] = records
    const block = encodeBlock(cut(first!))
    expect(replay(life, [block])).toMatchObject({ sequence: 1, state: initial() })
  })

  test('[consistent-sliced-snapshot] a snapshot in slices shows its moment, although changes come meanwhile', async () => {
    const list = Array.from({ length: 50 }, (_, n) => n)
    const log = makeLog({ list: [...list] }, inSmallSlices)
    void log.writeSnapshot()
    let records = log.take(J)
    while (records.length === 0) {
      log.commit(appending(list.length, -1), undefined)
      list.push(-1)
      await Promise.resolve()
      records = log.take(J)
    }
    const first = replay(life, [encodeBlock(cut(records[0]!))])
    expect([first?.sequence, first?.state]).toEqual([1, { list: list.slice(0, 50) }])
    expect(log.state).toEqual({ list })
  })

  test('[atomic-log-step] a snapshot contains the version of its state, and a replay returns it', () => {
    const log = makeLog(initial())
    const blocks: Uint8Array[] = []
    const flush = (): void => void blocks.push(encodeBlock(log.take(J).flatMap((record) => cut(record))))
    void log.writeSnapshot().catch(() => {})
    flush()
    commit(log, 1, (state) => void state.list.push(1))
    flush()
    expect(replay(life, blocks)).toMatchObject({ version: 0, sequence: 2 })
    log.migrate({ state: { list: ['1'] }, version: 7, fields: [] })
    log.commit(appending(1, '2'), undefined)
    flush()
    log.commit(appending(2, '3'), undefined)
    flush()
    expect(replay(life, blocks)).toMatchObject({ version: 7, sequence: 5, state: { list: ['1', '2', '3'] } })
    expect(replay(life, blocks.slice(0, 2))).toMatchObject({ version: 0, state: { list: [1] } })
  })

  test('[read-only-committed]: an inventory that has read more still answers correctly for a shorter journal', async () => {
    const store = await openMemoryStore({ disk: new MemoryDisk(), random: () => '00' })
    const journal = await store.createLog()
    const log = makeLog({ n: 0 })
    const write = async () => {
      await store.append(journal, encodeBlock(log.take(journal).flatMap((record) => cut(record))))
    }
    void log.writeSnapshot()
    await write()
    void log.writeSnapshot()
    await write()
    const inventory = new JournalInventory(journal, store, async () => {})
    expect(await neededIn(inventory, 2)).toEqual([1])
    expect(await neededIn(inventory, 1)).toEqual([0])
    expect(await neededIn(inventory, 3)).toBe(undefined)
  })

  test('[snapshot-or-base-first]: a small state is written whole into another journal; chains end before they get long', () => {
    const log = makeLog(initial())
    void log.writeSnapshot()
    expect(log.take(J).map((record) => record.head.kind)).toEqual(['snapshot'])
    commit(log, 1, (state) => void state.list.push(1))
    expect(log.take(J).map((record) => record.head.kind)).toEqual(['delta'])
    commit(log, 2, (state) => void state.list.push(2))
    expect(log.take(logKey('K')).map((record) => `${record.head.kind} ${record.head.sequence}`)).toEqual([
      'snapshot 3',
    ])
    let snapshots = 0
    for (let n = 3; n < 200; n++) {
      commit(log, n, (state) => set(state.items, 'a', n))
      snapshots += log.take(logKey('K')).filter((record) => record.head.kind === 'snapshot').length
    }
    expect(snapshots).toBeGreaterThan(1)
    expect(snapshots).toBeLessThan(40)
  })

  test.each<[string, (n: number, text: string) => readonly Uint8Array[], boolean]>([
    ['only grows', (n, text) => [appending(n, text), encode([KEYS, [], 'count', [VALUE, n]])], false],
    ['is a queue', (_, text) => [appending(0, text), encode([KEYS, [], 'list', [PIECES, []]])], true],
    ['is overwritten', (_, text) => [encode([KEYS, [], 'text', [VALUE, text]])], true],
  ])(
    'deltas are worth a snapshot only if they leave garbage: a state that %s',
    (_, patchesOf, hasGarbage) => {
      const contents = { state: initial(), calls: new CallTable(), sequence: 0 }
      const log = new ActorLog(contents, { life, isGone: () => false, mark: () => {}, smallBytes: 0 })
      void log.writeSnapshot()
      const records = [...log.take(J)]
      for (let n = 0; n < 100; n++)
        for (const patches of patchesOf(n, `${n}`.repeat(2000))) {
          log.commit(patches, undefined)
          records.push(...log.take(J))
        }
      expect(records.slice(-10).some(({ head }) => head.kind === 'snapshot')).toBe(hasGarbage)
      if (!hasGarbage) expect(records.filter(({ head }) => head.kind === 'snapshot')).toHaveLength(1)
      const { chain } = replay(
        life,
        records.map((record) => encodeBlock(cut(record))),
      )!
      expect(chain.isTooLongWith(0, 0)).toBe(false)
    },
  )

  test('a snapshot in many blocks is not scattered, because another one would be no better', () => {
    const log = makeLog(initial())
    void log.writeSnapshot()
    log.take(J)
    log.acknowledged(1, J, 20, 0, [...Array(20).keys()])
    expect(log.isScattered).toBe(false)
    commit(log, 1, ({ list }) => void list.push(1))
    log.take(J)
    log.acknowledged(2, J, 21)
    expect(log.isScattered).toBe(true)
  })

  test('[copies-roll-no-journal]: a snapshot asks for room only if it has a change', async () => {
    const log = makeLog(initial(), inSmallSlices)
    const roomForSnapshot = async (): Promise<number> => {
      void log.writeSnapshot()
      log.take(J)
      await new Promise(setImmediate) // The slices are encoded meanwhile.
      const { largeBytes } = log
      log.take(J)
      log.acknowledged(log.sequence, J, log.sequence)
      return largeBytes
    }
    await roomForSnapshot() // It creates the actor.
    expect(await roomForSnapshot()).toBe(0)
    commit(log, 1, ({ list }) => void list.push(1))
    expect(await roomForSnapshot()).toBeGreaterThan(0)
  })

  test('promises settle when their record is acknowledged, or with the failure', async () => {
    const log = makeLog({ n: 0 })
    const first = log.writeSnapshot()
    log.take(J)
    const second = log.writeSnapshot()
    log.acknowledged(1, J, 0)
    await first
    expect(log.acknowledgedIn).toBe(J)
    log.fail(new Error('fenced'))
    await expect(second).rejects.toThrow('fenced')
    await expect(log.whenDurable(1)).rejects.toThrow('fenced')
    log.acknowledged(2, J, 1)
    expect(log.durable).toBe(1)
  })

  test('a block of another format, or one that contradicts itself, is named', () => {
    const block = encodeBlock([noise(1)])
    expect(readHeader(block)).toHaveLength(1)
    expect(() => readHeader(block.subarray(0, block.length - 1))).toThrow(UnreadableBlock)
    expect(() => readHeader(Uint8Array.from(block, (byte, at) => (at === 0 ? 9 : byte)))).toThrow(/format 9/)
    expect(() => decode(new Uint8Array([0xff, 0xff]))).toThrow()
  })
})
