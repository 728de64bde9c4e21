// What one more lost machine would stop or lose. Status, warnings, the page and the metrics all take it from here. It needs
// only the registry and the gossip, so every peer gives the same answer.
//
// There are three kinds: a log that would lack a majority of its replicas, a log whose majority is in one zone or on one computer, and actors
// that would find no other owner.

import {
  type BootId,
  compareIds,
  isAttached,
  type LogKey,
  machineOf,
  type PeerId,
  peerOfBoot,
  typeOfActor,
} from '../../../mesh/ids.ts'
import type { JournalClass, Replica } from '../../../mesh/log-types.ts'
import { hasFullDisk } from '../../../mesh/membership/facts.ts'
import { Reach } from '../../../mesh/membership/reach.ts'
import type { Member } from '../../../mesh/membership/types.ts'
import { knownNames } from '../../../mesh/peer-names.ts'
import {
  canSpread,
  computerOf,
  hasThree,
  majorityDomain,
  zoneOf,
} from '../../../mesh/placement/candidates.ts'
import { type HostCandidate, hasRoom, isOpen, suits } from '../../../mesh/placement/fit.ts'
import { goesOnAlone, mayKeep } from '../../../mesh/placement/replicas.ts'
import { majority, meetsEveryMajority } from '../../../mesh/quorum.ts'
import { sameClass } from '../../../mesh/registry/class.ts'
import { isOnDisks, wholeReplicas } from '../../../mesh/registry/cold-segments.ts'
import { livingIn } from '../../../mesh/registry/shard-table.ts'
import type { ColdSegment, JournalEntry, RegistryState, ShardEntry } from '../../../mesh/registry/types.ts'
import type { Risk } from '../../api/status.ts'
import type { MeshHandle } from '../../driver/mesh-handle.ts'
import { live } from '../../driver/presence.ts'
import { isReserved, KV_TYPE } from '../../kernel/type/reserved.ts'
import { livePeers, type PeerOnMachine } from './processes.ts'

/** The fewest replicas that can lose one. */
const SAFE_REPLICAS = 3
/** A sentence names this many peers or types. */
const MOST_NAMED = 5

const REGISTRY = 'the registry'
const BEING_COPIED = 'actors that are being copied'

interface RiskInputs {
  readonly registry: RegistryState
  /** The live machines. */
  readonly here: ReadonlyMap<PeerId, Member>
  /** Their peers, with the attached processes. */
  readonly running: ReadonlyMap<PeerId, PeerOnMachine>
  /** By peer, also for those that are away. */
  readonly computers: ReadonlyMap<PeerId, string | undefined>
  readonly reach: Reach
  readonly nameOf: (peer: string) => string
  readonly surveyed?: SurveyedReplicas
}

/** What the replicas have just said themselves. The gossip is older, and does not say which log is damaged. */
interface SurveyedReplicas {
  /** Whether the peer's replica lacks a part of the log. */
  lacks(peer: PeerId, log: Pick<Log, 'key' | 'replicas'>): boolean
  /** Whether the peer's replica of any of the logs is damaged. Undefined if the peer has not answered. */
  isDamaged(peer: PeerId, logs: readonly LogKey[]): boolean | undefined
}

/** A reason not to end another peer. */
export interface StopObstacle {
  readonly text: string
  /** The obstacle is transient: the mesh removes it by itself. */
  readonly isPassing: boolean
}

/** Findings with the same `why` become one sentence. */
interface RiskFinding {
  /** The loss of any one of them is enough. */
  readonly peers: readonly PeerId[]
  /** Set in place of `peers` if it takes the loss of a whole zone or computer, which it names. */
  readonly domain?: string
  readonly mayLoseData: boolean
  readonly what: readonly string[]
  /** The cause, and what to do about it. */
  readonly why: string
  readonly intended: boolean
  /** The mesh repairs the cause by itself. */
  readonly isPassing?: boolean
}

interface Log {
  readonly key: LogKey
  /** The logs that it stands for, with itself. */
  readonly all: readonly LogKey[]
  readonly what: readonly string[]
  /** The mesh replaces its lost replicas: it is open, or a cold segment. */
  readonly isRenewed: boolean
  readonly coldSegment?: ColdSegment | undefined
  /** For a cold segment: the replicas that have all of it. */
  readonly whole?: readonly Replica[]
  /** The one of two replicas that can do without the other. */
  readonly alone?: Replica | undefined
  readonly writer: PeerId
  readonly replicas: readonly Replica[]
  readonly class: JournalClass
}

