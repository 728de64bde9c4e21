// Authorization of registry commands.
//
// - [command-needs-role] A command needs a role that mesh/grants.ts names, at the moment when it is applied. Otherwise a
//   caller deletes actors, and a host expels an admin.
// - [issuer-speaks-for-itself] Below an admin, an issuer speaks only for its own peer, boots and store. A host may also
//   let a dead boot leave.
// - [head-only-commands] The head's own decisions come only from the head, or from an admin. Otherwise any host
//   declares others dead.
// - [head-checks-join-proof] The head checks the proof of a new member. The member that passes it on may be stale, or
//   hostile.
// - [admitted-before-commands] A boot needs admission for commands that a caller may not give. The head is exempt: its
//   admission may depend on its commands.
// - [head-logs-known-versions] The head logs no step towards a mesh version that it does not know. Otherwise one wrong
//   number stops every peer for good [stop-above-own-version].

import type { Env } from '../env.ts'
import { GRANTS } from '../grants.ts'
import { type PeerId, peerOfBoot } from '../ids.ts'
import { hasSecret, isExpelled, isGone, memberOf, roleIn } from './access.ts'
import { HOSTS, isAmong, whyNotAllowed } from './roles.ts'
import type { Command, CommandResult, IssuedCommand, RegistryState } from './types.ts'

const refused = (detail: string): CommandResult => ({ ok: false, why: 'not-allowed', detail })

/** [command-needs-role], [issuer-speaks-for-itself] */
export function refusalOf(state: RegistryState, peer: PeerId, command: Command): CommandResult | undefined {
  if (isExpelled(state, peer)) return { ok: false, why: 'expelled', detail: 'this peer was expelled' } // [expulsion-is-final]
  const [role, needed] = [roleIn(state, peer), GRANTS.command[command.kind]]
  if (role === 'admin' || needed === 'proof') return undefined
  const roles = needed === 'head' ? HOSTS : needed
  if (!isAmong(role, roles))
    return refused(whyNotAllowed(`"${command.kind}"`, roles, memberOf(state, peer)?.name ?? peer, role))
  return needed === 'head' || isOwn(state, peer, command)
    ? undefined
    : refused('a peer speaks only for itself')
}

function isOwn(state: RegistryState, peer: PeerId, command: Command): boolean {
  const isForAbsentee = (command.kind === 'leaving' || command.kind === 'left') && isGone(state, command.boot)
  if (isForAbsentee && roleIn(state, peer) === 'host') return true
  if (command.kind === 'admit') {
    const { entry, stopped = entry.boot } = command
    return [entry.peer, peerOfBoot(entry.boot), peerOfBoot(stopped)].every((each) => each === peer)
  }
  if (command.kind === 'remove') return command.peer === peer
  if (command.kind === 'stored') return command.store === state.peers.get(peer)?.store
  return command.kind === 'acceptLoss' || !('boot' in command) || peerOfBoot(command.boot) === peer
}

/** The head does not log what it refuses. `later`: it says nothing, so the issuer asks again. */
export function refusalAtHead(
  { self, door, newestVersion }: Pick<Env, 'self' | 'door' | 'newestVersion'>,
  state: RegistryState,
  { boot, command }: IssuedCommand,
): CommandResult | 'later' | undefined {
  const peer = peerOfBoot(boot)
  if (command.kind === 'redeem')
    return door.isProof(command.proof, command.key, command.peer) ? undefined : refused('the proof is wrong') // [head-checks-join-proof]
  if (command.kind === 'noop' && Math.max(command.finalize ?? 0, command.marked ?? 0) > newestVersion)
    return refused('the head runs a release that does not know that mesh version') // [head-logs-known-versions]
  if (peer === self) return undefined
  const needed = GRANTS.command[command.kind]
  if (needed === 'head' && roleIn(state, peer) !== 'admin') return refused('only the head decides that') // [head-only-commands]
  const isForCallers = typeof needed !== 'string' && isAmong('call', needed)
  const isEarly = !isForCallers && hasSecret(state) && !state.boots.has(boot) // [admitted-before-commands]
  return refusalOf(state, peer, command) ?? (isEarly ? 'later' : undefined)
}
