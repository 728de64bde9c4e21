// The registry places groups of actors (ADR 0042). Most actors are members of a shard, by their type and the hash of their
// name. The registry does not know them: they exist because the shard's log says so. An actor that needs a decision of its
// own is a group of one. It is created as one, or is detached from its shard, and may be attached again.
//
// S1 a name belongs to one group at a time: its own entry if it has one, and else its shard. A detached actor keeps the
//    home, the epoch and the sources that it had as a member, so its object goes on.
// S2 a name of an existing shard gets an entry only on the word of somebody who has looked at the shard's log, in the
//    shard's present epoch.
// S3 a deleted name is remembered until its shard's log has the deletion. Otherwise its old records would count again.
// S4 an actor returns to its shard only at the shard's home, with all that it needs in a journal that is still open. So
//    that journal becomes a source of the shard.

import { type ActorKey, type BootId, compareIds, isShard } from '../ids.ts'
import { hash53 } from '../placement/hash.ts'
import { classKey } from './class.ts'
import { halting } from './endings.ts'
import { movedIn } from './homes.ts'
import {
  isReplaced,
  lastOf,
  meantSoFar,
  nextEpoch,
  nextLife,
  raiseNext,
  rememberEnd,
} from './life-numbers.ts'
import type { RegistryTable } from './state.ts'
import { isWithinReach } from './storable.ts'
import type {
  ActorEntry,
  Census,
  Command,
  CommandResult,
  GroupOptions,
  LifeNumbers,
  RegistryState,
  ShardMember,
} from './types.ts'

/** Members that a shard's entry names. With the usual number of shards, that is all of the first few hundred actors. */
export const MAX_KNOWN = 8
/** More than a host can hold. A census stops there, so that the sum over all shards stays a whole number. */
const MAX_COUNTED = 2 ** 32

const NO_ARGUMENTS = new Uint8Array()
const done: CommandResult = { ok: true }

type Of<Kind extends Command['kind']> = Command & { kind: Kind }

/** False if the home of each such actor has to be chosen by itself. */
export const canShare = ({ placement = {} }: GroupOptions): boolean =>
  (placement.resources ?? placement.spread ?? placement.apartFrom ?? placement.peer) === undefined

const digests = new WeakMap<GroupOptions, number>()

/** The same for options whose actors can be in one shard. */
export function digestOfOptions(options: GroupOptions): number {
  const known = digests.get(options)
  if (known !== undefined) return known
  const { maxRestarts, labels, placement: { preferLabels = {}, home } = {} } = options
  const sorted = [labels, preferLabels].map((each) =>
    Object.entries(each).sort(([a], [b]) => compareIds(a, b)),
  )
  const digest = hash53(
    JSON.stringify([maxRestarts, classKey(options.class), sorted, home, canShare(options)]),
  )
  digests.set(options, digest)
  return digest
}

export const fitsShard = (options: GroupOptions, shard: ActorEntry): boolean =>
  digestOfOptions(options) === digestOfOptions(shard.options)

/** The group in which that life of an actor is at that home; undefined if it has moved or ended. */
export function groupAt(
  state: RegistryState | undefined,
  { key, incarnation, epoch, home }: Pick<ActorEntry, 'key' | 'incarnation' | 'epoch' | 'home'>,
): ActorEntry | undefined {
  const group = state && home ? state.actors.servedBy(home, key, epoch) : undefined
  return group === undefined || isReplaced(state!, key, incarnation) ? undefined : group
}

/** An entry for a member, as it would be if it were detached now. */
export function memberEntry(
  { key: _, census: __, failures: ___, trials = [], ...shard }: ActorEntry,
  {
    actor: key,
    incarnation,
    epoch,
    init = NO_ARGUMENTS,
  }: Pick<ShardMember, 'actor' | 'incarnation' | 'epoch' | 'init'>,
): ActorEntry {
  const own = trials.flatMap(({ actor, ...trial }) =>
    actor === key ? { ...trial, epoch: trial.epoch === shard.epoch ? epoch : 0 } : [],
  )
  return { ...shard, key, incarnation, epoch, init, ...(own.length > 0 && { trials: own }) }
}

/** The member whose newest record in the shard's log is that one. Undefined if there is none, or it was deleted. */
export function livingMember(
  state: RegistryState,
  shard: ActorEntry,
  actor: ActorKey,
  record: (LifeNumbers & { readonly isTombstone?: boolean }) | undefined,
): ActorEntry | undefined {
  if (record === undefined || record.isTombstone || isReplaced(state, actor, record.incarnation))
    return undefined // S3
  return memberEntry(shard, {
    actor,
    incarnation: record.incarnation,
    epoch: Math.max(record.epoch, shard.epoch),
  })
}

/** Where the actor is, or would be. The numbers of a member are its shard's. */
export function viewOf(state: RegistryState | undefined, actor: ActorKey): ActorEntry | undefined {
  const group = state?.actors.groupOf(actor)
  return group === undefined || group.key === actor ? group : memberEntry(group, { ...group, actor })
}

/** Its epoch is above those of all deleted actors, whose records may be in the journal of its home. */
export const freshShard = (state: RegistryState, { actor, options }: Of<'shard'>): ActorEntry => ({
  key: state.actors.shardOf(actor),
  incarnation: 1,
  epoch: state.forgotten.next.epoch,
  options,
  init: NO_ARGUMENTS,
  home: null,
  sources: [],
  restarts: 0,
  census: { count: 0, known: state.actors.has(actor) ? [] : [actor], births: [] },
  status: { kind: 'running' },
})

export function makeShard(table: RegistryTable, command: Of<'shard'>): CommandResult {
  const shard = freshShard(table, command)
  if (!table.actors.has(shard.key)) table.actors.set(shard.key, movedIn(table, shard, command.home))
  return done
}

