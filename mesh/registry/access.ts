// Who belongs to the mesh, and in which role (docs/adr/0044). The registry has neither the secret nor an invite, only
// their public keys. node/net/trust/ turns this table into decisions about links.
//
// - [invite-has-limits] An invite admits as many peers as it has uses, in its role, and none after its end. A repeated
//   attempt of a peer counts once. The current secret admits any number of admins.
// - [expulsion-is-final] An expulsion is for ever. The peer's commands are refused, it is not admitted again, and its
//   boots are recovered.
// - [demotion-revokes-credentials] A demotion or expulsion revokes all invites, and for an admin the secret, too.
//   Otherwise the peer returns under a new key.
// - [first-admin-sets-secret] A mesh has no secret until its first admin has named it, and one in a single process
//   never has. Meanwhile every peer is an admin.
// - [hosts-can-appoint-admin] While no admin runs, most of the running hosts can make one. Otherwise a mesh that has
//   lost its founder and its secret could never grow again.

import { type BootId, isAttached, machineOf, type PeerId, peerOfBoot } from '../ids.ts'
import { majority, tolerance } from '../quorum.ts'
import { lowerCopies } from './copies.ts'
import { HOSTS, isAmong, isPromotion, KEEPERS, losesRights, type Role, withinRole } from './roles.ts'
import type { RegistryTable } from './state.ts'
import type {
  CommandOf,
  CommandResult,
  InviteEntry,
  MemberEntry,
  MeshAccess,
  PeerEntry,
  RegistryState,
  RejectReason,
} from './types.ts'

/** Ended invites are kept to tell a late peer why it is refused, and to show who used them. */
const MAX_ENDED_INVITES = 100
/** Beyond this number, the oldest members that are not in the table of peers are dropped. They then join like new ones. */
const MAX_MEMBERS = 1000
/** Limit on listed members that joined with the secret and have left. Dropped ones can rejoin with the secret. */
const MAX_LEFT_WITH_SECRET = 10
/** The current secret, and earlier ones by which members that were away recognise the mesh. */
export const MAX_SECRETS = 4

const done: CommandResult = { ok: true }
const reject = (why: RejectReason, detail: string): CommandResult => ({ ok: false, why, detail })
const unknown = reject('not-allowed', 'that peer is not a member. "mesh members" lists them')

type AccessTable = Pick<RegistryState, 'access'>

/** Cached, because the sender's role is looked up for every message. */
const byPeer = new WeakMap<MeshAccess, ReadonlyMap<PeerId, MemberEntry>>()

/** An attached process has the entry of its machine, and so its role. */
export function memberOf({ access }: AccessTable, peer: PeerId): MemberEntry | undefined {
  if (!byPeer.has(access)) byPeer.set(access, new Map(access.members.map((each) => [each.peer, each])))
  return byPeer.get(access)!.get(machineOf(peer))
}

export const hasSecret = ({ access }: AccessTable): boolean => access.secrets.length > 0

export const isExpelled = ({ access }: AccessTable, peer: PeerId): boolean =>
  access.expelled.some((each) => each.peer === machineOf(peer))

export const roleIn = (state: AccessTable, peer: PeerId): Role | undefined =>
  memberOf(state, peer)?.role ?? (hasSecret(state) || isExpelled(state, peer) ? undefined : 'admin') // [first-admin-sets-secret]

/** The boot is dead. An unknown one counts too, because the registry forgets old dead boots. */
export const isGone = ({ boots }: RegistryState, boot: BootId): boolean =>
  (boots.get(boot)?.status ?? 'dead') === 'dead'

export const isOpenInvite = ({ uses, usedBy, endsAt }: InviteEntry, now: number): boolean =>
  usedBy.length < uses && now < endsAt

/** The members with that role that have a live boot. */
export const runningAs = ({ access, peers, boots }: RegistryState, role: Role): readonly MemberEntry[] =>
  access.members.filter((member) => {
    const boot = peers.get(member.peer)?.boot
    return member.role === role && boot !== undefined && boots.get(boot)?.status === 'live'
  })

