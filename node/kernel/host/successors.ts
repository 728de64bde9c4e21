// Has the next owner of a shard do its slow work before the hand-over, while the present owner still answers the calls.
//
// In a deployment, the next owner has often just started. Its first call would wait until it has opened a journal, inventoried the
// shard's recent segments, and compiled the code that reads an actor. So the owner names a few busy actors, and the successor
// reads those as a load would. The head chooses the successor only at the hand-over, so this is a guess, which costs time if wrong.
//
// - [preload-fills-only-caches] The actors go on changing after a preload. So it makes no activation, and leaves nothing in
//   `Residents`. What it has read is found again only by its place in a journal [cache-has-same-chain].
// - [preload-is-optional] A hand-over waits for a preload only for a limited time, and goes on whatever the answer is.

import { type ActorKey, isHashed, type LogKey, type PeerId } from '../../../mesh/ids.ts'
import { failIfBroken } from '../../../mesh/invariant.ts'
import type { HostCandidate } from '../../../mesh/placement/fit.ts'
import { sameClass } from '../../../mesh/registry/class.ts'
import { isPausedForKey } from '../../../mesh/registry/rekeying.ts'
import type { JournalEntry, ShardEntry } from '../../../mesh/registry/types.ts'
import { registryOf } from '../../driver/mesh-handle.ts'
import { within } from '../../ports/timing.ts'
import { Batches } from '../../scheduling/command-batches.ts'
import { type ComingShard, MOST_PRELOADED_PER_SHARD, PRELOAD } from '../messages/preload-request.ts'
import { FIRST_DUE } from '../storage/inventory/cold-segment-inventory.ts'
import { DUE } from '../storage/inventory/journal-requests.ts'
import { MOST_CACHED_BYTES } from '../storage/read/record-cache.ts'
import { hasRecords, newestOf, openSegments, restore } from '../storage/read/restore.ts'
import type { HostParts } from './residents.ts'

/** An actor is busy if it has had a call within this time. */
const BUSY_MS = 2000
/** A journal with fewer blocks is inventoried within a round trip, so its replicas need no notice. */
const FEW_BLOCKS = 64
const INVENTORY_MS = 3000
/** A successor that needs longer goes on meanwhile, and is asked again in the next turn. */
const PRELOAD_MS = 1000

/** The side of the present owner. */
export class Successors {
  readonly #init: HostParts
  /** By open journal: the requests that make its replicas inventory it, while they are under way. */
  readonly #inventorying = new Map<LogKey, Promise<unknown>>()
  /** The shards of a turn share a request, and so move together afterwards. */
  readonly #preloads: Batches<PeerId, ComingShard>

  constructor(init: HostParts) {
    this.#init = init
    const ask = async (peer: PeerId, shards: readonly ComingShard[]): Promise<void> => {
      await init.mesh.ask(peer, PRELOAD, shards, PRELOAD_MS)
    }
    this.#preloads = new Batches(init.clock, ask, 0)
  }

  /** The busy actors of a shard with many names, the latest used first. A paused shard has no successor to wait for. */
  busyIn(shard: ShardEntry): readonly ActorKey[] {
    const { mesh, residents, clock } = this.#init
    if (!isHashed(shard.key) || shard.options.isolated || isPausedForKey(registryOf(mesh), shard.key))
      return []
    const since = clock.now() - BUSY_MS
    return residents
      .awakeIn(shard)
      .filter(({ pending }) => pending.usedAt > since)
      .sort((a, b) => b.pending.usedAt - a.pending.usedAt)
      .map(({ entry }) => entry.key)
  }

  /** The peer that the head will probably choose. Undefined if no other peer can run the shard. */
  of(shard: ShardEntry): PeerId | undefined {
    const { mesh } = this.#init
    const { key, status } = shard
    if (status.kind === 'moving' && status.to) return status.to === mesh.self ? undefined : status.to
    const replicas = this.#openJournalOf(shard)?.replicas ?? []
    const isReplica = ({ peer }: HostCandidate): boolean => replicas.some((each) => each.peer === peer)
    return mesh.ownerWith(key, isReplica) ?? mesh.ownerWith(key, () => true)
  }