/** One of the cold segments whose copies are in the same places stands for them all. */
function distinctJournals({
  journals,
}: RegistryState): readonly (readonly [JournalEntry, readonly LogKey[]])[] {
  const alone = (journal: JournalEntry) => [journal, [journal.key]] as const
  return [
    ...journals.recent().map(alone),
    ...journals
      .coldGroups()
      .flatMap(({ first, all }) =>
        isOnDisks(first) ? [[first, [...all.keys()]] as const] : Array.from(all.values(), alone),
      ),
  ]
}

/** Undefined while this peer has not seen the registry. */
function look(mesh: MeshHandle): { readonly seen: RiskInputs; readonly logs: readonly Log[] } | undefined {
  const { registry, pointer } = mesh
  if (!registry || !pointer) return undefined
  const members = live(mesh)
  const here = new Map(members.map((member) => [member.peer, member]))
  const running = new Map(livePeers(mesh).map((each) => [each.peer, each]))
  const computers = new Map(mesh.members().map(({ peer, description }) => [peer, description.computer]))
  const seen: RiskInputs = {
    registry,
    here,
    running,
    computers,
    reach: new Reach(members),
    nameOf: knownNames(mesh),
  }
  const logs: readonly Log[] = [
    {
      key: pointer.key,
      all: [pointer.key],
      what: [REGISTRY],
      isRenewed: true,
      writer: peerOfBoot(pointer.writer),
      replicas: pointer.replicas,
      class: { replicas: Math.max(SAFE_REPLICAS, registry.copies) },
    },
    ...distinctJournals(registry).map(([journal, all]) => ({
      ...journal,
      all,
      what: journal.coldSegment ? registry.shards.typesIn(all).map(titleOf) : contentOf(journal, registry),
      isRenewed: journal.status.kind === 'open' || journal.coldSegment !== undefined,
      // The replicas of a new cold segment need a moment to report their copies, and that is no risk.
      ...(isOnDisks(journal) && { whole: wholeReplicas(journal) }),
      writer: peerOfBoot(journal.boot),
      alone: goesOnAlone(journal.replicas, pointer.replicas),
    })),
  ]
  return { seen, logs }
}

/**
 * A sentence for each replica that is there, but whose copies do not count yet. With enough other replicas, that is no
 * risk.
 */
export function unsoundCopiesOf(mesh: MeshHandle): readonly string[] {
  const found = look(mesh)
  if (found === undefined) return []
  const { seen, logs } = found
  const sentences = logs.flatMap((log) =>
    log.replicas.flatMap((replica) => {
      const flaw = log.what.length > 0 && flawOf(replica, log, seen)
      return flaw === 'behind' || flaw === 'damaged' ? `${seen.nameOf(replica.peer)} ${FLAWS[flaw][0]}` : []
    }),
  )
  return [...new Set(sentences)].sort()
}

/** Empty if the mesh survives the loss of any one peer, and while this peer has not seen the registry. */
export function risksOf(mesh: MeshHandle): readonly Risk[] {
  const found = look(mesh)
  if (found === undefined) return []
  const { seen, logs } = found
  const { registry } = seen
  const keeping = [...registry.peers.values()].filter(({ canKeep }) => canKeep)
  // A mesh set up with one replica is intended. One that has shrunk to a single replica is not.
  if (keeping.length !== 1 || leftReplicas(registry).length > 0)
    return inSentences(
      [...logs.flatMap((log) => ofLog(log, seen)), ...ofDomains(logs, seen), ...ofOwners(seen)],
      seen,
    )
  const { peer } = keeping[0]!
  const name = seen.nameOf(peer)
  const ifLost = keeping[0]!.canArchive
    ? 'they have to be restored from the archive. Three peers avoid both'
    : 'so are they. Give it an archive (--archive), or run three peers'
  const text = `only ${name} keeps replicas. While it is down, actors wait, and if its disk is lost, ${ifLost}`
  const ofHosts = ofOwners(seen).filter(({ peers }) => !peers.includes(peer))
  return [{ peers: [{ peerId: peer, name }], text }, ...inSentences(ofHosts, seen)].map((risk) => ({
    ...risk,
    intended: true,
  }))
}

