// The way from a peer to the host of one actor. It follows the registry, and gives each stream to a host its token.
// The sockets are behind it in a `HeldStream`, which may outlast the peer (node/attach/lasting.ts).
//
// - [deposed-host-is-unheard] Each stream has a new token, and frames with any other token are dropped.
// - [move-loses-no-message] If the former host lives, the holder waits for its `moved`, which follows all its output.

import { type BootId, type PeerId, peerOfBoot } from '../../../mesh/ids.ts'
import type { Reachability } from '../../driver/mesh-handle.ts'
import { refusalAsCaller } from '../../driver/rights.ts'
import { isOver } from '../../kernel/activation/shared/callers.ts'
import { locate } from '../../kernel/call/locate.ts'
import type { Target } from '../../kernel/call/target.ts'
import type { KernelParts } from '../../kernel/host/kernel-parts.ts'
import { Debounce } from '../../ports/timing.ts'
import type { StreamNetwork } from './hosted-connections.ts'
import type { HolderBatch, HostBatch } from './stream-frames.ts'

/** How long a living former host gets for its `moved`. */
const MOVED_MS = 1000

/** Both `found` and `waiting` end the stream that the path had before. */
export type PathNews =
  | { readonly kind: 'found'; readonly token: string }
  | { readonly kind: 'waiting'; readonly why: string }
  | { readonly kind: 'way'; readonly way: Reachability }
  | ({ readonly kind: 'down' } & HostBatch)

export interface PathRequest {
  readonly target: Target
  readonly mayCreate: boolean
  readonly hear: (news: PathNews) => void
  /** No host can take the sockets. */
  readonly fail: (error: Error) => void
}

export interface HostPath {
  /** Looks for the actor's host. The first news may come before this returns. */
  look(): void
  /** `isLate`: the items were sent before. */
  send(token: string, batch: HolderBatch, isLate: boolean): void
  /** The lag of the link to the host (mesh/transfer-lags.ts). */
  lagMs(): number
  close(): void
}

export interface PathParts extends KernelParts, StreamNetwork {
  readonly paths: Set<PeerPath>
  /** The paths that have a host, by the token of their stream. */
  readonly byToken: Map<string, PeerPath>
  /** See `UpFrame.rooms`. */
  readonly rooms: () => number
}

interface StreamToHost {
  readonly token: string
  readonly host: BootId
  readonly epoch: number
  /** This peer's boot when the stream began. */
  readonly boot: BootId
  isAnswered?: true
  /** When this peer saw that the shard has left `host`. */
  movedAt?: number
}

export class PeerPath implements HostPath {
  readonly #parts: PathParts
  readonly #request: PathRequest
  readonly #lookLater: Debounce
  #current: StreamToHost | undefined
  #isPlacing = false

  constructor(parts: PathParts, request: PathRequest) {
    this.#parts = parts
    this.#request = request
    this.#lookLater = new Debounce(parts.clock, MOVED_MS, () => this.look())
    parts.paths.add(this)
  }

  /** The peer of the stream's host. */
  get peer(): PeerId | undefined {
    return this.#current && peerOfBoot(this.#current.host)
  }

  /** Compares the stream with the registry, and begins a new one if the actor has another host. */
  look(): void {
    const { mesh, clock, closed, paths, exchange, byToken } = this.#parts
    if (!paths.has(this)) return
    if (closed()) return this.wait('the peer of this process has closed')
    const error = refusalAsCaller(mesh, 'a connection')
    if (error) return this.#request.fail(error)
    const [current, place] = [this.#current, locate(mesh, this.#request.target.key)]
    if (current?.boot === mesh.boot && !isOver(mesh.registry, current.host)) {
      if (place.kind === 'owner' && place.owner === current.host && place.shard.epoch === current.epoch)
        return
      current.movedAt ??= clock.now()
      const leftMs = current.movedAt + MOVED_MS - clock.now()
      if (leftMs > 0 && current.isAnswered) return this.#lookLater.ask(leftMs) // [move-loses-no-message]
    }
    if (place.kind === 'unused') return current ? this.wait('') : void this.#place()
    if (place.kind !== 'owner') return this.wait(place.why)
    this.#endStream()
    const token = exchange.token()
    this.#current = { token, host: place.owner, epoch: place.shard.epoch, boot: mesh.boot }
    byToken.set(token, this)
    this.#request.hear({ kind: 'found', token })
  }

  send(token: string, batch: HolderBatch, isLate: boolean): void {
    if (this.#current?.token !== token) return
    const [{ host, epoch }, actor] = [this.#current, this.#request.target.key]
    const rooms = this.#parts.rooms()
    this.#parts.send(peerOfBoot(host), { kind: 'up', token, actor, epoch, rooms, ...batch }, isLate)
  }

  lagMs(): number {
    return this.peer === undefined ? 0 : this.#parts.lagMs(this.peer)
  }

  /** Passes on what concerns the current stream. */
  tell(news: PathNews): void {
    if (news.kind === 'down' && this.#current) this.#current.isAnswered = true
    this.#request.hear(news)
  }

  wait(why: string): void {
    this.#endStream()
    this.#request.hear({ kind: 'waiting', why })
  }

  close(): void {
    this.#parts.paths.delete(this)
    this.#endStream()
  }

  #endStream(): void {
    if (this.#current === undefined) return
    const { token, host } = this.#current
    this.#current = undefined
    this.#lookLater.stop()
    this.#parts.byToken.delete(token) // [deposed-host-is-unheard]
    this.#parts.send(peerOfBoot(host), { kind: 'end', token })
  }

  /** Has the head place a shard that was never used, if possible at this peer. */
  async #place(): Promise<void> {
    const { target, mayCreate, fail } = this.#request
    const { unused, mesh } = this.#parts
    if (this.#isPlacing) return
    this.#isPlacing = true
    try {
      const why = await unused.place(target, mayCreate ? 'onConnect' : undefined, mesh.self)
      if (this.#current === undefined) this.wait(why)
    } catch (error) {
      if (this.#current === undefined) fail(error as Error)
    } finally {
      this.#isPlacing = false
    }
  }
}
