// How actors end or are halted. They end by a stop, a kill, a deletion, or a first start that fails. While an actor has a home, a command only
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
  { actor: key, incarnation, epoch, restart: startsAgain }: Of<'kill'>,
): CommandResult {
  const actor = table.actors.get(key)
  if (!actor) return { ok: false, why: 'unknown-actor', detail: `${key} does not exist` }
  if (actor.incarnation !== incarnation) return done
  const { status } = actor
  if (status.kind === 'stopped' || status.kind === 'dead') return done
  if (status.kind === 'stopping') table.actors.set(key, { ...actor, status: { ...status, killed: true } })
  else if (!startsAgain && actor.home === null)
    end(table, { ...actor, status: { kind: 'stopping', killed: true } })
  else if (!startsAgain) table.actors.set(key, { ...actor, status: { kind: 'stopping', killed: true } })
  // Nothing runs that could be interrupted, so only the restart is left to do.
  else if (isHalted(actor)) return restart(table, { actor: key, incarnation })
  else if (actor.epoch === epoch && actor.home !== null) {
    const to = status.kind === 'moving' && status.to !== undefined ? { to: status.to } : {}
    table.actors.set(key, { ...cleared(actor), status: { kind: 'moving', ...to, killed: true } })
  }
  return done
}

export function deleteActor(
  table: RegistryTable,
  { actor: key, incarnation, force }: Of<'delete'>,
): CommandResult {
  const actor = table.actors.get(key)
  if (actor?.incarnation !== incarnation) return done
  const status = actor.status.kind === 'stopping' ? actor.status : { kind: 'stopping' as const }
  const next: ActorEntry = { ...actor, status: { ...status, deleted: true, ...(force && { killed: true }) } }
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
  forgetName(table, next)
  return next
}

function causeOfDeath(status: ActorEntry['status']): string | undefined {
  if (status.kind !== 'stopping') return undefined
  return status.killed ? KILLED : status.cause
}

/**
 * It has failed more often in a row than its `maxRestarts` allows, so nobody starts it until a person says so. It keeps
 * a home, so its state is copied, moved and backed up like that of any other actor. A shard is never halted, only
 * its members are.
 */
export const isHalted = ({ options, failures, census }: ActorEntry): boolean =>
  census === undefined &&
  failures !== undefined &&
  options.maxRestarts >= 0 &&
  failures.count > options.maxRestarts

/** For people: what happened, and what they can do. */
export function whyHalted({ key, options, failures }: ActorEntry): string {
  const last = failures?.cause ? `The last start: ${failures.cause}` : 'It was killed, or its host was lost'
  return `it is halted, because its ${options.maxRestarts} restart(s) are used up. ${last}. Its state is kept: "mesh restart ${key}" or node.restartActor starts it again, and "mesh delete ${key}" or node.deleteActor discards it`
}

/** Counts a failed start. */
export const failedOnce = (actor: ActorEntry, cause: string): ActorEntry => ({
  ...actor,
  failures: { count: (actor.failures?.count ?? 0) + 1, cause },
})

/** A kill counts as a failed start. */
export const restartedByKill = (actor: ActorEntry): ActorEntry => ({
  ...failedOnce(actor, ''),
  restarts: actor.restarts + 1,
})

/** Its home ends its object in good order, and it continues under the next epoch. */
const withNextEpoch = (actor: ActorEntry): ActorEntry =>
  actor.home !== null && actor.status.kind === 'running' ? { ...actor, status: { kind: 'moving' } } : actor

/** The calls that wait for an actor learn at once that it is halted. */
export const halting = (actor: ActorEntry): ActorEntry => (isHalted(actor) ? withNextEpoch(actor) : actor)

/** A person wants the actor to start again, as if it had never failed. */
export function restart(
  table: RegistryTable,
  { actor: key, incarnation }: Pick<Of<'restart'>, 'actor' | 'incarnation'>,
): CommandResult {
  const actor = table.actors.get(key)
  if (
    actor?.incarnation !== incarnation ||
    (actor.status.kind !== 'running' && actor.status.kind !== 'moving')
  )
    return {
      ok: false,
      why: 'unknown-actor',
      detail: `it was ended for good. "mesh create ${key}" makes a new actor of this name`,
    }
  table.actors.set(key, withNextEpoch({ ...cleared(actor), failures: undefined }))
  return done
}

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
  if (!again) table.actors.set(key, { ...actor, status: { kind: 'stopping', cause } })
  else if (counts) table.actors.set(key, halting(failedOnce(actor, cause)))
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
    const actor = table.actors.servedBy(boot, key, epoch)
    if (!actor?.failures || isHalted(actor)) continue
    table.actors.set(actor.key, { ...actor, failures: steady ? undefined : { ...actor.failures, cause: '' } })
  }
  return done
}
