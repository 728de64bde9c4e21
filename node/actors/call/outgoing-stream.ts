// The items of a generator, at its caller.
//
//  I1 The caller gets the items in order, each once, and all of them before the end or the error that follows them.
//  I2 From its first item on, a stream belongs to one life of the actor. If that ends, the stream fails with the number
//     of items that the caller got. Before the first item, it starts again at the actor's next home. If the actor was
//     deleted since the start, the stream does not create it again. Its host tells which came first (outgoing-call C9).
//  I3 The host learns how many items were taken, so that the generator continues; that the caller is still there; and
//     the end.
//  I4 A stream that was opened at a stand-in (absence.ts) stays there until that ends it or is lost.

import type { CallId } from '../../../checkpoint/records/call-table.ts'
import type { ActorKey, BootId, PeerId } from '../../../mesh/ids.ts'
import { peerOfBoot } from '../../../mesh/ids.ts'
import { MeshUnavailableError } from '../../api/errors.ts'
import { outside } from '../../api/running-call.ts'
import type { Way } from '../../driver/mesh-handle.ts'
import { Signal } from '../../timing.ts'
import type { Awaited } from '../messages/cycle-frames.ts'
import type { Answer } from '../messages/frames.ts'
import { type ErrorFrame, fromFrame } from '../messages/remote-error.ts'
import { STREAM_ALIVE_MS, STREAM_BYTES, STREAM_ITEMS } from '../messages/stream-limits.ts'
import { Absence, isStandIn, STAND_IN } from './absence.ts'
import { cancelled, deleted, halted, lostInStream } from './call-errors.ts'
import type { CallServices } from './call-services.ts'
import { unlessAborted } from './cancellation.ts'
import type { Listener } from './exchange.ts'
import {
  type Address,
  addressOf,
  createOrConfirm,
  HAS_ENDED,
  hasEnded,
  locate,
  notConnected,
} from './locate.ts'
import { Outage, type Outgoing } from './outage.ts'
import type { Waiting } from './waits.ts'

/** A host that is connected answers long before. */
const FORMER_HOST_MS = 3000

export interface OutgoingStreamInit extends Outgoing {
  readonly args: Uint8Array
  readonly chain: readonly ActorKey[]
  readonly signal: AbortSignal | undefined
  /** The run waits for the next item until the returned function is called. */
  readonly wait: (call: Waiting) => () => void
}

interface Opened {
  readonly token: string
  readonly id: CallId
  readonly boot: BootId
  readonly epoch: number
  readonly incarnation: number
  delivered: boolean
}

export class OutgoingStream implements Waiting, Listener {
  readonly #services: CallServices
  readonly #init: OutgoingStreamInit
  readonly #signal: Signal
  readonly #outage: Outage
  readonly #absence: Absence
  #opened: Opened | undefined
  #arrived: Uint8Array[] = []
  /** Numbers of items in this life: received, taken by the caller, and reported as taken. */
  #received = 0
  #taken = 0
  #reported = 0
  #unreportedBytes = 0
  #end: { readonly count: number; readonly error: ErrorFrame | undefined } | undefined
  #failure: Error | undefined
  #askedAt = -1
  #waitingSince: number
  #timer: { cancel(): void } | undefined
  /** How often the stream was sent to an actor that may have had it. */
  #openings = 0
  /** The incarnation of the last of them. */
  #meant: number | undefined
  /** The host refused the stream, so it waits for a moment or goes to another host. */
  #refused = false

  constructor(services: CallServices, init: OutgoingStreamInit) {
    this.#services = services
    this.#init = init
    this.#signal = new Signal(services.clock)
    this.#outage = new Outage(services.clock)
    this.#absence = new Absence(services, init.target, init.method, true)
    this.#waitingSince = services.clock.now()
  }

