// Admin calls restart, delete, restore or import an actor. They need only its log, so they work although the actor cannot
// start.
//
// - [admin-call-is-a-record] An admin call is one record, with its entry in the table of calls. It stays in the mailbox, and is
//   answered from that table once all that follows from the record is done. So it takes effect once, under any owner.
// - [audit-before-record] A deletion or a kill is reported first, so that no crash of its owner or its caller hides it.

import { isDeepStrictEqual } from 'node:util'
import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import { encode } from '../../../checkpoint/records/codec.ts'
import type { SettledKey } from '../../../checkpoint/records/key-table.ts'
import { isEnding, isTaken } from '../../../checkpoint/records/records.ts'
import type { TaskQueueChange } from '../../../checkpoint/records/task-queue.ts'
import { BadInputError, MeshError } from '../../api/errors.ts'
import { noSuchActor, wasStopped } from '../call/call-errors.ts'
import type { Stored } from '../execute/migration.ts'
import { type Answer, refusal } from '../messages/frames.ts'
import { DELETE, IMPORT, RESTART } from '../type/reserved.ts'
import type { TypeInfo } from '../type/type-info.ts'
import type { ActivationLog } from './activation-log.ts'
import { rememberedAnswer } from './answered-calls.ts'
import { claimsFor, takeClaims } from './guarded-changes.ts'
import { afterFailure, forgiven } from './health.ts'
import type { PendingCall, PendingCalls } from './pending-calls.ts'
import { quarantinedError, workOf } from './poison-checks.ts'
import type { HostServices } from './services.ts'
import { lineOfRestore } from './step-keys.ts'
import {
  EXISTS,
  encodeWithin,
  endOf,
  endTrial,
  optionsOfAdminCall,
  type Replacement,
  replacementIn,
  replacing,
  tasksOfRestore,
} from './system-calls.ts'

interface Parts {
  readonly info: TypeInfo
  readonly services: HostServices
  readonly log: ActivationLog
  readonly pending: PendingCalls
}

/** Takes the admin call one step further: writes its record, or answers it. */
export async function carryOut(
  call: PendingCall | undefined,
  parts: Parts,
  signal: AbortSignal,
): Promise<undefined> {
  const { log, pending, services } = parts
  // A killed object may have deleted its actor, or prepared a transaction. That comes first.
  if (call === undefined || isEnding(log.now) || log.now?.taskQueue.prepared || !pending.mayRun(call)) return
  let answer: Answer | undefined = rememberedAnswer(log.now, call.frame)?.answer
  if (answer === undefined)
    try {
      await record(call, parts, signal)
      await services.reports.administered(log.entry, log.now)
      return
    } catch (error) {
      signal.throwIfAborted()
      answer = refusal(error)
    }
  await log.confirmed()
  pending.answer(call, answer)
}

async function record(call: PendingCall, parts: Parts, signal: AbortSignal): Promise<void> {
  const { log, info } = parts
  const { method, actor } = call.frame
  const { force, keepName } = optionsOfAdminCall(call.frame)
  const { now, living } = log
  const { quota } = parts.services.mesh
  if (quota.isSuperseded) throw quota.error() // [superseded-mesh-takes-no-writes]
  if (isTaken(now) && (method === DELETE || (method === RESTART && force && living !== undefined))) {
    const action = method === RESTART ? 'kill' : keepName ? 'stop' : 'delete'
    await parts.services.reports.audit(action, call.frame) // [audit-before-record]
    signal.throwIfAborted()
    if (!call.isQueued) return // It was cancelled.
  }
  if (method === DELETE) {
    // If the actor was deleted while this call waited, the call succeeds too.
    const isMeant = living !== undefined || now?.absence === 'stopped' || call.arrivedAt <= log.endedAt
    if (!isMeant) throw noSuchActor(actor)
    return commit(call, now!, endOf(now!, keepName))
  }
  if (living === undefined && method === RESTART) {
    if (now?.absence !== 'stopped') throw noSuchActor(actor)
    throw new BadInputError(wasStopped(actor).message)
  }
  if (method !== RESTART) return restore(call, parts, signal)
  const { health } = living!.taskQueue
  const isKill = force && health.haltedBy === ''
  const killed = { ...health, kills: health.kills + 1 }
  commit(call, living!, [['health', isKill ? afterFailure(killed, actor, info, '') : forgiven(health)]])
}

