// How a peer gets into a mesh. With an empty directory and no peer to join, it founds one. Otherwise it joins one for
// the first time, or returns to the mesh of its directory. A member that has lost its store rejoins.
// With `expect`, it joins a mesh if there is one, and otherwise votes on a founder (mesh/founding.ts).
// A founder with an archive looks there first (founder.ts).

import { existsSync } from 'node:fs'
import { isError } from '../../checkpoint/realms.ts'
import type { Capabilities } from '../../mesh/capabilities.ts'
import type { BootId } from '../../mesh/ids.ts'
import { knownNames, withNames } from '../../mesh/peer-names.ts'
import { mayKeep } from '../../mesh/placement/replicas.ts'
import { tolerance } from '../../mesh/quorum.ts'
import { MeshError } from '../api/errors.ts'
import type { Logger } from '../api/logger.ts'
import type { NodeOptions } from '../api/node.ts'
import type { MeshDriver } from '../driver/driver.ts'
import { isReserved } from '../kernel/type/reserved.ts'
import { readAddress } from '../net/transport/addresses.ts'
import { lostIdentity } from '../net/transport/identity.ts'
import {
  createSecret,
  decodeInvite,
  type LibP2pNetwork,
  parseSecret,
  TransportError,
} from '../net/transport/index.ts'
import { SigningKey } from '../net/transport/secret.ts'
import type { Credentials } from '../net/trust/credentials.ts'
import { visitorAdvice } from '../ops/observe/visitors.ts'
import { until } from '../ports/real-world.ts'
import type { DataDirectory } from './directory/data-directory.ts'
import { storeIsGone, withoutAnyStore } from './directory/own-store.ts'
import type { Duties } from './duties.ts'

export interface Joining {
  readonly kind: 'found' | 'join' | 'vote' | 'return' | 'rejoin'
  /** Known from an invite or the disk; a founder has none yet. */
  readonly meshId: string | undefined
  readonly addresses: readonly string[]
}

/** The default limit of a first join: long enough for machines that start at the same time, short enough for a wrong address. */
export const JOIN_TIMEOUT_MS = 45_000
const ROLL_CALL_MS = 50
/** If a start takes longer, the log says what it waits for… */
const REPORT_AFTER_MS = 3_000
/** …and repeats it after this time. */
const REPORT_EVERY_MS = 60_000
/**
 * A mesh that has grown copies its registry and its actors to more peers at once. A joiner waits this long for that, so
 * that the loss of any one peer is survived.
 */
export const SPREAD_MS = 2_000
/** A returning peer waits this long for the head to accept its classes. The other peers may be started only after it. */
const VERDICT_MS = 5000

