// Calls that are early, because their callers know a newer registry than this peer. They wait until the registry here
// has caught up, for a limited time and in a limited number.

import type { Clock } from '../../ports/ports.ts'
import type { CallFrame, Reply } from '../messages/frames.ts'

/** A connected peer catches up within a heartbeat. This leaves room for a change of head. */
const HOLD_MS = 2000
const MAX_CALLS = 10_000

interface EarlyCall {
  readonly frame: CallFrame
  readonly reply: Reply
  readonly timer: { cancel(): void }
}

export class EarlyCalls {
  readonly #clock: Clock
  #calls = new Map<string, EarlyCall>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  hold(frame: CallFrame, reply: Reply): void {
    const why = 'its host does not know the actor yet'
    if (this.#calls.size >= MAX_CALLS) {
      reply({ kind: 'retry', why })
      return
    }
    const key = frame.token
    this.#calls.get(key)?.timer.cancel()
    const timer = this.#clock.setTimer(HOLD_MS, () => {
      this.#calls.delete(key)
      reply({ kind: 'retry', why })
    })
    this.#calls.set(key, { frame, reply, timer })
  }

  has(token: string): boolean {
    return this.#calls.has(token)
  }

  drop(token: string): void {
    this.#calls.get(token)?.timer.cancel()
    this.#calls.delete(token)
  }

  /** Routes every held call again. Calls that are still early are held again. */
  release(again: (frame: CallFrame, reply: Reply) => void): void {
    const calls = this.#calls
    this.#calls = new Map()
    for (const { frame, reply, timer } of calls.values()) {
      timer.cancel()
      again(frame, reply)
    }
  }
}
