// Errors of calls. Each says what happened, since when, whether the method may have been executed, and what to do.

import { isError } from '../../../checkpoint/realms.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import { commandLine } from '../../api/command-line.ts'
import { ActorError, CodedError, type Executed, hasCode, isLimitCode, MeshError } from '../../api/errors.ts'
import type { Answer, CallFrame } from '../messages/frames.ts'
import { isA } from '../messages/thrown.ts'
import type { Target } from './target.ts'

/** `isForAnother`: the call had no more time, because the time of the method that made it was over. */
export function timedOut(
  { key }: Target,
  method: string,
  { timeoutMs, isForAnother }: { readonly timeoutMs: number; readonly isForAnother?: boolean },
  executed: Executed,
): MeshError<'CALL_TIMEOUT'> {
  const more = isForAnother
    ? 'it was made by another call, which timed out. Give that call a longer timeout'
    : `a method may hang, or peers with replicas of the actor may be lost. "${commandLine('mesh explain', [key])}" or node.admin.actors.explain says which. If the call only needs more time, use ref.with({ timeoutMs }), or --timeout of "mesh call". Without that, a caller waits as long as the method runs in a worker (isolation: 'worker'), or makes checkpoints`
  const message = `${key}.${method} did not answer within ${Math.round(timeoutMs)} ms. It is aborted, but may have taken effect: ${more}`
  return new MeshError('CALL_TIMEOUT', message, { executed })
}

export function cancelled(
  { key }: Target,
  method: string,
  signal: AbortSignal | undefined,
  executed: Executed,
): MeshError<'CALL_CANCELLED'> {
  const what =
    executed === 'no'
      ? 'before it was sent, so nothing happened'
      : "after it was sent, so it may have taken effect. Look at the actor's state before you repeat the call"
  const message = `${key}.${method} was cancelled ${what}`
  return new MeshError('CALL_CANCELLED', message, { executed, cause: signal?.reason })
}

/** For a method that ignores its abort. Its caller has given up, so only another attempt of the same call can get this error. */
export const dropped = (actor: ActorKey, method: string, graceMs: number): MeshError<'CALL_CANCELLED'> =>
  new MeshError(
    'CALL_CANCELLED',
    `${actor}.${method} still ran ${graceMs} ms after its caller had given up, so its changes are discarded. Pass this.context.signal to whatever it waits for. If it only needs more time, use ref.with({ timeoutMs }) or ref.send`,
    { executed: 'unknown' },
  )

/** [method-limit-aborts] */
export const overLimit = (actor: ActorKey, method: string): MeshError<'CALL_TIMEOUT'> =>
  new MeshError(
    'CALL_TIMEOUT',
    `${actor}.${method} did not end within the timeoutMs that its class gives it, so it was aborted, and its changes are discarded. Pass this.context.signal to whatever it waits for. If it only needs more time, raise options.methods.${method}.timeoutMs`,
    { executed: 'unknown' },
  )

export function unavailable(
  { key }: Pick<Target, 'key'>,
  why: string,
  forMs: number,
  executed: Executed,
): MeshError<'ACTOR_UNAVAILABLE'> {
  const since = Math.round(forMs)
  const again =
    executed === 'no' ? 'later' : 'later. The method may have run, so look at its state first if that matters'
  const message = `${key} is unavailable: ${why} (for ${since} ms). Call it again ${again}`
  return new MeshError('ACTOR_UNAVAILABLE', message, { why, since, executed })
}

export const halted = ({ key }: Target, why: string, executed: Executed): MeshError<'ACTOR_UNAVAILABLE'> =>
  new MeshError('ACTOR_UNAVAILABLE', `${key} is unavailable: ${why}`, { why, since: 0, executed })

export const tooManyCalls = (bytes: number): MeshError<'OVERLOADED'> =>
  new MeshError(
    'OVERLOADED',
    `this peer makes more calls and sends than the mesh answers, and has refused this one. The unanswered ones take ${Math.round(bytes / 2 ** 20)} MiB. Call again after a pause, or wait for answers before you make more calls`,
  )

export const tooManyNestedCalls = (bytes: number, executed: Executed): MeshError<'OVERLOADED'> =>
  new MeshError(
    'OVERLOADED',
    `the methods on this peer have ${Math.round(bytes / 2 ** 20)} MiB of unanswered calls, so this one was refused. Await some calls before you make more, or give them smaller arguments`,
    { executed },
  )