function change(table: RegistryTable, changes: Partial<MeshAccess>): CommandResult {
  table.access = { ...table.access, ...changes, version: table.access.version + 1 }
  return done
}

/** Adds a member, or replaces its entry. */
export function enter(table: RegistryTable, entry: MemberEntry): CommandResult {
  const members = [...table.access.members.filter(({ peer }) => peer !== entry.peer), entry]
  // Former replicas are dropped last, so that scripts do not push them out.
  const expendable = members.toSorted((a, b) => Number(a.left?.kept ?? false) - Number(b.left?.kept ?? false))
  const absent = expendable.filter((each) => each !== entry && !table.peers.has(each.peer))
  const dropped = new Set([
    ...absent.slice(0, Math.max(0, members.length - MAX_MEMBERS)),
    ...expendable.filter(({ left, invitedBy }) => left && !invitedBy).slice(0, -MAX_LEFT_WITH_SECRET),
  ])
  return change(table, { members: members.filter((each) => !dropped.has(each)) })
}

/** The peer is being admitted. */
export function arrive(
  table: RegistryTable,
  { peer, name }: Pick<PeerEntry, 'peer' | 'name'>,
  role: Role,
): void {
  if (isAttached(peer)) return
  const { left, ...known }: Partial<MemberEntry> = memberOf(table, peer) ?? {}
  if (left || known.name !== name) enter(table, { ...known, peer, name, role })
  const { members } = table.access
  if (role === 'admin' && members.some(({ votesFor }) => votesFor)) endVotes(table)
}

/**
 * Marks a departed peer as `left`, so that it can rejoin with its key. A vanished peer that joined with the secret can
 * use that instead. It stays listed only if the mesh is short of replicas, so that the status can name it.
 */
export function mayReturn(
  table: RegistryTable,
  { peer, boot, canKeep, removed, addresses }: PeerEntry,
): void {
  const member = memberOf(table, peer)
  if (member === undefined || isAttached(peer)) return
  const kept = canKeep && !removed
  const isMissed = kept && tolerance([...table.peers.values()].filter((each) => each.canKeep).length) < 1
  if (member.invitedBy || isMissed || table.boots.get(boot)?.planned)
    enter(table, { ...member, left: { kept, addresses } })
  else change(table, { members: table.access.members.filter((each) => each !== member) })
}

/** An operator has removed a peer that had left, so the status no longer reports it as missing. */
export function notMissed(table: RegistryTable, peer: PeerId): CommandResult {
  const member = memberOf(table, peer)
  return member?.left?.kept ? enter(table, { ...member, left: { ...member.left, kept: false } }) : done
}

export function invite(
  table: RegistryTable,
  by: PeerId,
  { id, key, role, uses, at, endsAt }: CommandOf<'invite'>,
): CommandResult {
  const { invites } = table.access
  if (invites.some((each) => each.id === id)) return done
  const forgotten = new Set(invites.filter((each) => !isOpenInvite(each, at)).slice(0, -MAX_ENDED_INVITES))
  const kept = invites.filter((each) => !forgotten.has(each))
  return change(table, { invites: [...kept, { id, key, role, by, uses, usedBy: [], endsAt }] })
}

/** An existing member can redeem an invite too, if that only adds rights. Only an admin takes any away. */
export function redeem(table: RegistryTable, { key, peer, name, at }: CommandOf<'redeem'>): CommandResult {
  if (isExpelled(table, peer)) return reject('expelled', 'this peer was expelled') // [expulsion-is-final]
  const { invites, secrets } = table.access
  const member = memberOf(table, peer)
  if (key === secrets[0]) return member?.role === 'admin' ? done : enter(table, { peer, name, role: 'admin' })
  const found = invites.find((each) => each.key === key)
  if (found === undefined) return reject('unknown-invite', 'the invite was withdrawn')
  if (!isPromotion(member?.role, found.role)) return done // [invite-has-limits]
  if (found.usedBy.length >= found.uses) return reject('invite-used', 'the invite is used up')
  if (at >= found.endsAt) return reject('invite-expired', 'the invite has expired')
  const used = { ...found, usedBy: [...found.usedBy, peer] }
  change(table, { invites: invites.map((each) => (each === found ? used : each)) })
  return enter(table, { peer, name, role: found.role, invitedBy: found.by })
}