/** What makes it unsafe to stop another peer: unintended risks, and re-replication in progress. */
export function obstaclesOf(mesh: MeshHandle, surveyed: SurveyedReplicas): readonly StopObstacle[] {
  const found = look(mesh)!
  const seen = { ...found.seen, surveyed }
  // A recovery has to seal the journals without actors, too.
  const logs = found.logs.map((log) => (log.what.length > 0 ? log : { ...log, what: ['a recovery'] }))
  // The next peers to stop may be a whole zone, so wait for the spreading. If none is possible, one peer can still stop safely.
  const spreading = ofDomains(logs, seen).filter(({ isPassing }) => isPassing)
  const findings = [...logs.flatMap((log) => ofLog(log, seen)), ...spreading, ...ofOwners(seen)].filter(
    ({ intended, isPassing, peers }) =>
      !intended && (isPassing || peers.length !== 1 || peers[0] !== machineOf(mesh.self)),
  )
  return [...Map.groupBy(findings, ({ isPassing = false }) => isPassing)].flatMap(([isPassing, alike]) =>
    inSentences(alike, seen).map(({ text }) => ({ text, isPassing })),
  )
}

/**
 * Says that half of the actors, or more, wait for peers that are away. Fewer are no reason to turn away the requests for
 * all others.
 */
export function outageOf(mesh: MeshHandle): string | undefined {
  const { seen, logs } = look(mesh)!
  const { registry, running } = seen
  // A writer has a copy, and replaces lost replicas.
  const hasWriter = (key: LogKey): boolean => {
    const { boot } = registry.journals.get(key)!
    return running.get(peerOfBoot(boot))?.boot === boot
  }
  const unreadable = new Set<LogKey>()
  const unrecoverable = new Set<BootId>()
  for (const log of logs) {
    const journal = registry.journals.get(log.key)
    if (journal === undefined) continue
    const flaws = (log.whole ?? log.replicas).map((replica) => flawOf(replica, log, seen))
    const present = flaws.filter((flaw) => flaw !== 'lost' && flaw !== 'new disk')
    if (present.length === 0) for (const key of log.all) if (!hasWriter(key)) unreadable.add(key)
    if (hasWriter(log.key)) continue
    const witnesses = present.filter((flaw) => flaw !== 'damaged').length
    if (
      journal.status.kind === 'open'
        ? witnesses < meetsEveryMajority(flaws.length)
        : present.length === 0 && !journal.coldSegment
    )
      unrecoverable.add(journal.boot)
  }
  const hasHost = [...running.keys()].some((peer) => registry.peers.get(peer)?.canHost)
  const waits = ({ owner, segments }: ShardEntry): boolean =>
    !hasHost ||
    (owner !== null && unrecoverable.has(owner)) ||
    (unreadable.size > 0 && segments.some(({ journal }) => unreadable.has(journal)))
  const groups = [...registry.shards.values()]
  const [waiting, all] = [livingIn(groups.filter(waits)), livingIn(groups)]
  if (waiting === 0 || 2 * waiting < all) return undefined
  return `${waiting} of ${all} actors wait for peers that are away. "mesh status" says what to do`
}

function inSentences(findings: readonly RiskFinding[], { nameOf }: RiskInputs): readonly Risk[] {
  const risks = [...Map.groupBy(findings, ({ domain, why }) => `${domain} ${why}`).values()].map(
    (alike): Risk => {
      const peers = [...new Set(alike.flatMap(({ peers }) => peers))].sort()
      const lost = peers.length > 0 ? ` (${listed(peers.map(nameOf), 'or')})` : ''
      const { domain, why, intended } = alike[0]!
      const harm = alike.some(({ mayLoseData }) => mayLoseData)
        ? 'could destroy the last replica of'
        : 'would stop'
      const what = alike.flatMap((finding) => finding.what)
      return {
        peers: peers.map((peerId) => ({ peerId, name: nameOf(peerId) })),
        text: `${domain === undefined ? `one more loss${lost}` : `the loss of ${domain}`} ${harm} ${listed(what)}: ${why}`,
        intended,
      }
    },
  )
  return risks.sort((a, b) => compareIds(a.text, b.text))
}

const leftReplicas = ({ access }: RegistryState): readonly PeerId[] =>
  access.members.flatMap(({ peer, left }) => (left?.kept ? peer : []))

