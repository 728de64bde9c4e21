// Flow control for the answers to reads of states and rows. Their requests are tiny, so hundreds arrive at once. If each got
// its megabyte, the answers would wait in the link until their readers had given up and asked again.
//
// - [busy-link-gets-small-answers] No large answer is made while those that are being made, and what waits for the reader's
//   link, have `readBytes`. The reader asks again after a pause, which costs nobody memory.

import type { PeerId } from '../../../../mesh/ids.ts'
import type { QueryParts } from '../parts.ts'

/** An ordinary page, which is never put off. */
const SMALL_BYTES = 64 * 1024

/** One answer, while it is being made. */
export interface UnsentAnswer {
  hasRoomFor(bytes: number): boolean
  add(bytes: number): void
}

type Parts = Pick<QueryParts, 'mesh' | 'limits'>

/** [busy-link-gets-small-answers]. `unsent`: the bytes that are about to join the link's queue. */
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
          if (isOver) return // Another of its states has failed.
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
