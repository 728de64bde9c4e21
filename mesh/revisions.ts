// A store's *revision* counts its writes, coarsely. The registry's replicas remember each peer's revision, and remind the
// peer of it when a link opens. So a disk that was rolled back within its last boot, as by a volume snapshot, finds out.
//
// - [revision-on-disk-first] A revision is told only once it is synced. Otherwise a power failure makes sound disks look old.
// - [reminder-before-vote] The reminder precedes every request on a new link, and an admission needs most replicas of the
//   registry. So a disk hears it before it votes on a journal. Part of [stale-disk-is-new-store].

import { type BootId, isAttached, type PeerId, peerOfBoot } from './ids.ts'
import type { Revision, StoreHardState } from './log-types.ts'
import type { MeshParts } from './parts.ts'

/** Each revision costs a sync here and at each witness. A snapshot that lacks less than this time can pass. */
const PAUSE_MS = 250

export class Revisions {
  readonly #parts: MeshParts
  readonly #onOlder: (boot: BootId) => void
  /** By peer, this one included. Its own is on disk. */
  readonly #known: Map<PeerId, Revision>
  readonly #unsaved = new Map<PeerId, Revision>()
  /** `env.writes` when the own revision last rose. */
  #counted = 0
  #dueAt = Number.NEGATIVE_INFINITY

  /** `onOlder` gets the boot in which this store was further than its disk is now. */
  constructor(parts: MeshParts, { revisions = {} }: StoreHardState, onOlder: (boot: BootId) => void) {
    this.#parts = parts
    this.#onOlder = onOlder
    this.#known = new Map(Object.entries(revisions) as [PeerId, Revision][])
  }

  connected(peer: PeerId): void {
    const theirs = this.#known.get(peer)
    if (theirs) this.#parts.env.send(peer, { kind: 'revision', ...theirs }) // [reminder-before-vote]
    if (this.#witnesses().includes(peer)) this.#tell(peer)
  }

  heard(from: PeerId, { boot, n }: Revision): void {
    const { env } = this.#parts
    const peer = peerOfBoot(boot)
    const known = this.#known.get(peer)
    if (peer === env.self) {
      if (env.isHost(from) && n > (known?.n ?? 0)) this.#onOlder(boot)
    } else if (peer === from && (known?.boot !== boot || n > known.n)) {
      this.#known.set(peer, { boot, n })
      this.#unsaved.set(peer, { boot, n })
    }
  }

  tick(): void {
    const { env, follower } = this.#parts
    const { state } = follower
    if (env.now < this.#dueAt || isAttached(env.self) || !state) return
    // Before its admission, a disk keeps the revision by which it is judged.
    const isAdmitted = state.boots.get(env.boot)?.status === 'live'
    const rises = isAdmitted && env.writes > this.#counted && this.#witnesses().length > 0
    if (!rises && this.#unsaved.size === 0) return
    const own = { boot: env.boot, n: (this.#known.get(env.self)?.n ?? 0) + 1 }
    const revisions = Object.fromEntries(rises ? [...this.#unsaved, [env.self, own]] : this.#unsaved)
    this.#unsaved.clear()
    this.#dueAt = Number.POSITIVE_INFINITY
    env.persist({ revisions }, () => {
      this.#dueAt = env.now + PAUSE_MS
      if (!rises) return
      this.#known.set(env.self, own)
      for (const peer of this.#witnesses()) this.#tell(peer) // [revision-on-disk-first]
    })
    // This write is no progress. Otherwise two witnesses would never come to rest.
    this.#counted = rises ? env.writes : this.#counted + 1
  }

  #witnesses(): PeerId[] {
    const { env, pointers } = this.#parts
    const peers = pointers.current?.replicas.map(({ peer }) => peer) ?? []
    return peers.filter((peer) => peer !== env.self && env.isHost(peer))
  }

  #tell(peer: PeerId): void {
    const { env } = this.#parts
    const own = this.#known.get(env.self)
    if (own?.boot === env.boot) env.send(peer, { kind: 'revision', ...own })
  }
}
