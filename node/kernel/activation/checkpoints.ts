// Writes the changes of calls that were answered first, and limits how many there are (docs/adr/0012).
//
// - [checkpoint-when-due] A checkpoint begins with the `everyCalls`-th unsaved call, or `everyMs` after the first one.
// - [bounded-unsaved-calls] Answers wait if otherwise more than twice `everyCalls` calls would be unsaved, or if the
//   oldest unsaved call is older than twice `everyMs`. So a lost host never loses more than that, however long it was
//   cut off.

import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import type { Clock } from '../../ports/ports.ts'
import type { Relaxed } from '../type/checkpoint-policy.ts'

/** The limit for unsaved calls, in checkpoints: one that is being written, and the next one. */
const MOST_CHECKPOINTS = 2

/** Calls whose changes are not durable, although they are answered or about to be. */
interface Unsaved {
  calls: number
  /** Sequence of the last call's record. */
  last: number
  /** When the next checkpoint begins, and when answers must wait for it. */
  dueAt: number
  lateAt: number
}

export class Checkpoints {
  readonly #log: ActorLog
  readonly #clock: Clock
  /** Calls that no checkpoint contains yet. */
  #open: Unsaved | undefined
  #saving: (Unsaved & { readonly done: Promise<void> }) | undefined
  #timer: { readonly at: number; readonly cancel: () => void } | undefined
  #stopped = false

  constructor(log: ActorLog, clock: Clock) {
    this.#log = log
    this.#clock = clock
  }

  /** For the call with the log's newest record. Resolves when it may be answered; rejects if the actor has ended here. */
  async answer(policy: Relaxed): Promise<void> {
    const { sequence } = this.#log
    this.#add(policy, sequence)
    this.#look()
    while (this.#log.durable < sequence && this.#isTooMuch(policy)) {
      if (this.#saving === undefined) throw new Error('nothing is saved here any more')
      await this.#saving.done
    }
  }

  stop(): void {
    this.#stopped = true
    this.#timer?.cancel()
  }

  #add({ everyMs, everyCalls }: Relaxed, sequence: number): void {
    const now = this.#clock.now()
    // These calls are durable already if a later one was written before its answer.
    if (this.#open !== undefined && this.#open.last <= this.#log.durable) this.#open = undefined
    this.#open ??= { calls: 0, last: 0, dueAt: Number.POSITIVE_INFINITY, lateAt: Number.POSITIVE_INFINITY }
    const open = this.#open
    open.calls++
    open.last = sequence
    open.dueAt = open.calls >= everyCalls ? now : Math.min(open.dueAt, now + everyMs) // [checkpoint-when-due]
    open.lateAt = Math.min(open.lateAt, now + MOST_CHECKPOINTS * everyMs)
  }

  /** [bounded-unsaved-calls] */
  #isTooMuch({ everyMs, everyCalls }: Relaxed): boolean {
    const unsaved = [this.#saving, this.#open].filter((each) => each !== undefined)
    const calls = unsaved.reduce((sum, each) => sum + each.calls, 0)
    const isLate = unsaved.some(({ lateAt }) => this.#clock.now() >= lateAt)
    return calls > MOST_CHECKPOINTS * everyCalls || (isLate && Number.isFinite(everyMs))
  }

  /** Begins a checkpoint if one is due. Only one is written at a time. */
  #look(): void {
    const open = this.#open
    if (open === undefined || this.#saving !== undefined || this.#stopped) return
    if (this.#clock.now() < open.dueAt) return this.#arm(open.dueAt)
    this.#timer?.cancel()
    this.#timer = undefined
    this.#open = undefined
    const done = this.#log.whenDurable(open.last)
    this.#saving = { ...open, done }
    done.then(
      () => {
        this.#saving = undefined
        this.#look()
      },
      () => {}, // the actor has ended here
    )
  }

  #arm(at: number): void {
    if (!Number.isFinite(at) || (this.#timer !== undefined && this.#timer.at <= at)) return
    this.#timer?.cancel()
    const timer = this.#clock.setTimer(at - this.#clock.now(), () => {
      this.#timer = undefined
      this.#look()
    })
    this.#timer = { at, cancel: () => timer.cancel() }
  }
}
