// Decides when an incoming socket may go on to libp2p. Until its peer has proven the mesh secret, it is unauthenticated.
// libp2p spends milliseconds on each connection, so sockets wait here, where they cost almost nothing.
//
// - [close-excluded-addresses] A socket from an address that the lists exclude is closed at once. Otherwise it could
//   use up the budget of all unauthenticated peers.
// - [bounded-waiting-sockets] A socket waits until it has sent a short greeting. The number of waiting sockets is
//   limited, for each address and in all. The address with the most of them loses its oldest silent one.
// - [handshake-needs-budget] A socket goes on when its address, and all unauthenticated peers together, can pay the
//   most that it may cost. They get back what it did not use, and everything if it proves the secret.
// - [members-have-own-budget] Addresses at which members were met pay only from their own budget, so no flood from
//   elsewhere keeps them out.
// - [handshake-time-limit] A socket that has not proven the secret after UNAUTHENTICATED_MS is closed, whatever it does.
//   Otherwise an attacker stays by beginning one handshake after the other.
// - [handshake-byte-limit] So is one that has brought UNAUTHENTICATED_SOCKET_BYTES. A WebSocket would collect 100 MB before
//   libp2p sees any of it.

import type { AddressInfo, Server, Socket } from 'node:net'
import { type TcpTarget, unmapped } from '../addresses.ts'
import {
  ADDRESS_BUDGET,
  ALL_UNAUTHENTICATED_BUDGET,
  type BudgetLimits,
  CONNECTION_COST,
  GREETING_COST,
  UNAUTHENTICATED_BYTES,
  UNAUTHENTICATED_MS,
  UNAUTHENTICATED_SOCKET_BYTES,
} from '../limits.ts'
import { costOf, whenTrusted } from './strangers.ts'

const DEPOSIT = CONNECTION_COST + UNAUTHENTICATED_BYTES
/** Budgets refill with time, so waiting sockets are looked at again after this. */
const LOOK_MS = 100

export interface SocketGateInit {
  isAllowed(host: string): boolean
  warn(code: 'DENIED' | 'STRANGERS', text: string): void
}

/** A token bucket, in bytes that libp2p reads. */
class ReadBudget {
  readonly #most: number
  readonly #perMs: number
  #left: number
  #at = performance.now()

  constructor({ handshakes, bytesPerSecond }: BudgetLimits) {
    this.#most = handshakes * DEPOSIT
    this.#perMs = bytesPerSecond / 1000
    this.#left = this.#most
  }

  get left(): number {
    return Math.min(this.#most, this.#left + (performance.now() - this.#at) * this.#perMs)
  }

  get isFull(): boolean {
    return this.left === this.#most
  }

  add(bytes: number): void {
    this.#left = this.left + bytes
    this.#at = performance.now()
  }
}

interface RemoteHost {
  readonly host: string
  readonly budget: ReadBudget
  /** The oldest first. */
  readonly waiting: Visitor[]
  /** The number of its unauthenticated sockets, waiting or not. */
  visitors: number
}

/** A server behind the gate. */
interface Entrance {
  readonly server: Server
  readonly listeners: readonly ((socket: Socket) => void)[]
  readonly greetingCost: number
  /** Only for a server that holds a port for libp2p. */
  readonly startLibp2p?: () => void
}

/** A socket without a proof of the secret. */
interface Visitor {
  readonly socket: Socket
  entrance: Entrance
  readonly address: RemoteHost
  readonly greeting: Buffer[]
  /** Gives the socket to libp2p. */
  readonly accept: () => void
  readonly unwatch: () => void
  /** The budgets that hold its deposit. Empty while it waits. */
  paidBy: readonly ReadBudget[]
  cost: number
}

const hasGreeted = ({ greeting }: Visitor): boolean => greeting.length > 0
const portOf = (server: Server): number | undefined => (server.address() as AddressInfo | null)?.port

export class SocketGate {
  readonly #init: SocketGateInit
  readonly #all = new ReadBudget(ALL_UNAUTHENTICATED_BUDGET)
  /** Addresses with visitors, or with a budget that is not full. */
  readonly #addresses = new Map<string, RemoteHost>()
  readonly #memberHosts = new Set<string>()
  readonly #visitors = new Set<Visitor>()
  readonly #entrances: Entrance[] = []
  #waiting = 0
  #timer: NodeJS.Timeout | undefined

