// Knows what clients hold open: each WebSocket, event stream and unanswered request has a seat.
//
// - [strangers-make-room] Seats without a login have a pool of their own. When it is full, the address with the most
//   loses its oldest connection. Refusing the newest would let silent connections keep everybody out.

import { setTimeout as sleep } from 'node:timers/promises'
import { TokenBucket } from 'limiter'
import type { Accounts } from './accounts.ts'
import { type Budget, BYTES_OF } from './budget.ts'
import type { Settings } from './options.ts'
import { gatewayFull, RequestRefused } from './problems.ts'

export interface Seat {
  /** Undefined until the app has identified the user. */
  budget: Budget | undefined
  /** Ends a connection that would not end by itself. */
  end: ((why: RequestRefused) => void | Promise<void>) | undefined
  /** Why it has had to give way, perhaps before it could be ended. */
  evicted?: RequestRefused
}

const closed = (): RequestRefused =>
  new RequestRefused('UNAVAILABLE', 'This gateway is closed. Try another one.')

const crowded = (): RequestRefused =>
  new RequestRefused('TOO_MANY_REQUESTS', 'Too many connections are waiting for their login.')

/** With IPv6, one machine has all addresses that share the first 64 bits. */
const networkOf = (address: string): string =>
  address.includes('.') ? address : address.split('::', 1)[0]!.split(':', 4).join(':')

const NO_ADDRESS = 'unknown'

/** Requests that wait for the app's `user` may weigh this share of the memory for clients. */
const UNIDENTIFIED_SHARE = 0.25
const PROMPT_REFUSALS_PER_SECOND = 100
const LATE_REFUSAL_MS = 1000
/** So much of a refused body counts as one more refusal. */
const REFUSAL_BYTES = 16 * 1024

export class Seats {
  readonly #settings: Settings
  readonly #taken = new Set<Seat>()
  readonly #accounts: Accounts
  /** With the function that takes the seat out of its budget. */
  readonly #ofUsers = new Map<Seat, () => void>()
  readonly #strangers = new Map<Seat, string>()
  readonly #ofNetworks = new Map<string, Set<Seat>>()
  readonly #refusals = new TokenBucket({
    bucketSize: PROMPT_REFUSALS_PER_SECOND,
    tokensPerInterval: PROMPT_REFUSALS_PER_SECOND,
    interval: 'second',
  })
  #phase: 'open' | 'draining' | 'closed' = 'open'

  constructor(settings: Settings, accounts: Accounts) {
    this.#accounts = accounts
    this.#settings = settings
    this.#refusals.content = PROMPT_REFUSALS_PER_SECOND
  }

  get #mostUnidentified(): number {
    return (this.#accounts.clientBytes * UNIDENTIFIED_SHARE) / BYTES_OF.request
  }

  /** For a connection that would last. */
  checkOpen(): void {
    if (this.#phase !== 'open') throw closed()
  }

  /** `address`: undefined if a framework has the connection, or it is a Unix socket. */
  take(address: string | undefined): Seat {
    if (this.#phase === 'closed') throw closed()
    const seat: Seat = { budget: undefined, end: undefined }
    const network = address && networkOf(address)
    if (network) this.#makeRoom(network)
    const unidentified = this.#taken.size - this.#ofUsers.size
    if (unidentified >= this.#mostUnidentified) throw gatewayFull()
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
  assign(seat: Seat, account: string, kind: 'connection' | 'request'): Budget {
    if (!this.#taken.has(seat)) throw crowded() // or the client left while the app was asked
    const budget = this.#accounts.admit(account)
    const { holdings } = budget
    budget.checkRoom(kind)
    budget.requests.pay(1)
    this.#leavePool(seat)
    const bytes = holdings.hold(BYTES_OF[kind])
    const connections = kind === 'connection' ? holdings.hold(1, 'connections') : undefined
    const stopEviction =
      connections &&
      holdings.onEviction((why) => {
        seat.evicted = why
        this.free(seat)
        void seat.end?.(why)
      })
    this.#ofUsers.set(seat, () => {
      bytes(0)
      connections?.(0)
      stopEviction?.()
    })
    seat.budget = budget
    return budget
  }

  free(seat: Seat): void {
    this.#taken.delete(seat)
    this.#leavePool(seat)
    this.#ofUsers.get(seat)?.()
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
    // Silent connections must not reach the limit at which the newest is refused.
    if (this.#strangers.size < Math.min(this.#settings.limits.maxStrangers, this.#mostUnidentified / 2))
      return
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
}
