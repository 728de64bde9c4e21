// Flow control for the answers to reads of states and rows. Their requests are tiny, so hundreds arrive at once. If each got
// its megabyte, the answers would wait in the link until their readers had given up and asked again.
//
// - [busy-link-gets-small-answers] No large answer is made while the answers being made and the queue of the reader's link add up
//   to `readBytes`. The reader asks again after a pause, which costs nobody memory.
// - [parcels-take-turns] No state that needs a parcel is encoded while the answers being made and this peer's parcels add up to
//   `pendingBytes`, or after its reader has given up. Otherwise each of many readers, and each retry, would cost a copy of the state.

import type { PeerId } from '../../../../mesh/ids.ts'
import type { QueryParts } from '../parts.ts'
import type { StatesRequest } from '../query-requests.ts'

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
  readonly #parts: QueryParts
  /** The size of the answers being made: of those to reads, and of all. */
  readonly #bytes = { ofReads: 0, all: 0 }

  constructor(parts: QueryParts) {
    this.#parts = parts
  }

  async make<Answer>(
    to: PeerId,
    { want, ticketWithinMs }: StatesRequest,
    work: (answer: UnsentAnswer) => Promise<Answer>,
  ): Promise<Answer> {
    const { clock, limits, parcels } = this.#parts
    const isRead = want.kind === 'read'
    // Rows are small, however large their state is.
    const deadline = want.kind === 'rows' || !ticketWithinMs ? undefined : clock.now() + ticketWithinMs
    let own = 0
    let isOver = false
    const count = (bytes: number): void => {
      own += bytes
      this.#bytes.all += bytes
      if (isRead) this.#bytes.ofReads += bytes
    }
    const hasRoomFor = (bytes: number): boolean => {
      if (deadline !== undefined && bytes > limits.maxBytes)
        return clock.now() < deadline && this.#bytes.all + parcels.bytes < limits.pendingBytes // [parcels-take-turns]
      // Only reads can flood a link: a feed has just one request in flight.
      return !isRead || maySend(this.#parts, to, own + bytes, this.#bytes.ofReads - own)
    }
    try {
      // Once the request has failed for one of its states, the others no longer count.
      return await work({ hasRoomFor, add: (bytes) => void (isOver || count(bytes)) })
    } finally {
      isOver = true
      count(-own)
    }
  }
}
