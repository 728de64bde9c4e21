// What a program leaves behind for the oracle. Each method stores a note of all that it was told, in the same change as its sends and
// alarms, and returns that note. So the states show which run of a method counts, and what that run believed.

import { createHash } from 'node:crypto'

/** What became of one operation, as the code that began it saw it. */
export interface Seen {
  /** The result of a call. */
  readonly note?: Note | undefined
  /** The argument of a call or a send, or the amount of a payment. */
  readonly input?: number | undefined
  /** The code of an error, or its message. */
  readonly error?: string
  /** What that error says about the call. `died`: its caller has died, and heard nothing. */
  readonly executed?: 'no' | 'threw' | 'unknown' | 'died'
  /** The call had no answer yet when its caller's run ended. */
  readonly isOpen?: true
  /** How many notes a read has found. */
  readonly count?: number
  /** The key of a payment. */
  readonly key?: string
  /** A price, or the receipt of a payment. */
  readonly value?: number
  /** When a send was made, in the world's ticks. */
  readonly tick?: number
  /** How many notes the target of a tally had. */
  readonly tallied?: number
}

/** By the IDs of a script's operations. */
export type Saw = Record<string, Seen>

/** The `part` of a method's last note. */
export const END = -1

export interface Note {
  /** That of the call, send, alarm, step or message. */
  readonly id: string
  /** At a checkpoint, the index of the operation that follows. */
  readonly part: number
  /** Its place among the notes of its actor. */
  readonly place: number
  /** When it was made, in the world's ticks. Unlike `place`, that goes on when its actor is deleted. */
  readonly tick: number
  readonly input?: number | undefined
  readonly saw: Saw
  /** The error of a step, which its workflow has caught. */
  readonly error?: string | undefined
}

/** The message of the errors that a program throws itself. */
export const THROWN = 'thrown'

interface ErrorFields {
  readonly name?: string
  readonly code?: string
  readonly message?: string
  readonly executed?: 'no' | 'unknown'
}

/** Goes by fields, because the error classes of two releases differ. */
export function seenError(error: unknown): Seen {
  const { name, code, message, executed } = error as ErrorFields
  if (executed === 'no') return { error: code ?? String(message), executed }
  const hasThrown = message === THROWN || (executed === undefined && name !== 'MeshError')
  return { error: code ?? String(message), executed: hasThrown ? 'threw' : 'unknown' }
}

/** The bytes of an operation's large value. */
export function bytesOf(id: string, kb = 0): Uint8Array {
  if (kb === 0) return new Uint8Array()
  const hash = createHash('shake256', { outputLength: kb * 1024 })
  return new Uint8Array(hash.update(id).digest())
}

/** The length of the largest value. */
export const SUM_BYTES = 1200 * 1024

/** Changes a large array in place. */
export function addTo(sum: Uint8Array, bytes: Uint8Array): void {
  for (let index = 0; index < bytes.length; index += 64) sum[index]! += bytes[index]!
}