  get to(): ActorKey {
    return this.#init.target.key
  }
  get method(): string {
    return this.#init.method
  }
  get awaited(): Awaited | undefined {
    if (this.#opened?.delivered !== true || this.#hasNews()) return undefined
    const { boot: at, id, token } = this.#opened
    return { actor: this.#init.target.key, at, id, token }
  }

  /** The stream has its own timer. */
  readonly dueAt = Number.POSITIVE_INFINITY
  look(): void {
    this.#signal.raise()
  }
  registryChanged(): void {
    this.#signal.raise()
  }
  /** Frames may be lost. Through another peer, items are requested again only if none are left to take. */
  wayChanged(peer: PeerId, way: Way): void {
    if (way === 'none') return
    if (this.#opened !== undefined && peerOfBoot(this.#opened.boot) === peer)
      this.#report(way === 'link' || this.#arrived.length === 0)
    this.#signal.raise()
  }

  async *items(): AsyncGenerator<Uint8Array, void, undefined> {
    const { signal } = this.#init
    const abort = (): void => {
      this.#failure = this.#cancelled()
      this.#close()
    }
    signal?.addEventListener('abort', abort, { once: true })
    let waited: (() => void) | undefined
    try {
      for (;;) {
        if (this.#failure !== undefined) throw this.#failure
        const item = this.#arrived.shift()
        if (item !== undefined) {
          waited?.()
          waited = undefined
          this.#take(item)
          yield item
          this.#waitingSince = this.#services.clock.now()
        } else if (this.#isOver()) return
        else {
          waited ??= this.#init.wait(this)
          await unlessAborted(
            signal,
            outside(() => this.#step()),
            () => this.#cancelled(),
          )
        }
      }
    } finally {
      waited?.()
      signal?.removeEventListener('abort', abort)
      this.#close()
    }
  }

  #take(item: Uint8Array): void {
    this.#taken++
    this.#unreportedBytes += item.length
    const unreported = this.#taken - this.#reported
    if (unreported >= STREAM_ITEMS / 2 || this.#unreportedBytes >= STREAM_BYTES / 2) this.#report(false) // I3
  }

  #isOver(): boolean {
    if (this.#end === undefined || this.#end.count > this.#received) return false // I1
    if (this.#end.error !== undefined) throw fromFrame(this.#end.error, this.#services.makeRef)
    return true
  }

  async #step(): Promise<void> {
    const { mesh, clock, closed } = this.#services
    const { target, timeoutMs } = this.#init
    if (closed())
      throw new MeshUnavailableError('this node was closed during the call', { executed: 'unknown' })
    const left = this.#waitingSince + timeoutMs - clock.now()
    if (left <= 0) throw this.#outage.timedOut(this.#init, 'unknown')
    if (isStandIn(this.#opened)) return this.#stayWithStandIn(this.#opened!, left) // I4
    const located = locate(mesh, target.key)
    if (
      this.#meant !== undefined &&
      !mesh.registry?.actors.has(target.key) &&
      hasEnded(mesh, target.key, this.#meant)
    ) {
      if (this.#opened?.delivered === true && this.#received === 0) await this.#hearFormerHost(left)
      if (this.#openings > 0) throw this.#deleted()
      this.#meant = undefined
      return
    }
    if (located.kind === 'home')
      return this.#read(addressOf(mesh, located.entry, this.#meant), located.home, left)
    if (located.kind === 'nowhere') {
      if (this.#opened !== undefined) this.#lost(located.why)
      return this.#unavailable(located.why, left)
    }
    if (located.kind === 'missing' && !this.#absence.creates) return this.#askStandIn(left)
    const found = await createOrConfirm(this.#services, target, located, left, 'unknown')
    if (typeof found === 'string') await this.#unavailable(found, left)
    else if (found !== undefined) throw found
  }

  async #read(entry: Address, home: BootId, left: number): Promise<void> {
    const at = this.#opened
    if (at !== undefined && !isSame(at, entry, home)) this.#lost('its host was lost, or it moved')
    if (this.#refused) await this.#pause(left)
    else if (this.#opened?.delivered !== true && !this.#open(entry, home))
      await this.#unavailable(notConnected(this.#services.mesh, home), left)
    else if (!this.#hasNews()) await this.#signal.wait(left)
  }

  async #askStandIn(left: number): Promise<void> {
    const absence = this.#absence
    this.#close() // an attempt that reached nobody
    if (!absence.isConfirmed) {
      const why = await absence.confirm(left, this.#signal)
      return why === undefined ? undefined : this.#unavailable(why, left)
    }
    if (this.#refused) return this.#pause(left)
    const boot = absence.choose()
    if (boot === undefined) return this.#unavailable(absence.whyNobody(), left)
    absence.pass(boot) // there is a next attempt only if this one fails
    if (this.#open(STAND_IN, boot)) return
    this.#close()
    await this.#unavailable(notConnected(this.#services.mesh, boot), left)
  }

  async #stayWithStandIn({ boot }: Opened, left: number): Promise<void> {
    if (this.#absence.isThere(boot)) return this.#hasNews() ? undefined : this.#signal.wait(left)
    this.#lost('its host was lost')
    this.#absence.noteLoss('its host was lost')
  }

  #pause(left: number): Promise<void> {
    this.#refused = false
    return this.#signal.wait(Math.min(this.#outage.pause.next(), left))
  }

  /** Waits for the answer to the stream, which may be that it came after the deletion (I2). */
  async #hearFormerHost(left: number): Promise<void> {
    const { clock } = this.#services
    const until = clock.now() + Math.min(left, FORMER_HOST_MS)
    while (!this.#hasNews() && clock.now() < until) await this.#signal.wait(until - clock.now())
  }

  /** Whether something has arrived. This peer itself can answer before anybody waits for the signal. */
  #hasNews(): boolean {
    return (
      this.#arrived.length > 0 ||
      this.#failure !== undefined ||
      this.#opened === undefined ||
      (this.#end !== undefined && this.#end.count <= this.#received)
    )
  }

  #open({ epoch, incarnation, mayBeAbsent }: Address, home: BootId): boolean {
    const { exchange, mesh } = this.#services
    const { target, method, args, chain, timeoutMs } = this.#init
    const token = this.#opened?.token ?? exchange.token()
    exchange.listen(token, this)
    const id = this.#opened?.id ?? { caller: mesh.boot, n: 0, path: token }
    this.#opened = { token, id, boot: home, epoch, incarnation, delivered: true }
    const floors = { own: 0, all: 0 }
    const about = { actor: target.key, incarnation, epoch, method, args }
    const opened = this.#opened
    const counts = isStandIn(opened) ? 0 : 1
    this.#openings += counts
    if (counts > 0) this.#meant = incarnation
    opened.delivered = exchange.send(home, {
      kind: 'call',
      stream: true,
      token,
      id,
      floors,
      chain,
      leftMs: timeoutMs,
      ...about,
      ...(mayBeAbsent && target.init.length > 0 && { init: target.init }),
    })
    if (!opened.delivered) this.#openings -= counts
    this.#keepAlive()
    return opened.delivered
  }

  hear(token: string, answer: Answer): void {
    if (this.#opened?.token !== token) return
    if (answer.kind === 'items') this.#hearItems(answer.first, answer.items)
    else if (answer.kind === 'end') {
      this.#end = { count: answer.count, error: answer.error }
      if (answer.count > this.#received) this.#askAgain()
    } else if (answer.kind === 'error') this.#failure ??= fromFrame(answer.error, this.#services.makeRef)
    else if (answer.kind === 'retry' && answer.isHalted)
      this.#failure ??= halted(this.#init.target, answer.why, this.#taken > 0 ? 'unknown' : 'no')
    else if (answer.kind === 'waiting') this.#outage.note(answer.why)
    else if (answer.kind !== 'result') {
      if (answer.kind === 'missed' && answer.boot === this.#opened.boot) this.#openings--
      const why =
        'why' in answer ? answer.why : answer.kind === 'moved' ? 'it is moving to another host' : HAS_ENDED
      this.#refused = true
      const wasStandInLost = answer.kind === 'lost' && isStandIn(this.#opened)
      try {
        this.#lost(why)
        if (wasStandInLost) this.#absence.noteLoss(why)
      } catch (error) {
        this.#failure ??= error as Error
      }
    }
    this.#signal.raise()
  }

  #hearItems(first: number, items: readonly Uint8Array[]): void {
    if (first > this.#received) return this.#askAgain()
    this.#outage.end()
    for (const [index, item] of items.entries()) {
      if (first + index !== this.#received) continue // I1: here already
      this.#received++
      this.#arrived.push(item)
    }
  }

  /** Requests missing items, once for each gap. Items after the gap arrive as well, and are no reason to ask again. */
  #askAgain(): void {
    if (this.#askedAt === this.#received) return
    this.#askedAt = this.#received
    this.#report(true)
  }

  #report(again: boolean): void {
    if (this.#opened === undefined) return
    const { token, id, boot } = this.#opened
    this.#reported = this.#taken
    this.#unreportedBytes = 0
    const { exchange } = this.#services
    const { key } = this.#init.target
    exchange.more(peerOfBoot(boot), { kind: 'more', token, id, actor: key, taken: this.#taken, again })
  }

  #keepAlive(): void {
    this.#timer?.cancel()
    this.#timer = this.#services.clock.setTimer(STREAM_ALIVE_MS, () => {
      this.#report(this.#arrived.length === 0)
      this.#keepAlive()
    })
  }

  /** The life from which the stream reads has ended. Throws if the caller has already got items (I2). */
  #lost(why: string): void {
    const taken = this.#taken
    this.#close()
    if (taken > 0) throw lostInStream(this.#init.target, this.#init.method, why, taken)
    this.#arrived = []
    this.#received = 0
    this.#askedAt = -1
    this.#end = undefined
    this.#outage.note(why)
  }

  /** I2 */
  #deleted(): Error {
    this.#lost('it was deleted')
    return deleted(this.#init.target)
  }

  #close(): void {
    this.#timer?.cancel()
    const { exchange } = this.#services
    if (this.#opened !== undefined) {
      const { token, id, boot } = this.#opened
      this.#opened = undefined
      exchange.forget(token)
      exchange.cancel(peerOfBoot(boot), { kind: 'cancel', token, id, actor: this.#init.target.key }) // I3
    }
    this.#signal.raise()
  }

  async #unavailable(why: string, left: number): Promise<void> {
    this.#outage.note(why)
    await this.#signal.wait(Math.min(this.#outage.pause.next(), left))
  }

  #cancelled(): Error {
    const { target, method, signal } = this.#init
    return cancelled(
      target,
      method,
      signal,
      this.#opened === undefined && this.#taken === 0 ? 'no' : 'unknown',
    )
  }
}

const isSame = (at: Opened, entry: Address, home: BootId): boolean =>
  at.boot === home && at.epoch === entry.epoch && at.incarnation >= entry.incarnation
