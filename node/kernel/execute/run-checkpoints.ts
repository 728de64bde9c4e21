// The method's side of `await this.checkpoint()`: chooses the moment, and takes the change of the state so far.
// activation/progress.ts has the story, and the host's side.
//
// - [checkpoint-follows-calls] A checkpoint waits until the method has the answers to all its writes, and has had the chance
//   to put them into the state. A rerun could not tell whether a call that was still under way belongs before the checkpoint.

import type { StateCopy } from '../../../checkpoint/records/state-copies.ts'
import type { Clock } from '../../ports/ports.ts'
import { sleep } from '../../ports/timing.ts'
import type { CallScope } from '../call/scope.ts'

export class RunCheckpoints {
  readonly #scope: CallScope
  readonly #clock: Clock
  readonly #changeSoFar: () => Uint8Array | undefined
  /** Branches of a method may ask at the same time. Each patch has to follow from the record before it. */
  #last: Promise<unknown> = Promise.resolve()
  #saving: Promise<void> | undefined
  #isOver = false

  constructor(scope: CallScope, clock: Clock, changeSoFar: () => Uint8Array | undefined) {
    this.#scope = scope
    this.#clock = clock
    this.#changeSoFar = changeSoFar
  }

  request(): Promise<void> {
    const saved = this.#last.then(() => this.#save())
    this.#last = saved.catch(() => {})
    return saved
  }

  recorded(copy: StateCopy): void {
    this.#scope.draft?.saved?.(copy)
  }

  /** The method has ended. Resolves when no checkpoint is being stored. Those that have not begun never settle. */
  async end(): Promise<void> {
    this.#isOver = true
    await this.#saving?.catch(() => {})
  }

  async #save(): Promise<void> {
    const scope = this.#scope
    await scope.writesAnswered(() => sleep(this.#clock, 0)) // [checkpoint-follows-calls]
    // The method may have thrown. Its branch must not go on as if this were saved, and nobody would catch an error.
    if (this.#isOver || !scope.open) return new Promise(() => {})
    this.#saving = scope.save(this.#changeSoFar())
    await this.#saving
  }
}
