// The state of a peer that gauges report. It is read at each collection.

import { type PeerId, typeOfActor } from '../../../mesh/ids.ts'
import type { Member } from '../../../mesh/membership/types.ts'
import { type MigrationStatus, migrationsIn } from '../../../mesh/registry/migrations.ts'
import { livingIn } from '../../../mesh/registry/shard-table.ts'
import type { ShardEntry } from '../../../mesh/registry/types.ts'
import type { ArchiveStatus } from '../../api/archive.ts'
import { CodedError } from '../../api/errors.ts'
import type { BackgroundMetrics, DiskMetrics } from '../../api/metrics.ts'
import type { PoolProgress } from '../../api/pools.ts'
import type { Risk } from '../../api/status.ts'
import type { MeshDriver } from '../../driver/driver.ts'
import type { MeshHandle } from '../../driver/mesh-handle.ts'
import { isCounted } from '../../kernel/type/reserved.ts'
import type { UnreadyType } from '../../modules/queries/migration/trials.ts'
import type { ReplicaStatus } from '../../modules/queries/replica/index-service.ts'
import { within } from '../../ports/timing.ts'
import type { Runtime } from '../../runtime.ts'
import { isUnfit, partsOf, stateOf } from '../observe/placed-actor.ts'
import type { Readiness } from '../observe/readiness.ts'

/** The calls of all actors of one type here. */
export interface TypeCalls {
  /** Calls that have not begun. */
  waiting: number
  /** How long the first of them has been waiting, in milliseconds. */
  waitingMs: number
  /** How long the longest run has been going on, in milliseconds; 0 if nothing runs, or only computations. */
  runningMs: number
}

export interface PeerGauges {
  readonly isHead: boolean
  readonly headChanges: number
  readonly warnings: number
  readonly risks: readonly Risk[]
  /** Peers that are not lost, including this one. */
  readonly members: number
  /** Those of them whose clock is wrong. */
  readonly wrongClocks: number
  /** This peer refuses new data, because of its own disk or that of a replica. */
  readonly isDiskFull: boolean
  /** The mesh was restored, and nobody has resumed it. */
  readonly isPaused: boolean
  /** Undefined until an archiver has reported. */
  readonly archive: ArchiveStatus | undefined
  /** The mesh's time, in wall-clock milliseconds. */
  readonly now: number
  readonly actorsHere: number
  /** All actors of the mesh, by what the registry says about them. */
  readonly registered: ReadonlyMap<string, number>
  /** All journals of the mesh, with the cold segments. */
  readonly journals: number
  /** By type. */
  readonly calls: ReadonlyMap<string, TypeCalls>
  /** Copies that this peer's journals lack. */
  readonly replicasMissing: number
  /** One-way calls that are not delivered yet, and alarms, of the actors here. */
  readonly taskQueue: Runtime['host']['taskQueue']
  readonly watches: Runtime['watches']['streams']
  readonly indexes: readonly ReplicaStatus[]
  /** Those that run here, by name. */
  readonly migrations: readonly MigrationStatus[]
  /** The running jobs of all pools. Only the head has them, so that each counts once. */
  readonly poolJobs: readonly PoolProgress[]
  /** Of the trials of this host's classes. */
  readonly verdicts: readonly UnreadyType[]
  /** The budget of the machine. */
  readonly memoryBytes: number
  readonly diskReserveBytes: number
  readonly actorMemory: Runtime['host']['actorMemory']
  /** Undefined for an attached process. */
  readonly disk: DiskMetrics | undefined
  readonly background: BackgroundMetrics
}

/** A peer of this process. */
export interface MeasuredNode {
  readonly peer: PeerId
  readonly name: string
  readonly mesh: MeshHandle
  /** Its process has an attached peer too, which reports the processor time and the memory. */
  readonly sharesProcess: boolean
  readonly readiness: Pick<Readiness, keyof Readiness>
  readonly state: () => Promise<PeerGauges>
}

