// The record of a run that has returned, as the code that the run has left behind sees it.
//
//     set(email) { this.state.email = email; void this.#audit() }      `#audit` awaits something, and then calls another actor
//
// - [late-call-awaits-record] Such a call is in no trail. It leaves only when the run's record is durable, and never if a unique
//   index or a full disk has refused that record. Otherwise it would tell of a change that does not count, and a rerun would make
//   it a second time.

import { MeshError } from '../../../api/errors.ts'
import type { HookParts } from './hooks.ts'

export class RunRecord {
  readonly #parts: HookParts
  /** The sequence number after the run. Undefined until its outcome is recorded or refused. */
  #sequence: number | 'refused' | undefined
  /** Made on demand, because few runs leave code behind. */
  #waiting: PromiseWithResolvers<void> | undefined

  constructor(parts: HookParts) {
    this.#parts = parts
  }

  /** Call it right after the record or its refusal. */
  conclude(isStored: boolean): void {
    this.#sequence = isStored ? this.#parts.log.sequence : 'refused'
    this.#waiting?.resolve(this.#durable())
  }

  /** Undefined once the record is durable. Rejects if it never will be. */
  readonly pending = (): Promise<void> | undefined => {
    const sequence = this.#sequence
    if (typeof sequence === 'number' && sequence <= this.#parts.log.durable) return undefined
    if (this.#waiting === undefined) {
      this.#waiting = Promise.withResolvers()
      this.#waiting.promise.catch(() => {}) // Each call that waits gets the error.
      if (sequence !== undefined) this.#waiting.resolve(this.#durable())
    }
    return this.#waiting.promise
  }

  async #durable(): Promise<void> {
    const { log, entry } = this.#parts
    try {
      if (typeof this.#sequence === 'number') return await log.whenDurable(this.#sequence)
    } catch {} // The actor has ended here, which for the call is the same as a refusal.
    throw new MeshError(
      'BAD_STATE_CHANGE',
      `this call comes from a method of ${entry.key} whose change was not stored, so it is not made. Await the call in that method, or use ref.send`,
      { executed: 'no' },
    )
  }
}
