// Counts what clients hold open: each WebSocket, event stream and unanswered request has a seat.

import type { GatewayLimits } from './options.ts'
import { RequestRefused } from './problems.ts'

export interface Seat {
  /** Undefined until the app has identified the user. */
  user: string | undefined
  /** Ends a connection that would not end by itself. */
  end: ((why: RequestRefused) => void | Promise<void>) | undefined
}

const closed = (): RequestRefused =>
  new RequestRefused('UNAVAILABLE', 'This gateway is closed. Try another one.')

function countDown(counts: Map<string, number>, key: string): void {
  const left = counts.get(key)! - 1
  if (left === 0) counts.delete(key)
  else counts.set(key, left)
}

export class Seats {
  readonly #limits: GatewayLimits
  readonly #taken = new Set<Seat>()
  readonly #ofUsers = new Map<string, number>()
  readonly #atActors = new Map<string, number>()
  #isClosed = false

  constructor(limits: GatewayLimits) {
    this.#limits = limits
  }

  checkOpen(): void {
    if (this.#isClosed) throw closed()
  }

  take(): Seat {
    this.checkOpen()
    if (this.#taken.size >= this.#limits.maxConnections)
      throw new RequestRefused('UNAVAILABLE', 'This gateway is full. Try another one.')
    const seat: Seat = { user: undefined, end: undefined }
    this.#taken.add(seat)
    return seat
  }

  assign(seat: Seat, user: string): void {
    if (!this.#taken.has(seat)) return // the client left while the app was asked
    const held = this.#ofUsers.get(user) ?? 0
    if (held >= this.#limits.maxConnectionsPerUser)
      throw new RequestRefused(
        'TOO_MANY_REQUESTS',
        `A user may have ${held} connections and requests at once.`,
      )
    this.#ofUsers.set(user, held + 1)
    seat.user = user
  }

  free(seat: Seat): void {
    if (this.#taken.delete(seat) && seat.user !== undefined) countDown(this.#ofUsers, seat.user)
  }

  /**
   * Counts a watch or presence of a WebSocket, until the returned function is called. An actor takes only so many, and
   * one user could take them all. A user's share is two for each connection, or all that a single one may have.
   */
  attend(user: string, { type, name }: { readonly type: string; readonly name: string }): () => void {
    const key = JSON.stringify([user, type, name])
    const most = Math.max(2 * this.#limits.maxConnectionsPerUser, this.#limits.maxWatches)
    const held = this.#atActors.get(key) ?? 0
    if (held >= most)
      throw new RequestRefused(
        'TOO_MANY_REQUESTS',
        `A user may have ${most} watches and presences of one actor.`,
      )
    this.#atActors.set(key, held + 1)
    return () => countDown(this.#atActors, key)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    const why = closed()
    await Promise.all([...this.#taken].map((seat) => seat.end?.(why)))
  }
}
