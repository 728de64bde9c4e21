// One client on a WebSocket: who it is, and its calls, watches and presences. protocol.ts has the messages.

import type { Duplex } from 'node:stream'
import type { WebSocket } from 'ws'
import { BadInputError } from '../../api/errors.ts'
import type { Presence, Watch, WatchState } from '../../api/watch.ts'
import { decodeClientMessage } from './decode.ts'
import { patchText, wholeText } from './encode.ts'
import type { GatewayUser } from './expose.ts'
import type { Guard, Wish } from './guard.ts'
import { PacedSocket } from './paced-socket.ts'
import { RequestRefused } from './problems.ts'
import { type ClientMessage, encodeBody } from './protocol.ts'
import type { Seat } from './seats.ts'
import { Visit } from './visit.ts'

type Message<Kind> = Extract<ClientMessage, { kind: Kind }>

interface Client {
  readonly user: GatewayUser
  readonly session: string
}

/** A watch or a presence. */
interface Held {
  readonly id: number
  readonly visit: Visit
  readonly wish: Wish
  readonly leave: () => void
  watch?: Watch<unknown>
  /** What the client has of the watch. */
  sent?: WatchState<unknown>
  presence?: Presence
}

/** How long a result waits for the watches of its actor. */
const FRESH_MS = 1000

export class ClientConnection {
  readonly #guard: Guard
  readonly #seat: Seat
  readonly #request: Request
  readonly #socket: PacedSocket
  readonly #calls = new Set<Promise<void>>()
  readonly #held = new Map<number, Held>()
  /** The newest state of each watch that waits for room in the socket. So a slow client gets one patch for many changes. */
  readonly #unsent = new Map<Held, WatchState<unknown>>()
  /** The last IDs that have failed. A change that was on its way then must not begin its presence again. */
  readonly #failed: number[] = []
  #client: Client | undefined
  /** Until the next hello is due, or late. */
  #timer: NodeJS.Timeout | undefined

