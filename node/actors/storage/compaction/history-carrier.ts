// Copies the history that types promise to keep into the current journal of their actors' owner, so that older journals
// can be retired. Records are copied as they were written, and decrypted only when the key changes. Each old block is
// read once for all actors, because most blocks have records of many.
//
// - [carry-before-retire] No journal is retired while it has the only copy of a promised record. It is read to the end
//   of its segment, and its promised records are acknowledged in the current one. Those of one actor stay together,
//   because deltas need their snapshot.
// - [history-starts-with-snapshot] The carried history begins with a whole state, so that each of its records can be
//   restored.
// - [carry-with-new-key] What is carried into a journal from after a change of the key has the new key.
// - [skip-truncated-record] A record that its journal cut off is not carried. The snapshot that replaced it may have
//   the same number, and their parts must not be mixed.

import type { Keyring } from '../../../../checkpoint/records/keyring.ts'
import { type EncodedRecord, piecesOf } from '../../../../checkpoint/records/records.ts'
import { Reencryption } from '../../../../checkpoint/records/reencryption.ts'
import { inSlices } from '../../../../checkpoint/records/slices.ts'
import type { KeptHistory } from '../../../../mesh/capabilities.ts'
import type { LogKey } from '../../../../mesh/ids.ts'
import { isBeforeChange } from '../../../../mesh/registry/keys.ts'
import type { RegistryState } from '../../../../mesh/registry/types.ts'
import type { ActorEntry } from '../../type/actor-entry.ts'
import { HistoryReach, type Written } from '../../type/kept-history.ts'
import type { JournalReader } from '../read/journal-reader.ts'
import type { JournalSide } from '../write/journal-writer.ts'

/** Blocks read at a time. */
const READ_BLOCKS = 16
/** Approximate size of one write. Calls of other actors wait for no more than that. */
const WRITE_BYTES = 256 * 1024
/** After this many pieces of an actor, those that are not needed are dropped. */
const MANY_PIECES = 1024

interface NewKey {
  readonly keys: Keyring
  /** Lets other work run between the parts of a large record. */
  readonly pause: () => Promise<void>
  /** The journals from before the change. */
  readonly old: ReadonlySet<LogKey>
}

/** Undefined if records can be carried into that journal as they are [carry-with-new-key]. */
export function newKeyFor(to: LogKey, state: RegistryState, parts: Omit<NewKey, 'old'>): NewKey | undefined {
  const old = new Set(
    [...state.journals.values()].flatMap((each) => (isBeforeChange(state, each) ? [each.key] : [])),
  )
  return old.size === 0 || old.has(to) ? undefined : { ...parts, old }
}

export interface Promised {
  readonly entry: ActorEntry
  readonly kept: KeptHistory
}

interface Place {
  readonly journal: LogKey
  readonly index: number
}

/** The records of an actor in one block. The same piece may be in several journals, because it was carried before. */
interface Piece extends Written, Place {
  readonly id: string
  readonly part: number
  /** It is a part of one record, which goes on in the next block of the journal that it was written to. */
  readonly isUnfinished: boolean
}

/** Chooses the pieces of one actor that have to be carried. */
class Choice {
  readonly entry: ActorEntry
  readonly #kept: KeptHistory
  #pieces = new Map<string, Piece>()
  /** By journal and record, the pieces that wait for the last one [skip-truncated-record]. */
  readonly #unfinished = new Map<string, readonly Piece[]>()
  #most = MANY_PIECES

  constructor({ entry, kept }: Promised) {
    this.entry = entry
    this.#kept = kept
  }

