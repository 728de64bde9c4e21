// The answers of `status()` and `members()`, and the status of an actor: the registry and the view in the app's terms.

import { generationOf, withinGeneration } from '../../../mesh/generation.ts'
import { mayLead } from '../../../mesh/head/election.ts'
import {
  type ActorKey,
  attachedPeer,
  type BootId,
  isAttached,
  isHashed,
  machineOf,
  nameOfActor,
  numberOfShard,
  type PeerId,
  peerId,
  peerOfBoot,
  typeOfActor,
} from '../../../mesh/ids.ts'
import type { Replica } from '../../../mesh/log-types.ts'
import { isLost } from '../../../mesh/membership/facts.ts'
import type { Member } from '../../../mesh/membership/types.ts'
import { knownNames, withNames } from '../../../mesh/peer-names.ts'
import { isExpelled, memberOf } from '../../../mesh/registry/access.ts'
import { sameClass } from '../../../mesh/registry/class.ts'
import { wholeReplicas } from '../../../mesh/registry/cold-segments.ts'
import { migrationsIn } from '../../../mesh/registry/migrations.ts'
import { isQuarantined } from '../../../mesh/registry/poison-checks.ts'
import { livingIn } from '../../../mesh/registry/shard-table.ts'
import type { PeerEntry } from '../../../mesh/registry/types.ts'
import { amountOf, type Resources } from '../../../mesh/resources.ts'
import type { MemberStatus, MissingLink, NodeStatus, ProcessStatus, ResourceStatus } from '../../api/admin.ts'
import type { ActorStatus, CopyStatus, GroupStatus, PeerRef } from '../../api/status.ts'
import type { MeshDriver } from '../../driver/driver.ts'
import { live, missingRegistryReplicas } from '../../driver/presence.ts'
import { quarantineReason } from '../../kernel/activation/poison/poison-checks.ts'
import { countLetters } from '../../kernel/admin/dead-letters.ts'
import { isCounted, isReserved, REMOVED_CONSUMERS_TYPE } from '../../kernel/type/reserved.ts'
import type { LibP2pNetwork } from '../../net/transport/index.ts'
import { memoryInUse } from '../../ports/real-world.ts'
import type { Runtime } from '../../runtime.ts'
import { indexNotices } from './index-notices.ts'
import { missingLinks } from './missing-links.ts'
import { isUnfit, type PlacedActor, partsOf, placedActor, stateOf } from './placed-actor.ts'
import { livePeers, type PeerOnMachine, peersByProcess, peersOn } from './processes.ts'
import { relayedLinks } from './relayed-links.ts'
import { rollOutOf } from './releases.ts'
import { risksOf, unsoundCopiesOf } from './risks.ts'
import { upgradeStatus } from './upgrade-status.ts'
import type { Warnings } from './warnings.ts'

export interface StatusParts {
  readonly name: string
  /** On the driver's clock. */
  readonly startedAt: number
  readonly driver: MeshDriver
  readonly network: Pick<LibP2pNetwork, 'missing' | 'connected'>
  readonly runtime: Runtime
  readonly warnings: Pick<Warnings, 'full'>
  /** Only a holder knows them: itself, and then the others in the order of succession. */
  readonly processes?: (() => readonly LocalProcess[]) | undefined
  readonly isDevServer?: boolean
}

export interface LocalProcess {
  readonly pid: number
  readonly nonce: string
  readonly release?: string
}

export function peerRef(driver: MeshDriver, peer: PeerId): PeerRef {
  const name =
    driver.members().find((member) => member.peer === peer)?.description.name ??
    driver.registry?.peers.get(peer)?.name
  return { peerId: peer, name: name ?? (isAttached(peer) ? knownNames(driver)(peer) : peer.slice(-8)) }
}

/** A dev server that has joined other peers, or has lost some, is judged like any peer. */
export const isDevelopment = ({ isDevServer, driver }: StatusParts): boolean =>
  isDevServer === true &&
  live(driver).every(({ peer }) => peer === driver.self) &&
  risksOf(driver).every(({ intended }) => intended)

