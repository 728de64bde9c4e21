// Knows what clients hold open: each WebSocket, event stream and unanswered request has a seat.
//
// - [strangers-make-room] Connections that have not said hello have a pool of their own. When it is full, the address with
//   the most loses its oldest connection. Refusing the newest would let silent connections keep everybody out.

import { setTimeout as sleep } from 'node:timers/promises'
import { TokenBucket } from 'limiter'
import type { Accounts } from './accounts.ts'
import { type Budget, BYTES_OF } from './budget.ts'
import { crowded, digestOf, KnownCredentials, Strangers } from './credentials.ts'
import type { GatewaySettings } from './options.ts'
import { RequestRefused } from './problems.ts'

export interface Seat {
  readonly network: string
  /** Undefined until the user is known. */
  budget: Budget | undefined
  /** Ends a connection that would not end by itself. */
  end: ((why: RequestRefused) => void | Promise<void>) | undefined
  /** Why it has had to give way, perhaps before it could be ended. */
  evicted?: RequestRefused
}

const closed = (): RequestRefused =>
  new RequestRefused('UNAVAILABLE', 'This gateway is closed. Try another one.')

/** With IPv6, one machine has all addresses that share the first 64 bits. */
const networkOf = (address: string): string =>
  address.includes('.') ? address : address.split('::', 1)[0]!.split(':', 4).join(':')

const NO_ADDRESS = 'unknown'

/** The requests of strangers may weigh this share of the memory for clients, and silent connections half as much. */
const UNIDENTIFIED_SHARE = 0.25
const PROMPT_REFUSALS_PER_SECOND = 100
const LATE_REFUSAL_MS = 1000
/** So much of a refused body counts as one more refusal. */
const REFUSAL_BYTES = 16 * 1024

export class Seats {
  readonly #settings: GatewaySettings
  readonly #taken = new Set<Seat>()
  readonly #accounts: Accounts
  /** With the function that takes the seat out of its budget. */
  readonly #ofUsers = new Map<Seat, () => void>()
  readonly #known = new KnownCredentials()
  readonly #strangers: Strangers
  readonly #mostSilent: number
  readonly #silent = new Set<Seat>()
  readonly #ofNetworks = new Map<string, Set<Seat>>()
  readonly #refusals = new TokenBucket({
    bucketSize: PROMPT_REFUSALS_PER_SECOND,
    tokensPerInterval: PROMPT_REFUSALS_PER_SECOND,
    interval: 'second',
  })
  #phase: 'open' | 'draining' | 'closed' = 'open'

  constructor(settings: GatewaySettings, accounts: Accounts) {
    this.#accounts = accounts
    this.#settings = settings
    this.#refusals.content = PROMPT_REFUSALS_PER_SECOND
    const room = (accounts.clientBytes * UNIDENTIFIED_SHARE) / BYTES_OF.request
    this.#strangers = new Strangers(accounts.queue, room)
    this.#mostSilent = Math.min(settings.limits.maxStrangers, room / 2)
  }

  /** For a connection that would last. */
  checkOpen(): void {
    if (this.#phase !== 'open') throw closed()
  }

  /** `address`: undefined if a framework has the connection, or it is a Unix socket. */
  take(address: string | undefined): Seat {
    if (this.#phase === 'closed') throw closed()
    const seat: Seat = {
      network: address ? networkOf(address) : NO_ADDRESS,
      budget: undefined,
      end: undefined,
    }
    this.#taken.add(seat)
    return seat
  }

  /** Its client can keep this seat by being silent [strangers-make-room]. */
  awaitHello(seat: Seat): void {
    if (this.#silent.size >= this.#mostSilent) {
      const most = this.#ofNetworks.values().reduce((most, seats) => (seats.size > most.size ? seats : most))
      const [oldest] = most
      this.free(oldest!)
      void oldest!.end?.(crowded())
    }
    this.#silent.add(seat)
    this.#ofNetworks.set(seat.network, (this.#ofNetworks.get(seat.network) ?? new Set()).add(seat))
  }

  /**
   * Runs `identify` in the turn of the request, and gives the seat to the account that it finds. Rejects like `identify`, or
   * with RequestRefused.
   */
  async enter<Login extends { readonly account: string }>(
    seat: Seat,
    kind: 'connection' | 'request',
    request: Request,
    identify: () => Promise<Login>,
  ): Promise<{ readonly login: Login; readonly budget: Budget }> {
    this.#leavePool(seat)
    const digest = digestOf(request)
    const expected = this.#known.accountOf(digest)
    const ask = async (): Promise<Login> => {
      if (!this.#taken.has(seat)) throw seat.evicted ?? crowded() // or the client has left
      return identify().catch((error: unknown) => {
        if (error instanceof RequestRefused) this.#known.forget(digest)
        this.#unassign(seat)
        seat.budget = undefined // So the refusal is late during a flood.
        throw error
      })
    }
    const login = await (expected === undefined
      ? this.#strangers.inTurn(seat.network, digest, this.#settings.limits.sendTimeoutMs, ask)
      : this.assign(seat, expected, kind).fairTurn().then(ask)) // [known-credentials-pay-first]
    if (login === undefined) {
      if (this.#known.accountOf(digest) === undefined) throw crowded()
      return this.enter(seat, kind, request, identify)
    }
    this.#known.remember(digest, login.account)
    if (this.#known.accountOf(digest) !== undefined) this.#strangers.dismiss(seat.network, digest)
    if (login.account !== expected) {
      this.#unassign(seat)
      seat.budget = undefined
      await this.assign(seat, login.account, kind).fairTurn()
    }
    if (!this.#taken.has(seat)) throw seat.evicted ?? crowded()
    return { login, budget: seat.budget! }
  }

  /** Counts as one request of the user. */
  assign(seat: Seat, account: string, kind: 'connection' | 'request'): Budget {
    if (!this.#taken.has(seat)) throw crowded() // or the client left while the app was asked
    const budget = this.#accounts.admit(account)
    const { holdings } = budget
    budget.checkRoom(kind)
    budget.requests.pay(1)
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
    this.#unassign(seat)
  }

  #unassign(seat: Seat): void {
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

  #leavePool(seat: Seat): void {
    if (!this.#silent.delete(seat)) return
    const seats = this.#ofNetworks.get(seat.network)!
    if (seats.delete(seat) && seats.size === 0) this.#ofNetworks.delete(seat.network)
  }
}
