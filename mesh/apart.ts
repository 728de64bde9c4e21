// Peers that know this mesh's secret but do not belong to it: they are part of another mesh, or of another rescue of
// this one (ADR 0009, pointer P1). The two sides exchange no data, and people get a warning.

import type { Env } from './env.ts'
import type { PeerId } from './ids.ts'
import type { Pointer } from './log-types.ts'
import type { MeshMessage } from './messages.ts'
import type { PointerStore } from './pointer.ts'

export class Apart {
  readonly #env: Env
  readonly #pointers: PointerStore
  readonly #peers = new Map<PeerId, string>()

  constructor(env: Env, pointers: PointerStore) {
    this.#env = env
    this.#pointers = pointers
  }

  /** The peers that are refused at present, each with the reason in words. */
  get peers(): ReadonlyMap<PeerId, string> {
    return this.#peers
  }
  has(peer: PeerId): boolean {
    return this.#peers.has(peer)
  }

  /** A peer with a new connection may have changed sides. */
  connected(peer: PeerId): void {
    this.#peers.delete(peer)
  }

  /** True if the message must be ignored, because its sender is apart or because the message shows that it is. */
  refuses(from: PeerId, message: MeshMessage): boolean {
    const pointer = pointerIn(message)
    const known = this.#pointers.current
    if (!pointer || !known || this.#pointers.accepts(pointer)) return this.#peers.has(from)
    if (this.#peers.has(from)) return true
    const same = pointer.meshId === known.meshId
    const text = same
      ? `${from} follows another rescue of this mesh (${last(pointer)}, here ${last(known)}), and the two can't be merged. Decide which one to keep. On each peer of the other, stop the node, move its data directory away, and join again`
      : `${from} belongs to another mesh (${pointer.meshId.slice(0, 8)}, here ${known.meshId.slice(0, 8)}) and is ignored`
    this.#peers.set(from, text)
    this.#env.event({ kind: 'warning', code: same ? 'RESCUED_APART' : 'OTHER_MESH', text })
    // So the other side refuses this peer too, whichever of them found out first.
    this.#env.send(from, { kind: 'pointer', pointer: known })
    return true
  }
}

const last = ({ rescues }: Pointer): string => rescues.at(-1)?.slice(0, 8) ?? 'none'

function pointerIn(message: MeshMessage): Pointer | undefined {
  return message.kind === 'pointer' || message.kind === 'append' ? message.pointer : undefined
}
