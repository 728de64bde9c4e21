// The `recover` command: the end of a boot. It closes every journal of the boot at its sealed length, gives each shard
// a new epoch with those journals as segments, and reports the outcome for each [nothing-silent].
//
// - [class-recovers-alone] A host writes and confirms a shard only in journals of the shard's class. So a *partial* recovery may
//   move the shards of a class while a journal of another class lacks its replicas. It has to end all open journals of that class,
//   and to supersede the boot, which could otherwise open a further one and go on beside the next owner.
// - [truncation-is-reported] A journal ends shorter than its known length only if an operator accepted the loss for its
//   boot. Then the report names every shard that has it as a segment.
// - [only-crashes-count] Only a crash counts against the shards of a boot. A boot whose end was planned says so in the
//   registry. If it had no majority for that, its disk says so when its peer is admitted again.
// - [planned-restart-is-no-loss] A peer that is alone cannot hand over, so its next boot recovers its shards. If its stop was
//   finished, and every shard has all its records and an owner again, no peer was lost, and there is no report. A stop that
//   was only begun is not enough: a kill in its middle may lose the changes that relaxed durability has deferred.
// - [recovered-means-complete] A shard is called recovered only if it has all answered calls. After a rescue of the
//   registry, nothing proves that: it may have gone on in a journal that no remaining disk has.

import { type ActorKey, type BootId, machineOf, type PeerId, peerOfBoot } from '../ids.ts'
import { sameClass } from './class.ts'
import { erasable } from './erasure.ts'
import { moveIn } from './owners.ts'
import { blamed } from './poison-checks.ts'
import { addReport, type ShardOutcome } from './reports.ts'
import { sharing } from './segment-lists.ts'
import { sizeOf } from './shard-table.ts'
import { disowned, followClasses } from './shards.ts'
import type { RegistryTable } from './state.ts'
import type {
  BootEntry,
  CommandOf,
  CommandResult,
  JournalEnd,
  JournalEntry,
  RegistryState,
  Segment,
  ShardEntry,
  ShardReport,
} from './types.ts'

/** How many journals that ended with loss are remembered, so that longer copies of them are kept: the newest. */
const MAX_CUT_JOURNALS = 4096

/**
 * The length of a segment in a journal that a rescue has found open. Its recovery shortens the segment
 * [truncation-is-reported].
 */
export const UNKNOWN_END = Number.MAX_SAFE_INTEGER

const AFTER_RESCUE =
  '; possible loss: the registry was rescued, and only the lost disks may have had later records'

export type RecoveryScope = Pick<CommandOf<'recover'>, 'boot' | 'journals' | 'isPartial'>

/** The open journals that a partial recovery leaves as they are: all of each class of which it lacks one [class-recovers-alone]. */
export function journalsLeftBy(state: RegistryState, scope: RecoveryScope): readonly JournalEntry[] {
  const open = scope.isPartial ? openJournalsOf(state, scope.boot) : []
  const unended = open.filter(({ key }) => !scope.journals[key])
  return open.filter((journal) => unended.some((each) => sameClass(each.class, journal.class)))
}

/** The shards that the recovery takes from its boot. */
export function shardsRecoveredBy(state: RegistryState, scope: RecoveryScope): readonly ShardEntry[] {
  const left = journalsLeftBy(state, scope)
  return [...state.shards.values()].filter(
    (shard) => shard.owner === scope.boot && !left.some((journal) => mayHold(journal, shard)),
  )
}