/** Describes the actors whose state may be in the journal. Empty if there are none. */
function contentOf(journal: JournalEntry, { shards }: RegistryState): readonly string[] {
  if (journal.status.kind === 'open')
    return shards
      .alikeAt(journal.boot)
      .flatMap(({ type, options }) => (sameClass(options.class, journal.class) ? titleOf(type) : []))
  // Owners copy their shards out of a closed journal. Unassigned shards stay in it.
  const waiting = shards
    .unusual()
    .filter(
      ({ owner, segments }) => owner === null && segments.some((segment) => segment.journal === journal.key),
    )
  return waiting.length > 0 ? waiting.map(({ key }) => titleOf(typeOfActor(key))) : [BEING_COPIED]
}

function titleOf(type: string): string {
  if (!isReserved(type)) return `${type} actors`
  return type === KV_TYPE ? 'the key-value store' : "the mesh's own actors"
}

function ofLog(log: Log, seen: RiskInputs): readonly RiskFinding[] {
  const sound = log.replicas.filter((replica) => !flawOf(replica, log, seen)).map(({ peer }) => peer)
  // Whichever of them writes or recovers the log has to reach a majority.
  const areEnough = (peers: readonly PeerId[]): boolean =>
    peers.some(
      (one) =>
        one === log.alone?.peer ||
        peers.filter((other) => !seen.reach.areApart(one, other)).length >= majority(log.replicas.length),
    )
  const needed = sound.filter((lost) => !areEnough(sound.filter((peer) => peer !== lost)))
  if (log.what.length === 0 || (needed.length === 0 && sound.length > 0)) return []
  // Every peer follows the registry, so a rescue finds copies of it beyond its replicas.
  const mayLoseData = log.what[0] !== REGISTRY && (sound.length === 1 || !areEnough(sound))
  return [{ peers: needed, mayLoseData, what: log.what, ...whyTooFew(log, sound, seen) }]
}

/**
 * The logs that break [no-zone-has-majority] or [no-computer-has-majority]. Fewer than three zones promise nothing. But peers
 * pass for separate machines, so fewer than three computers are a risk, if an intended one.
 */
function ofDomains(logs: readonly Log[], seen: RiskInputs): readonly RiskFinding[] {
  const { registry, here, computers, reach, nameOf } = seen
  const peers = [...registry.peers.values()].map((entry) => ({
    ...entry,
    computer: computers.get(entry.peer),
  }))
  return logs.flatMap((log) => {
    const { what, replicas, class: spec, isRenewed } = log
    const known = peers.filter((peer) => !peer.removed && mayKeep(peer, spec))
    const isZone = hasThree(zoneOf, known) && majorityDomain(zoneOf, replicas, peers) !== undefined
    const domainOf = isZone ? zoneOf : computerOf
    const crowded = majorityDomain(domainOf, replicas, peers)
    if (crowded === undefined || what.length === 0) return []
    const inside = peers.filter((peer) => domainOf(peer) === crowded)
    const sharing = inside.filter(({ canKeep }) => canKeep).map(({ peer }) => nameOf(peer))
    const domain = isZone ? `zone ${crowded}` : `the machine of ${listed(sharing)}`
    const cause = `the majority of their replicas is ${isZone ? `in ${domain}` : 'there'}`
    const mayLoseData = !isZone && replicas.every(({ peer }) => inside.some((each) => each.peer === peer))
    const finding = { peers: [], domain, mayLoseData, what }
    if (!hasThree(domainOf, known))
      return { ...finding, why: `${cause}. Run peers on three machines`, intended: true }
    const able = known.filter(({ peer, leaving }) => here.has(peer) && !leaving)
    const count = Math.min(replicas.length, what[0] === REGISTRY ? registry.copies : spec.replicas)
    const isPossible = able.length >= count && canSpread(able, count, known)
    const away = known.filter((peer) => !able.includes(peer) && !inside.includes(peer))
    const start =
      away.length > 0 ? `Start ${listed(away.map(({ peer }) => nameOf(peer)))} again, or add` : 'Add'
    const room = adviceOnRoom(log, seen)
    const elsewhere = isZone ? 'in another zone' : 'on another machine'
    const remedy = isPossible ? (room ?? 'The mesh is moving replicas') : `${start} a peer ${elsewhere}`
    const isPassing = isPossible && isRenewed && !reach.isAnybodyApart && room === undefined
    return { ...finding, why: `${cause}. ${remedy}`, intended: false, isPassing }
  })
}

