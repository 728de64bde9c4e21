// Whether this peer knows that it has no majority. Gateways then send their clients elsewhere [cut-off-peer-lets-go].
//
// That is an opinion, so no safety rests on it. But each false alarm fails requests that would have been served a moment later:
//
// - [election-is-no-cut] A missing head proves nothing. A peer is cut off only if most replicas of the registry are absent, too.
// - [restart-is-no-cut] A replica that this peer has not met yet gets time to appear. So does one that has stopped in order, or
//   whose directory another process takes over, if all other replicas are here: no other peer has a majority then.

import { TAKE_OVER_MS } from '../../mesh/membership/settings.ts'
import type { Member } from '../../mesh/membership/types.ts'
import type { MeshHandle } from './mesh-handle.ts'
import { missingRegistryReplicas } from './presence.ts'

type WatchedMesh = Pick<MeshHandle, 'pointer' | 'members' | 'settings'> & { readonly hearsHead: boolean }

const isExpectedBack = ({ liveness, hasExited }: Member): boolean => liveness === 'left' || hasExited === true

export class MajorityWatch {
  isCutOff = false
  readonly listeners: (() => void)[] = []
  readonly #mesh: WatchedMesh
  #missingSince: number | undefined

  constructor(mesh: WatchedMesh) {
    this.#mesh = mesh
  }

  /** Call it at each tick. */
  look(now: number): void {
    const wasCutOff = this.isCutOff
    const graceMs = this.#graceMs()
    this.#missingSince = graceMs === undefined ? undefined : (this.#missingSince ?? now)
    this.isCutOff = graceMs !== undefined && now - (this.#missingSince ?? now) >= graceMs
    if (this.isCutOff && !wasCutOff) for (const listener of this.listeners) listener()
  }

  /** For how long the majority may be missing [restart-is-no-cut]. Undefined while it is here. */
  #graceMs(): number | undefined {
    const mesh = this.#mesh
    const missing = mesh.hearsHead ? [] : missingRegistryReplicas(mesh) // [election-is-no-cut]
    if (missing.length === 0) return undefined
    const members = mesh.members()
    const known = missing.flatMap(({ peer }) => members.find((member) => member.peer === peer) ?? [])
    if (known.length < missing.length) return TAKE_OVER_MS
    return known.length === 1 && known.every(isExpectedBack) ? mesh.settings.restartGraceMs : 0
  }
}
