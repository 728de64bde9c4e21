// The only way to change the registry: `applyCommand` applies one committed command to the table and returns the
// result. It is deterministic, so every peer that applies the same log has the same table. That includes peers of older
// releases: any change of what it computes, also a fix, has to ask `table.version` [write-by-mesh-version].
//
// - [seal-or-hand-over] An assignment ends only by `recover` (its boot's journals are sealed) or `handedOver` (its hand-over is
//   acknowledged). Otherwise the shard has two owners, and calls answered at one owner are missing at the other.
// - [new-owner-new-epoch] A shard gets an owner only if it has none; every end of an assignment raises its epoch.
// - [recover-names-all-journals] `recover` names exactly the boot's unretired journals, each sealed or closed. After
//   it, no record of that boot is accepted. A partial one does so for some classes [class-recovers-alone].
// - [retire-only-unneeded] A journal is retired only if no shard may need it as a segment.
// - [command-applies-once] A command's number is applied once per boot. Below the low-water mark it is refused, and so
//   is every command of a dead boot.
// - [registry-checks-placement] A boot offers the resources that all shards hosted there need together. This is checked
//   here, whatever the head planned, because here everything before is applied.
// - [one-copy-per-machine] An attached process never keeps copies, whatever it offers. Its machine would count twice.
// - [owner-can-read-state] A shard's owner has a version of its class that can read its state. The registry knows a
//   version before any record has it.

import { type BootId, isAttached, peerOfBoot, type StoreId } from '../ids.ts'
import { InvariantError } from '../invariant.ts'
import { arrive, expel, invite, nominate, redeem, roleIn, rotate, setRole, withdraw } from './access.ts'
import { sameClass } from './class.ts'
import { markCold, rekeep, stored, surveyed } from './cold-segments.ts'
import { raiseCopies } from './copies.ts'
import { leaving, left, remove, stopping } from './departures.ts'
import { ended } from './ended-senders.ts'
import { compacted, copied, erasable, erase, inspected, lend, purged } from './erasure.ts'
import { applyVersionStep, riseIfMarked } from './finalization.ts'
import { forget, noteWritten } from './forgotten.ts'
import { awaitsOlderClass, downgrade, passed, resumeDowngrades } from './migrations.ts'
import { noteOldWork } from './old-work.ts'
import { canMoveIn, moveIn, needsOwner } from './owners.ts'
import { refusalOf } from './permissions.ts'
import { companionsOf } from './placement-keys.ts'
import { tried, trying } from './poison-checks.ts'
import { giveUp, settleRecovery } from './recover.ts'
import { drained, recounted, rekey } from './rekeying.ts'
import { HOSTS, isAmong, withinRole } from './roles.ts'
import { sharing } from './segment-lists.ts'
import {
  busy,
  counted,
  disowned,
  followClasses,
  notice,
  occupy,
  steady,
  useShard,
  whyClassesConflict,
} from './shards.ts'
import { clockSetBack } from './stamps.ts'
import type { RegistryTable } from './state.ts'
import type {
  Command,
  CommandResult,
  IssuedCommand,
  JournalEntry,
  PeerEntry,
  RegistryState,
  RejectReason,
  Segment,
  ShardEntry,
} from './types.ts'

const done: CommandResult = { ok: true }
const reject = (why: RejectReason, detail: string): CommandResult => ({ ok: false, why, detail })

export function applyIssued(
  table: RegistryTable,
  { boot, n, lowWaterMark, stamp = 0, command }: IssuedCommand,
): CommandResult {
  table.stamp = Math.max(table.stamp, stamp)
  // A dead boot's deduplication state is gone, so this command may be a duplicate.
  if (table.boots.get(boot)?.status === 'dead')
    return reject('boot-dead', 'the mesh replaced this boot, and ignores its commands')
  const issued = table.issued.get(boot) ?? { lowWaterMark: 0, results: new Map() }
  const before = issued.results.get(n)
  if (before) return before
  if (n < issued.lowWaterMark) return reject('expired', `command ${n} was answered long ago`)
  const apply = (each: Command): CommandResult =>
    refusalOf(table, peerOfBoot(boot), each) ?? applyCommand(table, boot, each)
  const result = table.oldRules?.apply(table, command, apply) ?? apply(command)
  riseIfMarked(table)
  issued.lowWaterMark = Math.max(issued.lowWaterMark, lowWaterMark)
  for (const old of issued.results.keys()) if (old < issued.lowWaterMark) issued.results.delete(old)
  issued.results.set(n, result)
  if (table.boots.get(boot)?.status !== 'dead') table.issued.set(boot, issued)
  forgetStrangers(table)
  return result
}

