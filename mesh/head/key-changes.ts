// When the head takes the steps by which a type changes its placement key (registry/rekeying.ts).
//
// - [key-pause-is-bounded] All calls of the type wait during the pause. So it begins only while every shard runs at a host that
//   the head can reach, and ends after `PAUSE_MOST_MS` at the latest, even if a host has been lost with its shards.

import { peerOfBoot } from '../ids.ts'
import type { MeshParts } from '../parts.ts'
import { shardsOfType } from '../registry/migrations.ts'
import { dueStep } from '../registry/rekeying.ts'
import type { CommandOf, RegistryState, ShardEntry } from '../registry/types.ts'

/** Longer than a host waits for running calls, and well below the default timeout of a call. */
const PAUSE_MOST_MS = 10_000
/** The time between a pause that was given up and the next one. */
const AGAIN_MS = 60_000

export class KeyChanges {
  readonly #parts: MeshParts
  /** By type: since when this peer knows of the present pause. */
  readonly #pausedAt = new Map<string, number>()
  readonly #givenUpAt = new Map<string, number>()

  constructor(parts: MeshParts) {
    this.#parts = parts
  }

  due(state: RegistryState): readonly CommandOf<'rekey'>[] {
    const { now } = this.#parts.env
    return [...state.shards.types].flatMap(([type, { rekeying }]): CommandOf<'rekey'> | [] => {
      const step = dueStep(state, type)
      const pausedAt = this.#pausedAt.get(type) ?? now
      if (rekeying?.isPaused) this.#pausedAt.set(type, pausedAt)
      else this.#pausedAt.delete(type)
      if (rekeying?.isPaused && step === undefined && now - pausedAt >= PAUSE_MOST_MS) {
        this.#givenUpAt.set(type, now)
        return { kind: 'rekey', type, step: 'resume' } // [key-pause-is-bounded]
      }
      if (step === undefined || (step === 'pause' && !this.#mayPause(state, type))) return []
      return { kind: 'rekey', type, step }
    })
  }

  #mayPause(state: RegistryState, type: string): boolean {
    const { env, membership } = this.#parts
    const isAtHand = ({ owner, status }: ShardEntry): boolean => {
      if (owner === null) return true
      const { peer, boot } = membership.verdict(peerOfBoot(owner))
      return status.kind === 'running' && peer === 'good' && boot === owner
    }
    const hasRested = env.now - (this.#givenUpAt.get(type) ?? Number.NEGATIVE_INFINITY) >= AGAIN_MS
    return hasRested && shardsOfType(state, type).every(isAtHand)
  }
}
