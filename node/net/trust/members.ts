// Changes the secret, removes and expels members, and changes their roles. mesh/registry/access.ts has the rules.

import { isAttached, machineOf, type PeerId, peerId } from '../../../mesh/ids.ts'
import type { Replica } from '../../../mesh/log-types.ts'
import { isLive } from '../../../mesh/membership/facts.ts'
import { isCalled, knownNames, knownPeers, shortId } from '../../../mesh/peer-names.ts'
import { goesOnAlone } from '../../../mesh/placement/replicas.ts'
import { majority, meetsEveryMajority } from '../../../mesh/quorum.ts'
import { isExpelled, isOpenInvite, memberOf, missingVotes, roleIn } from '../../../mesh/registry/access.ts'
import { keepsAnything } from '../../../mesh/registry/copies.ts'
import { losesRights, type Role } from '../../../mesh/registry/roles.ts'
import type { Command } from '../../../mesh/registry/types.ts'
import { MeshError } from '../../api/errors.ts'
import type {
  ExpelOptions,
  ExpelOutcome,
  RemoveOutcome,
  RoleOutcome,
  RotateOutcome,
} from '../../api/membership.ts'
import { checkOptions, FLAG } from '../../api/option-names.ts'
import type { MeshDriver } from '../../driver/driver.ts'
import { until } from '../../ports/real-world.ts'
import { checkAdmin, checkRoleName, commit, ownRole, refsOf, type TrustParts } from './commands.ts'

/** After a peer has joined or was lost, the replicas are in order again within this time. */
const COPIES_MS = 10_000
/** How long a removal waits for its replicas. They are made all the same if they take longer. */
const REMOVAL_MS = 600_000

export async function rotateSecret(parts: TrustParts): Promise<RotateOutcome> {
  await checkAdmin(parts.driver, 'changing the secret')
  const key = await parts.authorizer.credentials.propose()
  return await carryOut(parts, { kind: 'rotate', key })
}

export async function removePeer(
  { driver }: Pick<TrustParts, 'driver'>,
  target: string,
  isEnding: () => boolean,
): Promise<RemoveOutcome> {
  await driver.catchUp()
  const peer = findPeer(driver, target)
  if (peer !== driver.self) await checkAdmin(driver, 'removing another peer')
  const ref = refsOf(driver)(peer)
  const runs = driver.members().some((member) => member.peer === peer && isLive(member.liveness))
  // One replica of two has all that was acknowledged. Unlike an expelled peer, this one could still bring its copies back.
  if (!runs)
    await checkUnneeded(
      driver,
      peer,
      '. If the disks are gone, "mesh status" says how to continue',
      meetsEveryMajority,
    )
  await commit(driver, { kind: 'remove', peer })
  const isDone = (): boolean => {
    const entry = driver.registry!.peers.get(peer)
    return !entry?.removed || !keepsAnything(driver.registry!, entry.store)
  }
  await until(() => isDone() || isEnding(), REMOVAL_MS)
  if (isDone()) return { peer: ref, copies: driver.registry!.copies }
  throw new MeshError(
    'MESH_UNAVAILABLE',
    `the replicas on ${ref.name} are still being replaced, so keep its disk. "mesh status" says what is missing. Run the command again to wait for the end`,
    { executed: 'unknown' },
  )
}

export async function expelPeer(
  parts: TrustParts,
  target: string,
  options: ExpelOptions = {},
): Promise<ExpelOutcome> {
  const { driver } = parts
  checkOptions(options, { force: FLAG }, 'options')
  await checkAdmin(driver, 'expelling a peer')
  const peer = findPeer(driver, target)
  refuseSelf(driver, peer)
  if (options.force !== true)
    await checkUnneeded(
      driver,
      peer,
      '. With --force it is expelled all the same, and "mesh status" then says how to continue with the remaining replicas',
    )
  const secret = await newSecretAgainst(parts, peer)
  const outcome = await carryOut(parts, { kind: 'expel', peer, at: driver.wall, ...secret })
  const refOf = refsOf(driver)
  const { access } = driver.registry!
  const invited = access.members.filter(({ invitedBy }) => invitedBy === peer).map((each) => refOf(each.peer))
  return { ...outcome, peer: refOf(peer), invited }
}

export async function changeRole(parts: TrustParts, target: string, role: Role): Promise<RoleOutcome> {
  const { driver } = parts
  checkRoleName(role)
  // While no admin runs, most of the hosts can make one [hosts-can-appoint-admin].
  const isVote = role === 'admin' && (await ownRole(driver)) === 'host'
  if (!isVote) await checkAdmin(driver, 'changing a role')
  const peer = findPeer(driver, target)
  const isDemotion = losesRights(roleIn(driver.registry!, peer), role)
  if (isDemotion) refuseSelf(driver, peer)
  if (isDemotion && role === 'call') await checkUnneeded(driver, peer)
  const secret = isDemotion && (await newSecretAgainst(parts, peer))
  const outcome = await carryOut(
    parts,
    isVote ? { kind: 'nominate', peer } : { kind: 'role', peer, role, ...secret },
  )
  const isOpen = isVote && roleIn(driver.registry!, peer) !== 'admin'
  return {
    ...outcome,
    peer: refsOf(driver)(peer),
    missingVotes: isOpen ? missingVotes(driver.registry!, peer) : 0,
  }
}

