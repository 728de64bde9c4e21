// Knows what clients hold open: each WebSocket, event stream and unanswered request has a seat, and each user a budget.
//
// - [strangers-make-room] Seats without a login have a pool of their own. When it is full, the address with the most
//   loses its oldest connection. Refusing the newest would let silent connections keep everybody out.

import { setTimeout as sleep } from 'node:timers/promises'
import { TokenBucket } from 'limiter'
import { Budget, BYTES_OF, type Holding } from './budget.ts'
import type { Settings } from './options.ts'
import { RequestRefused } from './problems.ts'

export interface Seat {
  /** Undefined until the app has identified the user. */
  budget: Budget | undefined
  /** Ends a connection that would not end by itself. */
  end: ((why: RequestRefused) => void | Promise<void>) | undefined
}

const closed = (): RequestRefused =>
  new RequestRefused('UNAVAILABLE', 'This gateway is closed. Try another one.')

const full = (): RequestRefused => new RequestRefused('UNAVAILABLE', 'This gateway is full. Try another one.')

const crowded = (): RequestRefused =>
  new RequestRefused('TOO_MANY_REQUESTS', 'Too many connections are waiting for their login.')

/** With IPv6, one machine has all addresses that share the first 64 bits. */
const networkOf = (address: string): string =>
  address.includes('.') ? address : address.split('::', 1)[0]!.split(':', 4).join(':')

const NO_ADDRESS = 'unknown'

/** Unused budgets are dropped when there are this many, and whenever their number has doubled. */
const FIRST_SWEEP = 1000
const PROMPT_REFUSALS_PER_SECOND = 100
const LATE_REFUSAL_MS = 1000
/** So much of a refused body counts as one more refusal. */
const REFUSAL_BYTES = 16 * 1024

export class Seats {
  readonly #settings: Settings
  readonly #taken = new Set<Seat>()
  readonly #ofUsers = new Map<Seat, Holding>()
  readonly #strangers = new Map<Seat, string>()
  readonly #ofNetworks = new Map<string, Set<Seat>>()
  /** A budget outlasts its user's connections, or connecting again would cancel a debt. */
  readonly #budgets = new Map<string, Budget>()
  readonly #refusals = new TokenBucket({
    bucketSize: PROMPT_REFUSALS_PER_SECOND,
    tokensPerInterval: PROMPT_REFUSALS_PER_SECOND,
    interval: 'second',
  })
  #sweepAt = FIRST_SWEEP
  #phase: 'open' | 'draining' | 'closed' = 'open'

  constructor(settings: Settings) {
    this.#settings = settings
    this.#refusals.content = PROMPT_REFUSALS_PER_SECOND
  }

  /** For a connection that would last. */
  checkOpen(): void {
    if (this.#phase !== 'open') throw closed()
  }

  /** `address`: undefined if a framework has the connection, or it is a Unix socket. */
  take(address: string | undefined): Seat {
    const { maxConnections, maxStrangers } = this.#settings.limits
    if (this.#phase === 'closed') throw closed()
    const seat: Seat = { budget: undefined, end: undefined }
    const network = address && networkOf(address)
    if (network) this.#makeRoom(network)
    if (this.#taken.size >= maxConnections + maxStrangers) throw full()
    this.#taken.add(seat)
    if (network) this.#joinPool(seat, network)
    return seat
  }

  /** Its client can keep this seat by being silent. So it is in the pool even without an address [strangers-make-room]. */
  awaitHello(seat: Seat): void {
    if (this.#strangers.has(seat)) return
    this.#makeRoom(NO_ADDRESS)
    this.#joinPool(seat, NO_ADDRESS)
  }

  /** Counts as one request of the user. */
  assign(seat: Seat, user: string, kind: 'connection' | 'request'): Budget {
    if (!this.#taken.has(seat)) throw crowded() // or the client left while the app was asked
    if (this.#ofUsers.size >= this.#settings.limits.maxConnections) throw full()
    const budget = this.#budgetOf(user)
    budget.check()
    budget.requests.pay(1)
    this.#leavePool(seat)
    this.#ofUsers.set(seat, budget.hold(BYTES_OF[kind]))
    seat.budget = budget
    return budget
  }

  free(seat: Seat): void {
    this.#taken.delete(seat)
    this.#leavePool(seat)
    this.#ofUsers.get(seat)?.(0)
    this.#ofUsers.delete(seat)
  }

  /** A refusal that no budget pays for takes time, too. During a flood it comes late, which slows down who waits for it. */
  async beforeRefusal(): Promise<void> {
    if (!this.#refusals.tryRemoveTokens(1)) await sleep(LATE_REFUSAL_MS, undefined, { ref: false })
  }

  /** Counts bytes of a refused body that no budget pays for. The debt ends a second after a flood. */
  discarded(bytes: number): void {
    const refusals = this.#refusals
    refusals.drip()
    refusals.content = Math.max(refusals.content - bytes / REFUSAL_BYTES, -refusals.bucketSize)
  }

  close(): Promise<void> {
    this.#phase = 'closed'
    return this.drain()
  }

  /** Ends the connections that would last, and refuses new ones. Their clients connect again, but that of a call may not. */
  async drain(): Promise<void> {
    if (this.#phase === 'open') this.#phase = 'draining'
    const why = closed()
    await Promise.all([...this.#taken].map((seat) => seat.end?.(why)))
  }

  /** [strangers-make-room]. A request cannot be ended: it only waits for the app's `user`. */
  #makeRoom(network: string): void {
    if (this.#strangers.size < this.#settings.limits.maxStrangers) return
    const most = this.#ofNetworks.values().reduce((most, seats) => (seats.size > most.size ? seats : most))
    const oldest = most.values().find(({ end }) => end !== undefined)
    if (oldest !== undefined) {
      this.free(oldest)
      void oldest.end!(crowded())
    } else if (this.#ofNetworks.get(network)?.size === most.size) throw crowded()
  }

  #joinPool(seat: Seat, network: string): void {
    this.#strangers.set(seat, network)
    this.#ofNetworks.set(network, (this.#ofNetworks.get(network) ?? new Set()).add(seat))
  }

  #leavePool(seat: Seat): void {
    const network = this.#strangers.get(seat)
    if (network === undefined) return
    this.#strangers.delete(seat)
    const seats = this.#ofNetworks.get(network)!
    if (seats.delete(seat) && seats.size === 0) this.#ofNetworks.delete(network)
  }

  #budgetOf(user: string): Budget {
    if (this.#budgets.size >= this.#sweepAt) {
      for (const [id, { isUnused }] of this.#budgets) if (isUnused) this.#budgets.delete(id)
      this.#sweepAt = FIRST_SWEEP + 2 * this.#budgets.size
    }
    if (!this.#budgets.has(user)) this.#budgets.set(user, new Budget(this.#settings.budget))
    return this.#budgets.get(user)!
  }
}
