// The order in which a worker's code gets the answers of the peer.
//
// In the peer, `await ref.send.note()` takes only microtasks, so its branch goes on before the run gets its next answer
// [one-answer-at-a-time]. In a worker, the send needs a message there and back. A rerun gets its stored answers without a pause, so
// those would overtake the send, and the branches would interleave in another way than in the first run.
//
// - [send-comes-before-answers] While a send of a running method is unanswered, all other answers wait. The peer answers
//   such a send at once, so the wait always ends.

import { afterMicrotasks } from '../../scheduling/after-microtasks.ts'
import { Fifo } from '../../scheduling/fifo.ts'
import type { ToWorker } from './messages.ts'

export type AnswerMessage = Extract<ToWorker, { readonly t: 'answer' | 'failed' }>

export class AnswerOrder {
  readonly #give: (message: AnswerMessage) => void
  /** The numbers of the unanswered sends. */
  readonly #sends = new Set<number>()
  readonly #held = new Fifo<AnswerMessage>()
  #isReleasing = false

  constructor(give: (message: AnswerMessage) => void) {
    this.#give = give
  }

  /** Notes that the request with the number `call` is a send of a running method. */
  sent(call: number): void {
    this.#sends.add(call)
  }

  hear(message: AnswerMessage): void {
    const isFirst = this.#sends.delete(message.call) || this.#sends.size + this.#held.size === 0
    if (isFirst) this.#give(message)
    else this.#held.push(message)
    this.#releaseSoon()
  }

  /** Gives the next held answer after the code that the last answer has woken, because that code may send again. */
  #releaseSoon(): void {
    if (this.#isReleasing || this.#held.size === 0) return
    this.#isReleasing = true
    afterMicrotasks(() => {
      this.#isReleasing = false
      const message = this.#sends.size === 0 ? this.#held.shift() : undefined
      if (message === undefined) return
      this.#give(message)
      this.#releaseSoon()
    })
  }
}