/** Also gives the credentials the secret or the invite of the options. */
export function planJoining(
  options: NodeOptions,
  directory: DataDirectory,
  credentials: Credentials,
  archive: string | undefined,
  warn: (text: string) => void,
): Joining {
  const invite = options.invite === undefined ? undefined : decodeInvite(options.invite)
  const given = invite || options.secret === undefined ? undefined : parseSecret(options.secret)
  const stored = credentials.secret?.secret
  const { pointer } = directory.store.hardState
  const mesh = directory.record?.mesh
  const known = pointer?.meshId ?? mesh?.id
  const addresses = [...(options.join ?? []), ...(invite?.addresses ?? []), ...(invite?.spare ?? [])]
  if (known !== undefined) {
    if (invite && invite.meshId !== known)
      throw new MeshError(
        'DATA_DIR_OTHER_MESH',
        `${directory.path} belongs to mesh ${known.slice(0, 8)}, but the invite is for mesh ${invite.meshId.slice(0, 8)}. Use another data directory to join that mesh`,
      )
    // With other members, an unknown secret may be one that the mesh got while this peer was away.
    const isUnknown = given && stored && !credentials.knownKeys.includes(new SigningKey(given).publicKey)
    if (isUnknown && credentials.roles.size <= 1)
      throw new MeshError(
        'WRONG_SECRET',
        `the given secret is not that of the mesh to which ${directory.path} belongs. Leave it out, or use another data directory`,
      )
    if (!mesh && !existsSync(directory.identity)) throw lostIdentity(directory.identity, 'missing')
    credentials.give(given, invite)
    if (pointer) return { kind: 'return', meshId: known, addresses }
    addresses.push(...(mesh?.addresses.filter(readAddress) ?? [])) // other peers have chosen them
    if (addresses.length === 0 && options.mdns !== true) throw storeIsGone(directory.path, archive)
    warn(
      `the store in ${directory.path} is empty, although this peer is a member of mesh ${known.slice(0, 8)}. It rejoins with a new disk, and gets its replicas from the others`,
    )
    return { kind: 'rejoin', meshId: known, addresses }
  }
  const toJoin = addresses.length > 0 || (options.mdns === true && (given ?? invite) !== undefined)
  if (!toJoin && directory.wasMember) throw storeIsGone(directory.path, archive) // [lost-store-never-founds]: in a new mesh, callers would get empty actors in place of theirs
  const hasNoDuties = options.host === false && options.keep === false
  if (!toJoin && hasNoDuties)
    throw new MeshError(
      'BAD_INPUT',
      'a peer that neither hosts nor keeps cannot bootstrap a mesh. Give it an invite, or the secret and an address to join',
    )
  const secret = invite ? undefined : (given ?? stored ?? (toJoin ? undefined : createSecret()))
  if (!secret && !(invite && toJoin))
    throw new MeshError(
      'BAD_INPUT',
      'joining needs the secret of the mesh. Use an invite ("mesh members invite" on an admin prints one), or give the secret',
    )
  credentials.clear()
  credentials.give(secret, invite)
  const mayVote = options.expect !== undefined && !directory.wasMember // [lost-store-never-founds]: a former member must not found an empty mesh
  return toJoin
    ? { kind: mayVote && !hasNoDuties ? 'vote' : 'join', meshId: invite?.meshId, addresses }
    : { kind: 'found', meshId: undefined, addresses }
}

export interface JoiningParts {
  readonly driver: MeshDriver
  readonly network: LibP2pNetwork
  readonly credentials: Credentials
  readonly duties: Duties
  readonly logger: Logger
  readonly capabilities: Capabilities
  /** The address of the archive, for advice. */
  readonly archive: string | undefined
  /** For a first join. The time in which a founder prepares does not count. */
  readonly timeoutMs: number | undefined
  /** Aborted if the start has failed for another reason. */
  readonly signal: AbortSignal
}

/** Resolves when the peer takes part in the mesh, as createNode promises for this kind of start. */
export async function join({ kind, addresses }: Joining, parts: JoiningParts): Promise<void> {
  const { driver, network, credentials, duties, logger, timeoutMs = JOIN_TIMEOUT_MS, signal } = parts
  let refusal: unknown
  const reporting = reportWhy(() => whyNotYet(kind, parts), logger)
  const contact =
    addresses.length === 0
      ? undefined
      : network
          .connectTo(addresses, {
            inMesh: () => driver.pointer !== undefined,
            onListed: duties.mayBeListed ? () => duties.listed(driver) : undefined,
          })
          .catch((error: unknown) => {
            refusal = error
          })
  if (kind === 'return') {
    // The disk has the addresses of the others. The given ones are only another way to find them.
    void Promise.resolve(contact).then(() => {
      clearInterval(reporting)
      if (isError(refusal) && !isStop(refusal)) logger.warn(refusal.message)
    })
    if (mayConflict(parts.capabilities)) await until(() => driver.admitted || signal.aborted, VERDICT_MS)
    return
  }
  const calling = kind === 'vote' ? callTheRoll(parts) : undefined
  const hasJoined = (): boolean => driver.admitted && credentials.version > 0
  let since = performance.now()
  const isLate = (): boolean => {
    if (driver.foundingStage !== undefined) since = performance.now()
    return performance.now() - since > timeoutMs
  }
  try {
    await until(() => hasJoined() || refusal !== undefined || signal.aborted || isLate(), Infinity)
  } finally {
    clearInterval(calling)
    clearInterval(reporting)
  }
  if (refusal !== undefined) throw refusal
  if (!hasJoined())
    throw new MeshError(
      'JOIN_FAILED',
      whyNotYet(kind, parts) || 'the mesh has lost its head during the start. Try again',
    )
  await until(() => hasDuties(parts) && hasCopies(driver), SPREAD_MS)
}

