// One actor's log with its inventory and its restore, while journals are rolled and dropped, and owners are lost.

import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { ActorLog, type LogContents } from '../../../../checkpoint/records/actor-log.ts'
import { CallTable } from '../../../../checkpoint/records/call-table.ts'
import { encode } from '../../../../checkpoint/records/codec.ts'
import type { ChainFragment } from '../../../../checkpoint/records/fragments.ts'
import { JournalInventory } from '../../../../checkpoint/records/journal-inventory.ts'
import { KEYS, PIECES } from '../../../../checkpoint/records/patches.ts'
import { cut, encodeBlock } from '../../../../checkpoint/records/records.ts'
import type { LogStore } from '../../../../checkpoint/store/port.ts'
import { actorKey, type LogKey, logKey } from '../../../../mesh/ids.ts'
import type { Segment } from '../../../../mesh/registry/types.ts'
import { RecordCache } from './record-cache.ts'
import { deltasAfter, newestOf, type RestoringServices, restore } from './restore.ts'

const identity = { actor: actorKey('T', 'x'), incarnation: 1 }
const listIn = ({ state }: { state: object }): readonly number[] => (state as { list: number[] }).list

interface Journal {
  readonly journal: LogKey
  readonly ordinal: number
  readonly epoch: number
  readonly blocks: Uint8Array[]
  /** Its acknowledged blocks. */
  length: number
  underWay: (() => void)[]
}

class Stage {
  readonly journals = new Map<LogKey, Journal>()
  epoch = 1
  current = this.#open(0)
  log = this.#logOf({ state: { list: [], text: '.'.repeat(20_000) }, calls: new CallTable(), sequence: 0 })
  answered = 0
  #isCompacting = false
  #reading = Promise.withResolvers<void>()

  readonly services = {
    slicing: { pause: async () => {} },
    reader: {
      records: new RecordCache(0),
      read: async (fragments: readonly ChainFragment[]) =>
        fragments.flatMap(({ journal, blocks }) =>
          blocks.map((at) => this.journals.get(journal)!.blocks[at]!),
        ),
      traces: async ({ journal, ordinal, length }: Segment) => {
        const { blocks } = this.journals.get(journal)!
        const store = {
          length: () => length,
          read: (_: LogKey, from: number, to: number) => blocks.slice(from, to).map((block) => block.slice()),
        }
        const inventory = new JournalInventory(journal, store as unknown as LogStore, () => undefined)
        await inventory.read(length, identity.actor)
        const traces = inventory.traces(identity.actor, length).map((trace) => ({ ...trace, ordinal }))
        return { ordinals: new Set([ordinal]), traces }
      },
    },
  } as unknown as RestoringServices

  constructor() {
    this.write()
  }

  change(): void {
    const { length } = listIn(this.log)
    this.log.commit(encode([KEYS, [], 'list', [PIECES, [0, length, [length]]]]), undefined)
    void this.log.whenDurable(this.log.sequence).then(() => {
      this.answered = Math.max(this.answered, length + 1)
    })
  }

  /** Each record gets a block. */
  take(): void {
    const { log, current } = this
    const records = log.take(current.journal)
    const length = current.blocks.push(...records.map((record) => encodeBlock(cut(record))))
    if (records.length > 0)
      current.underWay.push(() => {
        current.length = length
        const earlier = records.slice(1).map((_, n) => length - records.length + n)
        log.acknowledged(records.at(-1)!.head.sequence, current.journal, length - 1, 0, earlier)
      })
  }

  acknowledge(): void {
    this.current.underWay.shift()?.()
  }

  acknowledgeOld(): void {
    this.journals
      .values()
      .find(({ underWay }) => underWay.length > 0)
      ?.underWay.shift()?.()
  }

  write(): void {
    this.change()
    this.take()
    while (this.current.underWay.length > 0) this.acknowledge()
  }

  roll(): void {
    const { journal, ordinal } = this.current
    this.current = this.#open(ordinal + 1)
    this.log.rolled(journal)
  }

  compact(choice: number): void {
    const old = [...this.journals.values()][choice % this.journals.size]!
    if (this.#isCompacting || old === this.current) return
    const { log } = this
    old.underWay = []
    this.#isCompacting = true
    const read = async (last: ChainFragment, kept: ChainFragment) => {
      const found = await deltasAfter(this.services, identity, last, kept)
      await this.#reading.promise
      return found!.deltas
    }
    void log
      .vacate(
        ({ journal }) => journal === old.journal,
        read,
        () => {},
      )
      .then(() => {
        this.#isCompacting = false
        this.journals.delete(old.journal)
      })
  }

  finishReading(): void {
    this.#reading.resolve()
    this.#reading = Promise.withResolvers()
  }

  /** Some blocks that were under way count. */
  async failOver(choice: number): Promise<void> {
    for (const each of this.journals.values())
      if (each.underWay.splice(0).length > 0) each.length += choice % (each.blocks.length - each.length + 1)
    const restored = await this.restored()
    this.epoch++
    this.current = this.#open(this.current.ordinal + 1)
    this.log = this.#logOf(restored)
    this.#isCompacting = false
  }

  async restored(losses = 0) {
    const written = (await newestOf(this.services.reader, identity.actor, [...this.journals.values()], {
      losses,
    }))!
    return { ...(await restore(this.services, identity.actor, written)), written }
  }

  #open(ordinal: number): Journal {
    const journal = {
      journal: logKey(`${ordinal}`),
      ordinal,
      epoch: this.epoch,
      blocks: [],
      length: 0,
      underWay: [],
    }
    this.journals.set(journal.journal, journal)
    return journal
  }

  #logOf(contents: LogContents): ActorLog {
    return new ActorLog(contents, {
      life: { ...identity, epoch: this.epoch },
      smallBytes: 0,
      baseOf: ({ journal, epoch, sequence }) => [Number(journal), epoch, sequence],
      isGone: () => false,
      mark: () => {},
    })
  }
}

test('[base-is-acknowledged] [base-is-in-last-fragment] at any moment, the journals that remain have each answered change once', {
  tags: 'night',
}, async () => {
  const often = [
    'change',
    'take',
    'acknowledge',
    'acknowledgeOld',
    'write',
    'roll',
    'compact',
    'finishReading',
  ] as const
  const step = fc.tuple(fc.constantFrom(...often, ...often, 'take', 'failOver'), fc.nat(100))
  await fc.assert(
    fc.property(fc.array(step, { minLength: 60, maxLength: 60 }), async (steps) => {
      const stage = new Stage()
      for (const [name, choice] of steps) {
        await stage[name](choice)
        await new Promise(setImmediate)
        const list = listIn(await stage.restored())
        expect(list).toEqual([...list.keys()])
        expect(list.length).toBeGreaterThanOrEqual(stage.answered)
        const { written, durable, sequence } = stage.log
        if (durable === sequence)
          expect(listIn(await restore(stage.services, identity.actor, { ...written!, ...identity }))).toEqual(
            listIn(stage.log),
          )
      }
    }),
    { numRuns: 150 },
  )
})

test('[broken-chain-needs-loss] without a fragment, an actor is unreadable, or after a loss has its newest complete state', async () => {
  const stage = new Stage()
  for (let n = 0; n < 3; n++) {
    stage.roll()
    stage.write()
  }
  stage.journals.delete(logKey('2'))
  await expect(stage.restored()).rejects.toThrow('builds on records that no segment')
  expect(listIn(await stage.restored(1))).toEqual([0, 1])
})