  constructor(guard: Guard, seat: Seat, request: Request, socket: WebSocket, raw: Duplex) {
    this.#guard = guard
    this.#seat = seat
    this.#request = request
    this.#socket = new PacedSocket(socket, raw, guard.settings.limits, {
      message: (text) => this.#receive(text),
      drained: () => this.#flush(),
    })
    seat.end = (why) => {
      this.#close(why)
      return this.#socket.closed
    }
    this.#expectHello()
    void this.#socket.closed.then(async () => {
      clearTimeout(this.#timer)
      for (const id of this.#held.keys()) this.#end(id)
      await Promise.all(this.#calls) // they go on, and a client must not get around its limit by connecting again
      guard.seats.free(seat)
    })
  }

  async #receive(text: string): Promise<void> {
    const visit = new Visit(this.#guard, 'websocket')
    try {
      const { message, body } = decodeClientMessage(text)
      if (message.kind === 'hello') await this.#hello(message, visit)
      else if (this.#client === undefined) throw new RequestRefused('BAD_REQUEST', 'Say hello first.')
      else if (message.kind === 'end') this.#end(message.id)
      else if (message.kind === 'call') await this.#call(this.#client, message, body, visit)
      else await this.#hold(this.#client, message, body, visit)
    } catch (error) {
      this.#close(error, visit)
    }
  }

  #close(error: unknown, visit = new Visit(this.#guard, 'websocket')): void {
    this.#socket.send({ kind: 'closing' }, visit.failed(error, encodeBody))
    this.#socket.close()
  }

  #expectHello(): void {
    const { sendTimeoutMs } = this.#guard.settings.limits
    const late = (): void =>
      this.#close(new RequestRefused('TOO_SLOW', `Say hello within ${sendTimeoutMs} ms.`))
    this.#timer = setTimeout(late, sendTimeoutMs)
  }

  async #hello({ session, token }: Message<'hello'>, visit: Visit): Promise<void> {
    const guard = this.#guard
    const request = new Request(this.#request)
    if (token !== undefined) request.headers.set('authorization', `Bearer ${token}`)
    const user = await guard.identify(request, this.#client?.user)
    if (this.#client === undefined) guard.seats.assign(this.#seat, user.id)
    this.#client = { user, session }
    await Promise.all(
      [...this.#held.values()].map((held) =>
        guard.allow(user, held.wish).catch((error) => this.#fail(held, error)),
      ),
    )
    if (!this.#socket.isOpen) return
    const { maxMessageBytes, maxCalls, renewMs } = guard.settings.limits
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => {
      this.#socket.send({ kind: 'renew' })
      this.#expectHello()
    }, renewMs)
    this.#socket.send({ kind: 'welcome', maxMessageBytes, maxCalls })
    visit.answered()
  }

  /** Resolves when the call has begun, so that the next one begins after it. */
  async #call(
    { user, session }: Client,
    message: Message<'call'>,
    body: string,
    visit: Visit,
  ): Promise<void> {
    const guard = this.#guard
    const { n, floor, key } = message
    const keys = key === undefined ? { session: { id: session, n, floor } } : { idempotencyKey: key }
    const failed = (error: unknown): void =>
      this.#socket.send({ kind: 'failed', n }, visit.failed(error, encodeBody))
    try {
      const wish = guard.find('call', message)
      visit.concerns(wish)
      checkRoom(this.#calls, guard.settings.limits.maxCalls, 'unanswered calls')
      const { mustExist } = await guard.allow(user, wish)
      const args = await guard.argumentsOf(user, wish, body, 'devalue')
      if (!this.#socket.isOpen) return visit.answered()
      const call: Promise<void> = visit
        .reach(() => guard.call(user, wish, args, keys, mustExist))
        .then(async (result) => {
          if (!wish.isRead) await this.#showChanges(wish)
          this.#socket.send({ kind: 'result', n }, encodeBody(result))
          visit.answered()
        })
        .catch(failed)
        .finally(() => this.#calls.delete(call))
      this.#calls.add(call)
    } catch (error) {
      failed(error)
    }
  }

  /** A page drops its optimistic update when the call resolves. It would flicker if its watches lacked the change then. */
  async #showChanges({ type, name }: Wish): Promise<void> {
    const fresh = [...this.#held.values()].flatMap(({ wish, watch }) =>
      watch !== undefined && wish.type === type && wish.name === name ? [watch.fresh()] : [],
    )
    if (fresh.length === 0) return
    const late = Promise.withResolvers<void>()
    const timer = setTimeout(late.resolve, FRESH_MS)
    await Promise.race([late.promise, Promise.allSettled(fresh).then(() => this.#socket.room())])
    clearTimeout(timer)
  }

  async #hold(
    { user }: Client,
    message: Message<'watch' | 'present'>,
    body: string,
    visit: Visit,
  ): Promise<void> {
    const guard = this.#guard
    const { id, kind } = message
    if (this.#failed.includes(id)) return
    try {
      const known = this.#held.get(id)
      if (known !== undefined && (kind === 'watch' || known.watch !== undefined))
        throw new RequestRefused('BAD_REQUEST', 'This ID is in use.')
      const wish = known?.wish ?? guard.find(kind === 'watch' ? 'watch' : 'presence', message)
      if (known === undefined) {
        visit.concerns(wish)
        checkRoom(this.#held, guard.settings.limits.maxWatches, 'watches and presences')
        await guard.allow(user, wish)
      }
      const args = await guard.argumentsOf(user, wish, body, 'devalue')
      if (!this.#socket.isOpen || this.#failed.includes(id)) return visit.answered()
      const held = known ?? { id, visit, wish, leave: guard.seats.attend(user.id, wish) }
      this.#held.set(id, held)
      if (kind === 'watch') visit.reach(() => this.#watch(held, args))
      else this.#present(held, { user, value: args[0] })
    } catch (error) {
      this.#fail({ id, visit }, error)
    }
  }

  #present(held: Held, shown: object): void {
    try {
      if (held.presence !== undefined) return held.presence.set(shown)
      held.presence = this.#guard.node.actor(held.wish.type, held.wish.name).presence(shown)
    } catch (error) {
      if (!(error instanceof BadInputError)) throw error
      throw new RequestRefused('TOO_LARGE', 'A presence holds 1 KiB of plain data, with its user.')
    }
    held.visit.answered()
    void held.presence.ended.then((error) => error && this.#fail(held, error))
  }

  #watch(held: Held, args: unknown[]): void {
    held.watch = this.#guard.watch(held.wish, args)
    held.watch.subscribe((state) => {
      if (state.error !== undefined) this.#fail(held, state.error)
      if (state.isOver) return
      if (this.#socket.isFull || this.#unsent.has(held)) this.#unsent.set(held, state)
      else this.#show(held, state)
    })
  }

  #flush(): void {
    for (const [held, state] of this.#unsent) {
      if (this.#socket.isFull) return
      this.#unsent.delete(held)
      this.#show(held, state)
    }
  }

  #show(held: Held, state: WatchState<unknown>): void {
    const { id, sent, visit } = held
    const { live, restarts } = state
    try {
      const body = sent === undefined ? wholeText(state, 'devalue') : patchText(sent, state)
      const change = body === undefined ? 'status' : 'patch'
      this.#socket.send({ kind: sent === undefined ? 'value' : change, id, live, restarts }, body)
      held.sent = state
      visit.answered()
    } catch (error) {
      this.#fail(held, error)
    }
  }

  #fail({ id, visit }: Pick<Held, 'id' | 'visit'>, error: unknown): void {
    this.#socket.send({ kind: 'ended', id }, visit.failed(error, encodeBody))
    if (this.#failed.push(id) > this.#guard.settings.limits.maxWatches) this.#failed.shift()
    this.#end(id)
  }

  #end(id: number): void {
    const held = this.#held.get(id)
    if (held === undefined) return
    this.#held.delete(id)
    held.leave()
    this.#unsent.delete(held)
    held.visit.answered()
    held.watch?.close()
    held.presence?.end()
  }
}

function checkRoom({ size }: { readonly size: number }, most: number, what: string): void {
  if (size >= most) throw new RequestRefused('TOO_MANY_REQUESTS', `A connection may have ${most} ${what}.`)
}
