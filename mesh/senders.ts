// Authorization of messages. Hosts are trusted, because each may be the head. Callers and replicas are not.
//
// - [message-needs-role] A message needs a role that grants.ts names. Otherwise a caller seals journals, or feeds a
//   follower a registry of its own.
// - [replica-speaks-for-itself] A replica answers only for its own store, and fetches only logs that it keeps. Otherwise
//   one replica is a majority, and reads everything.
// - [pointer-needs-signature] A newer registry log counts only with the signature of its writer, whichever peer sends it.
//   From a caller or replica, the writer has to be a known host: after a cold start, replicas may be the only peers that
//   know the log.
// - [only-hosts-accuse] A caller or replica may gossip only about itself, and about the receiver, which can refute it.
//   Otherwise a caller could get any host fenced.
// - [relay-must-be-host] A relay can forge what it passes on. So it has to be a host, and commands about members need an
//   admin.
// - [proposal-needs-signature] A proposal counts only if a host has signed it. A replica that was away may have accepted
//   that of an expelled peer.

import { isSigned } from './door.ts'
import { generationOf } from './generation.ts'
import { GRANTS } from './grants.ts'
import { type PeerId, peerOfBoot, type StoreId } from './ids.ts'
import type { Pointer, Successor } from './log-types.ts'
import { compareFacts } from './membership/facts.ts'
import type { Fact } from './membership/types.ts'
import { type MeshMessage, pointerIn } from './messages.ts'
import type { MeshParts } from './parts.ts'
import { ADMINS, HOSTS, isAmong, withinRole } from './registry/roles.ts'

/** The message without the parts that its sender may not send; undefined if it is refused. */
export function believed(parts: MeshParts, from: PeerId, message: MeshMessage): MeshMessage | undefined {
  const role = parts.env.door.roleOf(from)
  if (!isAmong(role, GRANTS.message[message.kind])) return undefined // [message-needs-role]
  if (isForged(parts, message)) return undefined
  if (role === 'admin') return message
  if (role === 'host')
    return message.kind === 'relayed' && isAboveHosts(message.message) ? undefined : message // [relay-must-be-host]
  if ('facts' in message) return { ...message, facts: believedFacts(parts, from, message.facts) }
  return isOwnBusiness(parts, from, message) ? message : undefined
}

/** [only-hosts-accuse] */
export function believedFacts(
  { env, membership }: MeshParts,
  from: PeerId,
  facts: readonly Fact[],
): readonly Fact[] {
  const role = env.door.roleOf(from)
  if (role === undefined) return []
  if (isAmong(role, HOSTS)) return facts
  return facts.flatMap(({ behind: _, unreached, ...fact }) => {
    if (fact.peer === env.self)
      return compareFacts(fact, { ...membership.self, liveness: 'dead' }) > 0 ? [] : fact
    if (fact.peer !== from) return []
    // A few callers could make any host look cut off.
    const links = role === 'keep' && unreached && { unreached }
    const attached = fact.attached?.map(({ behind: _, ...entry }) => entry)
    return {
      ...fact,
      ...links,
      ...(attached && { attached }),
      description: withinRole(fact.description, role),
    }
  })
}

/** [proposal-needs-signature]. Without the registry of this term, a peer may not know every host. */
function mayBeChosen(parts: MeshParts, successor: Successor): boolean {
  const { env, follower } = parts
  if (follower.stateTerm === follower.term) return isOfHost(parts, successor)
  return !env.door.isExpelled(peerOfBoot(successor.writer)) && isSigned(env.door, successor)
}

/** [pointer-needs-signature], [proposal-needs-signature] */
function isForged(parts: MeshParts, message: MeshMessage): boolean {
  if (message.kind === 'accept') return !mayBeChosen(parts, message.successor)
  if (message.kind === 'sealed' && message.accepted) return !mayBeChosen(parts, message.accepted.successor)
  const { newest } = parts.pointers
  const pointer = pointerIn(message)
  if (!pointer || (newest && pointer.term <= newest.term)) return false
  const isFirst = pointer.key === pointer.meshId && pointer.meshId !== newest?.meshId
  return (
    pointer.rescues.length !== generationOf(pointer.term) || !(isFirst || isSigned(parts.env.door, pointer))
  )
}

function isAboveHosts(message: MeshMessage): boolean {
  if (message.kind !== 'cmd') return false
  const { command } = message.issued
  if (command.kind === 'noop') return command.finalize !== undefined
  return command.kind === 'nominate' || GRANTS.command[command.kind] === ADMINS
}

function isOwnBusiness(parts: MeshParts, from: PeerId, message: MeshMessage): boolean {
  if ('store' in message && isOfAnother(parts, from, message.store)) return false // [replica-speaks-for-itself]
  switch (message.kind) {
    case 'pingAck':
      return !message.ok // [only-hosts-accuse]: it could keep a dead peer alive.
    case 'pointer':
      return isHarmless(parts, from, message.pointer)
    case 'sealed':
      return message.accepted === undefined || isOfHost(parts, message.accepted.successor) // [pointer-needs-signature]
    case 'fetch': {
      const journal = parts.follower.state?.journals.get(message.log)
      if (journal === undefined) return message.log === parts.follower.log
      return [...journal.replicas, ...(journal.coldSegment?.wanted ?? [])].some(({ peer }) => peer === from) // [replica-speaks-for-itself]
    }
    default:
      return true
  }
}

/** Whether the store is another peer's. A peer with a new disk may still answer `unknown` for its old store. */
function isOfAnother(
  { follower: { state }, pointers, membership }: MeshParts,
  from: PeerId,
  store: StoreId,
): boolean {
  if (state?.peers.get(from)?.store === store) return false
  const owners = [
    ...(pointers.current?.replicas ?? []),
    ...(state?.peers.values() ?? []),
    ...(state?.journals.representatives() ?? []).flatMap(({ replicas }) => replicas),
  ]
  const owner = owners.find((each) => each.store === store)
  return owner ? owner.peer !== from : membership.get(from)?.description.store !== store
}

/** [pointer-needs-signature]. No signature covers the rescues, so only hosts can tell of a new one. */
function isHarmless(parts: MeshParts, from: PeerId, pointer: Pointer): boolean {
  const known = parts.pointers.current
  // The only host may have lost its store.
  if (known === undefined) return parts.env.door.roleOf(from) === 'keep' && isOfHost(parts, pointer)
  const isRescued = generationOf(pointer.term) !== generationOf(known.term)
  return pointer.term <= known.term || (!isRescued && isOfHost(parts, pointer))
}

const isOfHost = ({ env }: MeshParts, successor: Successor): boolean =>
  env.isHost(peerOfBoot(successor.writer)) && isSigned(env.door, successor)