  get places(): readonly Place[] {
    return [...this.#pieces.values()]
  }

  add(piece: Piece): void {
    const record = `${piece.journal} ${piece.from}`
    const pieces = [...(this.#unfinished.get(record) ?? []), piece]
    if (piece.isUnfinished) return void this.#unfinished.set(record, pieces)
    this.#unfinished.delete(record)
    for (const each of pieces) this.#pieces.set(each.id, each)
    if (this.#pieces.size <= this.#most) return
    this.choose()
    this.#most = MANY_PIECES + 2 * this.#pieces.size
  }

  /** Drops pieces that are unnecessary by what is known so far. They can never become necessary again. */
  choose(): void {
    const newestFirst = [...this.#pieces.values()].sort((a, b) => b.from - a.from || b.part - a.part)
    const reach = new HistoryReach(this.#kept)
    const end = newestFirst.findIndex((piece) => reach.isEndedBy(piece)) // [history-starts-with-snapshot]
    if (end >= 0) this.#pieces = new Map(newestFirst.slice(0, end + 1).map((piece) => [piece.id, piece]))
  }

  has({ id, journal, index }: Piece): boolean {
    const chosen = this.#pieces.get(id)
    return chosen?.journal === journal && chosen.index === index
  }
}

export interface Carriage {
  readonly side: JournalSide
  /** Only what is in this journal is carried. */
  readonly from: LogKey
  readonly to: LogKey
  readonly newKey: NewKey | undefined
  /** Bytes carried so far, failed tries included. The journal's limit grows by this, so a retry gets further. */
  readonly room: { bytes: number }
}

/** Resolves with true once all is acknowledged, or with false if the journal was rolled meanwhile. */
export async function carryHistories(
  reader: JournalReader,
  promised: readonly Promised[],
  { side, from, to, newKey, room }: Carriage,
): Promise<boolean> {
  const choices = new Map(promised.map((each) => [nameOf(each.entry), new Choice(each)]))
  const all = await placesOf(reader, promised, to)
  // The last copy of a piece is chosen. A newer journal may have only some parts of a record, under another key.
  const isOld = ({ journal }: Place): number =>
    journal === from ? 2 : Number(newKey?.old.has(journal) === true)
  const oldLast = all.toSorted((a, b) => isOld(a) - isOld(b))
  for await (const [choice, piece] of look(reader, choices, oldLast)) choice.add(piece)
  for (const choice of choices.values()) choice.choose()
  const records = chosen(reader, choices, from)
  let batch: EncodedRecord[] = []
  let bytes = 0
  for await (const record of newKey ? reencrypted(records, newKey) : records) {
    batch.push(record)
    bytes += record.body.length
    room.bytes += record.body.length
    if (bytes < WRITE_BYTES) continue
    if ((await side.carry(to, batch, room.bytes)) === undefined) return false
    batch = []
    bytes = 0
  }
  return batch.length === 0 || (await side.carry(to, batch, room.bytes)) !== undefined
}

/** A carried record for each chosen piece. */
async function* chosen(
  reader: JournalReader,
  choices: ReadonlyMap<string, Choice>,
  from: LogKey,
): AsyncGenerator<EncodedRecord> {
  const places = [...choices.values()]
    .flatMap((choice) => choice.places)
    .filter(({ journal }) => journal === from)
  for await (const [choice, piece, block] of look(reader, choices, places)) {
    if (!choice.has(piece)) continue
    const { key: actor, incarnation, epoch } = choice.entry
    const head = { actor, incarnation, epoch, sequence: piece.to, kind: 'carried' } as const
    const body = block()
    yield { head, body, parts: [body] } // in one part, which is a little larger than others may be
  }
}

async function* reencrypted(
  records: AsyncIterable<EncodedRecord>,
  { keys, pause }: NewKey,
): AsyncGenerator<EncodedRecord> {
  const reencryption = new Reencryption(keys)
  for await (const record of records) yield* (await inSlices(reencryption.add(record), pause))!
  yield* reencryption.end()
}

async function placesOf(
  reader: JournalReader,
  promised: readonly Promised[],
  current: LogKey,
): Promise<readonly Place[]> {
  const places = promised.map(async ({ entry: { key: actor, segments } }) => {
    const own: Place[] = []
    for (const segment of segments) {
      const { journal, length } = segment
      if (journal === current || length === 0) continue
      for (const index of await reader.placesOf(segment, { actor })) own.push({ journal, index })
    }
    return own
  })
  return (await Promise.all(places)).flat()
}

/** Reads each block once, and returns the records of those actors in it, with their bytes if requested. */
async function* look(
  reader: JournalReader,
  choices: ReadonlyMap<string, Choice>,
  places: readonly Place[],
): AsyncGenerator<readonly [Choice, Piece, () => Uint8Array]> {
  for (const [journal, all] of Map.groupBy(places, (place) => place.journal)) {
    const indexes = [...new Set(all.map(({ index }) => index))].sort((a, b) => a - b)
    for (let from = 0; from < indexes.length; from += READ_BLOCKS) {
      const some = indexes.slice(from, from + READ_BLOCKS)
      const blocks = await reader.blocksAt(journal, some)
      for (const [n, index] of some.entries())
        for (const { entries, bytes, isCarried } of piecesOf(blocks[n]!)) {
          const first = entries[0]!
          const choice = choices.get(nameOf({ key: first.actor, incarnation: first.incarnation }))
          if (choice === undefined) continue
          const { epoch, sequence: from, part, parts, kind, at } = first
          const isBeginning = kind !== 'delta' && part === 0
          const id = `${epoch} ${from} ${part}`
          const to = entries.at(-1)!.sequence
          const isUnfinished = !isCarried && to === from && part + entries.length < parts
          yield [choice, { journal, index, id, from, to, part, at, isBeginning, isUnfinished }, bytes]
        }
    }
  }
}

const nameOf = ({ key, incarnation }: Pick<ActorEntry, 'key' | 'incarnation'>): string =>
  `${incarnation} ${key}`