export function settleRecovery(table: RegistryTable, command: CommandOf<'recover'>): CommandResult {
  const boot = table.boots.get(command.boot)
  if (!boot || !needsRecovery(boot)) return { ok: true }
  // An accepted loss also cuts ended journals, and needs one recovery for all.
  if (command.isPartial && boot.lossAccepted)
    return { ok: false, why: 'journals-changed', detail: 'a loss was accepted meanwhile' }
  const left = journalsLeftBy(table, command)
  const lost = new Set(shardsRecoveredBy(table, command).map(({ key }) => key))
  const due = journalsToEnd(table, boot).filter(({ key }) => !left.some((each) => each.key === key))
  if (due.length !== Object.keys(command.journals).length || due.some(({ key }) => !command.journals[key]))
    return { ok: false, why: 'journals-changed', detail: 'the boot opened or closed a journal meanwhile' }
  const wereOpen = new Set(due.flatMap(({ key, status }) => (status.kind === 'open' ? key : [])))
  for (const journal of due) endJournal(table, journal, command.journals[journal.key]!)
  const cut = boot.lossAccepted ? cutSegments(table) : new Map<ActorKey, readonly JournalEntry[]>()
  // End the boot first, because the head may have chosen this very boot as a new owner.
  const { lossAccepted, planned, finished, ...ended } = boot
  table.boots.set(
    command.boot,
    command.isPartial ? { ...boot, status: 'superseded' } : { ...ended, status: 'dead' },
  )
  const reports: ShardOutcome[] = []
  const shared = sharing()
  const journals = journalsOf(table, command.boot)
    .filter(({ key }) => wereOpen.has(key))
    .reverse()
  const mayLose = journals.filter(({ status }) => status.kind === 'sealed' && status.loss)
  const doubt = lossAccepted && boot.store === null ? AFTER_RESCUE : '' // [recovered-means-complete]
  const isCrash = !planned && !command.noCrash // [only-crashes-count]
  const counted = (shard: ShardEntry): ShardEntry =>
    isCrash ? crashed(shard, command.hostLives ? undefined : command.at) : shard
  for (const shard of table.shards.values()) {
    const isLost = lost.has(shard.key)
    if (!isLost && !cut.has(shard.key)) continue
    const loss = lossOf(shard, mayLose, cut.get(shard.key) ?? []) || doubt
    const marked = loss === '' ? shard : withLoss(shard, shared)
    if (loss !== '') table.shards.reset(shard.key)
    if (!isLost) table.shards.set(shard.key, marked)
    const next = isLost ? withoutOwner(table, counted(marked), journals, command.owners[shard.key]) : marked
    reports.push({
      shard: shard.key,
      count: sizeOf(shard),
      outcome: outcomeOf(next, loss, !isLost && mayHaveWritten(table, next)),
      detail: () => describe(next, loss),
    })
  }
  if (due.length > 0) erasable(table, command) // Its report may have been lost with it [deletion-is-reported].
  if (!command.isPartial) {
    table.issued.delete(command.boot)
    forgetOldBoots(table, command.boot)
  }
  followClasses(table)
  // Killed scripts would otherwise push the reports about servers out of the list.
  const peer = table.peers.get(peerOfBoot(command.boot))
  const onlyCalled = peer && !peer.canHost && !peer.canKeep && due.length + reports.length === 0
  // [planned-restart-is-no-loss]
  const isRestart = planned && finished && boot.status === 'superseded' && !lossAccepted && !command.isPartial
  // The dead boot stays `planned`, as after `left`, so the registry still says why it has no report [nothing-silent].
  if (
    isRestart &&
    isAlone(table, peerOfBoot(command.boot)) &&
    reports.every(({ outcome }) => outcome === 'recovered')
  )
    table.boots.set(command.boot, { ...ended, status: 'dead', planned })
  else if (!onlyCalled)
    addReport(table, { kind: 'lost', at: command.at, boot: command.boot, cause: command.cause }, reports)
  return { ok: true }
}

/** Whether the mesh has no other machine than that of `peer`. */
export const isAlone = ({ peers }: RegistryState, peer: PeerId): boolean =>
  peers.keys().every((each) => machineOf(each) === machineOf(peer))

/** Accepts the loss for a boot: its journals end with the records that their reachable replicas have. */
export function giveUp(boot: BootEntry): BootEntry {
  return { ...boot, status: boot.status === 'dead' ? 'dead' : 'superseded', lossAccepted: true }
}

/** True while a boot that is over still has something to recover. */
export const needsRecovery = (boot: BootEntry): boolean =>
  boot.status !== 'dead' || boot.lossAccepted === true

/**
 * The journals that a recovery of the boot names: the open ones, or all if the loss was accepted
 * [truncation-is-reported].
 */
export function journalsToEnd(state: RegistryState, boot: BootEntry): readonly JournalEntry[] {
  return boot.lossAccepted ? journalsOf(state, boot.boot) : openJournalsOf(state, boot.boot)
}

/** Oldest first. */
export const openJournalsOf = ({ journals }: RegistryState, boot: BootId | null): readonly JournalEntry[] =>
  journals.recent().filter((journal) => journal.boot === boot && journal.status.kind === 'open')

/** All unretired journals of a boot, oldest first. */
export function journalsOf(
  table: { journals: ReadonlyMap<string, JournalEntry> },
  boot: BootId,
): JournalEntry[] {
  return [...table.journals.values()]
    .filter((journal) => journal.boot === boot)
    .sort((a, b) => a.ordinal - b.ordinal)
}

function endJournal(table: RegistryTable, journal: JournalEntry, end: JournalEnd): void {
  if (journal.status.kind !== 'open' && end.length >= journal.status.length) return
  table.journals.set(journal.key, { ...journal, status: { kind: 'sealed', ...end } })
  if (!end.loss) return
  table.cutJournals.set(journal.key, end.length)
  for (const oldest of table.cutJournals.keys()) {
    if (table.cutJournals.size <= MAX_CUT_JOURNALS) break
    table.cutJournals.delete(oldest)
  }
}

/**
 * Shortens segments to the ends of their journals [truncation-is-reported]. Returns the journals from which each shard
 * lost records.
 */
