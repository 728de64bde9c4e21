// Reads the parts of a record that 0.5 has stored in another form, as did 0.4. Blocks are signed, and lie in archives, so they are
// never rewritten. Each function returns a present form as it is, and leaves the checks of that form to its caller.

import { bytes, tryRead } from '../shapes.ts'

type Fields = Readonly<Record<string, unknown>>

/** The present form of a change of the task queue. */
export function changeAfter05(change: readonly unknown[]): readonly unknown[] {
  switch (change[0]) {
    case 'entered':
      return typeof change[1] === 'string' ? ['entered', entryOf(change)] : change
    case 'checkpoint':
      return ['updated', change[1], { until: change[2], ...atCheckpoint(change[3]) }]
    case 'interrupted':
      return ['updated', change[1], PAUSED]
    case 'section':
      return change[1] === 'workflows' ? withRestoredHead(change) : change
    default:
      return change
  }
}

/** 0.5 has not stored whether an interrupted call has a dead letter. */
const PAUSED = { isPaused: true, hasLetter: true }

function entryOf(line: readonly unknown[]): Fields {
  const [, id, n, key, method, args, until, seed, by, ofStep, version, progress, isInterrupted] = line
  // A keyed call of the app has not stored its caller. That process has stopped for the upgrade, so any dead boot will do.
  const waiter = { id: by ?? { caller: 'stopped/0', n, path: '' } }
  const entry = { id, n, waiter, by, key, ofStep, seed, method, args, version, until, isPaused: false }
  return { ...entry, ...(progress ? atCheckpoint(progress) : {}), ...(isInterrupted ? PAUSED : {}) }
}

/** A checkpoint of 0.5 has the call's task number and its caller too. */
function atCheckpoint(stored: unknown): Fields {
  const { n, call, deadline, count, at, seedId, ofAlarm, isReplaced } = stored as Fields
  const alarm = Array.isArray(ofAlarm) ? ofAlarm[1] : undefined
  return { n, waiter: { id: call, deadline, alarm }, progress: { count, at, seedId, ofAlarm, isReplaced } }
}

/**
 * 0.5 let a restored workflow go on, and its targets recognised the calls that the steps had made before the restore. No
 * target does that any more, so the workflow becomes a dead letter, like one that is restored today.
 */
function withRestoredHead(change: readonly unknown[]): readonly unknown[] {
  const own = change[2]
  if (!Array.isArray(own) || own[1]?.restored === undefined) return change
  const { restored: _, ...head } = own[1] as Fields
  const parked = head.failure === undefined ? { ...head, isRestored: true, isUnfit: true } : head
  return change.with(2, own.with(1, parked))
}

type KeyLine = readonly [name: string, until: number, floor: number, answers: readonly (readonly unknown[])[]]

/** The items of an answer in the key table, up to the version of the class that has given it. */
const ANSWER_ITEMS = 5

/** 0.5 stored no version with the answers in a key table. They get `version`, that of the state in their snapshot. */
export function keysAfter05(stored: unknown, version: number): unknown {
  if (!Array.isArray(stored)) return stored
  const lines: readonly KeyLine[] = stored
  if (lines.find((line) => line?.[3]?.length > 0)?.[3][0]?.length !== ANSWER_ITEMS) return stored
  return lines.map((line) => [...line.slice(0, 3), line[3].map((answer) => [...answer, version])])
}

/** A frame of a large snapshot began with a length of four bytes. Today that has six. */
const LENGTH_BYTES = 4
const FIRST_FRAME_AT = 1 + LENGTH_BYTES
/** The first byte of the first frame, which is a list of seven items. */
const LIST_OF_7 = 0x87
/** The first two bytes of the piece `[4, bytes]`, which had a part of a typed array. Today those bytes are a frame by themselves. */
const CHUNK_BEGINS = [0x82, 4]

/** The body of a record that is a large snapshot, and the codec of its frames. */
export interface LargeBody {
  readonly length: number
  /** Returns fewer bytes at the body's end. */
  read(from: number, length: number): Uint8Array
  decode(frame: Uint8Array): unknown
}

function frameAt(body: LargeBody, at: number): Uint8Array {
  const length = Buffer.from(body.read(at, LENGTH_BYTES)).readUInt32BE()
  if (at + LENGTH_BYTES + length > body.length) throw new Error('a snapshot that ends in the middle')
  return body.read(at + LENGTH_BYTES, length)
}

/**
 * Whether a large snapshot is of 0.5, whose format byte was the present one. Read with a length of four bytes, the first frame of
 * a present snapshot is cut to a 65,536th of its size, and so is never a whole list.
 */
export const isLargeOf05 = (body: LargeBody): boolean =>
  body.read(FIRST_FRAME_AT, 1)[0] === LIST_OF_7 &&
  tryRead(() => body.decode(frameAt(body, 1)), undefined) !== undefined

/** The frames of a large snapshot of 0.5, each with its present content. */
export function* framesOf05(body: LargeBody): Generator<Uint8Array, void> {
  for (let at = 1; at < body.length;) {
    const frame = frameAt(body, at)
    at += LENGTH_BYTES + frame.length
    const isChunk = CHUNK_BEGINS.every((byte, n) => frame[n] === byte)
    yield isChunk ? bytes((body.decode(frame) as readonly unknown[])[1]) : frame
  }
}