export function nodeStatus(parts: StatusParts, copying: readonly CopyStatus[]): NodeStatus {
  const { name, startedAt, driver, runtime, warnings } = parts
  const { registry, pointer } = driver
  const head = driver.head()
  const { rss, heapUsed } = memoryInUse()
  const shards = [...(registry?.shards.values() ?? [])].filter(isCounted)
  const rollOut = rollOutOf(releasesOf(driver))
  const upgrade = upgradeStatus(parts)
  const isHere = (boot: BootId): boolean => machineOf(peerOfBoot(boot)) === machineOf(driver.self)
  const isCurrent = (boot: BootId): boolean => registry?.boots.get(boot)?.status === 'live'
  const archive = runtime.past.archiver.shown
  const migrations = (registry ? migrationsIn(registry) : []).filter(
    ({ phase, isDowngrade }) => phase !== 'done' || isDowngrade,
  )
  return {
    peerId: driver.self,
    name,
    boot: driver.boot,
    ...localProcesses(parts),
    meshId: pointer?.meshId ?? '',
    head: head ? peerRef(driver, head) : null,
    isHead: driver.isHead,
    generation: generationOf(pointer?.term ?? 0),
    term: pointer ? withinGeneration(pointer.term) : -1,
    members: live(driver).length,
    actorsHere: livingIn(shards.filter(({ owner }) => owner !== null && isHere(owner) && isCurrent(owner))),
    actorsTotal: livingIn(shards),
    countsComplete: areCountsComplete(driver),
    resources: resourcesOf(driver, driver.boot, registry?.peers.get(driver.self)?.resources),
    registryReplicas: pointer?.replicas.length ?? 0,
    registrySafe: isRegistrySafe(driver),
    admitted: driver.admitted,
    missingLinks: missingLinksOf(parts),
    relayedLinks: relayedLinks(driver.members()),
    unsoundCopies: unsoundCopiesOf(driver),
    ...(copying.length > 0 && { copying }),
    risks: risksOf(driver),
    ...(isDevelopment(parts) && { development: true }),
    deadLetters: countLetters(driver),
    paused: registry?.isPaused === true,
    ...(archive && { archive }),
    ...(rollOut !== undefined && { rollOut }),
    ...(upgrade && { upgrade }),
    ...(migrations.length > 0 && { migrations }),
    ...indexNotices(runtime.queries.replicas.statuses, { peerId: driver.self, name }),
    ...(driver.retained.status && { retained: driver.retained.status }),
    ...warnings.full,
    uptimeMs: Math.round(driver.now - startedAt),
    memory: { rss, heapUsed },
    messages: driver.messages,
  }
}

/**
 * The head's plan knows only the peers that it has admitted, but `members` counts a joining peer from its first link on.
 * Without that peer here, a mesh of three would pass for safe while its founder has the only replica.
 */
export function isRegistrySafe(driver: MeshDriver): boolean {
  const isJoining = ({ peer, description }: Member): boolean =>
    description.canKeep && driver.roleOf(peer) !== 'call' && !driver.registry?.peers.has(peer)
  return driver.registrySafe && !live(driver).some(isJoining)
}

/** The processes that count for a roll-out, in the order of their admission. An attached script is not rolled out. */
function releasesOf(driver: MeshDriver): readonly PeerOnMachine[] {
  const admitted = new Map([...(driver.registry?.boots.keys() ?? [])].map((boot, n) => [boot, n]))
  const placeOf = ({ boot }: PeerOnMachine): number => (boot && admitted.get(boot)) ?? admitted.size
  return live(driver)
    .flatMap((machine) => peersByProcess(driver, machine).map((peers) => peers.at(-1)!))
    .filter(({ peer, canHost }) => canHost || !isAttached(peer))
    .sort((a, b) => placeOf(a) - placeOf(b))
}

type ActorsAt = (boot: BootId | undefined) => number

function actorsByBoot({ registry }: MeshDriver): ActorsAt {
  const hosted = Map.groupBy(registry?.shards.values().filter(isCounted) ?? [], ({ owner }) => owner)
  return (boot) => livingIn((boot && hosted.get(boot)) ?? [])
}

