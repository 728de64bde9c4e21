// Carries bytes that no frame can hold from one peer to another. The sender keeps them as a *parcel*, and puts a small *ticket*
// into its answer or call. Whoever gets the ticket fetches the parcel piece by piece:
//
//     the owner of a large state                      a reader of the feed
//     ticket: 70 MB under the ID 7     ───────▶
//                                      ◀───────       the piece of 7 at 0, at 1 MiB, …, a few at a time
//     drops the parcel                 ◀───────       the piece at the end, which is empty
//
// So the receiver sets the pace, a link never has more than a few pieces in its queue, and other frames pass between them.
//
// - [parcel-is-one-value] All pieces come from the bytes that the ticket was made for, and those never change. A parcel that is
//   gone fails the fetch. Otherwise a reader could join the halves of two states.
// - [parcel-is-let-go] A parcel goes when it has been fetched, when nobody has asked for it for `IDLE_MS`, or with the call that
//   carries its ticket. Otherwise each reader that dies would leave a copy of a state behind.

import { inParallel } from '../../checkpoint/archive/in-parallel.ts'
import { type Bytes, sliceOf } from '../../checkpoint/records/rope.ts'
import { bytes, count, object, text, tuple } from '../../checkpoint/shapes.ts'
import type { PeerId } from '../../mesh/ids.ts'
import type { Clock } from '../ports/ports.ts'
import { Debounce } from '../ports/timing.ts'
import { type MeshHandle, requestType } from './mesh-handle.ts'
import { RequestIds } from './request-ids.ts'

const PIECE_BYTES = 1024 * 1024
/** Enough to fill a fast link, and far less than a peer in between will queue. */
const PIECES_AT_ONCE = 4
/** The time-out for a piece. The time on a slow link is added to that [time-outs-add-lag]. */
const PIECE_MS = 10_000
const IDLE_MS = 15_000

export interface Ticket {
  /** The peer that has the parcel. */
  readonly peer: PeerId
  readonly id: string
  readonly length: number
}

export const ticket = object<Ticket>({ peer: text<PeerId>(), id: text(), length: count })

/** To the peer of a ticket. */
export const PIECE = requestType('piece', tuple<readonly [id: string, at: number]>(text(), count), bytes)

interface Parcel {
  readonly content: Bytes
  /** Missing for a parcel that stays as long as a call. */
  readonly expiry?: Debounce
}

export class Parcels {
  /** The size of all parcels that this peer keeps. */
  bytes = 0
  readonly #mesh: MeshHandle
  readonly #clock: Clock
  readonly #ids: RequestIds
  readonly #kept = new Map<string, Parcel>()

  constructor(mesh: MeshHandle, clock: Clock) {
    this.#mesh = mesh
    this.#clock = clock
    this.#ids = new RequestIds(mesh.boot)
    mesh.answer(PIECE, ([id, at]) => this.#piece(id, at))
  }

  /** Keeps `content`, which must not change, for one fetch by `reader`. */
  offer(content: Bytes, reader: PeerId): Ticket {
    const id = this.#ids.next()
    // On a slow link, the reader asks for the next piece only when an earlier one has crossed.
    const expiry: Debounce = new Debounce(this.#clock, IDLE_MS, () =>
      this.#mesh.lagMs(reader) > 0 ? expiry.ask() : this.#drop(id),
    )
    expiry.ask()
    return this.#keep(id, { content, expiry })
  }

  /** Keeps `content` while `work` runs, for any number of fetches, because a call goes to the next owner after a failover. */
  async lend<Result>(content: Bytes, work: (ticket: Ticket) => Promise<Result>): Promise<Result> {
    const id = this.#ids.next()
    try {
      return await work(this.#keep(id, { content }))
    } finally {
      this.#drop(id)
    }
  }

  /** Rejects like {@link MeshHandle.ask}. */
  async fetch({ peer, id, length }: Ticket): Promise<Uint8Array> {
    const whole = Buffer.allocUnsafeSlow(length)
    const ask = (at: number): Promise<Uint8Array> => this.#mesh.ask(peer, PIECE, [id, at], PIECE_MS)
    const places = Array.from({ length: Math.ceil(length / PIECE_BYTES) }, (_, n) => n * PIECE_BYTES)
    try {
      await inParallel(places, PIECES_AT_ONCE, async (at) => {
        const piece = await ask(at)
        if (piece.length !== Math.min(PIECE_BYTES, length - at))
          throw new Error('sent a piece of the wrong size')
        whole.set(piece, at)
      })
      return whole
    } finally {
      ask(length).catch(() => {}) // If this request gets lost, the parcel expires [parcel-is-let-go].
    }
  }

  stop(): void {
    for (const id of this.#kept.keys()) this.#drop(id)
  }

  #keep(id: string, parcel: Parcel): Ticket {
    const { length } = parcel.content
    this.#kept.set(id, parcel)
    this.bytes += length
    return { peer: this.#mesh.self, id, length }
  }

  #piece(id: string, at: number): Uint8Array {
    const parcel = this.#kept.get(id)
    if (parcel === undefined) throw new Error('no longer has the bytes that it was sending') // [parcel-is-one-value]
    const { content, expiry } = parcel
    expiry?.stop()
    expiry?.ask()
    if (expiry && at >= content.length) this.#drop(id) // [parcel-is-let-go]
    return sliceOf(content, at, PIECE_BYTES)
  }

  #drop(id: string): void {
    const parcel = this.#kept.get(id)
    this.#kept.delete(id)
    parcel?.expiry?.stop()
    this.bytes -= parcel?.content.length ?? 0
  }
}
