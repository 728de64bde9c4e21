// What the registry shows about one name: the row of its shard, without what concerns the shard's other actors.

import { type ActorKey, isHashed } from '../../../mesh/ids.ts'
import { isQuarantined } from '../../../mesh/registry/poison-checks.ts'
import { sizeOf } from '../../../mesh/registry/shard-table.ts'
import type { Notice, PoisonCheck, RegistryState, ShardEntry } from '../../../mesh/registry/types.ts'
import type { ActorStatus } from '../../api/status.ts'
import { START } from '../../kernel/activation/poison/poison-checks.ts'
import { adviceForHalted } from '../../kernel/activation/shared/health.ts'
import type { FoundActor } from '../../kernel/admin/directory.ts'

/** The placement of a name. The actor need not exist. */
export interface PlacedActor
  extends Pick<ShardEntry, 'key' | 'options' | 'epoch' | 'owner' | 'segments' | 'restarts' | 'status'> {
  readonly shard: ActorKey
  readonly poisonChecks: readonly PoisonCheck[]
  /** Missing if all is well, and if the shard has too many newer ones. */
  readonly notice: Pick<Notice, 'status' | 'text'> | undefined
}

/** With the key of a hashed shard: what its healthy actors have in common. */
export const placedIn = (shard: ShardEntry, key: ActorKey): PlacedActor => ({
  ...shard,
  key,
  shard: shard.key,
  poisonChecks: shard.poisonChecks?.filter(({ actor }) => actor === key) ?? [],
  notice: shard.notices?.find(({ actor, status }) => actor === key && status !== 'running'),
})

/** Undefined if the name's shard is unused. */
export function placedActor(registry: RegistryState | undefined, key: ActorKey): PlacedActor | undefined {
  const shard = registry?.shards.of(key)
  return shard && placedIn(shard, key)
}

/** The shard's actors that are halted, failing, unfit or stopped, or have held or quarantined work. */
function remarkableIn(shard: ShardEntry): readonly PlacedActor[] {
  const { notices = [], poisonChecks = [] } = shard
  const named = [
    ...notices.filter(({ status }) => status !== 'running'),
    ...poisonChecks.filter(isQuarantined),
  ]
  return Array.from(new Set(named.map(({ actor }) => actor)), (actor) => placedIn(shard, actor))
}

/** It waits only for a repair of its state. */
export const isUnfit = ({ notice, owner }: PlacedActor): boolean =>
  notice?.status === 'unfit' && owner !== null

export function stateOf({ notice, owner, poisonChecks, status }: PlacedActor): ActorStatus['status'] {
  if (notice !== undefined && notice.status !== 'held')
    return notice.status === 'stopped' ? 'stopped' : 'waiting'
  const cannotStart = poisonChecks.some(
    (poisonCheck) => isQuarantined(poisonCheck) && poisonCheck.method === START.method,
  )
  return owner === null || cannotStart ? 'waiting' : status.kind
}

/** Splits a shard into the actors of {@link remarkableIn}, one by one, and one part for the rest. */
export function partsOf(
  shard: ShardEntry,
): readonly { readonly actor: PlacedActor; readonly count: number }[] {
  const singles = remarkableIn(shard).map((actor) => ({ actor, count: 1 }))
  if (!isHashed(shard.key) && (singles.length > 0 || shard.vacancy === 'vacant')) return singles
  const counted = singles.filter(({ actor }) => stateOf(actor) !== 'stopped').length
  return [{ actor: placedIn(shard, shard.key), count: Math.max(0, sizeOf(shard) - counted) }, ...singles]
}

/** The directory knows every stopped or halted actor, and the registry only the newest. */
export function placedAsFound({ shard, key, isStopped, isHalted }: FoundActor): PlacedActor {
  const placed = placedIn(shard, key)
  if (isStopped) return { ...placed, notice: { status: 'stopped', text: '' } }
  if (isHalted && placed.notice?.status !== 'halted') {
    const text = `it is halted, because its restarts are used up. ${adviceForHalted(key)}`
    return { ...placed, notice: { status: 'halted', text } }
  }
  return placed.notice?.status === 'stopped' ? { ...placed, notice: undefined } : placed
}