function refuseSelf(driver: MeshDriver, peer: PeerId): void {
  if (peer === driver.self)
    throw new MeshError(
      'BAD_INPUT',
      'that is this peer, which would know the new secret. Run the command on another admin. To take this peer out, use "mesh members remove"',
    )
}

/** For a peer that loses rights. Only an admin may have the secret [demotion-revokes-credentials]. */
async function newSecretAgainst(
  { driver, authorizer }: TrustParts,
  peer: PeerId,
): Promise<{ readonly key?: string }> {
  return roleIn(driver.registry!, peer) === 'admin' ? { key: await authorizer.credentials.propose() } : {}
}

async function carryOut({ driver, authorizer }: TrustParts, command: Command): Promise<RotateOutcome> {
  const open = driver.registry!.access.invites.filter((each) => isOpenInvite(each, driver.wall))
  await commit(driver, command)
  await authorizer.credentials.save()
  const { members, invites, secrets } = driver.registry!.access
  const live = new Set(driver.members().flatMap(({ peer, liveness }) => (isLive(liveness) ? peer : [])))
  const refOf = refsOf(driver)
  return {
    hasNewSecret: 'key' in command && command.key === secrets[0],
    withdrawn: open.filter(({ id }) => !invites.some((each) => each.id === id)).length,
    away: members.flatMap(({ peer }) => (live.has(peer) ? [] : refOf(peer))),
    admins: members.flatMap(({ peer, role }) => (role === 'admin' ? refOf(peer) : [])),
  }
}

async function checkUnneeded(
  driver: MeshDriver,
  peer: PeerId,
  otherWay = '',
  needed = majority,
): Promise<void> {
  if (!(await until(() => whyNeeded(driver, peer, needed) === '', COPIES_MS)))
    throw new MeshError('MESH_UNAVAILABLE', whyNeeded(driver, peer, needed) + otherWay, { executed: 'no' })
}

function findPeer(driver: MeshDriver, target: string): PeerId {
  const peer = findMember(driver, target)
  if (!isAttached(peer)) return peer
  throw new MeshError(
    'BAD_INPUT',
    `${target} is a process, and has the key and the role of its machine. Stop the process, or name the machine: ${knownNames(driver)(machineOf(peer))}`,
  )
}

/** Also finds an attached process, because `memberOf` answers with its machine. */
function findMember(driver: MeshDriver, target: string): PeerId {
  if (memberOf(driver.registry!, peerId(target))) return peerId(target) // Another may have that as its name.
  const named = knownPeers(driver).filter((each) => isCalled(each, target))
  const all = [...new Set(named.map(({ peer }) => peer as PeerId))]
  const [peer, ...others] = all.filter((each) => memberOf(driver.registry!, each))
  if (peer === undefined && all.some((each) => isExpelled(driver.registry!, each)))
    throw new MeshError('NOT_NEEDED', `${target} was expelled before`)
  if (peer === undefined)
    throw new MeshError(
      'BAD_INPUT',
      `the mesh has no peer ${target}. "mesh members" lists them. If it was forgotten and has the secret, "mesh members rotate-secret" keeps it out`,
    )
  if (others.length > 0)
    throw new MeshError(
      'BAD_INPUT',
      `${target} can mean several peers: name one of ${[peer, ...others].map(shortId).join(', ')}`,
    )
  return peer
}

/** Says why the mesh would stand still without the peer; empty if every log has enough other replicas here. */
function whyNeeded(driver: MeshDriver, peer: PeerId, needed: (replicas: number) => number): string {
  const { registry, pointer } = driver
  const live = driver.members().filter((member) => isLive(member.liveness) && member.peer !== peer)
  const isHere = ({ store }: Replica): boolean => live.some(({ description }) => description.store === store)
  const goesOn = (replicas: readonly Replica[]): boolean => {
    const alone = goesOnAlone(replicas, pointer!.replicas)
    return alone ? isHere(alone) : replicas.filter(isHere).length >= needed(replicas.length)
  }
  const needy = [pointer!, ...registry!.journals.values()]
    .map(({ replicas }) => replicas)
    .filter((replicas) => replicas.some((replica) => replica.peer === peer))
    .filter((replicas) => !goesOn(replicas))
  if (needy.length === 0) return ''
  const nameOf = knownNames(driver)
  const missing = needy.flat().filter((replica) => replica.peer !== peer && !isHere(replica))
  const remedy =
    missing.length > 0
      ? `Start ${[...new Set(missing.map((replica) => nameOf(replica.peer)))].join(', ')} first`
      : `Add another peer first, or run "mesh members remove" on ${nameOf(peer)}`
  return `without ${nameOf(peer)}, some logs would lack a majority of their replicas, so nothing was changed. ${remedy}`
}