/**
 * Commands of boots that left, or were never admitted, are remembered only for this many boots. Only the newest may
 * still repeat one.
 */
const MAX_STRANGERS = 256
function forgetStrangers({ issued, boots }: RegistryTable): void {
  if (issued.size <= boots.size + MAX_STRANGERS) return
  for (const boot of issued.keys()) {
    if (issued.size <= boots.size + MAX_STRANGERS) return
    if (!boots.has(boot)) issued.delete(boot)
  }
}

function applyCommand(table: RegistryTable, issuer: BootId, command: Command): CommandResult {
  switch (command.kind) {
    case 'noop':
      applyVersionStep(table, issuer, command)
      return done // [noop-always-succeeds]
    case 'audit':
      return done
    case 'admit':
      return admit(table, command)
    case 'leaving':
      return leaving(table, command)
    case 'stopping':
      return stopping(table, command.boot, command.finished)
    case 'left':
      return left(table, command)
    case 'remove':
      return remove(table, command)
    case 'invite':
      return invite(table, peerOfBoot(issuer), command)
    case 'redeem':
      return redeem(table, command)
    case 'withdraw':
      return withdraw(table, command)
    case 'rotate':
      return rotate(table, command.key)
    case 'expel':
      return expel(table, peerOfBoot(issuer), command)
    case 'role':
      return setRole(table, peerOfBoot(issuer), command)
    case 'nominate':
      return nominate(table, peerOfBoot(issuer), command)
    case 'open':
      return open(table, command)
    case 'close':
      return close(table, issuer, command)
    case 'retire':
      return retire(table, command)
    case 'trim':
      return trim(table, command)
    case 'markCold':
      return markCold(table, command)
    case 'rekeep':
      return rekeep(table, command)
    case 'stored':
      return stored(table, command)
    case 'surveyed':
      return surveyed(table, command)
    case 'counted':
      return counted(table, command)
    case 'shard':
      return useShard(table, command)
    case 'occupy':
      return occupy(table, issuer, command)
    case 'ended':
      return ended(table, command)
    case 'recover':
      return settleRecovery(table, command)
    case 'acceptLoss':
      return acceptLoss(table, command)
    case 'assign':
      return assign(table, command)
    case 'move':
      return move(table, command)
    case 'handedOver':
      return handedOver(table, command)
    case 'migrating':
      return migrating(table, command)
    case 'passed':
      return passed(table, command)
    case 'downgrade':
      return downgrade(table, command)
    case 'rekey':
      return rekey(table, command)
    case 'drained':
      return drained(table, command)
    case 'recounted':
      return recounted(table, command)
    case 'busy':
      return busy(table, command)
    case 'steady':
      return steady(table, command)
    case 'notice':
      return notice(table, command)
    case 'trying':
      return trying(table, command)
    case 'tried':
      return tried(table, command)
    case 'erasable':
      return erasable(table, command)
    case 'inspected':
      return inspected(table, command)
    case 'lend':
      return lend(table, command)
    case 'copied':
      return copied(table, issuer, command)
    case 'erase':
      return erase(table, command)
    case 'compacted':
      return compacted(table, command)
    case 'purged':
      return purged(table, peerOfBoot(issuer), command)
    case 'clockSetBack':
      return clockSetBack(table, command)
    case 'succeed':
      table.succeeds = command.timeline
      return done
    case 'resume':
      delete table.isPaused
      return done
    case 'superseded':
      if (command.isSuperseded) table.isSuperseded = true
      else delete table.isSuperseded
      return done
    default:
      throw new InvariantError('a log has only commands of its mesh version [write-by-mesh-version]')
  }
}