/** A restore runs `migrate`, the constructor and the guards on the state that it brings, so it can be poison. */
async function restore(call: PendingCall, parts: Parts, signal: AbortSignal): Promise<void> {
  const [{ poisonChecks }, { entry }, { frame }] = [parts.services, parts.log, call]
  if (!frame.lost && poisonChecks.lostWith(entry, () => workOf(frame)) === 0)
    return restoreNow(call, parts, signal)
  const endPoisonCheck = await poisonChecks.begin(entry, workOf(frame))
  if (endPoisonCheck === undefined) throw quarantinedError(entry, workOf(frame))
  await restoreNow(call, parts, signal).finally(() => endPoisonCheck())
}

async function restoreNow(call: PendingCall, parts: Parts, signal: AbortSignal): Promise<void> {
  const { log, services } = parts
  const { entry } = log
  if (services.mesh.quota.isFull) throw services.mesh.quota.error()
  const replacement = await replacementIn(call.frame, { ...parts, entry })
  const { mayReplace } = replacement
  if (mayReplace === false && isTaken(log.now))
    throw new MeshError(EXISTS, `${entry.key} exists already`, { executed: 'no' })
  // An actor keeps its own arguments, unless they are for another version of its constructor.
  const keepsInit = log.living?.version === parts.info.version && call.frame.method !== IMPORT
  const stored = keepsInit ? { ...replacement.stored, init: log.living.init } : replacement.stored
  const patches = encodeWithin(services, replacing(stored.state))
  // First, so that no older class becomes the owner of this state [owner-can-read-state].
  await services.reports.announce(entry, stored.version, signal)
  const isWanted = (): boolean => !signal.aborted && call.isQueued && services.clock.now() < call.deadline
  const claimant = { isWanted, isPatient: false, partners: replacement.partners }
  const present = log.living?.absence ? undefined : log.living
  const before = present && (present.version === parts.info.version ? present.state : 'unreadable')
  const claims = claimsFor({ ...parts, entry }, call.frame, { before, after: stored.state })
  const endClaim = await takeClaims(claims, claimant)
  try {
    endTrial(replacement)
    if (log.living === undefined) {
      await services.reports.reserve(entry, signal)
      await log.written() // [tombstone-before-next-life]
    }
    signal.throwIfAborted()
    if (call.isQueued) replace(call, parts, { ...replacement, stored }, patches) // Otherwise it was cancelled.
  } finally {
    endClaim?.(log.now)
  }
}

function replace(
  call: PendingCall,
  { log, services }: Parts,
  replacement: Replacement,
  patches: Uint8Array,
): void {
  const { entry } = log
  const { stored, label } = replacement
  const target = log.living ?? log.begin(log.fresh(log.nextEntry(), stored, patches.length))
  // Only a snapshot has a version, fields and arguments. It is written together with the call, as one record.
  const shapeOf = ({ version, fields, init }: Stored) => [version, fields, init]
  if (!isDeepStrictEqual(shapeOf(stored), shapeOf(target))) {
    services.ranges?.replaced(entry.key)
    target.migrate(stored)
  }
  if (target.absence === 'provisional') target.create()
  const changes = [
    ...tasksOfRestore(target.taskQueue, replacement),
    ['health', forgiven(target.taskQueue.health)] as const,
  ]
  const line = lineOfRestore(target, services)
  commit(call, target, changes, label, target.state === stored.state ? undefined : patches, line)
  void services.reports.fit(entry)
  services.observers.tell(entry.key, 'hostingChanged') // The restore may have created the actor.
  services.observers.tell(entry.key, 'invalidated')
}

/** [admin-call-is-a-record] */
function commit(
  { frame }: PendingCall,
  log: ActorLog,
  changes: readonly TaskQueueChange[],
  label = `${frame.method} `,
  patches?: Uint8Array,
  line?: SettledKey,
): void {
  log.commit(
    patches,
    { ...frame.id, lowWaterMarks: frame.lowWaterMarks, result: encode(log.sequence + 1) },
    changes,
    false,
    label,
    line,
  )
}
