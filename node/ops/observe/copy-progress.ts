// How far each peer is with copying its cold segments. The registry says which segments a store should have, and which it
// has, so every peer can tell, also after a restart. The speed is what this peer has seen lately.

import type { PeerId, StoreId } from '../../../mesh/ids.ts'
import { knownNames } from '../../../mesh/peer-names.ts'
import type { CopyStatus } from '../../api/status.ts'
import type { MeshDriver } from '../../driver/driver.ts'
import { live } from '../../driver/presence.ts'

/** The registry can change far more often, and each sample visits all segments. */
const SAMPLE_MS = 1000
/** The speed is that over this many samples with progress. */
const SAMPLES = 30

interface PeerCopyProgress {
  readonly peer: PeerId
  doneBytes: number
  totalBytes: number
  isNew: boolean
}

export class CopyProgress {
  readonly #driver: MeshDriver
  /** For the stores that are copying, oldest first. */
  readonly #samples = new Map<StoreId, { readonly at: number; readonly leftBytes: number }[]>()
  #sampledAt = Number.NEGATIVE_INFINITY

  constructor(driver: MeshDriver) {
    this.#driver = driver
    driver.onRegistry(() => {
      if (driver.now - this.#sampledAt >= SAMPLE_MS) this.#sample()
    })
  }

  get status(): readonly CopyStatus[] {
    const nameOf = knownNames(this.#driver)
    return [...this.#sample()].flatMap(([store, { peer, doneBytes, totalBytes, isNew }]) => {
      const first = this.#samples.get(store)![0]!
      const [tookMs, leftBytes] = [this.#driver.now - first.at, totalBytes - doneBytes]
      // A replica of a journal that has just turned cold has all of it, and needs a moment to say so.
      if (!isNew && tookMs < SAMPLE_MS) return []
      const copied = first.leftBytes - leftBytes
      const leftMs = copied > 0 ? Math.round((tookMs * leftBytes) / copied) : null
      return { peer: { peerId: peer, name: nameOf(peer) }, doneBytes, totalBytes, leftMs }
    })
  }

  #sample(): ReadonlyMap<StoreId, PeerCopyProgress> {
    const at = this.#driver.now
    const copying = this.#count()
    this.#sampledAt = at
    for (const store of this.#samples.keys()) if (!copying.has(store)) this.#samples.delete(store)
    for (const [store, { doneBytes, totalBytes }] of copying) {
      const leftBytes = totalBytes - doneBytes
      // Samples from before the head has assigned further segments would hide the progress.
      const samples = (this.#samples.get(store) ?? []).filter((each) => each.leftBytes >= leftBytes)
      const last = samples.at(-1)
      if (!last || (last.leftBytes > leftBytes && at - last.at >= SAMPLE_MS)) samples.push({ at, leftBytes })
      this.#samples.set(store, samples.slice(-SAMPLES))
    }
    return copying
  }

  /** The stores of live peers that lack something. */
  #count(): ReadonlyMap<StoreId, PeerCopyProgress> {
    const stores = new Map<StoreId, PeerCopyProgress>()
    for (const { peer, description } of live(this.#driver))
      stores.set(description.store, { peer, doneBytes: 0, totalBytes: 0, isNew: false })
    for (const { coldSegment, replicas } of this.#driver.registry?.journals.values() ?? []) {
      if (coldSegment === undefined) continue
      for (const { store } of coldSegment.wanted) {
        const counted = stores.get(store)
        if (counted === undefined) continue
        counted.totalBytes += coldSegment.bytes
        if (coldSegment.whole.includes(store)) counted.doneBytes += coldSegment.bytes
        else counted.isNew ||= !replicas.some((replica) => replica.store === store)
      }
    }
    return new Map([...stores].filter(([, { doneBytes, totalBytes }]) => doneBytes < totalBytes))
  }
}