function cutSegments(table: RegistryTable): ReadonlyMap<ActorKey, readonly JournalEntry[]> {
  const cut = new Map<ActorKey, JournalEntry[]>()
  for (const shard of table.shards.values()) {
    const lost: JournalEntry[] = []
    const segments = shard.segments.flatMap((segment) => {
      const journal = table.journals.get(segment.journal)
      if (!journal || journal.status.kind === 'open' || journal.status.length >= segment.length)
        return segment
      lost.push(journal)
      return journal.status.length === 0 ? [] : { ...segment, length: journal.status.length }
    })
    if (lost.length === 0) continue
    table.shards.set(shard.key, { ...shard, segments })
    cut.set(shard.key, lost)
  }
  return cut
}

/** After a loss, older records may be the newest again, so their timers are due again, and their work waits again. */
export const withLoss = (shard: ShardEntry, shared: (segment: Segment) => Segment): ShardEntry => ({
  ...shard,
  losses: (shard.losses ?? 0) + 1,
  segments: shard.segments.map(({ dueFrom: _, ...segment }) =>
    shared({ ...segment, ...(segment.survey && { survey: 'waiting' }) }),
  ),
})

/** `lostAt`: when its host was lost, together with the work that was running there. */
function crashed(shard: ShardEntry, lostAt: number | undefined): ShardEntry {
  const next = lostAt === undefined ? shard : blamed(shard, lostAt)
  return { ...next, restarts: shard.restarts + 1, crashes: (shard.crashes ?? 0) + 1 }
}

function withoutOwner(
  table: RegistryTable,
  shard: ShardEntry,
  journals: readonly JournalEntry[],
  owner: BootId | undefined,
): ShardEntry {
  return moveIn(table, leftBehind(table, shard, journals), owner)
}

/**
 * The shard after the end of its owner. `journals` were open until then, newest first; closed ones are segments
 * already.
 */
export function leftBehind(
  state: RegistryState,
  shard: ShardEntry,
  journals: readonly JournalEntry[],
): ShardEntry {
  const segments: Segment[] = []
  for (const journal of journals) {
    const { key, status, ordinal } = journal
    if (status.kind === 'open' || status.length === 0 || !mayHold(journal, shard)) continue
    segments.push({ journal: key, length: status.length, epoch: shard.epoch, ordinal })
  }
  const recoveries = (shard.recoveries ?? 0) + 1
  return disowned(state, { ...shard, recoveries }, [...segments, ...shard.segments])
}

/** Whether this journal of the shard's owner may have records that its recovery needs. */
export const mayHold = (journal: JournalEntry, shard: ShardEntry): boolean =>
  sameClass(journal.class, shard.options.class)

/** What the shard may have lost, in words; empty if nothing. */
function lossOf(shard: ShardEntry, own: readonly JournalEntry[], cut: readonly JournalEntry[]): string {
  const lost = new Set([...own.filter((journal) => mayHold(journal, shard)), ...cut])
  return [...lost]
    .flatMap(({ status }) => (status.kind === 'sealed' && status.loss ? [status] : []))
    .map(
      ({ length, loss }) =>
        `; possible loss: ${loss?.answered} of ${loss?.replicas} replicas of its journal were there, and what it held beyond record ${length} is gone`,
    )
    .join('')
}

function outcomeOf(shard: ShardEntry, loss: string, mayHaveMore: boolean): ShardReport['outcome'] {
  if (loss !== '') return shard.segments.length > 0 || mayHaveMore ? 'uncertain' : 'lost' // [recovered-means-complete]
  return shard.owner === null ? 'waiting' : 'recovered'
}

/** Whether the owner has an open journal, which may hold records but is no segment yet. */
const mayHaveWritten = (state: RegistryState, shard: ShardEntry): boolean =>
  openJournalsOf(state, shard.owner).some((journal) => mayHold(journal, shard))

function describe(shard: ShardEntry, loss: string): string {
  const { segments, owner } = shard
  const newest = segments[0]
  const state = newest
    ? `from journal ${newest.journal.slice(0, 8)} up to ${newest.length === UNKNOWN_END ? 'its end' : `record ${newest.length}`}`
    : 'empty, because it had no record yet'
  const from = loss && !newest ? `empty${loss}` : `${state}${loss}`
  if (owner !== null) return `${from}, on ${peerOfBoot(owner)}`
  return `for a peer that can host it; it will start ${from}`
}

/** Dead boots are remembered because late messages of theirs may still arrive. The newest few are enough. */
const MAX_DEAD_BOOTS = 256
export function forgetOldBoots(table: RegistryTable, latest: BootId): void {
  // `acceptLoss` can still name a boot whose journals are needed.
  const writers = new Set([...table.journals.values()].map(({ boot }) => boot))
  const dead = [...table.boots.values()].filter(
    ({ boot, status }) => status === 'dead' && boot !== latest && !writers.has(boot),
  )
  for (const { boot } of dead.slice(0, Math.max(0, dead.length - MAX_DEAD_BOOTS))) table.boots.delete(boot)
}