function admit(
  table: RegistryTable,
  { entry: offered, previous, stopped, upgradedFrom }: Command & { kind: 'admit' },
): CommandResult {
  const role = roleIn(table, offered.peer)
  if (role === undefined) return reject('not-allowed', 'that peer is not a member')
  const entry = withinRole({ ...offered, canKeep: offered.canKeep && !isAttached(offered.peer) }, role) // [one-copy-per-machine]
  const known = table.peers.get(entry.peer)
  const foreign = reject(
    'store-foreign',
    'this data directory is a copy of, or older than, the one this mesh knows',
  )
  if (isElsewhere(table, entry)) return foreign
  const conflict = entry.canHost ? whyClassesConflict(table, entry) : undefined
  if (conflict !== undefined) return reject('class-conflict', conflict)
  const own = table.boots.get(entry.boot)
  if (own && own.status !== 'live') return reject('boot-dead', 'the mesh replaced this boot: start a new one')
  const newest = newestOn(table, entry.store, known)
  const isNewest = newest === undefined || newest === entry.boot || previous.includes(newest)
  if (!isNewest && !known?.outdated) return foreign
  if (known && known.boot !== entry.boot) {
    const old = table.boots.get(known.boot)
    if (old?.status === 'live') table.boots.set(known.boot, { ...old, status: 'superseded' })
  }
  if (stopped !== undefined) stopping(table, stopped)
  if (upgradedFrom && isAmong(role, HOSTS)) noteOldWork(table, upgradedFrom) // [old-work-noted-first]
  arrive(table, entry, role)
  const leavingStill = known?.boot === entry.boot && known.leaving
  table.peers.set(entry.peer, { ...entry, leaving: leavingStill, ...(known?.removed && { removed: true }) })
  table.boots.set(entry.boot, { ...own, boot: entry.boot, store: entry.store, status: 'live' })
  resumeDowngrades(table, entry)
  followClasses(table)
  raiseCopies(table) // A replica may have got its role back before any term began without it.
  return done
}

/** Another peer has exactly this store, or had it when it became a replica. */
const isElsewhere = (table: RegistryTable, { peer, store }: Pick<PeerEntry, 'peer' | 'store'>): boolean =>
  [...table.peers.values(), ...table.journals.representatives().flatMap(({ replicas }) => replicas)].some(
    (other) => other.store === store && other.peer !== peer,
  )

/** The boot that was last admitted with that store, even if its peer has had another store since. */
function newestOn(table: RegistryTable, store: StoreId, known: PeerEntry | undefined): BootId | undefined {
  if (known?.store === store) return known.boot
  return [...table.boots.values()].findLast((boot) => boot.store === store)?.boot
}

function acceptLoss(
  table: RegistryTable,
  { boot: key, refusal }: Command & { kind: 'acceptLoss' },
): CommandResult {
  const boot = table.boots.get(key)
  if (!boot) return reject('unknown-boot', `there is no boot ${key} in the registry`)
  if (boot.lossAccepted) return done
  if (refusal !== null) return reject('recoverable', refusal)
  table.boots.set(key, giveUp(boot))
  return done
}

function open(table: RegistryTable, command: Command & { kind: 'open' }): CommandResult {
  const boot = table.boots.get(command.boot)
  if (boot?.status !== 'live') return reject('boot-dead', 'this boot may not open journals any more')
  if (command.replicas.length === 0)
    return reject('no-replicas', 'no connected peer can keep replicas of such shards')
  if (table.journals.has(command.journal)) return done
  const { journal: key, boot: owner, class: journalClass, replicas } = command
  table.journals.set(key, {
    key,
    boot: owner,
    class: journalClass,
    replicas,
    ordinal: table.nextOrdinal++,
    status: { kind: 'open' },
  })
  return done
}

function close(
  table: RegistryTable,
  issuer: BootId,
  { journal: key, length }: Command & { kind: 'close' },
): CommandResult {
  const journal = table.journals.get(key)
  if (!journal) return reject('unknown-journal', 'not in the registry')
  if (journal.boot !== issuer) return reject('not-owner', 'only its writer closes a journal')
  if (journal.status.kind !== 'open') return done
  table.journals.set(key, { ...journal, status: { kind: 'closed', length } })
  const shared = sharing()
  for (const shard of table.shards.values())
    if (shard.owner === journal.boot && length > 0 && sameClass(shard.options.class, journal.class))
      table.shards.set(shard.key, {
        ...shard,
        segments: [shared(segmentIn(journal, length, shard.epoch)), ...shard.segments],
      })
  return done
}