export const withdraw = (table: RegistryTable, { id }: CommandOf<'withdraw'>): CommandResult =>
  change(table, { invites: table.access.invites.filter((each) => each.id !== id) })

/** Also revokes all invites: a holder of the old secret may have made them. */
export function rotate(table: RegistryTable, key: string): CommandResult {
  const { secrets } = table.access
  if (secrets.includes(key)) return done
  return change(table, { invites: [], secrets: [key, ...secrets].slice(0, MAX_SECRETS) })
}

export function expel(
  table: RegistryTable,
  by: PeerId,
  { peer, at, key }: CommandOf<'expel'>,
): CommandResult {
  if (isExpelled(table, peer)) return done
  const member = memberOf(table, peer)
  if (member?.peer !== peer) return unknown
  const result = takeRights(table, by, member, key)
  if (!result.ok) return result
  for (const each of table.peers.keys()) if (machineOf(each) === peer) table.peers.delete(each)
  lowerCopies(table)
  endBoots(table, peer) // [expulsion-is-final]
  const { members, expelled } = table.access
  return change(table, {
    members: members.filter((each) => each.peer !== peer),
    expelled: [...expelled, { peer, name: member.name, at }],
  })
}

export function setRole(
  table: RegistryTable,
  by: PeerId,
  { peer, role, key }: CommandOf<'role'>,
): CommandResult {
  const member = memberOf(table, peer)
  if (member?.peer !== peer) return unknown
  if (!losesRights(member.role, role)) return enter(table, { ...member, role })
  const result = takeRights(table, by, member, key)
  if (!result.ok) return result
  for (const entry of table.peers.values())
    if (machineOf(entry.peer) === peer) table.peers.set(entry.peer, withinRole(entry, role))
  if (!isAmong(role, KEEPERS)) lowerCopies(table)
  if (!isAmong(role, HOSTS)) endBoots(table, peer) // Replicas now refuse its records, so it cannot hand over.
  return enter(table, { ...member, role })
}

/** [demotion-revokes-credentials] */
function takeRights(
  table: RegistryTable,
  by: PeerId,
  { peer, role }: MemberEntry,
  key: string | undefined,
): CommandResult {
  if (peer === machineOf(by))
    return reject('not-allowed', 'only another admin can take rights from this peer')
  if (role !== 'admin' || !hasSecret(table)) return change(table, { invites: [] })
  if (key === undefined || table.access.secrets.includes(key))
    return reject(
      'not-allowed',
      'that peer is an admin by now, so the secret has to change. Run the command again',
    )
  return rotate(table, key)
}

function endBoots({ boots }: RegistryTable, peer: PeerId): void {
  for (const entry of boots.values())
    if (entry.status === 'live' && machineOf(peerOfBoot(entry.boot)) === peer)
      boots.set(entry.boot, { ...entry, status: 'superseded' })
}

/** [hosts-can-appoint-admin] */
export function nominate(table: RegistryTable, by: PeerId, { peer }: CommandOf<'nominate'>): CommandResult {
  const [admin] = runningAs(table, 'admin')
  if (admin) return reject('not-allowed', `only an admin changes roles. Run the command on ${admin.name}`)
  const [voter, chosen] = [memberOf(table, by), memberOf(table, peer)]
  if (voter === undefined || chosen === undefined) return unknown
  enter(table, { ...voter, votesFor: peer })
  if (missingVotes(table, peer) > 0) return done
  enter(table, { ...chosen, role: 'admin' })
  return endVotes(table)
}

export function missingVotes(state: RegistryState, peer: PeerId): number {
  const hosts = runningAs(state, 'host')
  return majority(hosts.length) - hosts.filter(({ votesFor }) => votesFor === peer).length
}

const endVotes = (table: RegistryTable): CommandResult =>
  change(table, { members: table.access.members.map(({ votesFor: _, ...member }) => member) })