function processStatuses(driver: MeshDriver, machine: Member, actorsAt: ActorsAt): readonly ProcessStatus[] {
  return peersByProcess(driver, machine).map((peers) => {
    const { peer, release, isSilent } = peers[0]!
    return {
      peerId: peer,
      name: peerRef(driver, peers.at(-1)!.peer).name,
      ...(release !== undefined && { release }),
      actors: peers.reduce((sum, { boot }) => sum + actorsAt(boot), 0),
      host: peers.some(({ canHost }) => canHost),
      ...(isSilent && { silent: true }),
    }
  })
}

function localProcesses({ driver, processes }: StatusParts): Pick<NodeStatus, 'processes'> {
  const local = processes?.() ?? []
  const machine = driver.members().find(({ peer }) => peer === driver.self)
  if (local.length < 2 || machine === undefined) return {}
  const listed = processStatuses(driver, machine, actorsByBoot(driver))
  return {
    processes: local.map(({ nonce, ...process }, n) => {
      const peer = n === 0 ? driver.self : attachedPeer(driver.self, nonce)
      const starting = { ...peerRef(driver, peer), actors: 0, host: false }
      return { ...(listed.find(({ peerId }) => peerId === peer) ?? starting), ...process }
    }),
  }
}

/** The last creations at a lost host are counted when the next owner reads its journal. */
function areCountsComplete({ admitted, hearsHead, registry }: MeshDriver): boolean {
  if (!admitted || !hearsHead || registry === undefined) return false
  const sealed = registry.journals.recent().filter(({ status }) => status.kind === 'sealed')
  const unread = new Set(registry.shards.typesIn(sealed.map(({ key }) => key)))
  return registry.shards
    .values()
    .every(
      ({ key, owner }) =>
        !isHashed(key) ||
        ((owner === null || registry.boots.get(owner)?.status === 'live') && !unread.has(typeOfActor(key))),
    )
}

export const missingLinksOf = ({
  driver,
  network,
}: Pick<StatusParts, 'driver' | 'network'>): readonly MissingLink[] =>
  missingLinks({
    self: machineOf(driver.self),
    members: driver.members(),
    dials: network.missing(),
    refOf: (peer) => peerRef(driver, peer),
  }).filter(({ to, lost }) => !lost || !onlyCalls(driver, to))

/** Such a peer may be a script that has ended, and nobody misses it. */
function onlyCalls({ registry }: MeshDriver, ref: PeerRef): boolean {
  const entry = registry?.peers.get(peerId(ref.peerId))
  return entry !== undefined && !mayLead(entry.peer, entry)
}

