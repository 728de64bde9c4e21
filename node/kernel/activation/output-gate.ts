// Answers of a live actor, and its calls to other actors, leave when everything that they depend on is acknowledged
// [durable-before-output]. If the class has a relaxed policy, some answers leave earlier [relaxed-only-to-caller].

import type { Answer, CallFrame, Reply } from '../messages/frames.ts'
import type { Relaxed } from '../type/checkpoint-policy.ts'
import { COMMIT } from '../type/reserved.ts'
import { isSend } from './callers.ts'
import { Checkpoints } from './checkpoints.ts'
import type { ActorParts } from './live-actor-init.ts'

/** Calls `open` when the answer may leave, at once or later. Never if the actor ends here first: its calls are ended then. */
export type Gate = (open: () => void) => void

export const OPEN: Gate = (open) => open()
export function once(passed: Promise<void>): Gate {
  passed.catch(() => {}) // The answer may take another gate after all.
  return (open) => void passed.then(open, () => {})
}

export class OutputGate {
  readonly #init: ActorParts
  /** The last record from before the first call: a new state, or a change by onActivate. */
  #begun: number
  /** Made on demand, for a relaxed policy. */
  #checkpoints: Checkpoints | undefined

  constructor(init: ActorParts) {
    this.#init = init
    this.#begun = init.log.sequence
  }

  /** Nothing is answered before that record is durable. */
  begin(record = this.#init.log.sequence): void {
    this.#begun = record
  }

  stop(): void {
    this.#checkpoints?.stop()
  }

  /** Resolves when the base is acknowledged, and replicas have confirmed that this peer is still the host. */
  async confirmed(base: number): Promise<void> {
    const { log, journal } = this.#init
    await Promise.all([log.whenDurable(base), journal.confirm()])
  }

  /** Resolves when a call that changed nothing and called nobody may be answered. */
  unchanged(frame: CallFrame, base: number): Promise<void> {
    const { log, journal } = this.#init
    // The copy of a large state into another journal takes seconds, and has nothing that the answer depends on.
    const needed = Math.min(base, log.changed)
    return this.relaxed(frame) === undefined ? this.confirmed(needed) : journal.confirm()
  }

  /** Opens when that record is durable. If it commits a transaction, when all participants have their parts, too. */
  written(record: number): Gate {
    const { log, delegate } = this.#init
    if (log.taskQueue.decisions.some(({ sequence }) => sequence === record))
      return once(delegate.delivered(record)) // [decision-stays-until-applied]
    return (open) => log.onceDurable(record, open, () => {})
  }

  /** Opens when the relaxed policy allows an answer ahead of the newest record. */
  defer(relaxed: Relaxed): Gate {
    const { log, services } = this.#init
    this.#checkpoints ??= new Checkpoints(log, services.clock)
    return once(this.#checkpoints.answer(relaxed))
  }

  /** Undefined if the call's record must be acknowledged before the answer. */
  relaxed({ id, method, durability }: CallFrame): Relaxed | undefined {
    const { log, info } = this.#init
    // The state from before the first call is durable before any answer ([start-is-a-change]).
    if (info.transactions.has(method) || method === COMMIT) return undefined
    if (durability !== undefined || isSend(id) || log.durable < this.#begun) return undefined
    return info.relaxed(method)
  }

  /** Replies when the gate opens. */
  answer(answer: Answer, gate: Gate, reply: Reply): void {
    gate(() => reply(answer))
  }
}
