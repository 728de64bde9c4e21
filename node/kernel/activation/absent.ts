// What a call gets if its actor is halted, stopped, or does not exist.
//
// - [repeat-outlives-actor] A repeat gets its first answer, also from a tombstone, and from the next incarnation.
// - [only-creators-create] Only a method that may create the actor gets an object. A read goes to a stand-in, a temporary
//   object with the initial state. So reading arbitrary names cannot fill the disks.
// - [own-sends-end-with-actor] An actor's sends to itself end with it, as its alarms do. They would bring it back.
//   For the same reason, no call that stems from its sends creates it.

import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import { isEnding, isKept, isTombstone } from '../../../checkpoint/records/records.ts'
import { actorOfCaller } from '../../../mesh/ids.ts'
import { calledBack, callerGone, notFound, recreated, wasStopped } from '../call/call-errors.ts'
import { type Answer, type CallFrame, errorAnswer, refusal } from '../messages/frames.ts'
import { CREATE, isReserved } from '../type/reserved.ts'
import { checkMethod, type TypeInfo } from '../type/type-info.ts'
import { type ActorModule, systemMethodOf } from './actor-module.ts'
import { rememberedAnswer, storedError } from './answered-calls.ts'
import { isSend } from './callers.ts'
import { diskFullAnswer, mayGrow, permitFor } from './full-disk.ts'
import { answerOfKey } from './keyed-calls.ts'
import { type PendingCall, TOO_LATE } from './pending-calls.ts'
import { answerToRerun } from './reruns.ts'
import type { HostServices } from './services.ts'
import { optionsOfAdminCall } from './system-calls.ts'

/** [only-creators-create] */
export const mayCreate = (info: TypeInfo, { system, alarm, method, mustExist }: CallFrame): boolean =>
  system ? method === CREATE : !alarm && !mustExist && info.creates.has(method)

/** Only `createActor` gives the name of a stopped actor to a new one. */
export const isStoppedFor = (log: ActorLog | undefined, frame: CallFrame): boolean =>
  isKept(log) && !(frame.system && frame.method === CREATE && optionsOfAdminCall(frame).force)

/** The incarnation that has sent this to itself, if it is such a send [own-sends-end-with-actor]. */
export function ownSenderOf({ id, actor }: CallFrame): number | undefined {
  const sender = isSend(id) ? actorOfCaller(id.caller) : undefined
  return sender?.actor === actor ? sender.incarnation : undefined
}

/** Undefined if the call needs an object. */
export function answerWithoutObject(
  { frame, deadline }: PendingCall,
  log: ActorLog | undefined,
  {
    info,
    services,
    modules,
  }: { readonly info: TypeInfo; readonly services: HostServices; readonly modules: readonly ActorModule[] },
): Answer | 'stand in' | undefined {
  const { actor, method, key, system } = frame
  if (deadline <= services.clock.now()) return TOO_LATE
  const haltedBy = log?.taskQueue.health.haltedBy ?? ''
  const isStopped = isStoppedFor(log, frame)
  if (log !== undefined && !isTombstone(log) && !isEnding(log) && !isStopped && haltedBy === '')
    return undefined
  if (services.isGone(frame.id.caller)) return callerGone(frame, 'unknown')
  const known =
    rememberedAnswer(log, frame) ?? (key && answerOfKey(log?.keys, frame, key, services.clock.wall()))
  const first = known?.answer ?? storedError(log, frame)
  if (first !== undefined) return first // [repeat-outlives-actor]
  const toRerun = info.readOnly.has(method) ? undefined : answerToRerun(log, frame)
  if (toRerun !== undefined) return toRerun
  if (haltedBy !== '') return { kind: 'retry', why: haltedBy, isHalted: true }
  if (isStopped) return refusal(wasStopped(actor))
  if (frame.alarm || ownSenderOf(frame) !== undefined) return refusal(recreated(actor))
  try {
    if (!systemMethodOf(modules, frame)) checkMethod(info, method, system ? 'system' : 'call')
  } catch (error) {
    return errorAnswer(error)
  }
  if (frame.init?.length === 0) return { kind: 'retry', why: 'it does not exist any more', needsInit: true }
  const isCallback = actorOfCaller(frame.id.caller)?.actor === actor // [own-sends-end-with-actor]
  if (mayCreate(info, frame)) {
    if (isCallback && !system) return refusal(calledBack(actor))
    const { quota } = services.mesh
    // Even a first call that is discarded leaves a tombstone. But there are only so many parts of the mesh.
    const mayBegin = mayGrow(permitFor(frame, quota)) || isReserved(info.name)
    return mayBegin ? undefined : diskFullAnswer(quota)
  }
  if (info.hasStandIns && info.readOnly.has(method) && !frame.mustExist) return 'stand in'
  return refusal(notFound(actor, info.creates, isCallback || log?.absence === 'deleted'))
}
