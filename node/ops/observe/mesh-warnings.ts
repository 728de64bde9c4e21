// What is wrong with the mesh, as this peer sees it: lost majorities, and actors that wait.

import { isHashed, peerOfBoot, typeOfActor } from '../../../mesh/ids.ts'
import { describeDamage } from '../../../mesh/logs/damage.ts'
import { processesOf } from '../../../mesh/membership/attached.ts'
import { isLive } from '../../../mesh/membership/facts.ts'
import { knownNames, withNames } from '../../../mesh/peer-names.ts'
import { isQuarantined } from '../../../mesh/registry/poison-checks.ts'
import { actorsIn } from '../../../mesh/registry/reports.ts'
import { livingIn } from '../../../mesh/registry/shard-table.ts'
import { hostsOf } from '../../../mesh/registry/shards.ts'
import { commandLine } from '../../api/command-line.ts'
import type { MeshDriver } from '../../driver/driver.ts'
import { live, missingRegistryReplicas } from '../../driver/presence.ts'
import { quarantineReason } from '../../kernel/activation/poison/poison-checks.ts'
import { DEAD_LETTERS } from '../../kernel/task-queue/failed-work.ts'
import { isReserved, REMOVED_CONSUMERS_TYPE } from '../../kernel/type/reserved.ts'
import { count, PAUSED } from './explain.ts'
import { pendingKeys } from './key-warnings.ts'
import { roughly, type Warning } from './lasting-warnings.ts'
import { migrationWarnings } from './migration-warnings.ts'
import { oldDataWarnings } from './old-data-warnings.ts'
import { isUnfit, type PlacedActor, partsOf } from './placed-actor.ts'
import { risksOf } from './risks.ts'
import { visitorWarnings } from './visitors.ts'

/** The first peer that returns has to reach the others. After this long it shows which ones are missing. */
const REACHING_MS = 5000
/** A missing peer is often just being started. */
const ALONE_MS = 10_000

const PAUSE: Warning = {
  key: 'paused',
  code: 'PAUSED',
  text: `the mesh ${PAUSED}. If it is meant to do that work, run "mesh resume" or node.admin.resume()`,
  over: 'the mesh is resumed',
  afterMs: 0,
}

/** What is wrong with the mesh, as this peer sees it. */
export function meshWarnings(driver: MeshDriver, uptimeMs: number): readonly Warning[] {
  const nameOf = knownNames(driver)
  const { registry, pointer } = driver
  const warnings: Warning[] = [...driver.diverged()].map(([peer, text]) => ({
    key: `diverged ${peer}`,
    code: 'REFUSED',
    text,
    over: `${nameOf(peer)} is no longer refused, or is gone`,
  }))
  const missing = missingRegistryReplicas(driver)
  const isHere = new Set(live(driver).map(({ peer }) => peer))
  // The only replica does not miss itself between its leave and its end, as when a dev server loads a saved file.
  const isOwnLeave = !isHere.has(driver.self) && missing.every(({ peer }) => peer === driver.self)
  if (pointer && missing.length > 0 && !isOwnLeave && uptimeMs >= REACHING_MS) {
    const names = missing.map(({ peer }) => {
      const name = nameOf(peer)
      return isHere.has(peer) ? `the data directory that ${name} had before` : name
    })
    warnings.push({
      key: 'registry',
      code: 'NO_MAJORITY',
      text: `only ${pointer.replicas.length - missing.length} of the registry's ${pointer.replicas.length} replicas are available. Without a quorum, no actor can be created or recovered. Start ${names.join(', ')} again. If too many of their disks are gone for good, "mesh rescue" on one peer says what can be saved`,
      over: 'the registry has a quorum again',
    })
  }
  for (const [boot, { waitingFor, lacksReplicas }] of driver.recoveries()) {
    // Accepting a loss is a command of the registry, so it needs the registry's own majority.
    const canGiveUp = lacksReplicas && missing.length === 0
    const help = canGiveUp
      ? `. If their disks are gone for good, "${commandLine('mesh rescue', [withNames(boot, nameOf)])}" says what can be saved`
      : ''
    const actors = `actors of ${nameOf(peerOfBoot(boot))}`
    if (waitingFor)
      warnings.push({
        key: `recovery ${boot}`,
        code: 'ACTORS_WAIT',
        text: `${actors} wait: ${waitingFor}${help}`,
        over: `${actors} are no longer waiting`,
      })
  }
  const letters = registry?.shards.get(DEAD_LETTERS)?.notices?.[0]?.text
  if (letters !== undefined)
    warnings.push({
      key: 'dead letters',
      code: 'DEAD_LETTERS',
      text: letters,
      over: 'no dead letters are left',
    })
  return [
    ...(registry?.isPaused ? [PAUSE] : []),
    ...warnings,
    ...busyPeers(driver),
    ...wrongClocks(driver),
    ...shortDisks(driver),
    ...damagedCopies(driver),
    ...waitingActors(driver),
    ...migrationWarnings(registry),
    ...pendingKeys(registry),
    ...emptiedTypes(driver),
    ...oldDataWarnings(registry),
    ...unintendedRisks(driver),
    ...visitorWarnings(driver),
  ].map((warning) => ({
    ...warning,
    text: withNames(warning.text, nameOf),
  }))
}

