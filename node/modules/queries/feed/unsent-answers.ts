// Flow control for the answers to reads of states and rows. Their requests are tiny, so hundreds arrive at once. If each got
// its megabyte, the answers would wait in the link until their readers had given up and asked again.
//
// - [busy-link-gets-small-answers] No large answer is made while the answers being made and the queue of the reader's link add up
//   to `readBytes`. The reader asks again after a pause, which costs nobody memory.

import type { PeerId } from '../../../../mesh/ids.ts'
import type { QueryParts } from '../parts.ts'

/** The size of an ordinary page. A smaller answer is never put off. */
const SMALL_BYTES = 64 * 1024

/** One answer, while it is being made. */
export interface UnsentAnswer {
  hasRoomFor(bytes: number): boolean
  add(bytes: number): void
}

type Parts = Pick<QueryParts, 'mesh' | 'limits'>

/** Whether the link has room for `bytes` more, after the `unsent` bytes of other answers [busy-link-gets-small-answers]. */
export const maySend = ({ mesh, limits }: Parts, to: PeerId, bytes: number, unsent = 0): boolean =>
  bytes < SMALL_BYTES || unsent + mesh.queued(to) < limits.readBytes

export class UnsentAnswers {
  readonly #parts: Parts
  #bytes = 0

  constructor(parts: Parts) {
    this.#parts = parts
  }

  async make<Answer>(to: PeerId, work: (answer: UnsentAnswer) => Promise<Answer>): Promise<Answer> {
    let [own, isOver] = [0, false]
    try {
      return await work({
        hasRoomFor: (bytes) => maySend(this.#parts, to, own + bytes, this.#bytes - own),
        add: (bytes) => {
          if (isOver) return // The request has already failed for another of its states.
          own += bytes
          this.#bytes += bytes
        },
      })
    } finally {
      isOver = true
      this.#bytes -= own
    }
  }
}