export function memberStatuses(driver: MeshDriver): MemberStatus[] {
  const head = driver.head()
  const { now } = driver
  const self = machineOf(driver.self)
  const relayTo = (peer: PeerId): Pick<MemberStatus, 'relay'> => {
    const relay = driver.reach().relayBetween(self, peer)
    return relay ? { relay: peerRef(driver, relay) } : {}
  }
  const actorsAt = actorsByBoot(driver)
  const { registry } = driver
  const nameOf = knownNames(driver)
  const rightsOf = (peer: PeerId): Pick<MemberStatus, 'role' | 'invitedBy'> => {
    const [role, by] = [driver.roleOf(peer), registry && memberOf(registry, peer)?.invitedBy]
    return { ...(role && { role }), ...(by && { invitedBy: { peerId: by, name: nameOf(by) } }) }
  }
  const seen = driver.members().map((machine): MemberStatus => {
    const { peer, boot, liveness, since, description } = machine
    const entry = registry?.peers.get(peer)
    const processes = processStatuses(driver, machine, actorsAt)
    const types = peersOn(driver, machine).flatMap((each) =>
      each.canHost || each.peer === peer ? each.types : [],
    )
    return {
      peerId: peer,
      name: description.name,
      liveness,
      ...(driver.registry && isExpelled(driver.registry, peer) && { expelled: true }),
      ...rightsOf(peer),
      self: peer === self,
      head: peer === head,
      addresses: description.addresses,
      ...relayTo(peer),
      labels: description.labels,
      resources: resourcesOf(driver, boot, description.resources),
      types: [...new Set(types)].filter((type) => !isReserved(type)),
      ...(description.release !== undefined && { release: description.release }),
      ...indexesAt(entry),
      actors: processes.reduce((sum, { actors }) => sum + actors, 0),
      ...(processes.length > 1 && !isLost(liveness) && { processes }),
      host: processes.some(({ host }) => host),
      keep: (entry?.boot === boot ? entry : description).canKeep,
      ...(description.visitor && { visitor: true }),
      sinceMs: Math.max(0, Math.round(now - since)),
    }
  })
  // Every key that can open a link is listed, whether gossip knows it or not.
  const isSeen = new Set(seen.map(({ peerId }) => peerId))
  const unseen = (registry?.access.members ?? [])
    .filter(({ peer }) => !isSeen.has(peer))
    .map(({ peer, name }): MemberStatus => {
      const entry = registry?.peers.get(peer)
      return {
        peerId: peer,
        name,
        liveness: entry ? 'dead' : 'left',
        ...rightsOf(peer),
        self: false,
        head: peer === head,
        addresses: entry?.addresses ?? [],
        labels: entry?.labels ?? {},
        resources: {},
        types: [],
        actors: actorsAt(entry?.boot),
        host: entry?.canHost === true,
        keep: entry?.canKeep === true,
        sinceMs: 0,
      }
    })
  return [...seen, ...unseen]
}

function indexesAt(peer: PeerEntry | undefined): Pick<MemberStatus, 'indexes'> {
  const indexes = Object.entries(peer?.capabilities ?? {}).flatMap(([type, capability]) =>
    Object.keys(capability.indexes ?? {}).map((name) => ({ type, name })),
  )
  return indexes.length === 0 ? {} : { indexes }
}

function resourcesOf(
  driver: MeshDriver,
  boot: BootId,
  offered: Resources = {},
): Readonly<Record<string, ResourceStatus>> {
  const used = driver.registry?.shards.at(boot).resources ?? {}
  return Object.fromEntries(
    Object.entries(offered).map(([name, amount]) => [name, { offered: amount, used: amountOf(used, name) }]),
  )
}

/** Undefined if the name's shard is unused, or is dedicated and has no actor. */
export function actorStatusOf(
  driver: MeshDriver,
  runtime: Runtime,
  actor: ActorKey,
): ActorStatus | undefined {
  const entry = placedActor(driver.registry, actor)
  if (driver.registry?.shards.of(actor)?.vacancy === 'vacant' && !entry?.notice) return undefined
  return entry && actorStatus(entry, driver, runtime)
}

export function groupStatuses(driver: MeshDriver, runtime: Runtime): readonly GroupStatus[] {
  const { registry } = driver
  if (registry === undefined) return []
  // Nobody will run the old consumers, so a rollout must not wait for them.
  const shards = [...registry.shards.values()].filter(
    ({ key }) => typeOfActor(key) !== REMOVED_CONSUMERS_TYPE,
  )
  return shards.flatMap(partsOf).map(({ actor, count }) => {
    const { name, durable: _, unsaved: __, ...status } = actorStatus(actor, driver, runtime)
    const { shards: of = registry.shards.perType, keySeparator: before } =
      registry.shards.types.get(typeOfActor(actor.key)) ?? {}
    return isHashed(actor.key)
      ? {
          ...status,
          count,
          shard: { number: numberOfShard(actor.key), of },
          ...(before !== undefined && { placementKey: { before } }),
        }
      : { ...status, count, name }
  })
}

