// Finds the owner of a name's shard in this peer's copy of the registry, and has the head place a shard that is unused.
// Whether the actor exists is for that owner to say.

import { capabilityAt } from '../../../mesh/capabilities.ts'
import { type ActorKey, type BootId, type PeerId, peerOfBoot } from '../../../mesh/ids.ts'
import { knownNames } from '../../../mesh/peer-names.ts'
import { awaitsRoom } from '../../../mesh/registry/owners.ts'
import type { ShardEntry } from '../../../mesh/registry/types.ts'
import { MeshError } from '../../api/errors.ts'
import { type MeshHandle, registryOf } from '../../driver/mesh-handle.ts'
import { live, missingRegistryReplicas } from '../../driver/presence.ts'
import type { Clock } from '../../ports/ports.ts'
import { CREATE, IMPORT, isReserved, RESTORE } from '../type/reserved.ts'
import { notFound } from './call-errors.ts'
import type { Target } from './target.ts'

/** The time for one request to the head. The caller keeps trying until its own time is up. */
const ATTEMPT_MS = 5000
/** A peer that has just joined may need this long to learn the types of the others. Until then, no type counts as unknown. */
const TYPE_GRACE_MS = 2000

export type ActorLocation =
  | { readonly kind: 'owner'; readonly shard: ShardEntry; readonly owner: BootId }
  | { readonly kind: 'nowhere'; readonly shard: ShardEntry | undefined; readonly why: string }
  | { readonly kind: 'unused'; readonly shard: undefined }

export function locate(mesh: MeshHandle, key: ActorKey): ActorLocation {
  const { registry } = mesh
  if (registry === undefined || !mesh.admitted)
    return { kind: 'nowhere', shard: undefined, why: 'this peer is not admitted to the mesh yet' }
  const shard = registry.shards.of(key)
  if (shard === undefined) return { kind: 'unused', shard }
  if (shard.owner !== null) return { kind: 'owner', shard, owner: shard.owner }
  const cause = mesh.whyNoOwner(key)
  const why =
    cause === '' ? 'it has no owner at the moment; the head is choosing one' : `it has no owner: ${cause}`
  return { kind: 'nowhere', shard, why }
}

/** Whether the shard will get an owner once another actor is deleted [waiting-for-room-runs-long]. */
export const isQueuedForRoom = (mesh: MeshHandle, shard: ShardEntry | undefined): boolean =>
  shard !== undefined && awaitsRoom(registryOf(mesh), shard) && missingRegistryReplicas(mesh).length === 0

export const notConnected = (mesh: MeshHandle, owner: BootId): string =>
  withMajority(mesh, `its host ${knownNames(mesh)(peerOfBoot(owner))} is not connected`, 'recover it')

export const notPlaced = (mesh: MeshHandle): string =>
  withMajority(mesh, 'the head has not placed it', 'do that')

function withMajority(mesh: MeshHandle, why: string, task: string): string {
  if (missingRegistryReplicas(mesh).length === 0) return why
  return `${why}, and the registry has no majority to ${task}; "mesh status" says which peers to start`
}

/** Has the head place shards that no call has used yet, and keeps the calls that wait for their first owners in order. */
export class UnusedShards {
  readonly #mesh: MeshHandle
  readonly #clock: Clock
  readonly #startedAt: number
  /** The open requests to the head, by shard, so that all calls to one shard share one request. */
  readonly #placing = new Map<ActorKey, Promise<string>>()
  /** By actor: for each waiting call, the function that sends it. */
  readonly #waiting = new Map<ActorKey, Set<() => void>>()

  constructor(mesh: MeshHandle, clock: Clock) {
    this.#mesh = mesh
    this.#clock = clock
    this.#startedAt = clock.now()
  }

  /**
   * Makes one attempt to place the shard for a call of `method`. Resolves with a reason to wait, or an empty text if the
   * caller should look again. Rejects with errors that no further attempt can avoid.
   * `method` is undefined if the call must not create its actor. `near`: the peer that would best host the shard.
   */
  place(target: Target, method: string | undefined, near?: PeerId): Promise<string> {
    const shard = registryOf(this.#mesh).shards.keyOf(target.key)
    const running = this.#placing.get(shard)
    if (running !== undefined) return running
    if (this.#refusalOf(target, method) !== undefined) return this.#confirmRefusal(target, method)
    const placing = this.#mesh
      .command({ kind: 'shard', actor: target.key, owner: null, ...(near && { near }) }, ATTEMPT_MS)
      .then(
        (result) => (result.ok ? '' : `the head refused to place it: ${result.detail}`),
        (error: Error) => `placing it failed: ${error.message}`,
      )
      .finally(() => this.#placing.delete(shard))
    this.#placing.set(shard, placing)
    return placing
  }

  /** Queues a call until its shard has an owner [first-calls-keep-order]. Returns the function that takes the call out again. */
  wait(actor: ActorKey, send: () => void): () => void {
    const queue = this.#waiting.get(actor) ?? new Set()
    this.#waiting.set(actor, queue.add(send))
    return () => {
      queue.delete(send)
      if (this.#waiting.get(actor)?.size === 0) this.#waiting.delete(actor)
    }
  }

  /** Sends the queued calls, if the shard has an owner by now. */
  sendWaiting(actor: ActorKey): void {
    const queue = this.#waiting.get(actor)
    if (queue === undefined || !this.#mesh.registry?.shards.of(actor)?.owner) return
    this.#waiting.delete(actor)
    for (const send of queue) send()
  }

  /** A refusal is final, so it must not rest on an old copy of the registry. Catches up with the head, and checks again. */
  async #confirmRefusal(target: Target, method: string | undefined): Promise<string> {
    try {
      await this.#mesh.catchUp(ATTEMPT_MS)
    } catch {
      return 'it seems not to exist, but there is no head to confirm that'
    }
    const refusal = registryOf(this.#mesh).shards.of(target.key)
      ? ''
      : (this.#refusalOf(target, method) ?? '')
    if (typeof refusal === 'string') return refusal
    throw refusal
  }

  /** Why the shard must not be placed: an error if the reason is final, a text if it may pass, else undefined. */
  #refusalOf({ key, type, info }: Target, method: string | undefined): Error | string | undefined {
    const { shards, peers } = registryOf(this.#mesh)
    const layout = shards.types.get(type)?.layout
    const classes = [...peers.values()].flatMap((peer) => capabilityAt(peer, type) ?? [])
    if (layout === undefined || classes.length === 0) {
      const types = new Set(live(this.#mesh).flatMap(({ description }) => description.types))
      if (info !== undefined || types.has(type) || this.#clock.now() - this.#startedAt <= TYPE_GRACE_MS)
        return `no peer that hosts actors has the class ${type}`
      const known = [...types].filter((each) => !isReserved(each)).sort()
      return new MeshError(
        'UNKNOWN_TYPE',
        `no peer of the mesh has the class ${type}. Start one with that class (${known.length === 0 ? 'no classes are known' : `known are ${known.join(', ')}`})`,
      )
    }
    // A dedicated shard takes room on every peer and resources at one, so only a creating call gets one [only-creators-create].
    if (
      layout !== 'dedicated' ||
      isReserved(type) ||
      method === CREATE ||
      method === RESTORE ||
      method === IMPORT
    )
      return undefined
    const creates = new Set(classes.flatMap((each) => each.creates))
    return method !== undefined && creates.has(method) ? undefined : notFound(key, creates)
  }
}
