// The idempotency keys and sessions that an actor knows, with the answers of their calls (docs/adr/0038). Their names
// are chosen outside the mesh, so no registry can say when they are over. A key is a session with the one number 0.
//
// - [key-commits-with-change] A call's entry is in the record with its change, and in every snapshot. So a state has the
//   change if, and only if, it has the entry.
// - [key-expires-by-time] An entry is removed by time alone, and never before its `until`. A full table refuses new keys.
// - [session-confirms-answers] An answer is removed before that only if its session's low-water mark is above it. Such
//   a number is never executed again.

import { bytes, flag, list, number, object, text, tuple } from '../shapes.ts'
import { erased } from './erased.ts'
import { kept } from './kept.ts'

/** Keys and sessions of one actor, and unconfirmed answers of one session. All of them are in each of its snapshots. */
export const MAX_LINES = 10_000
/** The limit for all stored answers together, equal to that for one result. */
export const MAX_ANSWER_BYTES = 64 * 1024 * 1024
/** The memory of an answer besides its result. */
const ANSWER_BYTES = 128
/** A sweep for expired entries scans the whole table, so it is rare. */
const SWEEP_MS = 60_000

/** Says which calls are repeats of each other, whichever peers make them. */
export interface CallKey {
  /** A hash of the key, or of the session's ID. */
  readonly name: string
  readonly isSession: boolean
  readonly n: number
  /** The session has the answers of all calls below this number. */
  readonly floor: number
  /** A hash of the method and the arguments. */
  readonly digest: string
}

export const callKey = object<CallKey>({
  name: text(),
  isSession: flag,
  n: number,
  floor: number,
  digest: text(),
})

/** The deduplication slot: equal for a call, its retries, and calls that misuse its key. */
export const placeOf = ({ name, n }: CallKey): string => `${name} ${n}`

/** A call as it is in a record. */
export interface SettledKey extends Omit<CallKey, 'isSession'> {
  /** Wall-clock milliseconds. */
  readonly until: number
  /** The encoded result, or the encoded error. */
  readonly result: Uint8Array
  readonly isError: boolean
}

export interface KeptAnswer extends Pick<SettledKey, 'digest' | 'result' | 'isError'> {
  /** The record with the call's change. */
  readonly sequence: number
}

interface Line {
  until: number
  floor: number
  /** In the order of their calls, which is nearly always that of their numbers. */
  readonly answers: Map<number, KeptAnswer>
}

type AnswerData = readonly [n: number, digest: string, result: Uint8Array, isError: boolean, sequence: number]

/** The entries as a snapshot stores them. */
export type KeyTableData = readonly (readonly [
  name: string,
  until: number,
  floor: number,
  answers: readonly AnswerData[],
])[]

export const keyTableData = list(
  tuple<KeyTableData[number]>(text(), number, number, list(tuple(number, text(), bytes, flag, number))),
)

export class KeyTable {
  readonly #lines = new Map<string, Line>()
  #bytes = 0
  #sweptAt = Number.NEGATIVE_INFINITY

  static from(data: KeyTableData): KeyTable {
    const table = new KeyTable()
    for (const [name, until, floor, answers] of data)
      for (const [n, digest, result, isError, sequence] of answers)
        table.settle({ name, n, floor, digest, until, result, isError }, sequence)
    return table
  }

  /** A copy for the next incarnation, whose records are numbered anew. All answers must be durable. */
  inherited(): KeyTable {
    const table = new KeyTable()
    for (const [name, { until, floor, answers }] of this.#lines)
      for (const [n, answer] of answers) table.settle({ ...answer, name, n, floor, until }, 0)
    return table
  }

  /** About the memory that the answers take. */
  get bytes(): number {
    return this.#bytes
  }

  /** Undefined if it is empty. */
  toData(): KeyTableData | undefined {
    if (this.#lines.size === 0) return undefined
    return Array.from(this.#lines, ([name, { until, floor, answers }]) => [
      name,
      until,
      floor,
      Array.from(answers, ([n, kept]) => [n, kept.digest, kept.result, kept.isError, kept.sequence] as const),
    ])
  }

  lookup({ name, n }: Pick<CallKey, 'name' | 'n'>): KeptAnswer | 'new' | 'expired' {
    const line = this.#lines.get(name)
    if (line === undefined) return 'new'
    return line.answers.get(n) ?? (n < line.floor ? 'expired' : 'new') // [session-confirms-answers]
  }

  /**
   * [key-expires-by-time]. A call that confirms an earlier answer takes its room. `reserved`: entries that are promised
   * to other calls.
   */
  hasRoom({ name, floor }: CallKey, reserved: number): boolean {
    const answers = this.#lines.get(name)?.answers
    if ((answers?.keys().next().value ?? floor) < floor) return true
    return this.#bytes < MAX_ANSWER_BYTES && (answers?.size ?? this.#lines.size + reserved) < MAX_LINES
  }

  settle({ name, n, floor, digest, until, result, isError }: SettledKey, sequence: number): void {
    const line = this.#lines.get(name) ?? { until, floor, answers: new Map() }
    this.#lines.set(name, line)
    line.until = Math.max(line.until, until)
    if (floor > line.floor) this.#raise(line, floor)
    this.#drop(line, n) // a replay still has the entries that the live actor had forgotten
    line.answers.set(n, { digest, result: kept(result), isError, sequence })
    this.#bytes += ANSWER_BYTES + result.length
  }

  /** Removes expired entries [key-expires-by-time]. `wall`: milliseconds. */
  forget(wall: number): void {
    if (Math.abs(wall - this.#sweptAt) < SWEEP_MS) return
    this.#sweptAt = wall
    for (const [name, line] of this.#lines) {
      if (line.until > wall) continue
      this.#raise(line, Number.POSITIVE_INFINITY)
      this.#lines.delete(name)
    }
  }

  /** See erased.ts. */
  erase(upTo: number): void {
    for (const { answers } of this.#lines.values())
      for (const [n, answer] of answers) {
        if (answer.sequence > upTo) continue
        const result = erased(answer.result)
        this.#bytes -= answer.result.length - result.length
        answers.set(n, { ...answer, result })
      }
  }

  /** [session-confirms-answers]. An answer stored out of order is dropped later, with those before it. */
  #raise(line: Line, floor: number): void {
    line.floor = floor
    for (const n of line.answers.keys()) {
      if (n >= floor) return
      this.#drop(line, n)
    }
  }

  #drop({ answers }: Line, n: number): void {
    const answer = answers.get(n)
    if (answer === undefined) return
    answers.delete(n)
    this.#bytes -= ANSWER_BYTES + answer.result.length
  }
}