export function retriesUsedUp(
  { key }: Target,
  retries: number,
  lost: string,
): MeshError<'ACTOR_UNAVAILABLE'> {
  const why = `${lost}, and this call may be retried only ${retries} time(s)`
  const message = `${key} was lost during the call: ${why}. The method may have run, so look at its state before you call it again. A program can also raise maxRetries`
  return new MeshError('ACTOR_UNAVAILABLE', message, { why, since: 0, executed: 'unknown' })
}

export function standInsLost(
  { key }: Pick<Target, 'key'>,
  method: string,
  why: string,
): MeshError<'ACTOR_UNAVAILABLE'> {
  const message = `${key} does not exist, and ${method} was lost twice while it ran on the first state: ${why}. If the method or the constructor ends its process, repair it. Otherwise call it again`
  return new MeshError('ACTOR_UNAVAILABLE', message, { why, since: 0, executed: 'unknown' })
}

export const recreated = (key: ActorKey): MeshError<'ACTOR_DIED'> =>
  new MeshError('ACTOR_DIED', `${key} was deleted, and this call was meant for no other actor of that name`, {
    executed: 'unknown',
  })

export const killedForGood = (key: ActorKey): MeshError<'ACTOR_DIED'> =>
  new MeshError(
    'ACTOR_DIED',
    `${key} was killed and deleted while it ran this call. A new call finds no actor, or a new one`,
    { executed: 'unknown', wasDeleted: true },
  )

export const wasStopped = (key: ActorKey): MeshError<'ACTOR_DIED'> =>
  new MeshError(
    'ACTOR_DIED',
    `${key} was stopped. It will not come back by itself. Create it again to start afresh: "${commandLine('mesh actors create', [key])}" or node.createActor`,
    { executed: 'unknown' },
  )

export const notCreated = (key: ActorKey, cause: string): MeshError<'ACTOR_DIED'> =>
  new MeshError('ACTOR_DIED', `${key} was not created: ${cause}. Repair that, and call it again`, {
    executed: 'no',
  })

export const leavesWithCaller = (key: ActorKey): MeshError<'MESH_UNAVAILABLE'> =>
  new MeshError(
    'MESH_UNAVAILABLE',
    `onDeactivate can't call ${key}, which leaves this peer together with its caller. Call an actor of another class, or make the call in onActivate`,
    { executed: 'unknown' },
  )

export const calledBack = (key: ActorKey): MeshError<'NOT_FOUND'> =>
  new MeshError(
    'NOT_FOUND',
    `${key} was deleted, and a call that stems from its own send does not create it anew. Catch NOT_FOUND, or let the actor delete itself in this call instead`,
    { wasDeleted: true },
  )

export const sentToDeleted = (key: ActorKey): MeshError<'NOT_FOUND'> =>
  new MeshError(
    'NOT_FOUND',
    `${key} was deleted before this send arrived, and the send does not create it anew. Let the sender stop before you delete its target`,
    { wasDeleted: true },
  )

export const maybeDeletedSince = (key: ActorKey): MeshError<'NOT_FOUND'> =>
  new MeshError(
    'NOT_FOUND',
    `this send has waited for so long that the mesh no longer knows whether ${key} was deleted meanwhile. If it was not, retry the dead letter, which may create that actor. Otherwise drop the letter`,
  )

export const notFound = (
  key: ActorKey,
  creates: ReadonlySet<string>,
  wasDeleted = false,
): MeshError<'NOT_FOUND'> =>
  new MeshError(
    'NOT_FOUND',
    `${key} does not exist, or was deleted. Create it first, with ${[...creates, 'node.createActor'].join(' or ')}`,
    { wasDeleted },
  )

export const alarmIsGone = ({ actor, method }: CallFrame): Error =>
  new MeshError(
    'CALL_CANCELLED',
    `the alarm of ${actor} that has begun ${method} is gone, so its run is not resumed`,
  )

/** Only a run with a trail may write to other actors, because a crash would leave any other half done [trail-before-write]. */
export const mayOnlyRead = ({ chain, actor, method }: CallFrame): Error =>
  new MeshError(
    'BAD_STATE_CHANGE',
    `${chain.at(-1)} can't call ${actor}.${method} from a read, a hook or an interval, because that method may write, and a crash would repeat the write or leave it half done. If ${method} only reads, give it read: true in options.methods. Otherwise use ref.send in a hook or an interval, and take read: true from a method that writes. If only the caller's release has read: true for ${method}, try again after the deployment`,
    { executed: 'no' },
  )

