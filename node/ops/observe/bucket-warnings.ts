// Probes the bucket of the archive when a peer starts, and warns of what it lacks. Each peer does that, because each has
// its own credentials, and may become the archiver. No start and no call waits for a probe.

import type { Cipher } from '../../../checkpoint/archive/cipher.ts'
import { type ObjectStore, StoreRefusal, StoreUnavailable } from '../../../checkpoint/archive/object-store.ts'
import { type MissingAbility, probe, probeName } from '../../../checkpoint/archive/probe.ts'
import { Timelines } from '../../../checkpoint/archive/timelines.ts'
import type { Warning } from './lasting-warnings.ts'

/** The pause after a probe that found the bucket away. */
const AWAY_MS = 5000
/** The pause after a probe that found a lack, which a person may mend meanwhile. */
const LACKING_MS = 60_000
/** That pause doubles up to this. Some stores lack conditions for good, and each probe costs requests and leaves a delete marker. */
const LONGEST_LACKING_MS = 60 * LACKING_MS

const CONSEQUENCES: Readonly<Record<MissingAbility['ability'], string>> = {
  write: 'cannot write to the archive, so it makes no backup',
  read: 'cannot read the archive, so it makes no backup',
  list: 'cannot list the archive, so it makes no backup',
  delete: 'cannot delete in the archive, so old and erased data stays there',
  conditions:
    'gets no conditional writes from the archive, so two meshes or archivers that write at the same instant can overwrite each other',
}

export class BucketWarnings {
  readonly #objects: ObjectStore
  readonly #timelines: Timelines
  readonly #peerName: string
  /** The same for each probe, so that a bucket which deletes nothing keeps only one object. */
  readonly #name = probeName(Date.now())
  #lacks: readonly MissingAbility[] = []
  /** In monotonic milliseconds. */
  #dueAt = 0
  #lackingMs = LACKING_MS

  constructor(objects: ObjectStore, key: Cipher | undefined, peerName: string) {
    this.#objects = objects
    this.#timelines = new Timelines(objects, key)
    this.#peerName = peerName
    this.look(performance.now())
  }

  /** To be called every second or so; `now` in monotonic milliseconds. */
  look(now: number): readonly Warning[] {
    if (now >= this.#dueAt) void this.#probe()
    return this.#lacks.map(({ ability, why }) => ({
      key: `bucket ${ability}`,
      code: 'BUCKET_LACKS',
      text: `${this.#peerName} ${CONSEQUENCES[ability]}. ${this.#objects.address}: ${why}`,
      over: `the archive no longer fails the check "${ability}"`,
      afterMs: 0,
    }))
  }

  async #probe(): Promise<void> {
    this.#dueAt = Number.POSITIVE_INFINITY
    try {
      // Rejects for the archive of another release or key, which must not be written [one-key-per-address].
      await this.#timelines.all().catch((error: unknown) => {
        if (!(error instanceof StoreRefusal)) throw error
      })
      this.#lacks = await probe(this.#objects, this.#name, Date.now())
      if (this.#lacks.length === 0) return
      this.#dueAt = performance.now() + this.#lackingMs
      this.#lackingMs = Math.min(2 * this.#lackingMs, LONGEST_LACKING_MS)
    } catch (error) {
      // The archiver reports both an outage and an archive that it cannot use.
      this.#dueAt = performance.now() + (error instanceof StoreUnavailable ? AWAY_MS : LACKING_MS)
    }
  }
}
