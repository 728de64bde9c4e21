// The messages that have their place in the `OutputQueue`, but no gate yet, because a write is still running.
//
//     sent by                 gets its gate                                         if the write throws
//     the write               with the write's record, or earlier in `letAhead`     it is taken back
//     a timer or a callback   likewise                                              it leaves all the same
//
// - [turn-settles-output] The kernel tells nobody when it drops the outputs of a run. But a run that succeeds gives them their
//   gate within its turn. So a message without a gate at the next turn is void, and cannot block the queue.

import { once } from '../../kernel/activation/answers/output-gate.ts'
import type { CompanionParts } from '../../kernel/activation/run/actor-module.ts'
import type { CallScope } from '../../kernel/call/scope.ts'
import type { AnswerGate } from '../../kernel/messages/frames.ts'
import type { SettlePiece } from './output-queue.ts'

const OPEN: AnswerGate = (open) => open()

export class HeldOutput {
  /** Undefined while the actor sleeps. */
  readonly #object: () => CompanionParts | undefined
  /** Each piece with the run that has sent it, if any. */
  readonly #pieces = new Map<SettlePiece, CallScope | undefined>()
  #strays = 0
  #isLookDue = false
  /** The object that has been asked for a turn, and has not begun that turn. */
  #asked: CompanionParts | undefined

  constructor(object: () => CompanionParts | undefined) {
    this.#object = object
  }

  /** For a message of a write, or of a hook such as `onActivate`. */
  addOfRun(piece: SettlePiece, run: CallScope): void {
    this.#hold(piece, run)
    run.emit?.((gate) => this.#settle(piece, gate))
  }

  /** For a message of a timer or a callback, which may show a change of the running write. Returns whether it is held. */
  addStray(piece: SettlePiece): boolean {
    const isHeld = this.#object()?.isWriting() === true
    if (isHeld) this.#hold(piece, undefined)
    else {
      this.sweep() // Otherwise `discard` could still take back a message that precedes this one.
      piece(this.#gateOfActor())
    }
    return isHeld
  }

  /** The running write has paused, and its messages so far need not wait for its record. */
  letAhead(run: CallScope, gate: AnswerGate): void {
    for (const [piece, sender] of this.#pieces) if (sender === run || !sender) this.#settle(piece, gate)
  }

  /** A record has the running write's change. The next turn may be far, or never come. */
  recorded(): void {
    if (this.#strays === 0) return
    const strays = [...this.#pieces].filter(([, sender]) => !sender)
    // The output gate learns the policy of a record only after this call.
    queueMicrotask(() => {
      const gate = this.#gateOfActor()
      for (const [piece] of strays) this.#settle(piece, gate)
    })
  }

  /** No write is running [turn-settles-output]. */
  sweep(): void {
    if (this.#pieces.size === 0) return
    const gate = this.#strays > 0 ? this.#gateOfActor() : undefined
    for (const [piece, sender] of this.#pieces) this.#settle(piece, sender ? undefined : gate)
  }

  /** The object is dropped, so its connections close or resume. */
  discard(): void {
    for (const piece of this.#pieces.keys()) this.#settle(piece, undefined)
  }

  #hold(piece: SettlePiece, sender: CallScope | undefined): void {
    this.#pieces.set(piece, sender)
    if (!sender) this.#strays++
    if (this.#isLookDue) return
    this.#isLookDue = true
    // A synchronous write has its record before the microtask, and so pays for no turn.
    void Promise.resolve().then(() => {
      this.#isLookDue = false
      if (this.#pieces.size > 0) this.#askForTurn()
    })
  }

  /** The turn does nothing, but `sweep` precedes it. An idle actor would otherwise have no next turn. */
  #askForTurn(): void {
    const object = this.#object()
    if (object === this.#asked) return
    this.#asked = object
    object?.takeTurn(async () => {
      if (this.#asked === object) this.#asked = undefined
    })
  }

  #settle(piece: SettlePiece, gate: AnswerGate | undefined): void {
    const isStray = this.#pieces.get(piece) === undefined
    if (!this.#pieces.delete(piece)) return
    if (isStray) this.#strays--
    piece(gate)
  }

  /** Opens when all that the actor has changed so far may be told, and this host was its owner a moment ago. */
  #gateOfActor(): AnswerGate {
    const object = this.#object()
    if (object === undefined) return OPEN
    return once(object.whenVisible(object.log.sequence).then(() => object.journal.confirmLately()))
  }
}