  constructor(init: SocketGateInit) {
    this.#init = init
  }

  /** From now on, the server's current listeners get only sockets that have passed. */
  guard(server: Server, greetingCost = GREETING_COST): void {
    const listeners = server.listeners('connection') as ((socket: Socket) => void)[]
    server.removeAllListeners('connection')
    const entrance = { server, listeners, greetingCost }
    this.#entrances.push(entrance)
    server.on('connection', (socket) => this.#arrive(socket, entrance))
  }

  /** The sockets of `server` wait until a guarded server has taken over their port [libp2p-on-first-contact]. */
  hold(server: Server, startLibp2p: () => void): void {
    const entrance = { server, listeners: [], greetingCost: GREETING_COST, startLibp2p }
    server.on('connection', (socket) => this.#arrive(socket, entrance))
  }

  /** Whether a connection from there may come in. Warns if not. */
  allows(host: string): boolean {
    if (this.#init.isAllowed(host)) return true
    this.#init.warn('DENIED', `a connection from ${host} was closed, because "allow" or "deny" excludes it`)
    return false
  }

  /** The unauthenticated socket with that other end, for transports that do not show their sockets. */
  socketFrom(server: Server, remote: TcpTarget | undefined): Socket | undefined {
    return [...this.#visitors].find(
      ({ entrance, socket, address }) =>
        entrance.server === server &&
        remote !== undefined &&
        socket.remotePort === remote.port &&
        address.host === unmapped(remote.host),
    )?.socket
  }

  /** A link to a member at this IP address is open, whoever dialled. */
  metMemberAt(host: string): void {
    this.#memberHosts.add(unmapped(host))
  }

  /** Closes all unauthenticated sockets. A server that closes would wait for them. */
  clear(): void {
    for (const visitor of this.#visitors) this.#close(visitor)
  }

  #arrive(socket: Socket, entrance: Entrance): void {
    socket.on('error', () => {}) // `close` follows
    if (socket.remoteAddress === undefined) return void socket.destroy()
    const host = unmapped(socket.remoteAddress)
    if (!this.allows(host)) return void socket.destroy() // [close-excluded-addresses]
    const address = this.#addresses.get(host) ?? {
      host,
      budget: new ReadBudget(ADDRESS_BUDGET),
      waiting: [],
      visitors: 0,
    }
    const receive = (data: Buffer): void => this.#receive(visitor, data)
    const close = (): void => this.#close(visitor)
    const deadline = setTimeout(close, UNAUTHENTICATED_MS).unref() // [handshake-time-limit]
    const unwatch = (): void => {
      clearTimeout(deadline)
      socket.off('data', receive).off('close', close)
    }
    const accept = (): void => {
      if (!visitor.entrance.server.listening) return void socket.destroy()
      socket.off('data', receive)
      for (const listener of visitor.entrance.listeners) listener(socket)
      // A listener may hand the socket to an HTTP server after an `await`, and TLS takes the greeting from the buffer a tick later.
      // An HTTP server also reads past the listeners that came before it.
      queueMicrotask(() => process.nextTick(() => socket.on('data', receive).resume()))
    }
    const visitor: Visitor = { socket, entrance, address, greeting: [], accept, unwatch, paidBy: [], cost: 0 }
    socket.on('data', receive).on('close', close).resume()
    this.#addresses.set(host, address)
    this.#visitors.add(visitor)
    address.visitors++
    address.waiting.push(visitor)
    this.#waiting++
    this.#makeRoom(address)
  }

  /** [bounded-waiting-sockets] */
  #makeRoom(newest: RemoteHost): void {
    if (
      newest.waiting.length <= ADDRESS_BUDGET.waiting &&
      this.#waiting <= ALL_UNAUTHENTICATED_BUDGET.waiting
    )
      return
    const { host, waiting } = [...this.#addresses.values()].reduce((most, each) =>
      each.waiting.length > most.waiting.length ? each : most,
    )
    // The newest one had no time to greet.
    this.#close(waiting.slice(0, -1).find((visitor) => !hasGreeted(visitor)) ?? waiting[0]!)
    this.#warnOf(host)
  }

  #receive(visitor: Visitor, data: Buffer): void {
    visitor.cost += costOf(data)
    if (visitor.paidBy.length > 0) return this.#limitBytes(visitor)
    if (visitor.cost > visitor.entrance.greetingCost) return this.#close(visitor) // [bounded-waiting-sockets]
    visitor.greeting.push(data)
    if (this.#canPay(visitor.address)) this.#letIn(visitor)
    else this.#lookSoon()
  }

  /** [handshake-byte-limit]. TLS reads without any event at the socket, so this is also checked from time to time. */
  #limitBytes(visitor: Visitor): void {
    if (visitor.socket.bytesRead <= UNAUTHENTICATED_SOCKET_BYTES) return this.#lookSoon()
    visitor.cost = DEPOSIT
    this.#close(visitor)
  }

