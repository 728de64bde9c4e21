// The holder's end of a stream: all sockets of this peer to one actor. It follows the actor from host to host, and names its
// sockets in each new stream.
//
// - [deposed-host-is-unheard] Each stream has a new token, and frames with any other token are dropped.
// - [move-loses-no-message] If the former host lives, the holder waits for its `moved`, which follows all its output.

import { decodeUser } from '../../../checkpoint/records/codec.ts'
import { frozen } from '../../../checkpoint/records/frozen.ts'
import { kept } from '../../../checkpoint/records/kept.ts'
import { type ActorKey, type BootId, type PeerId, peerOfBoot } from '../../../mesh/ids.ts'
import type { SocketEnd } from '../../api/connections.ts'
import type { Reachability } from '../../driver/mesh-handle.ts'
import { refusalAsCaller } from '../../driver/rights.ts'
import { isOver } from '../../kernel/activation/callers.ts'
import { locate } from '../../kernel/call/locate.ts'
import { fromFrame } from '../../kernel/messages/remote-error.ts'
import { Backoff, Debounce } from '../../ports/timing.ts'
import type { HeldSocket, HolderParts, SocketRoute } from './held-socket.ts'
import type { StreamNetwork } from './hosted-connections.ts'
import { CLOSED } from './limits.ts'
import { OrderedChannel } from './ordered-channel.ts'
import type { HolderItem, HostItem, ItemBatch } from './stream-frames.ts'

/** The pauses after a host has refused a stream. Usually its registry is only some milliseconds behind. */
const RETRY_FIRST_MS = 20
const RETRY_MOST_MS = 1000
/** How long a living former host gets for its `moved`. */
const MOVED_MS = 1000

export interface HeldStreamParts extends HolderParts, StreamNetwork {
  /** The streams of this peer that have a host, by token. */
  readonly byToken: Map<string, HeldStream>
  readonly emptied: (key: ActorKey) => void
}

interface StreamToHost {
  readonly token: string
  readonly host: BootId
  readonly epoch: number
  /** This peer's boot when the stream began. */
  readonly boot: BootId
  readonly channel: OrderedChannel<HolderItem, HostItem>
  isAnswered?: true
  /** When this peer saw that the shard has left `host`. */
  movedAt?: number
}

export class HeldStream implements SocketRoute {
  readonly sockets = new Map<number, HeldSocket>()
  why = ''
  isCut = false
  readonly #parts: HeldStreamParts
  readonly #key: ActorKey
  readonly #retry: Debounce
  readonly #backoff = new Backoff(RETRY_FIRST_MS, RETRY_MOST_MS)
  #current: StreamToHost | undefined
  #isPlacing = false

  constructor(parts: HeldStreamParts, key: ActorKey) {
    this.#parts = parts
    this.#key = key
    this.#retry = new Debounce(parts.clock, RETRY_FIRST_MS, () => this.look())
  }