export function actorStatus(actor: PlacedActor, driver: MeshDriver, runtime: Runtime): ActorStatus {
  const status = stateOf(actor)
  const host = actor.owner && status !== 'stopped' ? peerOfBoot(actor.owner) : null
  const cause = status === 'stopped' ? '' : causeOf(actor, driver, runtime)
  return {
    type: typeOfActor(actor.key),
    name: nameOfActor(actor.key),
    status,
    peer: host && peerRef(driver, machineOf(host)),
    ...(host && isAttached(host) && { process: peerRef(driver, host) }),
    epoch: actor.epoch,
    restarts: actor.restarts,
    ...(cause ? { cause } : {}),
    ...(isUnfit(actor) && { unfit: true }),
    replicas: replicasOf(driver, actor).map(({ peer }) => peerRef(driver, peer)),
    replicasWanted: actor.options.class.replicas,
    ...(actor.owner === driver.boot ? runtime.host.savedOf(actor.key) : undefined),
  }
}

function causeOf(actor: PlacedActor, driver: MeshDriver, runtime: Runtime): string {
  const { key, shard, owner, notice, poisonChecks } = actor
  if (notice?.status === 'halted') return notice.text
  if (owner === null) return driver.whyNoOwner(shard)
  const quarantined = poisonChecks.find(isQuarantined)
  if (quarantined !== undefined) return quarantineReason(actor, quarantined)
  return notice?.text ?? (owner === driver.boot ? runtime.host.problemOf(key) : causeOfLost(owner, driver))
}

/** Why actors on that boot do not answer; empty if no reason is known. */
function causeOfLost(owner: BootId, driver: MeshDriver): string {
  const peer = peerOfBoot(owner)
  const isHere = livePeers(driver).some((each) => each.peer === peer)
  const waiting = driver.recoveries().get(owner)?.waitingFor
  if (isHere && !waiting) return ''
  const nameOf = knownNames(driver)
  const name = nameOf(peer)
  // This comes first: a head that has lost its majority still remembers recoveries, but cannot finish any.
  if (!isHere && missingRegistryReplicas(driver).length > 0)
    return `its host ${name} is lost, and so is the majority of the registry. "mesh status" says what to do`
  if (waiting) return withNames(waiting, nameOf)
  const head = driver.head()
  return head === undefined || head === driver.self
    ? `its host ${name} is lost and being recovered`
    : `its host ${name} is lost and being recovered. "mesh status" on ${nameOf(head)} says what is missing`
}

/**
 * The replicas that have everything that a recovery of the actor would need. Between a change of owner or of replicas and
 * the next copy, this can be more than one journal. Then only peers that keep all of them count.
 * Cold segments and the open journals of former owners stay where they are, so no peer needs to have them all. The part
 * that is worst off counts.
 */
function replicasOf(driver: MeshDriver, actor: PlacedActor): readonly Replica[] {
  const { registry } = driver
  if (registry === undefined) return []
  const own = registry.journals
    .recent()
    .filter(
      ({ boot, class: of, status }) =>
        boot === actor.owner && status.kind === 'open' && sameClass(of, actor.options.class),
    )
  const segments = actor.segments.flatMap(({ journal }) => registry.journals.get(journal) ?? [])
  const lasting = segments.filter(({ coldSegment, status }) => coldSegment || status.kind === 'open')
  const passing = segments.filter(({ coldSegment, status }) => !coldSegment && status.kind !== 'open')
  const [first, ...others] = [...own, ...passing].map(({ replicas }) => replicas)
  const inAll = ({ store }: Replica): boolean =>
    others.every((replicas) => replicas.some((replica) => replica.store === store))
  // A peer that returned without its disk keeps nothing until it is chosen as a replica again.
  const hasDisk = ({ peer, store }: Replica): boolean => (registry.peers.get(peer)?.store ?? store) === store
  const parts = [...(first ? [first.filter(inAll)] : []), ...lasting.map(wholeReplicas)].map((part) =>
    part.filter(hasDisk),
  )
  if (parts.length < 2) return parts[0] ?? []
  const here = new Set(live(driver).map(({ peer }) => peer))
  const copies = (part: readonly Replica[]): number => part.filter(({ peer }) => here.has(peer)).length
  return parts.reduce((worst, part) =>
    (copies(part) - copies(worst) || worst.length - part.length) < 0 ? part : worst,
  )
}
