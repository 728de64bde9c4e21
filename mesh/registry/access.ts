// Who belongs to the mesh: invites, expelled peers, and which secret is the present one (docs/adr/0025). The registry has
// no secret and no invite itself, only their IDs. node/trust/ turns this table into decisions about links.
//
// X1 An invite admits as many peers as it has uses, and none after its end. A repeated attempt of a peer counts once.
// X2 An expulsion is for ever. The peer's commands are refused, it is not admitted again, and its boots are recovered.
// X3 An expulsion changes the secret, and a new secret ends all invites: the expelled peer knows the old secret, and
//    can compute every invite from it.
// X4 Nothing that an expelled peer sends is used. Once the secret was changed, relayed messages and frames count only
//    if they come from a member: the relay may not have heard of the change yet.

import { type PeerId, peerOfBoot } from '../ids.ts'
import type { RegistryTable } from './state.ts'
import type {
  Access,
  Command,
  CommandResult,
  KnownPeer,
  PeerEntry,
  RegistryState,
  RejectReason,
} from './types.ts'

/** Invites that are over are kept so that a late peer is told why, and so that people see who used them. */
const MAX_ENDED_INVITES = 100
/** Beyond this number, the oldest peers that have left are forgotten. They then join like new ones. */
const MAX_KNOWN = 1000

const done: CommandResult = { ok: true }
const reject = (why: RejectReason, detail: string): CommandResult => ({ ok: false, why, detail })

type Table = Pick<RegistryState, 'access' | 'peers'>

export const isExpelled = ({ access }: Pick<Table, 'access'>, peer: PeerId): boolean =>
  access.expelled.some((each) => each.peer === peer)

/** Whether something that `peer` sent may be used (X4). */
export function isHeard(state: Table | undefined, peer: PeerId, isRelayed: boolean): boolean {
  if (state?.access.secret === undefined || state.peers.has(peer)) return true
  return isRelayed ? state.access.known.some((each) => each.peer === peer) : !isExpelled(state, peer)
}

export const isOpenInvite = ({ uses, usedBy, endsAt }: Access['invites'][number], now: number): boolean =>
  usedBy.length < uses && now < endsAt

export function invite(
  table: RegistryTable,
  by: PeerId,
  { id, uses, at, endsAt }: Command & { kind: 'invite' },
): CommandResult {
  const { invites } = table.access
  if (invites.some((each) => each.id === id)) return done
  const forgotten = new Set(invites.filter((each) => !isOpenInvite(each, at)).slice(0, -MAX_ENDED_INVITES))
  const kept = invites.filter((each) => !forgotten.has(each))
  table.access = { ...table.access, invites: [...kept, { id, by, uses, usedBy: [], endsAt }] }
  return done
}

export function redeem(
  table: RegistryTable,
  { id, peer, name, at }: Command & { kind: 'redeem' },
): CommandResult {
  if (isExpelled(table, peer)) return reject('expelled', 'this peer was expelled') // X2
  const { invites } = table.access
  const found = invites.find((each) => each.id === id)
  if (found === undefined) return reject('unknown-invite', 'the invite was withdrawn')
  if (found.usedBy.includes(peer)) return done // X1
  if (found.usedBy.length >= found.uses) return reject('invite-used', 'the invite is used up')
  if (at >= found.endsAt) return reject('invite-expired', 'the invite has expired')
  const used = { ...found, usedBy: [...found.usedBy, peer] }
  table.access = { ...table.access, invites: invites.map((each) => (each === found ? used : each)) }
  know(table, { peer, name, invitedBy: found.by })
  return done
}

export function withdraw(table: RegistryTable, { id }: Command & { kind: 'withdraw' }): CommandResult {
  table.access = { ...table.access, invites: table.access.invites.filter((each) => each.id !== id) }
  return done
}

/** The peer leaves the table of peers, and may return by its key. */
export function mayReturn(table: RegistryTable, { peer, name, canKeep }: PeerEntry): void {
  const invitedBy = table.access.known.find((each) => each.peer === peer)?.invitedBy
  know(table, { peer, name, ...(invitedBy && { invitedBy }), ...(canKeep && { kept: true }) })
}

function know(table: RegistryTable, entry: KnownPeer): void {
  const others = table.access.known.filter(({ peer }) => peer !== entry.peer)
  const oldest = others.length < MAX_KNOWN ? undefined : others.find(({ peer }) => !table.peers.has(peer))
  table.access = { ...table.access, known: [...others.filter((each) => each !== oldest), entry] }
}

export function rotate(
  table: RegistryTable,
  { secret, graceEndsAt }: Pick<Command & { kind: 'rotate' }, 'secret' | 'graceEndsAt'>,
): CommandResult {
  const { access, peers } = table
  const limited = (each: KnownPeer): KnownPeer =>
    peers.has(each.peer) ? each : { ...each, until: Math.min(each.until ?? graceEndsAt, graceEndsAt) }
  table.access = {
    ...access,
    invites: [], // X3
    known: access.known.map(limited),
    secret: { id: secret.id, n: Math.max(secret.n, (access.secret?.n ?? 0) + 1) },
  }
  return done
}

export function expel(table: RegistryTable, command: Command & { kind: 'expel' }): CommandResult {
  const { peer, at } = command
  const { access } = table
  if (isExpelled(table, peer)) return done
  const name = (table.peers.get(peer) ?? access.known.find((each) => each.peer === peer))?.name ?? ''
  table.peers.delete(peer)
  for (const entry of table.boots.values())
    if (entry.status === 'live' && peerOfBoot(entry.boot) === peer)
      table.boots.set(entry.boot, { ...entry, status: 'superseded' }) // X2
  table.access = {
    ...access,
    known: access.known.filter((each) => each.peer !== peer),
    expelled: [...access.expelled, { peer, name, at }],
  }
  return rotate(table, command) // X3
}