export function dissolve(table: RegistryTable, { actor: key, epoch }: Of<'dissolve'>): CommandResult {
  const shard = table.actors.get(key)
  if (!isShard(key) || shard?.epoch !== epoch || shard.home !== null) return done
  table.actors.delete(key)
  raiseNext(table, { incarnation: 0, epoch: nextEpoch(table, shard) })
  const { unburied } = table.forgotten
  for (const name of unburied) if (table.actors.shardOf(name) === key) unburied.delete(name)
  return done
}

export function detach(table: RegistryTable, { actors }: Of<'detach'>): CommandResult {
  const { next } = table.forgotten
  for (const member of actors) {
    const { actor: key, incarnation, epoch, shardEpoch, asOf, version, wasLost } = member
    const shard = table.actors.groupOf(key)
    if (shard === undefined || shard.key === key || shard.epoch !== shardEpoch) continue // S2
    if (isReplaced(table, key, incarnation) || asOf <= table.forgotten.floor.incarnation) continue
    if (!isWithinReach(incarnation, next.incarnation)) continue
    if (!isWithinReach(epoch, Math.max(next.epoch, shard.epoch))) continue
    const entry: ActorEntry = {
      ...memberEntry(shard, member), // S1
      ...meantSoFar(table, incarnation),
      ...(version !== undefined && { version }),
      ...(wasLost && { failures: { count: 1, cause: '' } }),
      detached: { epoch, shardEpoch },
    }
    table.actors.set(key, halting(entry))
    takeOut(table, shard, key, member.init === undefined || version !== undefined)
  }
  return done
}

/** The name has got an entry of its own. Only members with a record were counted. */
export function takeOut(table: RegistryTable, shard: ActorEntry, key: ActorKey, wasCounted: boolean): void {
  const { count, known, births } = shard.census!
  const census = { count: count - Number(wasCounted), known: known.filter((each) => each !== key), births }
  const trials = shard.trials?.filter(({ actor }) => actor !== key)
  table.actors.set(shard.key, {
    ...shard,
    census,
    ...(trials && { trials: trials.length > 0 ? trials : undefined }),
  })
}

/** The shard to which an actor with an entry could return, if it were at the shard's home. */
export function shardToRejoin({ actors }: RegistryState, actor: ActorEntry): ActorEntry | undefined {
  const { key, status, failures, trials, notice, detached, epoch, options } = actor
  if (isShard(key) || status.kind !== 'running' || (failures ?? trials ?? notice) !== undefined)
    return undefined
  const shard = actors.get(actors.shardOf(key))
  if (shard?.status.kind !== 'running' || shard.home === null || !fitsShard(options, shard)) return undefined
  if (actor.unfit?.includes(shard.home)) return undefined
  // Late calls for the epoch that it has left behind must not count again (guarantees R6).
  return detached?.shardEpoch === shard.epoch && detached.epoch !== epoch ? undefined : shard
}

export function attach(
  table: RegistryTable,
  issuer: BootId,
  { journal, actors }: Of<'attach'>,
): CommandResult {
  if (table.journals.get(journal)?.status.kind !== 'open') return done // S4
  for (const { actor: key, epoch } of actors) {
    const actor = table.actors.get(key)
    if (actor?.home !== issuer || actor.epoch !== epoch) continue
    const shard = shardToRejoin(table, actor)
    if (shard?.home !== issuer || epoch < shard.epoch) continue // S4
    table.actors.delete(key)
    // Only its entry has said that a stopped life before it is over (callers Y1).
    if (nextLife(table, key).incarnation < actor.incarnation)
      rememberEnd(table, key, { incarnation: actor.incarnation - 1, epoch: epoch - 1 })
    raiseNext(table, { incarnation: lastOf(actor), epoch })
    const version = Math.max(actor.version ?? 0, shard.version ?? 0)
    const census = withMore(shard.census!, 1, [key])
    table.actors.set(shard.key, { ...shard, census, ...(version > 0 && { version }) })
  }
  return done
}

export function buried(table: RegistryTable, { actors }: Of<'buried'>): CommandResult {
  const { names, unburied } = table.forgotten
  for (const { actor: key, incarnation, epoch } of actors) {
    const shard = table.actors.get(table.actors.shardOf(key))
    // The release of a moving shard may name an earlier part of the journal.
    const isInLog = shard?.epoch === epoch && shard.status.kind === 'running'
    if (isInLog && names.get(key)?.incarnation === incarnation) unburied.delete(key)
  }
  return done
}

/** Births have running numbers in their records. So the next home can repeat a count, or complete it. */
export function counted(table: RegistryTable, { actors }: Of<'counted'>): CommandResult {
  for (const {
    actor: key,
    births: [epoch, count],
    known,
  } of actors) {
    const shard = table.actors.get(key)
    if (shard?.census === undefined) continue
    const epochs = new Set([shard, ...shard.sources].map((each) => each.epoch))
    if (!epochs.has(epoch)) continue
    const births = new Map(shard.census.births.filter(([each]) => epochs.has(each)))
    const more = Math.max(0, count - (births.get(epoch) ?? 0))
    if (more > 0) births.set(epoch, count)
    const members = known.flatMap(({ actor, incarnation }) =>
      table.actors.has(actor) || isReplaced(table, actor, incarnation) ? [] : actor,
    )
    table.actors.set(key, {
      ...shard,
      census: { ...withMore(shard.census, more, members), births: [...births] },
    })
  }
  return done
}

export const withMore = (census: Census, more: number, names: readonly ActorKey[]): Census => ({
  ...census,
  count: Math.min(census.count + more, MAX_COUNTED),
  known: [...new Set([...census.known, ...names])].slice(0, MAX_KNOWN),
})
