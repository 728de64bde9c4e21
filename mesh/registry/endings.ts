// How actors end: by a stop, a kill, a deletion, or too many failed starts. While an actor has a home, a command only
// records how it should end. It ends when its home has released it or was recovered (apply A1).

import type { BootId } from '../ids.ts'
import { deadActor, stoppedActor } from './homes.ts'
import { forgetName } from './life-numbers.ts'
import type { RegistryTable } from './state.ts'
import { cleared } from './trials.ts'
import type { ActorEntry, Command, CommandResult } from './types.ts'

const done: CommandResult = { ok: true }
const KILLED = 'it was killed'
type Of<Kind extends Command['kind']> = Command & { kind: Kind }

export function stop(table: RegistryTable, { actor: key, incarnation }: Of<'stop'>): CommandResult {
  const actor = table.actors.get(key)
  if (!actor) return { ok: false, why: 'unknown-actor', detail: `${key} does not exist` }
  if (actor.incarnation !== incarnation) return done
  if (actor.status.kind === 'stopped') return done
  if (actor.status.kind === 'stopping') {
    const { cause, ...status } = actor.status
    table.actors.set(key, { ...actor, status })
  } else if (actor.home === null) table.actors.set(key, stoppedActor(actor))
  else table.actors.set(key, { ...actor, status: { kind: 'stopping' } })
  return done
}

export function kill(
  table: RegistryTable,
  { actor: key, incarnation, epoch, restart }: Of<'kill'>,
): CommandResult {
  const actor = table.actors.get(key)
  if (!actor) return { ok: false, why: 'unknown-actor', detail: `${key} does not exist` }
  if (actor.incarnation !== incarnation) return done
  const { status } = actor
  if (status.kind === 'stopped' || status.kind === 'dead') return done
  if (status.kind === 'stopping') table.actors.set(key, { ...actor, status: { ...status, killed: true } })
  else if (!restart && actor.home === null)
    end(table, { ...actor, status: { kind: 'stopping', killed: true } })
  else if (!restart) table.actors.set(key, { ...actor, status: { kind: 'stopping', killed: true } })
  else if (actor.epoch === epoch && actor.home !== null) {
    const to = status.kind === 'moving' && status.to !== undefined ? { to: status.to } : {}
    table.actors.set(key, { ...cleared(actor), status: { kind: 'moving', ...to, killed: true } })
  }
  return done
}

export function deleteActor(table: RegistryTable, { actor: key, incarnation }: Of<'delete'>): CommandResult {
  const actor = table.actors.get(key)
  if (actor?.incarnation !== incarnation) return done
  const status = actor.status.kind === 'stopping' ? actor.status : { kind: 'stopping' as const }
  const next: ActorEntry = { ...actor, status: { ...status, deleted: true } }
  const isOver = actor.status.kind === 'stopped' || actor.status.kind === 'dead'
  if (isOver || actor.home === null) end(table, next)
  else table.actors.set(key, next)
  return done
}

/** The final entry of a stopping actor that no longer has a home. */
export function end(table: RegistryTable, actor: ActorEntry): ActorEntry {
  const { status } = actor
  const cause = causeOfDeath(status)
  const next = cause === undefined ? stoppedActor(actor) : deadActor(actor, cause)
  if (status.kind !== 'stopping' || !status.deleted) {
    table.actors.set(actor.key, next)
    return next
  }
  // apply A7: records, sends and reports under old numbers are never mistaken for those of a later actor with this name.
  forgetName(table, actor.key, next)
  return next
}

function causeOfDeath(status: ActorEntry['status']): string | undefined {
  if (status.kind !== 'stopping') return undefined
  return status.killed ? KILLED : status.cause
}

/**
 * Counts a failed start. If there are more in a row than the actor may have, it dies: at once if it has no home,
 * otherwise when its home has released it.
 */
export function failedOnce(actor: ActorEntry, cause: string, what: string): ActorEntry {
  const { maxRestarts } = actor.options
  const count = (actor.failures?.count ?? 0) + 1
  const next = { ...actor, failures: { count, cause } }
  if (maxRestarts < 0 || count <= maxRestarts) return next
  const last = cause === '' ? '' : `. The last start: ${cause}`
  return givenUp(next, `${what} and its ${maxRestarts} restart(s) are used up${last}`)
}

const givenUp = (actor: ActorEntry, cause: string): ActorEntry =>
  actor.home === null ? deadActor(actor, cause) : { ...actor, status: { kind: 'stopping', cause } }

/** A kill counts as a failed start. */
export const restartedByKill = (actor: ActorEntry): ActorEntry => ({
  ...failedOnce(actor, '', KILLED),
  restarts: actor.restarts + 1,
})

export function failed(
  table: RegistryTable,
  issuer: string,
  { actor: key, epoch, cause, again, counts, unfit }: Of<'failed'>,
): CommandResult {
  const actor = table.actors.get(key)
  if (!actor || actor.epoch !== epoch || actor.home !== issuer)
    return { ok: false, why: 'stale-epoch', detail: `${key} has moved meanwhile` }
  if (actor.status.kind !== 'running') return done
  // Its host may have started it in the meantime. Then it ends like every running actor, with a release (apply A1).
  if (!again) table.actors.set(key, givenUp(actor, cause))
  else if (counts) table.actors.set(key, failedOnce(actor, cause, 'it does not start'))
  else {
    const failures = { count: actor.failures?.count ?? 0, cause }
    table.actors.set(key, {
      ...actor,
      failures,
      ...(unfit && { unfit: unfitAt(table, actor) }),
    })
  }
  return done
}

/**
 * The boots whose class cannot run the actor, now with its present home. Boots that are over are dropped: the next one
 * may have another class.
 */
const unfitAt = ({ boots }: RegistryTable, { unfit = [], home }: ActorEntry): readonly BootId[] => [
  ...unfit.filter((boot) => boot !== home && boots.get(boot)?.status === 'live'),
  ...(home === null ? [] : [home]),
]

export function started(table: RegistryTable, { boot, steady, actors }: Of<'started'>): CommandResult {
  for (const { actor: key, epoch } of actors) {
    const actor = table.actors.get(key)
    if (!actor?.failures || actor.home !== boot || actor.epoch !== epoch) continue
    table.actors.set(key, { ...actor, failures: steady ? undefined : { ...actor.failures, cause: '' } })
  }
  return done
}
