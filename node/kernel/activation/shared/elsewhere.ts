// During an upgrade, another peer may have a method that the class here lacks. Then the actor moves there, and the
// caller tries again. If each of two peers has a method that the other lacks, the callers of both take turns.
// Indexes and feeds that need the newer class move shards in the same way.

import { hasMethod, versionAt } from '../../../../mesh/capabilities.ts'
import type { ActorKey, PeerId } from '../../../../mesh/ids.ts'
import { knownNames } from '../../../../mesh/peer-names.ts'
import type { HostCandidate } from '../../../../mesh/placement/fit.ts'
import { type MeshHandle, registryOf } from '../../../driver/mesh-handle.ts'
import type { Clock } from '../../../ports/ports.ts'
import { sleep } from '../../../ports/timing.ts'
import type { ActorEntry } from '../../type/actor-entry.ts'
import { SYSTEM_CALLS } from '../../type/reserved.ts'
import type { TypeInfo } from '../../type/type-info.ts'

/** The least time between two move requests for a shard, because each move pauses callers and copies state. */
const AGAIN_MS = 1000

export class Elsewhere {
  readonly #mesh: MeshHandle
  readonly #clock: Clock
  /** Shards whose move was requested within {@link AGAIN_MS}. */
  readonly #asked = new Set<ActorKey>()

  constructor({ mesh, clock }: { readonly mesh: MeshHandle; readonly clock: Clock }) {
    this.#mesh = mesh
    this.#clock = clock
  }

  /** Asks for a move if only another host has the method, and returns why the call has to wait. Otherwise undefined. */
  moveFor(
    { key, epoch }: Pick<ActorEntry, 'key' | 'epoch'>,
    info: TypeInfo,
    method: string,
  ): string | undefined {
    if (info.allMethods.has(method) || SYSTEM_CALLS.has(method)) return undefined
    const to = this.move({ key, epoch }, (host) => hasMethod(host, info.name, method))
    if (to === undefined) return undefined
    return `${info.name} has no method ${method} on this peer: the actor moves to ${knownNames(this.#mesh)(to)}, whose class has it`
  }

  /** Like {@link moveFor}, for a send of a newer release, whose arguments the class here cannot read [undeclared-work-waits]. */
  moveForVersion(shard: Pick<ActorEntry, 'key' | 'epoch'>, info: TypeInfo, version = 0): string | undefined {
    return info.type.migrateWork?.[version] === undefined ? this.moveToNewer(shard, info, version) : undefined
  }

  /** Like {@link moveFor}, for a host with at least `version`. No actor moves to an older class, nor during a rollback. */
  moveToNewer(shard: Pick<ActorEntry, 'key' | 'epoch'>, info: TypeInfo, version: number): string | undefined {
    if (version <= info.version) return undefined
    if (registryOf(this.#mesh).shards.types.get(info.name)?.downgradeTo !== undefined) return undefined
    const to = this.move(shard, (host) => versionAt(host, info.name) >= version)
    return to && `the actor moves to ${knownNames(this.#mesh)(to)}, whose class has version ${version}`
  }

  /** Asks to move the actor's shard to a host for which `isAble` is true. Returns that host; undefined if there is none. */
  move(
    { key, epoch }: Pick<ActorEntry, 'key' | 'epoch'>,
    isAble: (host: HostCandidate) => boolean,
  ): PeerId | undefined {
    const shard = registryOf(this.#mesh).shards.keyOf(key)
    const to = this.#mesh.ownerWith(shard, isAble)
    if (to !== undefined && !this.#asked.has(shard)) {
      this.#asked.add(shard)
      this.#mesh.command({ kind: 'move', shard, epoch, to }).catch(() => {}) // The caller's retry asks again.
      void sleep(this.#clock, AGAIN_MS).then(() => this.#asked.delete(shard))
    }
    return to
  }
}
