// Calls that are early, because their callers know a newer registry than this peer. They wait until the registry here
// has caught up, for a limited time and within a limit in bytes.

import { invariant } from '../../../mesh/invariant.ts'
import { weightOfCall } from '../../limits/runtime-limits.ts'
import type { Clock } from '../../ports/ports.ts'
import type { CallFrame, Reply } from '../messages/frames.ts'

/** How long a call is held. A connected peer catches up within a heartbeat, and the rest leaves room for a change of head. */
const HOLD_MS = 2000

interface EarlyCall {
  readonly frame: CallFrame
  readonly reply: Reply
  readonly timer: { cancel(): void }
}

export class EarlyCalls {
  readonly #clock: Clock
  readonly #mostBytes: number
  #bytes = 0
  #calls = new Map<string, EarlyCall>()

  constructor(clock: Clock, mostBytes: number) {
    this.#mostBytes = mostBytes
    this.#clock = clock
  }

  hold(frame: CallFrame, reply: Reply): void {
    const why = 'its host does not know the actor yet'
    if (this.#bytes >= this.#mostBytes) return reply({ kind: 'retry', why })
    const key = frame.token
    this.drop(key)
    const timer = this.#clock.setTimer(HOLD_MS, () => {
      this.drop(key)
      reply({ kind: 'retry', why })
    })
    this.#calls.set(key, { frame, reply, timer })
    this.#bytes += weightOfCall(frame.args)
  }

  drop(token: string): void {
    const call = this.#calls.get(token)
    if (call === undefined) return
    call.timer.cancel()
    this.#bytes -= weightOfCall(call.frame.args)
    this.#calls.delete(token)
    invariant(this.#bytes >= 0, 'a held call is subtracted from the held bytes only once')
  }

  /** Routes every held call again. Calls that are still early are held again. */
  reroute(again: (frame: CallFrame, reply: Reply) => void): void {
    const calls = this.#calls
    this.#calls = new Map()
    this.#bytes = 0
    for (const { frame, reply, timer } of calls.values()) {
      timer.cancel()
      again(frame, reply)
    }
  }
}