/** The registry knows what this peer offers. A peer can be admitted a moment before it finds its own address listed. */
function hasDuties({ driver, duties }: JoiningParts): boolean {
  const keeps = duties.offer.canKeep && driver.roleOf(driver.self) !== 'call'
  return !duties.mayBeListed && driver.registry?.peers.get(driver.self)?.canKeep === keeps
}

/** The registry and the actors would survive the loss of any one peer, as far as the mesh has the peers for that. */
function hasCopies({ registry, pointer, registrySafe }: MeshDriver): boolean {
  if (!registry || !pointer) return false
  const isLive = (boot: BootId): boolean => registry.boots.get(boot)?.status === 'live'
  const peers = [...registry.peers.values()].filter(({ boot, leaving }) => isLive(boot) && !leaving)
  const present = pointer.replicas.filter(({ store }) => peers.some((peer) => peer.store === store))
  if (tolerance(pointer.replicas.length, present.length) < 1) return registrySafe
  return [...registry.journals.values()].every(({ boot, replicas, class: wanted }) => {
    const possible = Math.min(wanted.replicas, peers.filter((peer) => mayKeep(peer, wanted)).length)
    return !isLive(boot) || tolerance(replicas.length) >= 1 || tolerance(possible) < 1
  })
}

/** Whether the head may refuse these classes ([shard-never-changes]). */
const mayConflict = (capabilities: Capabilities): boolean =>
  Object.entries(capabilities).some(([type, { layout }]) => layout !== 'hashed' && !isReserved(type))

/** A visitor does not vote, or a script could found the mesh [replicas-are-declared]. */
const callTheRoll = ({ driver, network, duties }: JoiningParts): NodeJS.Timeout =>
  setInterval(() => {
    const call = network.rollCall()
    driver.named(call?.silent.length === 0 && !duties.isVisitor ? call.peers : undefined)
  }, ROLL_CALL_MS)

function whyNotFounded(driver: MeshDriver, network: LibP2pNetwork, duties: Duties): string {
  const silent = network.rollCall()?.silent ?? []
  if (silent.length === 0 && duties.isVisitor)
    return `there is no mesh yet, and only servers can bootstrap one: ${visitorAdvice('this peer')}`
  return silent.length === 0
    ? withNames(driver.whyNotFounded() ?? '', knownNames(driver))
    : `no peer with this secret answers at ${silent.join(', ')}. There may be a mesh already, so this peer does not bootstrap one. Start a peer there, or remove the address from those to join`
}

const isStop = (error: Error): boolean => error instanceof TransportError && error.code === 'STOPPED'

/** Empty if there is nothing to report. */
function whyNotYet(kind: Joining['kind'], { driver, network, duties, archive }: JoiningParts): string {
  const isReached = network.connected().length > 0
  if (isReached && driver.admitted) return ''
  if (kind === 'vote' && driver.pointer === undefined) return whyNotFounded(driver, network, duties)
  if (kind === 'rejoin' && driver.pointer === undefined)
    return `this peer has lost its store, and ${isReached ? 'so have the peers that answer' : 'no other member answers'}. Start a member that has its store. If none has, stop all peers, and ${withoutAnyStore(archive)}`
  if (isReached && driver.pointer === undefined)
    return 'the peers that answer are in no mesh yet, and wait to join one as well. Start all of them with "expect", or one without an invite or address, so that it bootstraps the mesh'
  if (isReached)
    return 'the mesh answers, but has not admitted this peer yet. It has no head ("mesh status" on a member says why), or its machines are overloaded'
  if (kind === 'found')
    return 'this peer has not finished bootstrapping its mesh. Check whether its machine is overloaded, or its disk is slow'
  return (
    network.unreached()?.message ??
    'no member of the mesh was found yet. Check that one runs on this network, or join it by its address'
  )
}

/** Logs what a start waits for if it takes long, and again when that changes. */
function reportWhy(why: () => string, logger: Logger): NodeJS.Timeout {
  let [reported, reportedAt] = ['', Number.NEGATIVE_INFINITY]
  const reporting = setInterval(() => {
    const [text, now] = [why(), performance.now()]
    if (text === '' || (text === reported && now - reportedAt < REPORT_EVERY_MS)) return
    reported = text
    reportedAt = now
    logger.warn(`still joining: ${text}`)
  }, REPORT_AFTER_MS)
  return reporting.unref()
}