/**
 * The error that a caller gets for an error that the method threw. If a call between this actor and another one failed,
 * that error must not look like one of the caller's own call. Only an error about a cycle concerns every call in the
 * cycle. A limit keeps its code in the ActorError, so that the app, a gateway's client and the command line all see the same.
 */
export function passedOn(thrown: unknown, actor: ActorKey, method: string): unknown {
  if (!isA(thrown, CodedError) || thrown.actor === undefined || thrown.actor === actor) return thrown
  if (thrown instanceof ActorError || hasCode(thrown, 'REENTRANT_CALL')) return thrown
  if (hasCode(thrown, 'TAKEN')) return thrown // The error is about a value, whichever actor was to get it.
  if (hasCode(thrown, 'DISK_FULL') || hasCode(thrown, 'ARCHIVE_TAKEN_OVER')) return thrown // These are about the whole mesh.
  if (hasCode(thrown, 'TRANSACTION_LIMIT')) return thrown
  const message = `${actor}.${method} failed because its own call failed: ${thrown.message}`
  const { stack = '' } = thrown
  const code = thrown instanceof MeshError && isLimitCode(thrown.code) ? thrown.code : undefined
  const error = new ActorError({ name: 'ActorError', message, code, stack, data: {} })
  return Object.assign(error, { actor, cause: thrown })
}

/** Sets `error.actor`, unless the error names an actor already, because it comes from a nested call. */
export function about(actor: ActorKey, error: unknown): unknown {
  if (error instanceof CodedError) error.actor ??= actor
  return error
}

/** Each actor in the cycle waits for the next, and the last one for the first. */
export const inCycle = (cycle: readonly ActorKey[]): MeshError<'REENTRANT_CALL'> =>
  new MeshError(
    'REENTRANT_CALL',
    `${cycle.join(' → ')}: each actor waits for the next one, so none could ever answer. This call was refused to let the others continue: try it again. If it is always refused, pass the data as an argument, read it with a method that has read: true, or use ref.send if you need no answer`,
  )

/** A chain of calls that returns to the same actors again and again, although none of them has to wait. */
export const tooDeep = (chain: readonly ActorKey[], key: ActorKey): MeshError<'REENTRANT_CALL'> => {
  const last = [...chain.slice(chain.lastIndexOf(key)), key].join(' → ')
  return new MeshError('REENTRANT_CALL', `${last}: these calls would never end. Pass the data as an argument`)
}

export const repeatedTooLate = ({ key }: Target): MeshError<'MESH_UNAVAILABLE'> =>
  new MeshError(
    'MESH_UNAVAILABLE',
    `this peer was cut off during a call to ${key}, and has had no answer for minutes. Repeat the call while its key or session lasts`,
    { executed: 'unknown' },
  )

export const withoutMajority = ({ key }: Target, executed: Executed): MeshError<'MESH_UNAVAILABLE'> =>
  new MeshError('MESH_UNAVAILABLE', `this peer has no majority. Call ${key} through another one`, {
    executed,
  })

export function callerGone({ id }: CallFrame, executed: Executed): Answer {
  const why = `the mesh has replaced the caller of call ${id.n}. The call is refused, so that it is never executed twice`
  return { kind: 'expired', why, executed }
}

/** A hook has not ended in time. Used only inside the host. */
export class ActorHookTimeout extends Error {
  override name = 'ActorHookTimeout'
  constructor(type: string, hook: string, limitMs: number) {
    super(`${type}.${hook} did not end within ${limitMs} ms. Move long work into a method`)
  }
}

export const noSuchActor = (actor: ActorKey): MeshError<'NOT_FOUND'> =>
  new MeshError(
    'NOT_FOUND',
    `there is no actor ${actor}, or it was deleted. "mesh actors" lists those that exist`,
  )

export const isLeaving = (what: string): Error =>
  new MeshError('MESH_UNAVAILABLE', `this node is leaving its mesh. ${what} through another one`, {
    executed: 'no',
  })

/** Throws `error` with the stack of the app's `await`. Its own stack would only show where the answer was read. */
export function throwHere(error: unknown): never {
  // Refusals for load come in thousands, and each stack costs as much as a call.
  if (isError(error) && !hasCode(error, 'OVERLOADED')) {
    const { stack } = error
    Error.captureStackTrace(error, throwHere)
    if (stack !== undefined && error.stack?.includes('\n') !== true) error.stack = stack
  }
  throw error
}