/**
 * What to do if only full disks keep the mesh from repairing the log. A peer with a full disk fetches no cold segment
 * (mesh/cold-segments.ts). While another peer still fetches one, there is no advice: that copy is worth waiting for.
 */
function adviceOnRoom(log: Log, seen: RiskInputs): string | undefined {
  const { wanted = [], whole = [] } = log.coldSegment ?? {}
  const fetching = wanted.flatMap((replica) => {
    const member = seen.here.get(replica.peer)
    if (member?.description.store !== replica.store) return []
    return !whole.includes(replica.store) || flawOf(replica, log, seen) === 'damaged' ? member : []
  })
  if (fetching.length === 0 || !fetching.every(hasFullDisk)) return undefined
  return `Make room on the disk of ${listed(fetching.map(({ peer }) => seen.nameOf(peer)))}`
}

type Flaw = 'lost' | 'left' | 'new disk' | 'damaged' | 'behind'

/** Why a replica's copy does not count. */
function flawOf(
  { peer, store }: Replica,
  { key, all, writer, replicas, whole }: Log,
  { registry, here, running, surveyed }: RiskInputs,
): Flaw | undefined {
  const member = here.get(peer)
  const entry = registry.peers.get(peer)
  if (entry?.leaving && registry.boots.get(entry.boot)?.planned) return 'left'
  if (member === undefined) return 'lost'
  if (member.description.store !== store) return 'new disk'
  if (surveyed?.isDamaged(peer, all) ?? member.description.damaged) return 'damaged'
  const isIt = (replica: Replica): boolean => replica.store === store
  if (replicas.some(isIt) && surveyed?.lacks(peer, { key, replicas })) return 'behind'
  if (whole) return replicas.some(isIt) && !whole.some(isIt) ? 'behind' : undefined
  return running.get(writer)?.behind?.some((copy) => copy.log === key && copy.peer === peer)
    ? 'behind'
    : undefined
}

/** What is said of one peer, and of several. */
const FLAWS: Readonly<Record<Flaw, readonly [string, string]>> = {
  lost: ['is lost', 'are lost'],
  left: ['has stopped', 'have stopped'],
  'new disk': ['has lost its disk', 'have lost their disks'],
  damaged: ['has damaged replicas', 'have damaged replicas'],
  behind: ['has lagging replicas', 'have lagging replicas'],
}

function whyTooFew(
  log: Log,
  sound: readonly PeerId[],
  seen: RiskInputs,
): Pick<RiskFinding, 'why' | 'intended' | 'isPassing'> {
  const { registry, here, nameOf } = seen
  const asked = Math.min(SAFE_REPLICAS, log.class.replicas, log.class.peers?.length ?? SAFE_REPLICAS)
  if (asked < SAFE_REPLICAS && sound.length >= asked)
    return { why: 'their options ask for fewer than three replicas', intended: true }
  const isPicky = (log.class.labels ?? log.class.peers) !== undefined
  const allowed = [...registry.peers.values()].filter((peer) => mayKeep(peer, log.class))
  const able = allowed.filter(({ peer, leaving }) => here.has(peer) && !leaving).length
  // A set of five replicas does not shrink, and needs four peers to survive a loss.
  const fixed = Math.min(log.class.replicas, registry.copies)
  const isShort = able < asked || (fixed > SAFE_REPLICAS && able <= majority(fixed))
  // A log that began without a missing peer does not name it, but would have it as a replica.
  const flaws = new Map<PeerId, Flaw | undefined>(
    isShort && !isPicky ? leftReplicas(registry).map((peer) => [peer, 'left']) : [],
  )
  for (const each of [...(isShort ? allowed : []), ...log.replicas])
    flaws.set(each.peer, flawOf(each, log, seen))
  const having = (...kinds: readonly string[]): readonly string[] =>
    [...flaws].flatMap(([peer, flaw]) => (flaw && kinds.includes(flaw) ? nameOf(peer) : []))
  const flawed = Object.entries(FLAWS).flatMap(([flaw, [one, several]]) => {
    const names = having(flaw)
    return names.length === 0 ? [] : `${listed(names)} ${names.length === 1 ? one : several}`
  })
  const apart = missingLinks(sound, seen)
  const readable = log.replicas.filter(
    ({ peer }) => here.has(peer) && [undefined, 'behind', 'left'].includes(flaws.get(peer)),
  )
  const isCopied =
    (log.isRenewed || log.what[0] === BEING_COPIED) && readable.length >= majority(log.replicas.length)
  // A second server gets a copy of each journal, and may be there to replace the first.
  const awaitsSecond = registry.copies === 1 && log.what[0] !== REGISTRY && sound.length < able
  const room = adviceOnRoom(log, seen)
  const said = (remedy: string, otherwise = '') => ({
    why: `${[...flawed, ...apart].join('; ') || otherwise}. ${remedy}`,
    intended: false,
    isPassing: isCopied && (!isShort || awaitsSecond) && apart.length === 0 && room === undefined,
  })
  const away = having('lost', 'left')
  const another = isPicky ? 'a peer that their options allow as a replica' : 'a peer'
  // Without a majority, no new peer can get a copy.
  if (away.length > 0 && sound.length < majority(log.replicas.length))
    return said(`Start ${listed(away)} again`)
  if (away.length > 0 && isShort) {
    const fewer =
      able !== 2 && !isPicky
        ? '. If you want no more peers than run now, "mesh members remove" the others'
        : ''
    return said(`Start ${listed(away)} again, or add ${another}${fewer}`)
  }
  if (away.length > 0 && !log.isRenewed) return said(`If this persists, start ${listed(away)} again`)
  if (isShort && !(awaitsSecond && isCopied))
    return said(`Add ${another}`, 'fewer than three peers can keep replicas')
  if (apart.length > 0) return said('"mesh doctor" says why')
  if (room !== undefined) return said(room, 'there are too few replicas')
  if (having('damaged').length > 0) return said('"mesh status" there says more')
  if (having('behind').length > 0) return said('If this persists, run "mesh doctor" there')
  return said('The mesh is creating new replicas', 'there are too few replicas')
}