  add(n: number, socket: HeldSocket): void {
    this.sockets.set(n, socket)
    if (this.#current) socket.join()
    else this.look()
  }

  send(item: HolderItem): void {
    this.#current?.channel.send(item)
  }

  remove(n: number): void {
    if (!this.sockets.delete(n) || this.sockets.size > 0) return
    this.#drop(false)
    this.#retry.stop()
    this.#parts.emptied(this.#key)
  }

  finishAll(end: SocketEnd): void {
    for (const socket of [...this.sockets.values()]) socket.finish(end)
  }

  /** Compares the stream with the registry, and begins a new one if the actor has another host. */
  look(): void {
    const { mesh, clock } = this.#parts
    const error = refusalAsCaller(mesh, 'a connection')
    if (error) this.finishAll({ ...CLOSED.refused, error })
    const [current, place] = [this.#current, locate(mesh, this.#key)]
    if (current?.boot === mesh.boot && !isOver(mesh.registry, current.host)) {
      if (place.kind === 'owner' && place.owner === current.host && place.shard.epoch === current.epoch)
        return
      current.movedAt ??= clock.now()
      const leftMs = current.movedAt + MOVED_MS - clock.now()
      if (leftMs > 0 && current.isAnswered) return this.#retry.ask(leftMs) // [move-loses-no-message]
    }
    this.#drop(false)
    if (this.sockets.size === 0 || this.#current) return // A listener may have closed or added sockets.
    if (place.kind === 'owner') this.#begin(place.owner, place.shard.epoch)
    else if (place.kind === 'unused') void this.#place()
    else this.#tryLater(place.why)
  }

  wayChanged(peer: PeerId, way: Reachability): void {
    if (this.#current === undefined || peerOfBoot(this.#current.host) !== peer) return
    if (way === 'link') this.#current.channel.resend()
    if (this.isCut === (way === 'none')) return
    this.isCut = way === 'none'
    for (const socket of [...this.sockets.values()]) socket.updateStatus()
  }

  isServedBy(peer: PeerId): boolean {
    return this.#current !== undefined && peerOfBoot(this.#current.host) === peer
  }

  receive(batch: ItemBatch<HostItem>): void {
    const current = this.#current
    const items = current?.channel.receive(batch)
    if (!current || !items) return this.refused('its host has forgotten this stream')
    current.isAnswered = true
    this.why = ''
    this.#backoff.reset()
    for (const item of items) if (this.#current === current) this.#handle(item)
  }

  refused(why: string): void {
    this.#drop(false)
    this.#tryLater(why)
  }

  #handle(item: HostItem): void {
    const { makeRef } = this.#parts
    switch (item.kind) {
      case 'opened':
        return this.sockets.get(item.n)?.open(item.isResumed)
      case 'taken':
        return this.sockets.get(item.n)?.taken(item.inputs, item.costMs)
      case 'output':
        return this.#deliver(item.to, item.bytes)
      case 'closed': {
        const { code, reason, error } = item.end
        return this.sockets
          .get(item.n)
          ?.finish({ code, reason, ...(error && { error: fromFrame(error, makeRef) }) })
      }
      case 'renewed':
        for (const socket of [...this.sockets.values()]) socket.updateStatus(true)
        return
      case 'moved':
        this.#drop(true)
        return this.look()
      case 'dropped':
        return this.finishAll(CLOSED.slow)
    }
  }

  #deliver(to: readonly number[], bytes: Uint8Array): void {
    let value: unknown
    try {
      value = frozen(decodeUser(kept(bytes), this.#parts.client.makeRefOfCaller))
    } catch (error) {
      return this.finishAll({ ...CLOSED.lost, error: error as Error })
    }
    const message = { value, bytes }
    for (const n of to) this.sockets.get(n)?.deliver(message)
  }

  #begin(host: BootId, epoch: number): void {
    const { mesh, clock, exchange, send, queued, byToken } = this.#parts
    const [token, peer] = [exchange.token(), peerOfBoot(host)]
    const channel = new OrderedChannel<HolderItem, HostItem>(clock, {
      transmit: (batch, isLate) =>
        send(peer, { kind: 'up', token, actor: this.#key, epoch, ...batch }, isLate),
      queued: () => queued(peer),
    })
    this.#retry.stop()
    this.#current = { token, host, epoch, boot: mesh.boot, channel }
    this.isCut = false
    this.why ||= 'its host does not answer'
    byToken.set(token, this)
    for (const socket of this.sockets.values()) socket.join()
  }

  #drop(isUntaken: boolean): void {
    if (this.#current === undefined) return
    const { token, host, channel } = this.#current
    this.#current = undefined
    this.#retry.stop()
    this.#parts.byToken.delete(token) // [deposed-host-is-unheard]
    this.#parts.send(peerOfBoot(host), { kind: 'end', token })
    channel.close()
    const sockets = [...this.sockets.values()]
    for (const socket of sockets) socket.interrupt(isUntaken)
    for (const socket of sockets) socket.updateStatus() // Only now, because a listener may begin the next stream.
  }

  #tryLater(why: string): void {
    this.why = why
    if (this.sockets.size > 0) this.#retry.ask(this.#backoff.next())
  }

  /** Has the head place a shard that was never used. */
  async #place(): Promise<void> {
    const sockets = [...this.sockets.values()]
    const socket = sockets.find(({ mayCreate }) => mayCreate) ?? sockets[0]
    if (this.#isPlacing || socket === undefined) return
    this.#isPlacing = true
    try {
      this.#tryLater(
        await this.#parts.unused.place(socket.target, socket.mayCreate ? 'onConnect' : undefined),
      )
    } catch (error) {
      for (const each of sockets) each.finish({ ...CLOSED.refused, error: error as Error })
      this.#tryLater('')
    } finally {
      this.#isPlacing = false
    }
  }
}
