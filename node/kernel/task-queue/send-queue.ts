// Pipelines the sends of one actor to one target [sends-in-order], [send-names-predecessor].
//
// Sends follow the first one without waiting for its answer. Each names the one before it, and the target begins it only
// when that one is in its state. Only a result counts for such a follower. After anything else, all followers are
// abandoned, and the first send goes alone again. So errors, retries and outages concern one send at a time.

import type { SendEntry } from '../../../checkpoint/records/task-queue.ts'
import type { Clock } from '../../ports/ports.ts'
import type { Delivered } from '../call/client.ts'
import { MAX_UNDER_WAY, MAX_UNDER_WAY_BYTES, PROMPT_ANSWER_MS } from './limits.ts'

export interface Attempt {
  /** The number of the send that it follows; undefined if it is the first. */
  readonly after: number | undefined
  /** A host was lost with an earlier attempt. */
  readonly isSuspect: boolean
  /** Call it if a host is lost with this one. */
  readonly onLost: () => void
  readonly isAbandoned: () => boolean
}

/** Rejects if there was no answer. */
export type Deliver = (entry: SendEntry, attempt: Attempt) => Promise<Delivered>

interface UnderWay {
  readonly entry: SendEntry
  readonly isFollower: boolean
  readonly since: number
  /** Undefined: there was no answer. */
  readonly outcome: Promise<Delivered | undefined>
}

export class SendQueue {
  /** Set while the first entry waits for its retry: until when, on the wall clock. */
  pausedUntil: number | undefined
  /** Set while the first entry waits for its answer: since when, on the monotonic clock. */
  askedAt: number | undefined
  readonly #clock: Clock
  readonly #deliver: Deliver
  readonly #entries: SendEntry[] = []
  /** The attempts for the first entries. Another list takes its place when they are abandoned. */
  #underWay: UnderWay[] = []
  #bytes = 0
  /** How many may be under way. It doubles with each round trip, as long as the target answers promptly. */
  #window = 1
  /** Entries that may have crashed their target's host. Their next attempt asks for a poison check. */
  readonly #suspects = new Set<number>()

  constructor(clock: Clock, deliver: Deliver) {
    this.#clock = clock
    this.#deliver = deliver
  }

  get first(): SendEntry | undefined {
    return this.#entries[0]
  }

  get length(): number {
    return this.#entries.length
  }

  push(entry: SendEntry): void {
    this.#entries.push(entry)
    this.#follow()
  }

  /** Removes the first entry, which has succeeded or is a dead letter. */
  shift(): void {
    this.#suspects.delete(this.#entries.shift()!.n)
    this.#bytes -= this.#underWay.shift()?.entry.args.length ?? 0
  }

  /** The answer for the first entry, which is given as its failures have left it. Undefined if there was none. */
  async answer(first: SendEntry): Promise<Delivered | undefined> {
    if (this.#underWay.length === 0) this.#send(first, undefined)
    this.#follow()
    const { outcome, since, isFollower } = this.#underWay[0]!
    const answer = await outcome
    if (answer !== undefined && answer.error === undefined) {
      const isPrompt = this.#clock.now() - since <= PROMPT_ANSWER_MS
      this.#window = isPrompt ? Math.min(MAX_UNDER_WAY, this.#window + 1) : Math.max(1, this.#window - 1)
      return answer
    }
    this.#underWay = []
    this.#bytes = 0
    this.#window = 1
    return isFollower ? this.answer(first) : answer
  }

  #follow(): void {
    while (this.#underWay.length > 0 && this.#underWay.length < this.#window) {
      const next = this.#entries[this.#underWay.length]
      if (next === undefined || next.retryAt !== undefined) return
      if (this.#bytes + next.args.length > MAX_UNDER_WAY_BYTES) return
      this.#send(next, this.#underWay.at(-1)!.entry.n)
    }
  }

  #send(entry: SendEntry, after: number | undefined): void {
    const together = this.#underWay
    const outcome = this.#deliver(entry, {
      after,
      isSuspect: this.#suspects.has(entry.n),
      // The others may be abandoned before they notice the loss themselves.
      onLost: () => {
        for (const each of together) this.#suspects.add(each.entry.n)
      },
      isAbandoned: () => together !== this.#underWay,
    }).catch(() => undefined)
    together.push({ entry, isFollower: after !== undefined, since: this.#clock.now(), outcome })
    this.#bytes += entry.args.length
  }
}