function segmentIn(journal: JournalEntry, length: number, epoch: number): Segment {
  return { journal: journal.key, length, epoch, ordinal: journal.ordinal }
}

function retire(table: RegistryTable, { journals }: Command & { kind: 'retire' }): CommandResult {
  for (const key of journals) {
    const journal = table.journals.get(key)
    if (journal && isNeeded(table, journal))
      return reject('journal-in-use', `journal ${key} may still hold state`)
  }
  for (const key of journals) table.journals.delete(key)
  return done
}

/** Whether a recovery may read the journal: it is open, or a shard names it as a segment [retire-only-unneeded]. */
export const isNeeded = ({ shards }: RegistryState, { key, status }: JournalEntry): boolean =>
  status.kind === 'open' || shards.isListed(key)

function trim(
  table: RegistryTable,
  { journal, boot, shards, forgotten = [] }: Command & { kind: 'trim' },
): CommandResult {
  forget(table, forgotten)
  for (const { shard: key, epoch, upTo } of shards) {
    const shard = table.shards.get(key)
    if (!shard || (shard.owner ?? boot) !== boot || shard.epoch !== epoch) continue
    // The shard's pending hand-over may name a journal length from before the compacted records.
    if (shard.status.kind !== 'running') continue
    const segments = shard.segments.filter((segment) => segment.journal !== journal || segment.epoch > upTo)
    table.shards.set(key, { ...shard, segments })
  }
  return done
}

function migrating(
  table: RegistryTable,
  { boot, version, shards }: Command & { kind: 'migrating' },
): CommandResult {
  for (const { shard: key, epoch } of shards) {
    const shard = table.shards.servedBy(boot, key, epoch)
    if (!shard || version <= (shard.version ?? 0)) continue
    if (awaitsOlderClass(table, shard, version)) continue // [downgrade-is-final]
    table.shards.set(shard.key, { ...shard, version })
  }
  return done
}

function assign(table: RegistryTable, { shards }: Command & { kind: 'assign' }): CommandResult {
  for (const { shard: key, epoch, owner } of shards) {
    const shard = table.shards.get(key)
    if (shard?.epoch !== epoch || !needsOwner(shard)) continue
    moveIn(table, shard, owner)
  }
  return done
}

function move(table: RegistryTable, { shard: key, epoch, to }: Command & { kind: 'move' }): CommandResult {
  const shard = table.shards.get(key)
  if (!shard) return reject('unknown-actor', `${key} does not exist`)
  if (shard.epoch !== epoch || shard.owner === null)
    return reject('stale-epoch', `${key} has moved meanwhile`)
  if (shard.status.kind !== 'running') return done
  const target = to && table.peers.get(to)?.boot
  const comesAlong = (other: ShardEntry | undefined): other is ShardEntry =>
    other?.owner === shard.owner &&
    other.status.kind === 'running' &&
    (target === undefined || canMoveIn(table, target, other))
  const companions = companionsOf(table.shards, key).map((each) => table.shards.get(each)) // [group-moves-together]
  for (const each of [shard, ...companions.filter(comesAlong)])
    table.shards.set(each.key, { ...each, status: { kind: 'moving', ...(to ? { to } : {}) } })
  return done
}

function handedOver(table: RegistryTable, command: Command & { kind: 'handedOver' }): CommandResult {
  const journal = table.journals.get(command.journal)
  if (!journal || journal.boot !== command.boot)
    return reject('unknown-journal', 'the hand-over is in no journal of this boot')
  noteWritten(table, journal, command.length)
  const shared = sharing()
  for (const { shard: key, epoch, owner, version } of command.shards) {
    const shard = table.shards.get(key)
    if (shard?.owner !== command.boot || shard.epoch !== epoch || shard.status.kind !== 'moving') continue
    const older = shard.segments.filter(
      (segment) => segment.ordinal !== journal.ordinal || segment.epoch !== epoch,
    )
    const next: ShardEntry = {
      ...disowned(table, shard, [shared(segmentIn(journal, command.length, epoch)), ...older]),
      ...(version !== undefined && { version }),
    }
    table.shards.set(key, next) // Its resources are free first, because it may stay on this boot.
    moveIn(table, next, owner)
  }
  return done
}
