import { expect, test } from 'vitest'
import { encode } from '../../../../checkpoint/records/codec.ts'
import { KEYS, VALUE } from '../../../../checkpoint/records/patches.ts'
import {
  carriedIn,
  cut,
  encodeBlock,
  encodeDelta,
  encodeSnapshot,
  type RecordKind,
} from '../../../../checkpoint/records/records.ts'
import { replay } from '../../../../checkpoint/records/replay.ts'
import type { ActorKey, LogKey } from '../../../../mesh/ids.ts'
import type { ActorEntry } from '../../type/actor-entry.ts'
import type { JournalReader } from '../read/journal-reader.ts'
import type { JournalSide } from '../write/journal-writer.ts'
import { carryHistories } from './history-carrier.ts'

const life = { actor: 'Book/a' as ActorKey, incarnation: 1, epoch: 1 }
const PART_BYTES = 100

/** One block for each part of the record. */
const blocksOf = (sequence: number, kind: RecordKind, body: Uint8Array): readonly Uint8Array[] =>
  cut({ head: { ...life, sequence, kind }, body }, PART_BYTES).map((part) => encodeBlock([part], 0))

function snapshot(sequence: number, text: string): readonly Uint8Array[] {
  const tables = { calls: [], taskQueue: undefined, unrecorded: undefined, version: 0 }
  return blocksOf(sequence, 'snapshot', encodeSnapshot({ state: encode({ text }), ...tables }))
}

function delta(sequence: number, value: string): readonly Uint8Array[] {
  const patches = encode([KEYS, [], 'text', [VALUE, value]])
  return blocksOf(sequence, 'delta', encodeDelta({ patches, calls: [], taskQueue: [] }))
}

/** The blocks that are carried from these journals, which are listed newest first. */
async function carried(...journals: readonly (readonly Uint8Array[])[]): Promise<readonly Uint8Array[]> {
  const segments = journals.map(({ length }, n) => ({ journal: `${n}`, length }))
  const entry = { ...life, key: life.actor, segments } as unknown as ActorEntry
  const reader: Pick<JournalReader, 'placesOf' | 'blocksAt'> = {
    placesOf: async ({ journal }) => [...journals[Number(journal)]!.keys()],
    blocksAt: async (journal, indexes) => indexes.map((index) => journals[Number(journal)]![index]!),
  }
  const written: Uint8Array[] = []
  const carry: JournalSide['carry'] = async (_, records) =>
    written.push(...records.map((record) => encodeBlock(cut(record), 0)))
  for (const { journal } of segments)
    await carryHistories(reader as JournalReader, [{ entry, kept: { records: 100, days: 0 } }], {
      side: { carry } as JournalSide,
      to: 'present' as LogKey,
      newKey: undefined,
      from: journal as LogKey,
      room: { bytes: 0 },
    })
  return written
}

const stateAt = (sequence: number, blocks: readonly Uint8Array[]): unknown =>
  replay(life, carriedIn(blocks, life), undefined, undefined, sequence)?.state

test('[skip-truncated-record]: a change that a roll cut off does not spoil the snapshot that took its number', async () => {
  const text = 'x'.repeat(3.5 * PART_BYTES)
  const first = [...snapshot(1, ''), ...delta(2, text).slice(0, 2)]
  const second = [...snapshot(2, text), ...delta(3, 'y'.repeat(2.5 * PART_BYTES))]
  const bothAtOnce = await carried(second, first)
  const oneAfterTheOther = await carried([...second, ...(await carried(first))])
  for (const blocks of [bothAtOnce, oneAfterTheOther, await carried(bothAtOnce)])
    expect([1, 2, 3].map((sequence) => stateAt(sequence, blocks))).toEqual([
      { text: '' },
      { text },
      { text: 'y'.repeat(2.5 * PART_BYTES) },
    ])
})