  #budgetsOf({ host, budget }: RemoteHost): readonly ReadBudget[] {
    return this.#memberHosts.has(host) ? [budget] : [budget, this.#all] // [members-have-own-budget]
  }

  /** The last deposit is reserved for the socket that `#look` chooses. Otherwise the most frequent dialler would win it. */
  #canPay(address: RemoteHost, isChosen = false): boolean {
    const needed = isChosen ? DEPOSIT : 2 * DEPOSIT
    return this.#budgetsOf(address).every(({ left }) => left >= needed) // [handshake-needs-budget]
  }

  #letIn(visitor: Visitor): void {
    const { socket, address, greeting } = visitor
    if (!socket.readable) return this.#close(visitor)
    if (visitor.entrance.startLibp2p !== undefined) {
      visitor.entrance.startLibp2p()
      const successor = this.#entrances.find(({ server }) => portOf(server) === socket.localPort)
      if (successor === undefined) return this.#lookSoon()
      visitor.entrance = successor
    }
    this.#endWait(visitor)
    visitor.paidBy = this.#budgetsOf(address)
    for (const budget of visitor.paidBy) budget.add(-DEPOSIT)
    visitor.cost = CONNECTION_COST // the greeting is read and counted again
    whenTrusted(socket, () => this.#settle(visitor, 0))
    socket.pause().unshift(Buffer.concat(greeting))
    visitor.accept()
    this.#lookSoon()
  }

  #endWait(visitor: Visitor): void {
    const { waiting } = visitor.address
    waiting.splice(waiting.indexOf(visitor), 1)
    this.#waiting--
  }

  #close(visitor: Visitor): void {
    this.#settle(visitor, Math.min(DEPOSIT, visitor.cost))
    visitor.socket.destroy()
  }

  #settle(visitor: Visitor, cost: number): void {
    if (!this.#visitors.delete(visitor)) return
    visitor.unwatch()
    if (visitor.paidBy.length === 0) this.#endWait(visitor)
    for (const budget of visitor.paidBy) budget.add(DEPOSIT - cost)
    visitor.address.visitors--
    this.#forgetIfIdle(visitor.address)
    this.#lookSoon()
  }

  #forgetIfIdle({ host, visitors, budget }: RemoteHost): void {
    if (visitors === 0 && budget.isFull) this.#addresses.delete(host)
  }

  #lookSoon(): void {
    this.#timer ??= setTimeout(() => this.#look(), LOOK_MS).unref()
  }

  /** Serves the address that has used least, and its newest socket: older ones are about to give up. */
  #look(): void {
    this.#timer = undefined
    for (const visitor of this.#visitors) if (visitor.paidBy.length > 0) this.#limitBytes(visitor)
    const addresses = [...this.#addresses.values()].reverse().sort((a, b) => b.budget.left - a.budget.left)
    for (const address of addresses) {
      for (const visitor of address.waiting.filter(hasGreeted).reverse())
        if (this.#canPay(address, true)) this.#letIn(visitor)
      if (address.waiting.some(hasGreeted)) this.#lookSoon()
      this.#forgetIfIdle(address)
    }
  }

  #warnOf(host: string): void {
    this.#init.warn(
      'STRANGERS',
      `too many connections have not proven the secret of the mesh, most of them from ${host}. The oldest are closed. If no peer runs there, exclude the address with "deny" (--deny) or a firewall`,
    )
  }
}
