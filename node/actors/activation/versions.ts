// Announces to the registry which version the states of actors here are about to have, before any record has it
// [owner-can-read-state]. So the head knows which peers can read an actor when it chooses the next owner.

import type { BootId } from '../../../mesh/ids.ts'
import { Batches } from '../../command-batches.ts'
import type { MeshHandle } from '../../driver/mesh-handle.ts'
import type { Clock } from '../../ports.ts'
import { Backoff, sleep } from '../../timing.ts'
import type { ActorEntry } from '../type/actor-entry.ts'

const RETRY_FIRST_MS = 50
const RETRY_MOST_MS = 2000

export interface VersionsInit {
  readonly mesh: MeshHandle
  readonly clock: Clock
  readonly boot: BootId
}

export class Versions {
  readonly #init: VersionsInit
  readonly #batches: Batches<number, ActorEntry>

  constructor(init: VersionsInit) {
    this.#init = init
    this.#batches = new Batches(init.clock, (version, actors) => this.#report(version, actors))
  }

  /** Resolves when the registry has the version. Rejects with errors from `check` while it cannot be reached. */
  async announce(entry: ActorEntry, version: number, check: () => void): Promise<void> {
    const { mesh, clock } = this.#init
    const backoff = new Backoff(RETRY_FIRST_MS, RETRY_MOST_MS)
    while (version > (mesh.registry?.shards.of(entry.key)?.version ?? 0)) {
      try {
        return await this.#batches.add(version, entry)
      } catch {
        await sleep(clock, backoff.next()) // there is no head
        check()
      }
    }
  }

  stop(): void {
    this.#batches.stop()
  }

  async #report(version: number, actors: readonly ActorEntry[]): Promise<void> {
    const { mesh, boot } = this.#init
    const result = await mesh.command({
      kind: 'migrating',
      boot,
      version,
      shards: actors.map(({ key, epoch }) => ({ shard: mesh.registry!.shards.keyOf(key), epoch })),
    })
    if (!result.ok) throw new Error(result.detail)
  }
}
