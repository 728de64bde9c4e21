// The answer to `STATES`, and its bytes. All states of an answer share one array, and a state that has the same traits as the
// state before it adds only its length. Otherwise the traits and the array of a small state would cost more than decoding it.

import { asBuffer } from '../../../../checkpoint/cbor-reader.ts'
import { decode, encode, encodeInPieces } from '../../../../checkpoint/records/codec.ts'
import { PIECE_BYTES } from '../../../../checkpoint/records/pieces.ts'
import { joined, type Rope, ropeOf } from '../../../../checkpoint/records/rope.ts'
import {
  bytes,
  count,
  flag,
  list,
  nullable,
  object,
  optional,
  type ShapeReader,
  text,
  tuple,
} from '../../../../checkpoint/shapes.ts'
import { type RowMoves, rowMoves } from '../query-requests.ts'
import type { ActorRows } from '../rows/index-entries.ts'

/** About the most that an actor adds to an answer besides its state. */
const LINE_BYTES = 32

/** What an owner says about an actor that exists. */
export interface Content {
  /** The version of the state. */
  readonly version: number
  /** The encoded state. Its bytes may be a view of a whole answer. They are empty if no frame can carry them, and no ticket does. */
  readonly state?:
    | readonly [state: Uint8Array, fields: readonly string[], init?: Uint8Array | undefined]
    | undefined
  /** One entry for each index that was asked for. Null if the owner's class lacks that index. */
  readonly rows?: readonly (ActorRows | null)[] | undefined
  /** With `rows`: see {@link shapeOf}. */
  readonly shape?: number | undefined
  /** Without `rows`: the boot that has answered as the owner. The shard may have another one by now. */
  readonly owner?: string | undefined
  /** Why the state does not have the shape of the owner's class. */
  readonly unfit?: string | undefined
  /** With `unfit`, for `rows`: the state's last change may be only the mark that it was skipped [skipped-state-returns]. */
  readonly isSkipped?: boolean | undefined
  /** The owner has converted the state: for a migration, or by `downgrade` for a `read` of an older version. */
  readonly wasConverted?: boolean | undefined
}

/** An actor's newest record; no `content` means no actor. A `read` and `rows` get `committed` (watches/recent-commits.ts). */
export type Latest = readonly [
  incarnation: number,
  sequence: number,
  content?: Content | undefined,
  committed?: number | undefined,
  /** With `rows`: the row moves of a transaction that the actor has prepared. `content` lacks them (held-rows.ts). */
  held?: RowMoves | undefined,
]

/** A {@link Content} with the length of its state in place of the bytes. */
interface SentContent extends Omit<Content, 'state'> {
  readonly state?:
    | readonly [length: number, fields: readonly string[], init?: Uint8Array | undefined]
    | undefined
}

/** A {@link Latest}. A number as `content` is the length of a state, with the traits of the last state before it. */
type SentLatest = readonly [
  incarnation: number,
  sequence: number,
  content?: SentContent | number | undefined,
  committed?: number | undefined,
  held?: RowMoves | undefined,
]

const entries: ShapeReader<ActorRows[1]> = (value) => (typeof value === 'string' ? value : bytes(value))
const wholeContent = object<SentContent>({
  version: count,
  state: optional(tuple<NonNullable<SentContent['state']>>(count, list(text()), optional(bytes))),
  rows: optional(list(nullable(tuple<ActorRows>(text(), entries)))),
  shape: optional(count),
  owner: optional(text()),
  unfit: optional(text()),
  wasConverted: optional(flag),
  isSkipped: optional(flag),
})
const sentContent = optional((value) => (typeof value === 'number' ? count(value) : wholeContent(value)))
const sentAnswer = tuple<[lines: readonly (SentLatest | null)[], states: Uint8Array]>(
  list(nullable(tuple<SentLatest>(count, count, sentContent, optional(count), optional(rowMoves)))),
  bytes,
)

/** Whether `version`, `owner` and the fields are all that `content` has besides the bytes of a state. */
const isOrdinary = ({ state, rows, unfit, wasConverted }: Content): boolean =>
  state !== undefined && (state[2] ?? rows ?? unfit ?? wasConverted) === undefined

function haveSameTraits(one: Content, other: Content): boolean {
  if (!isOrdinary(one) || !isOrdinary(other)) return false
  const [fields, others] = [one.state![1], other.state![1]]
  const haveSameFields = fields.length === others.length && fields.every((field, n) => field === others[n])
  return haveSameFields && one.version === other.version && one.owner === other.owner
}

/** Null stands for an actor that `unless` has left out. */
export function encodeStates(found: readonly (Latest | null)[]): Uint8Array {
  const [lines, states] = sentAnswerOf(found)
  return encode([lines, states], states.length + LINE_BYTES * lines.length)
}

/** The bytes of {@link encodeStates}, without a copy of a large state. */
export const encodeLargeStates = (found: readonly (Latest | null)[]): Rope =>
  ropeOf(encodeInPieces(sentAnswerOf(found), PIECE_BYTES))

function sentAnswerOf(found: readonly (Latest | null)[]): ReturnType<typeof sentAnswer> {
  const states: Uint8Array[] = []
  let lastWhole: Content | undefined
  const lines = found.map((latest): SentLatest | null => {
    if (latest?.[2]?.state === undefined) return latest as SentLatest | null
    const [incarnation, sequence, content, committed, held] = latest
    const [state, fields, init] = content.state!
    states.push(state)
    const isRepeat = lastWhole !== undefined && haveSameTraits(lastWhole, content)
    if (!isRepeat) lastWhole = content
    const sent = isRepeat ? state.length : { ...content, state: [state.length, fields, init] as const }
    return committed === undefined
      ? [incarnation, sequence, sent]
      : [incarnation, sequence, sent, committed, held]
  })
  return [lines, asBuffer(joined(ropeOf(states)))]
}

/** Decodes bytes of {@link encodeStates}. Throws on other bytes. */
export function decodeStates(answer: Uint8Array): readonly (Latest | null)[] {
  const [lines, states] = sentAnswer(decode(answer))
  let lastWhole: SentContent | undefined
  let at = 0
  return lines.map((line) => {
    const sent = line?.[2]
    if (!line || (typeof sent !== 'number' && sent?.state === undefined)) return line as Latest | null
    if (typeof sent !== 'number') lastWhole = sent
    if (!lastWhole?.state) throw new Error('an answer begins with a state that has no traits')
    const [ownLength, fields, init] = lastWhole.state
    const end = at + (typeof sent === 'number' ? sent : ownLength)
    if (end > states.length) throw new Error('an answer lacks the bytes of a state')
    const state = [states.subarray(at, end), fields, init] as const
    const { version, owner } = lastWhole
    const content: Content = typeof sent === 'number' ? { version, state, owner } : { ...lastWhole, state }
    at = end
    return [line[0], line[1], content, line[3], line[4]]
  })
}
