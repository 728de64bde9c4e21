// Recognizes a rolling restart by its planned stops, so that the head begins no work that the next step would undo
// (docs/adr/0047). Nobody announces a roll-out, and a new head finds it in the registry and the view.
//
// - [balancer-rests-in-roll-out] No shard moves for the sake of load within `restartGraceMs` of a host's planned stop,
//   or of its return. The peer that has returned is the least busy, and so takes shards of the next one that stops.
// - [cold-copies-await-restart] A peer that has stopped on purpose keeps its cold segments for `restartGraceMs`, if all
//   their other replicas are present and a majority. The wait ends when another peer that keeps copies starts, because
//   that may be its replacement, or is lost. Open journals and the registry never wait: they need a majority to go on.

import { type PeerId, peerOfBoot } from '../ids.ts'
import type { MeshParts } from '../parts.ts'
import type { PeerEntry, RegistryState } from '../registry/types.ts'

const stepOf = ({ boot, leaving }: PeerEntry): string => `${leaving ? 'stop' : 'return'} ${boot}`

export class RollOut {
  readonly #parts: MeshParts
  /** The time of each peer's last stop or return. It is taken once, so that a flapping peer prolongs no wait. */
  #steps: ReadonlyMap<string, number> = new Map()
  #lastHostStepAt = Number.NEGATIVE_INFINITY

  constructor(parts: MeshParts) {
    this.#parts = parts
  }

  observe({ peers, boots }: RegistryState): void {
    const { env, membership } = this.#parts
    const ended = boots.values().filter(({ status }) => status !== 'live')
    const wasLastEndPlanned = new Map(ended.map(({ boot, planned }) => [peerOfBoot(boot), planned]))
    const steps = new Map<string, number>()
    for (const entry of peers.values()) {
      if (!entry.leaving && !wasLastEndPlanned.get(entry.peer)) continue
      const { peer, since } = membership.verdict(entry.peer)
      // The view has no time for a stop that is still running, nor for this peer's own start.
      const isUndated = (entry.leaving && peer !== 'down') || entry.peer === env.self
      const at = this.#steps.get(stepOf(entry)) ?? (isUndated ? env.now : since)
      steps.set(stepOf(entry), at)
      if (entry.canHost) this.#lastHostStepAt = Math.max(this.#lastHostStepAt, at)
    }
    this.#steps = steps
  }

  /** [balancer-rests-in-roll-out]. */
  get isUnderWay(): boolean {
    return this.#isRecent(this.#lastHostStepAt)
  }

  /** The peers that are expected back with their disks [cold-copies-await-restart]. */
  restarting({ peers }: RegistryState): readonly PeerId[] {
    const keeping = [...peers.values()].filter(({ canKeep }) => canKeep)
    return keeping.flatMap((entry) => {
      const at = this.#steps.get(stepOf(entry))
      if (!entry.leaving || at === undefined || !this.#isRecent(at)) return []
      const hasChanged = ({ peer }: PeerEntry): boolean =>
        peer !== entry.peer && this.#parts.membership.verdict(peer).since > at
      return keeping.some(hasChanged) ? [] : entry.peer
    })
  }

  #isRecent(at: number): boolean {
    const { now, settings } = this.#parts.env
    return now - at < settings.restartGraceMs
  }
}
