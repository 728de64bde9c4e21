// How far a reader of the change feed has come. Journals are named by their ordinal, so a cursor is short, and means
// the same on every peer.
//
// - [cursor-expires] A cursor is refused if its reader may have missed a deletion, or may have a state that the mesh has lost.
//   Its age plays no part, so a feed without changes never expires.

import { hash } from 'node:crypto'
import { NoValue } from '../../../../checkpoint/cbor-reader.ts'
import { rethrowUnless } from '../../../../checkpoint/expected-errors.ts'
import { decode, encode } from '../../../../checkpoint/records/codec.ts'
import type { BlockPosition } from '../../../../checkpoint/records/records.ts'
import { optional, text, tuple, WrongShape } from '../../../../checkpoint/shapes.ts'
import type { RegistryState } from '../../../../mesh/registry/types.ts'
import { MeshError } from '../../../api/errors.ts'
import { cut, type JournalCut } from '../query-requests.ts'

/** More entries than a block can have. */
const PER_BLOCK = 2 ** 20

export const offsetOf = (block: number, entry = 0): number => block * PER_BLOCK + entry
export const blockAt = (offset: number): number => Math.floor(offset / PER_BLOCK)

/** No journal has the ordinal 0. */
export const NOTHING: JournalCut = [1, []]

/** The offset up to which the cut includes the journal `ordinal`: 0 for none of it, and Infinity for all. */
export const reachOf = ([next, partial]: JournalCut, ordinal: number): number =>
  ordinal >= next ? 0 : (partial.find(([each]) => each === ordinal)?.[1] ?? Number.POSITIVE_INFINITY)

export const covers = (whole: JournalCut, [ordinal, block]: BlockPosition): boolean =>
  block < blockAt(reachOf(whole, ordinal))

/** The cut of a pass from `read` to `goal` that has reached `offset` in the journal `ordinal`, and finished the earlier ones. */
export const advanced = (read: JournalCut, goal: JournalCut, ordinal: number, offset: number): JournalCut => [
  Math.max(read[0], ordinal + 1),
  [
    ...goal[1].filter(([each]) => each < ordinal),
    [ordinal, offset],
    ...read[1].filter(([each]) => each > ordinal),
  ],
]

export interface FeedCursor {
  readonly era: string
  /** For each record within this cut, the reader has a state that is at least as new. */
  readonly known: JournalCut
  /** What needs no more reading. Unlike `known`, this cut may pass over retired journals whose copies are still to be read. */
  readonly read: JournalCut
  /** Until the first pass is complete: the cut when the reader began. The reader need not see deletions before it. */
  readonly first?: JournalCut | undefined
  /** During a walk (change-feed.ts): the reader has the actors up to this name, each at least as new as in `first`. */
  readonly walked?: string | undefined
}

/** Whether the reader's first pass has read no journal yet, so that a walk can take its place. */
export const mayWalk = ({ first, read }: FeedCursor): boolean => first !== undefined && read[0] === NOTHING[0]

/** Changes whenever actors of the type may have vanished or gone back without a record. */
export function eraOf({ meshId, lostOrdinals, shards }: RegistryState, type: string): string {
  const resets = shards.types.get(type)?.resets ?? 0
  return hash('sha256', `${meshId} ${lostOrdinals.length} ${type} ${resets}`, 'base64url').slice(0, 8)
}

/** Throws CURSOR_EXPIRED if the cursor cannot be continued [cursor-expires]. `logs` is all that the mesh has written. */
export function checkCursor(
  { era, known, read, first = known, walked }: FeedCursor,
  registry: RegistryState,
  type: string,
  logs: JournalCut,
): void {
  const advice = 'Discard what was made of the feed, and begin anew without "after"'
  const seen = walked === undefined ? read : first
  const isAhead = seen[0] > logs[0] || logs[1].some(([ordinal, end]) => reachOf(seen, ordinal) > end)
  if (era !== eraOf(registry, type) || isAhead)
    throw new MeshError(
      'CURSOR_EXPIRED',
      `the cursor is from another type or mesh, or records of ${type} were lost or dropped since. ${advice}`,
    )
  if (
    registry.shards.types.get(type)?.forgotten?.some(([ordinal, block]) => !covers(first, [ordinal, block]))
  )
    throw new MeshError(
      'CURSOR_EXPIRED',
      `the cursor is from before a deletion of ${type} that is more than a day old, and forgotten. ${advice}`,
    )
}

export function textOfCursor({ era, known, read, first, walked }: FeedCursor): string {
  const text = Buffer.from(encode([era, known, read, first])).toString('base64url')
  return walked === undefined ? text : textInWalk(text, walked)
}

/** The text of a cursor that has `walked`, from the text of that cursor without `walked`. */
export const textInWalk = (text: string, walked: string): string =>
  `${text}.${Buffer.from(walked).toString('base64url')}`

/**
 * The texts of the cursors that differ from `cursor` only in the offset to which they have read the journal `ordinal`. Each
 * change of a feed gets one, so the offset is appended, and the rest is encoded once.
 */
export function textsOfCursors(cursor: FeedCursor, ordinal: number): (offset: number) => string {
  let common: string | undefined
  return (offset) => {
    common ??= `${textOfCursor(cursor)}.${ordinal}.`
    return common + offset
  }
}

const TEXT = /^([\w-]+)(?:\.(\d{1,15})\.(\d{1,15})|\.([\w-]+))?$/
const fields = tuple<[string, JournalCut, JournalCut, JournalCut?]>(text(), cut, cut, optional(cut))

/** Throws BAD_INPUT. */
export function cursorOf(given: string): FeedCursor {
  try {
    const [, encoded = '', ordinal, offset, name] = TEXT.exec(text()(given)) ?? []
    const [era, known, [next, partial], first] = fields(decode(Buffer.from(encoded, 'base64url')))
    const reaches = partial.map(
      ([each, reach]) => [each, each === Number(ordinal) ? Number(offset) : reach] as const,
    )
    const cursor: FeedCursor = { era, known, read: [next, reaches], first }
    if (name === undefined) return cursor
    const walked = Buffer.from(name, 'base64url').toString()
    // A cursor that has lost its end would skip no actor, but one with another text would.
    if (!mayWalk(cursor) || textInWalk(encoded, walked) !== given)
      throw new RangeError('no position in a walk')
    return { ...cursor, walked }
  } catch (error) {
    rethrowUnless(error, NoValue, WrongShape, RangeError)
    throw new MeshError(
      'BAD_INPUT',
      '"after" is not a cursor of the change feed. Pass one unchanged, or leave it out to get all states',
    )
  }
}