const busyPeers = (driver: MeshDriver): readonly Warning[] =>
  driver
    .members()
    .flatMap((machine) => {
      if (machine.liveness === 'busy') return machine.peer
      // A process without a boot is only attaching.
      const peers = isLive(machine.liveness) ? processesOf(machine) : []
      return peers.flatMap(({ peer, boot, standing }) => (boot && standing === 'silent' ? peer : []))
    })
    .map((peer) => ({ peer, name: knownNames(driver)(peer) }))
    .map(({ peer, name }) => ({
      key: `busy ${peer}`,
      code: 'PEER_BUSY',
      text: `${name} is busy or frozen: its process is alive, but does not respond. Calls to its actors wait, and the actors move after ${roughly(driver.settings.busyTimeoutMs)} of silence. Once it responds again, its own log names the cause. If the cause is a method, its class needs the option isolation: 'worker'`,
      over: `${name} is no longer busy`,
      afterMs: 0,
    }))

const wrongClocks = (driver: MeshDriver): readonly Warning[] =>
  live(driver).flatMap(({ peer, description: { name, clockAheadMs } }) =>
    clockAheadMs === undefined
      ? []
      : {
          key: `clock ${peer}`,
          code: 'WRONG_CLOCK',
          text: `the clock of ${name} is ${roughly(Math.abs(clockAheadMs))} ${clockAheadMs > 0 ? 'ahead of' : 'behind'} the mesh's time, so it gets no actors that another peer can run. Check "date -u" on all machines, and turn on NTP where it is wrong`,
          over: `the clock of ${name} is back in sync, or that peer is gone`,
        },
  )

const shortDisks = (driver: MeshDriver): readonly Warning[] =>
  live(driver).flatMap(({ peer, description: { name, disk, canHost, canKeep } }): Warning | [] => {
    if (disk === undefined || !(canHost || canKeep)) return []
    if (disk.level === 'low')
      return {
        key: `disk ${peer}`,
        code: 'DISK_FILLS',
        text: `the disk of ${name} is nearly full. When only its reserve is left, new data is refused. Delete actors, free space or enlarge the disk`,
        over: `the disk of ${name} is no longer nearly full: it has enough space, or is now full, or that peer is gone`,
      }
    const remedy =
      disk.level === 'full'
        ? 'Delete actors, free space or enlarge the disk'
        : 'Its reserve is nearly used up, so compaction waits, too. Free space or enlarge the disk'
    return {
      key: `full disk ${peer}`,
      code: 'DISK_FULL',
      text: `the disk of ${name} is full. New data is refused, and sends, alarms and workflows wait. ${remedy}: the mesh then resumes on its own`,
      over: `the disk of ${name} has free space again, or that peer is gone`,
      afterMs: 0,
    }
  })

