// One connection to an actor, between a client's socket and the ActorSocket that the gateway holds for it. It is the same for
// our client (connection.ts) and for a raw WebSocket (raw-client.ts), which differ only in how they write things down.
//
// - [inputs-wait] A client's message is never dropped or refused for a budget, because its protocol might not notice the gap.
//   The message waits, and so does the rest of its socket.
// - [inputs-are-held] A message counts in its user's `heldBytes` until the actor has taken it. Each connection has a window of its
//   own, so otherwise one user with hundreds of connections to a slow actor could fill the memory that all sockets share.

import { types } from 'node:util'
import type { ActorSocket, CloseReason, ConnectOptions, SocketStatus } from '../../api/connections.ts'
import type { SharedFrame } from './frames.ts'
import type { Admitted, GatewayGuard, MessageEncoding } from './guard.ts'
import type { PacedSocket } from './paced-socket.ts'
import { problemOf } from './problems.ts'
import { CLOSE_CODES, isPassing } from './protocol.ts'
import type { GatewayVisit } from './visit.ts'

export interface RelayInit {
  readonly admitted: Admitted
  readonly visit: GatewayVisit
  readonly paced: PacedSocket
  readonly resume?: ConnectOptions['resume']
  /** Throws if a client cannot get this message. */
  frameOf(message: unknown, shared: object): SharedFrame
  changed?(status: SocketStatus, connection: string): void
  /** The last call. `error` is the cause, if there is one, and not yet fit for a client's eyes. */
  ended(end: CloseReason, error: unknown): void
}

/** The code and the reason with which an error of the gateway ends a connection. */
export function closeReasonFor(error: unknown): CloseReason {
  const problem = problemOf(error, 'no')
  const code = isPassing(problem) ? 'later' : problem.status >= 500 ? 'failed' : 'refused'
  return { code: CLOSE_CODES[code], reason: problem.detail }
}

export class ConnectionRelay {
  readonly #guard: GatewayGuard
  readonly #init: RelayInit
  readonly #socket: ActorSocket
  /** Defined while `#socket` has messages that the actor has not taken. */
  #taken: PromiseWithResolvers<void> | undefined
  #isOver = false

  /** Throws RequestRefused, or like `ref.connect`. */
  constructor(guard: GatewayGuard, init: RelayInit) {
    const { admitted, visit, resume } = init
    this.#guard = guard
    this.#init = init
    const releases = [admitted.budget.countConnection(`${admitted.wish.type}/${admitted.wish.name}`)]
    const leave = (): void => {
      for (const release of releases) release()
    }
    const holding = admitted.budget.hold(0)
    const onInputBytes = (bytes: number): void => {
      holding(bytes) // [inputs-are-held]
      if (bytes === 0) this.#taken?.resolve()
      this.#taken = bytes === 0 ? undefined : (this.#taken ?? Promise.withResolvers())
    }
    try {
      releases.push(guard.keep(admitted, (error) => this.fail(error)))
      const { socket, explain } = visit.reach(() => guard.connect(admitted, resume, onInputBytes))
      this.#socket = socket
      socket.subscribe((message, shared) => this.#deliver(message, shared))
      socket.onStatus((status) => {
        visit.answered()
        if (!this.#isOver) init.changed?.(status, socket.id)
      })
      void socket.ended.then(({ code, reason, error }) => {
        leave()
        const cause = error && explain(error)
        const isPutOff = code === CLOSE_CODES.refused && cause && isPassing(problemOf(cause, 'no'))
        this.#end({ code: isPutOff ? CLOSE_CODES.later : code, reason }, cause)
        visit.answered()
      })
    } catch (error) {
      leave()
      throw error
    }
  }

  get admitted(): Admitted {
    return this.#init.admitted
  }

  /** Passes a client's message on. If it returns a promise, the next message has to wait for that. Never throws or rejects. */
  take(data: string | Uint8Array, encoding: MessageEncoding): Promise<void> | undefined {
    if (this.#isOver) return undefined
    try {
      const checked = this.#guard.messageOf(this.admitted, data, encoding)
      if (!types.isPromise(checked)) return this.#pass(checked.value)
      return checked.then(({ value }) => this.#pass(value)).catch((error) => this.fail(error))
    } catch (error) {
      return void this.fail(error)
    }
  }

  /** After the messages that were taken. `ended` follows when the actor has heard of it. */
  close({ code, reason }: CloseReason): void {
    this.#socket.close(code, reason)
  }

  /** The client is gone, and may resume the connection elsewhere. */
  detach(): void {
    this.#socket.detach()
  }

  /** Ends the connection at once. After an error that will pass, the actor keeps it for a client that can resume it. */
  fail(error: unknown): void {
    const end = closeReasonFor(error)
    this.#end(end, error)
    if (this.#init.resume && end.code === CLOSE_CODES.later) this.detach()
    else this.close(end)
  }

  #pass(message: unknown): Promise<void> | undefined {
    const { paced, admitted } = this.#init
    const hasRoom = this.#socket.send(message)
    const isOverBudget = admitted.budget.holdings.refusalOf('request') !== undefined
    if (isOverBudget && this.#taken) return paced.waitFor(this.#taken.promise) // [inputs-are-held]
    return hasRoom ? undefined : paced.waitFor(this.#socket.drained()) // [inputs-wait]
  }

  #deliver(message: unknown, shared: object): void {
    try {
      this.#init.paced.sendShared(this.#init.frameOf(message, shared))
    } catch (error) {
      this.fail(error)
    }
  }

  #end(end: CloseReason, error: unknown): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#init.ended(end, error)
  }
}
