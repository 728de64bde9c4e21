// Gives a run its answers one after the other.
//
// Two workers of a pool each take the next item when their call has returned. One gets there in three microtasks, the other in one.
// In the first run their answers come a millisecond apart, so the first answer decides who gets the item. A rerun has both answers
// at hand. If it gave them together, the shorter path would win, and the rerun would make other calls.
//
// - [one-answer-at-a-time] In every run, an answer is given only when no microtask is left. So the code that one answer wakes has
//   come to rest before the next, and the order of the answers alone decides how the branches interleave. A worker gets each
//   answer as a message of its own, and Node runs all microtasks between two messages (workers/answer-order.ts).

import { afterMicrotasks } from '../../scheduling/after-microtasks.ts'
import { Fifo } from '../../scheduling/fifo.ts'

export class AnswerTurns {
  /** Each function gives one answer. Made on demand, because a run that only awaits its writes needs no queue. */
  #waiting: Fifo<() => void> | undefined
  #count = 0

  /** How many answers have been given. A mark for {@link takeAtOnce}. */
  get count(): number {
    return this.#count
  }

  /** Calls `give` after the earlier answers, when no microtask is left. */
  add(give: () => void): void {
    this.#waiting ??= new Fifo()
    this.#waiting.push(give)
    if (this.#waiting.size === 1) afterMicrotasks(() => this.#giveNext())
  }

  /**
   * For the answer of a request that has waited for the disk, and so for all microtasks that were due when {@link count} was `mark`.
   * True if no other answer has woken code since then. The caller then gives the answer without a wait.
   */
  takeAtOnce(mark: number): boolean {
    if (this.#count !== mark || this.#waiting?.size) return false
    this.#count++
    return true
  }

  #giveNext(): void {
    const give = this.#waiting?.shift()
    if (this.#waiting?.size) afterMicrotasks(() => this.#giveNext())
    this.#count++
    give?.()
  }
}