  /** Makes the replicas inventory the open journal, by asking for due times, which need all headers. Ignores the answers. */
  inventory(shard: ShardEntry, withinMs: number): Promise<unknown> | undefined {
    const { mesh, journals } = this.#init
    const open = this.#openJournalOf(shard)
    const length = (open && journals.acknowledged(open.key)) ?? 0
    const timeoutMs = Math.min(INVENTORY_MS, withinMs)
    if (open === undefined || length < FEW_BLOCKS || timeoutMs <= 0) return undefined
    const { key: journal, ordinal, replicas } = open
    const others = mesh
      .members()
      .filter(
        ({ peer, liveness }) =>
          peer !== mesh.self && liveness === 'alive' && replicas.some((each) => each.peer === peer),
      )
    const inventorying =
      this.#inventorying.get(journal) ??
      Promise.allSettled(
        others.map(({ peer }) =>
          mesh.ask(peer, DUE, { journal, ordinal, length, after: FIRST_DUE, limit: 1 }, timeoutMs),
        ),
      ).finally(() => this.#inventorying.delete(journal))
    this.#inventorying.set(journal, inventorying)
    return inventorying
  }

  /** Resolves when the successor is ready for the shard, or at the latest after `withinMs` [preload-is-optional]. */
  async preload(shard: ShardEntry, withinMs: number): Promise<void> {
    const { journals, residents, clock } = this.#init
    if (withinMs <= 0) return
    const busy = this.busyIn(shard)
    const successor = busy.length > 0 ? this.of(shard) : undefined
    const journal = successor && this.#openJournalOf(shard)?.key
    if (successor === undefined || journal === undefined) return
    // No cache would keep a larger state.
    const isSmall = (key: ActorKey): boolean =>
      (residents.awake.get(key)?.log.now?.bytes ?? 0) <= MOST_CACHED_BYTES
    const actors = busy.filter(isSmall).slice(0, MOST_PRELOADED_PER_SHARD)
    const coming = { shard: shard.key, journal, length: journals.acknowledged(journal) ?? 0, actors }
    const answered = this.#preloads.add(successor, coming).catch(() => {})
    await within(clock, answered, Math.min(PRELOAD_MS, withinMs), undefined)
  }

  stop(): void {
    this.#preloads.stop()
  }

  #openJournalOf({ options }: ShardEntry): JournalEntry | undefined {
    const { mesh, boot } = this.#init
    return registryOf(mesh)
      .journals.recent()
      .findLast(
        (each) => each.boot === boot && each.status.kind === 'open' && sameClass(each.class, options.class),
      )
  }
}

/** The side of the successor [preload-fills-only-caches]. Errors are left to the real load, which meets them again. */
export async function preload(parts: HostParts, shards: readonly ComingShard[]): Promise<void> {
  for (const coming of shards)
    await preloadShard(parts, coming).catch((error: unknown) => failIfBroken(error, parts.mesh))
}

async function preloadShard(
  parts: HostParts,
  { shard: key, journal, length, actors }: ComingShard,
): Promise<void> {
  const { mesh, boot, journals, reader, makeRef, slicing } = parts
  const { registry } = mesh
  if (registry === undefined || !mesh.admitted) return // The request was meant for an earlier boot of this peer.
  const shard = registry.shards.get(key)
  const isStaying = registry.peers.get(mesh.self)?.canHost && !registry.boots.get(boot)?.planned
  if (!isStaying || shard === undefined || shard.owner === boot) return
  journals.prepare(shard.options.class)
  const open = openSegments(registry, shard).filter((segment) => segment.journal === journal)
  const segments = [...open.map((segment) => ({ ...segment, length })), ...shard.segments] // [read-only-committed]
  // No actor has the shard's key as its name, so this lookup goes through all segments, as that of a new actor would.
  await hasRecords(reader, key, segments)
  const read = async (actor: ActorKey): Promise<void> => {
    const newest = await newestOf(reader, actor, segments, shard)
    if (newest !== undefined) await restore({ reader, makeRef, slicing }, actor, newest)
  }
  await Promise.all([journals.current(shard.options.class), ...actors.map(read)])
}