export interface PeerStateParts {
  readonly driver: Pick<
    MeshDriver,
    'boot' | 'members' | 'registry' | 'isHead' | 'quota' | 'background' | 'wall'
  >
  readonly runtime: Pick<Runtime, 'host' | 'watches' | 'queries' | 'past' | 'pools' | 'parts'>
  readonly memoryBytes: number
  readonly diskReserveBytes: number
  readonly disk: (() => Promise<DiskMetrics>) | undefined
  readonly warnings: { readonly shared: { readonly warnings: readonly string[] } }
  readonly risks: () => readonly Risk[]
  readonly headChanges: { readonly count: number }
}

export async function peerState(parts: PeerStateParts): Promise<PeerGauges> {
  const { driver, runtime, disk, warnings, headChanges } = parts
  const living = driver.members().filter(({ liveness }) => liveness === 'alive' || liveness === 'suspect')
  const shards = [...(driver.registry?.shards.values() ?? [])]
  return {
    disk: await disk?.(),
    poolJobs: driver.isHead ? await runningJobs(runtime) : [],
    background: driver.background.metrics,
    isHead: driver.isHead,
    headChanges: headChanges.count,
    warnings: warnings.shared.warnings.length,
    risks: parts.risks(),
    members: living.length,
    wrongClocks: living.filter(({ description }) => description.clockAheadMs !== undefined).length,
    actorsHere: livingIn(shards.filter((shard) => shard.owner === driver.boot && isCounted(shard))),
    registered: byStanding(shards),
    journals: driver.registry?.journals.size ?? 0,
    calls: callsByType(runtime),
    replicasMissing: replicasMissing(driver, living),
    taskQueue: runtime.host.taskQueue,
    watches: runtime.watches.streams,
    indexes: runtime.queries.replicas.statuses,
    migrations: driver.registry ? migrationsIn(driver.registry) : [],
    verdicts: runtime.queries.trials.verdicts(),
    memoryBytes: parts.memoryBytes,
    diskReserveBytes: parts.diskReserveBytes,
    isDiskFull: driver.quota.isFull && !driver.quota.isReadOnly,
    isPaused: driver.registry?.isPaused === true,
    archive: runtime.past.archiver.status,
    now: driver.wall,
    actorMemory: runtime.host.actorMemory,
  }
}

/** A collection must not wait for an outage, which is when the other metrics matter most. */
const JOBS_MS = 1000

async function runningJobs({ pools, parts }: PeerStateParts['runtime']): Promise<readonly PoolProgress[]> {
  const listed = pools.list().catch((error: unknown) => {
    if (!(error instanceof CodedError)) throw error
    return []
  })
  return (await within(parts.clock, listed, JOBS_MS, [])).filter(({ status }) => status === 'running')
}

function byStanding(shards: readonly ShardEntry[]): ReadonlyMap<string, number> {
  const counts = new Map([['waiting', 0]])
  for (const { actor, count } of shards.flatMap(partsOf)) {
    const standing = isUnfit(actor) ? 'unfit' : stateOf(actor)
    if (standing === 'running' && !isCounted(actor)) continue
    // The registry knows only some of the stopped names.
    if (standing !== 'stopped') counts.set(standing, (counts.get(standing) ?? 0) + count)
  }
  return counts
}

function callsByType(runtime: Pick<Runtime, 'host'>): ReadonlyMap<string, TypeCalls> {
  const types = new Map<string, TypeCalls>()
  for (const [key, { waiting, waitingMs, running }] of runtime.host.activity()) {
    const type = typeOfActor(key)
    const calls = types.get(type) ?? { waiting: 0, waitingMs: 0, runningMs: 0 }
    calls.waiting += waiting
    calls.waitingMs = Math.max(calls.waitingMs, waitingMs)
    for (const { forMs, isComputing } of running)
      if (!isComputing) calls.runningMs = Math.max(calls.runningMs, forMs)
    types.set(type, calls)
  }
  return types
}

function replicasMissing({ registry, boot }: PeerStateParts['driver'], living: readonly Member[]): number {
  const stores = new Set(living.map(({ description }) => description.store))
  let missing = 0
  for (const journal of registry?.journals.recent() ?? []) {
    if (journal.boot !== boot || journal.status.kind !== 'open') continue
    missing += Math.max(
      0,
      journal.class.replicas - journal.replicas.filter(({ store }) => stores.has(store)).length,
    )
  }
  return missing
}