const missingLinks = (peers: readonly PeerId[], { reach, nameOf }: RiskInputs): readonly string[] =>
  peers
    .toSorted()
    .flatMap((one, at, all) =>
      all
        .slice(at + 1)
        .flatMap((other) =>
          reach.areApart(one, other) ? `${nameOf(one)} has no link to ${nameOf(other)}` : [],
        ),
    )

/** Tries to place the actors of each machine on the others. The loss of a machine takes all its processes. */
function ofOwners({ registry, running }: RiskInputs): readonly RiskFinding[] {
  const hosts = [...registry.peers.values()]
    .map(
      (peer): HostCandidate => ({
        ...peer,
        live: running.has(peer.peer),
        head: !isAttached(peer.peer), // any machine may be the next one
        occupancy: registry.shards.at(peer.boot),
      }),
    )
    .filter(isOpen)
  return [...Map.groupBy(hosts, ({ peer }) => machineOf(peer))].flatMap(([machine, lost]) => {
    const others = hosts.flatMap((host) =>
      lost.includes(host) ? [] : { ...host, occupancy: host.occupancy.copy() },
    )
    const shards = lost.flatMap(({ boot, occupancy }) =>
      registry.shards
        .alikeAt(boot)
        .map((alike) => ({ ...alike, count: Math.min(alike.count, occupancy.load) })),
    )
    return shards.flatMap(({ type, options, version, count }): RiskFinding[] => {
      const actor = { ...options, type, version }
      const suitable = others.filter((host) => suits(host, actor))
      const found = (why: string): RiskFinding[] => [
        { peers: [machine], mayLoseData: false, what: [titleOf(type)], why, intended: false },
      ]
      if (suitable.length === 0)
        return found(
          'no other peer can run them. Start one with their class, and the labels and key that they need',
        )
      // Placing one shard is enough, unless the type has resources.
      const takesRoom = options.placement?.resources !== undefined
      // A shard takes room once, however many actors it has.
      for (let left = takesRoom ? count : 1; left > 0; left--) {
        const owner = suitable.find(({ resources, occupancy }) => hasRoom(actor, resources, occupancy))
        if (owner === undefined)
          return found('the other peers have no room for them. Add a peer with enough resources')
        owner.occupancy.count(actor, { load: 1, room: 1 })
      }
      return []
    })
  })
}

/** `a, b and c`: sorted, each once. */
function listed(names: readonly string[], word = 'and'): string {
  const all = [...new Set(names)].sort()
  const shown =
    all.length > MOST_NAMED ? [...all.slice(0, MOST_NAMED), `${all.length - MOST_NAMED} more`] : all
  return shown.length > 1 ? `${shown.slice(0, -1).join(', ')} ${word} ${shown.at(-1)}` : shown.join()
}