const damagedCopies = (driver: MeshDriver): readonly Warning[] =>
  driver.damagedCopies().map((copy) => {
    const writer = withNames(copy.writer, knownNames(driver))
    const command = commandLine('mesh rescue', copy.class === 'registry' ? [] : [writer])
    const when =
      copy.holders.length > 0 ? 'If their disks are gone for good' : 'If actors wait because of that'
    // A loss cannot be accepted for the journal of a running boot.
    const restart = copy.writer === driver.boot ? 'restart this peer. Then ' : ''
    return {
      key: 'damaged copies',
      code: 'COPY_DAMAGED',
      text: `${describeDamage(copy)}. ${when}, ${restart}"${command}" says what can be saved, and "mesh restore" goes back to a backup`,
      over: 'all replicas on this disk are healthy again. If more get damaged, replace the disk',
    }
  })

/** Only a person may drop their shards: they have answers and kept names, and a count can lack the newest actors. */
function emptiedTypes({ registry }: MeshDriver): readonly Warning[] {
  if (registry === undefined) return []
  const ownerless = registry.shards
    .unusual()
    .filter(({ owner, segments }) => owner === null && segments.length > 0)
  return [...Map.groupBy(ownerless, ({ key }) => typeOfActor(key))]
    .filter(
      ([type, shards]) => !isReserved(type) && livingIn(shards) === 0 && hostsOf(registry, type).length === 0,
    )
    .map(([type]) => ({
      key: `emptied ${type}`,
      code: 'TYPE_WITHOUT_CLASS',
      text: `no host has the class ${type}. It has no known actors, but its shards hold up counts and keep their disk space. Start a host with the class, or discard them with "${commandLine('mesh actors delete --all', [type])}" or node.admin.actors.deleteAll`,
      over: `the shards of ${type} no longer block anything`,
    }))
}

const unintendedRisks = (driver: MeshDriver): readonly Warning[] =>
  risksOf(driver)
    .filter(({ intended }) => !intended)
    .map(({ text }) => ({
      key: 'risks',
      code: 'AT_RISK',
      text,
      over: 'all replicas are healthy',
      afterMs: ALONE_MS,
    }))

/** `mesh status` names this many waiting actors; `mesh actors` lists all. */
const WAITING_LISTED = 3

function waitingActors(driver: MeshDriver): readonly Warning[] {
  const waiting = (driver.registry?.shards.unusual() ?? [])
    .flatMap(partsOf)
    .map((part) => ({ ...part, why: whyItWaits(part.actor, driver) }))
    .filter(({ why, count }) => why !== '' && count > 0)
  // The shards of a type usually wait for the same reason, and share one sentence.
  const alike = Map.groupBy(waiting, ({ actor: { key }, why }) =>
    isHashed(key) ? `${typeOfActor(key)} ${why}` : key,
  )
  const lines = Array.from(alike.values(), (parts) => {
    const { actor, why } = parts[0]!
    const size = actorsIn(parts)
    const type = typeOfActor(actor.key)
    const who = isHashed(actor.key)
      ? count(size, `${type} actor waits`, `${type} actors wait`)
      : `${actor.key} waits`
    const text = actor.owner === null ? `${who} for an owner: ${why}` : why
    return { count: size, text, actors: isHashed(actor.key) ? [] : [actor.key] }
  })
  const listed = lines.slice(0, WAITING_LISTED).map(({ text, actors }) => ({ text, actors }))
  const more = actorsIn(lines.slice(WAITING_LISTED))
  if (more > 0) listed.push({ text: `${more} more actors wait. "mesh actors" lists them`, actors: [] })
  const warning = { key: 'waiting', code: 'ACTORS_WAIT', over: 'no actors are waiting' } as const
  return listed.map((line) => ({ ...warning, ...line }))
}

/** Empty if the actor does not wait, is about to get an owner, or is in the warning about unfit states or consumers. */
function whyItWaits(actor: PlacedActor, driver: MeshDriver): string {
  const { key, shard, owner, poisonChecks, notice } = actor
  if (notice?.status === 'stopped' || isUnfit(actor) || typeOfActor(key) === REMOVED_CONSUMERS_TYPE) return ''
  if (owner === null) return driver.whyNoOwner(shard)
  if (notice?.status === 'halted') return `${key} waits: ${notice.text}`
  const quarantined = poisonChecks.find(isQuarantined)
  if (quarantined !== undefined) return quarantineReason(actor, quarantined)
  if (notice?.status === 'held') return `${key} has work that waits: ${notice.text}`
  return notice ? `${key} does not start: ${notice.text}` : ''
}
