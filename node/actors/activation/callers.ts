// Which callers count: a caller is accepted while the committed registry has it as live, and refused for ever once it
// is over.
//
//  Y1 A boot is over when it is dead. An actor's incarnation is over when it was stopped, has died, or was replaced by
//     the next one. Both are committed and final, so the results that were kept for such a caller can go.
//  Y2 The registry remembers only the newest deletions. So a call of a shard's member counts only if its sender knew all
//     older ones.

import type { CallId } from '../../../checkpoint/records/call-table.ts'
import { actorOfCaller, type CallerId, isBoot } from '../../../mesh/ids.ts'
import { isReplaced } from '../../../mesh/registry/life-numbers.ts'
import type { RegistryState } from '../../../mesh/registry/types.ts'
import { FROM_AGENDA } from '../agenda/finisher.ts'

export type Standing = 'live' | 'over' | 'unknown'

/** `unknown`: the caller knows a newer registry than this peer, or a much older one. */
export function standingOf(registry: RegistryState, caller: CallerId): Standing {
  if (isBoot(caller)) {
    const boot = registry.boots.get(caller)
    if (boot === undefined) return 'unknown'
    return boot.status === 'dead' ? 'over' : 'live'
  }
  const { actor, incarnation } = actorOfCaller(caller)!
  if (isReplaced(registry, actor, incarnation)) return 'over'
  const entry = registry.actors.groupOf(actor)
  if (entry?.census !== undefined) return 'live'
  if (entry === undefined || entry.incarnation < incarnation) return 'unknown'
  return entry.status.kind === 'stopped' || entry.status.kind === 'dead' ? 'over' : 'live'
}

/** A call from an actor's agenda itself, not one that it caused. Nobody waits for its result. */
export const isSend = ({ caller, path }: CallId): boolean => path === '' && !isBoot(caller)

export const isFromAgenda = ({ path }: CallId): boolean => path === FROM_AGENDA

/** The table of calls has the error of a call under this ID (keyed-calls U8). */
export const errorIdOf = (id: CallId): CallId => ({ ...id, path: `${id.path}!` })

/**
 * Whether a caller in a call table is refused for ever. A host's registry is at least as new as the one that its
 * actors' former hosts had when they executed a call. So if the registry lacks a caller, that caller is dead and was
 * forgotten.
 */
export function isOver(registry: RegistryState | undefined, caller: CallerId): boolean {
  if (registry === undefined) return true
  const self = actorOfCaller(caller)
  if (self !== undefined && registry.actors.groupOf(self.actor))
    return standingOf(registry, caller) === 'over'
  return standingOf(registry, caller) !== 'live'
}
