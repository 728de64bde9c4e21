// What an actor does when a method or a step runs again, and makes its nested calls a second time. Most of those calls are found
// by their IDs (answered-calls.ts), and this file handles the others. checkpoint/records/nested-path.ts explains the IDs.
//
// A restore is the hardest case. An order's step debits an account. The order is deleted, and brought back from a backup in which
// the step had not begun. The step runs again, in another incarnation, and the account has long dropped the first call from its
// call table. So the account also files each write that stems from a step in its key table, under a key that follows from the
// step and the call's position. A busy account must not refuse calls for lack of room, so these keys only get the share of one
// `keyOwner`. The markers `INCOMPLETE` and `RESTORED` say when the keys cannot be relied on.
//
// - [earlier-tries-are-stored] When a nested call takes effect, the answers of its earlier siblings are stored with it, also
//   of those that threw or changed nothing. Otherwise a method that tried `pay()` twice would, after a crash of both hosts,
//   succeed with its first try too.
// - [step-calls-outlast-restore] The call of a step that has run before gets its first result. Where the actor cannot know
//   whether the call has taken effect, the step fails.

import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import { type CallId, LARGE_PAYLOAD_BYTES, type SettledCall } from '../../../checkpoint/records/call-table.ts'
import type { CallKey, SettledKey } from '../../../checkpoint/records/key-table.ts'
import { identityOf, placesOf, readPath, siblingPlace } from '../../../checkpoint/records/nested-path.ts'
import type { Seed } from '../../../checkpoint/records/seed.ts'
import { MeshError } from '../../api/errors.ts'
import { seedOf } from '../call/keys.ts'
import { NestedCalls } from '../call/nested-calls.ts'
import { type CallKind, isStoredFirst, type RunOutcome } from '../call/repeat-rules.ts'
import { type Answer, attemptOf, type CallFrame, errorAnswer, type Reply } from '../messages/frames.ts'
import { type ErrorFrame, plainError, toFrame } from '../messages/remote-error.ts'
import { FINISH_MS } from '../task-queue/finisher.ts'
import { type AnsweredCalls, answerIn, ifErased, rememberedAnswer, storedError } from './answered-calls.ts'
import { errorIdOf, isFromTaskQueue, kindOf } from './callers.ts'
import { answerByKey, expiryOf, ifNoRoom } from './keyed-calls.ts'
import type { ActorParts, LiveActorInit } from './live-actor-init.ts'
import type { OutputGate } from './output-gate.ts'
import { hasCaller, type PendingCall } from './pending-calls.ts'
import type { HostServices } from './services.ts'

/** The row of the call in call/repeat-rules.ts. */
export const kindOfCall = ({ info }: ActorParts, call: PendingCall): CallKind =>
  kindOf(call.frame, hasCaller(call) && info.readOnly.has(call.frame.method))

/** The column in call/repeat-rules.ts for a run that has thrown, and the error for its callers. */
export function outcomeOfThrow(
  parts: LiveActorInit,
  call: PendingCall,
  thrown: ErrorFrame,
): readonly [RunOutcome, ErrorFrame] {
  const [{ pending }, { clock }] = [parts, parts.services]
  const { id, actor, method, seed } = call.frame
  const kind = kindOfCall(parts, call)
  const [outcome, error] = call.nested?.threw(thrown) ?? ['threw', thrown]
  // Only the app can repeat a plain call, and the app learns more from the method's own error.
  if (outcome === 'ambiguous') return [outcome, kind === 'plain' ? thrown : error]
  // Stop finishing a call whose nested call always times out. It would hold back its caller's compensation for ever.
  if (outcome === 'unanswered' && isFromTaskQueue(id) && clock.wall() > seed.at + FINISH_MS)
    return ['overran', error]
  if (clock.now() < call.deadline && !call.cancellation.isCancelled)
    return [outcome === 'threw' && pending.awaited(call) === undefined ? 'unheard' : outcome, error]
  if (isFromTaskQueue(id) || (call.checkpoints && isStoredFirst(kind))) return ['overran', error]
  if (id.path === '') return ['aborted', error]
  const message = `${actor}.${method} did not end in time. Give the call a larger timeoutMs`
  return ['aborted', toFrame(new MeshError('CALL_TIMEOUT', message, { executed: 'unknown' }))]
}

/** Gives a run the IDs for its nested calls, which a rerun gets again. Entered calls use `EnteredCalls.scopeOf` instead. */
export function nestedCallsFor(frame: CallFrame, kind: CallKind): NestedCalls {
  const { id, key, ofStep, restored, resumes } = frame
  let known: Seed | undefined
  const seed = (): Seed => {
    known ??= seedOf(frame)
    return key && known.key ? { ...known, id: known.key } : known // The repeats of a read share nothing but its key.
  }
  const root = resumes ?? attemptOf({ id, failures: id.path === '' ? frame.seed.throws : 0 })
  // Only a run that is never repeated may clean up: those calls get new IDs, so a rerun would repeat their effects.
  const isLast = (): boolean => key === undefined && !frame.lost && kind === 'plain'
  return new NestedCalls({ root, seed, ofStep, restored, ofRead: key, isLast })
}

interface RepeatParts extends LiveActorInit {
  readonly gate: OutputGate
  readonly answeredCalls: AnsweredCalls
  readonly entered: () => { entryOf(frame: CallFrame): unknown; withdrawLetter(frame: CallFrame): void }
}

/** True if a nested or keyed call that has its turn is answered without running. Its first run may have ended while it waited. */
export function answersRepeat(parts: RepeatParts, call: PendingCall, reply: Reply): boolean {
  const { log, entry, info, services, gate, answeredCalls, entered } = parts
  const answerWith = (answer: Answer): true => {
    gate.answerConfirmed(answer, reply)
    return true
  }
  if (call.frame.id.path !== '') {
    const error = storedError(log, call.frame)
    if (error !== undefined) entered().withdrawLetter(call.frame)
    // The first call may be a transaction whose participants lack their parts [decision-stays-until-applied].
    if (!error && log.taskQueue.hasCommits && answeredCalls.answer(call.frame, reply)) return true
    const known = error ?? rememberedAnswer(log, call.frame)?.answer
    if (known !== undefined) return answerWith(known)
    const toRerun = info.readOnly.has(call.frame.method) ? undefined : answerToRerun(log, call.frame)
    if (toRerun?.kind === 'error')
      services.warn(entry, `a repeat of ${call.frame.method} is refused`, plainError(toRerun.error))
    if (toRerun !== undefined) return answerWith(toRerun)
    call.frame = withFirstKey(log, call.frame)
  }
  const { frame } = call
  if (frame.key === undefined) return false
  if (answerByKey(parts, gate, frame, frame.key, reply)) return true // [keyed-write-once]
  const refused = entered().entryOf(frame) ? undefined : ifNoRoom(parts, frame, frame.key)
  return refused !== undefined && answerWith(refused)
}

/** The nested calls of the same run that have entered the task queue here, and so will take effect. */
const enteredWith = (log: ActorLog, { caller, n }: CallId) =>
  [...log.taskQueue.calls()].flatMap(({ by, key }) =>
    by?.caller === caller && by.n === n ? { path: by.path, key } : [],
  )

/** The answer for a nested write that the call table does not know. Undefined if the write may run. */
export function answerToRerun(log: ActorLog | undefined, frame: CallFrame): Answer | undefined {
  const { id, chain, actor, method } = frame
  const entered = log ? enteredWith(log, id).map(({ path }) => path) : []
  if (entered.some((path) => identityOf(path) === identityOf(id.path))) return undefined
  const taken = new Set(entered.flatMap(placesOf))
  if (!placesOf(id.path).some((place) => taken.has(place) || log?.calls.pathAt(id, place)))
    return answerOfStepKey(log, frame)
  // The first run made another call at this position, and that call has taken effect [ambiguous-rerun-fails].
  const message = `${chain.at(-1)} has run again after an interruption, and calls ${actor}.${method} where its first run made another call that took effect: one with other arguments, or of another method. Its work may be half done: check that before you retry it, which repeats all its calls. Take times and IDs from this.context.time and this.context.randomUUID(). If the calls depend on what the code reads, give each an idempotencyKey, or make them in a transaction`
  return errorAnswer(new MeshError('AMBIGUOUS_RERUN', message))
}

/** Gives a rerun's call the key of its half-done first call. The entry is filed under the first arguments' digest. */
function withFirstKey(log: ActorLog, frame: CallFrame): CallFrame {
  const identity = identityOf(frame.id.path)
  const first = frame.key && enteredWith(log, frame.id).find(({ path }) => identityOf(path) === identity)
  return first ? { ...frame, key: first.key } : frame
}

/** The cached answers of the call's earlier siblings, which have to be recorded before the call [earlier-tries-are-stored]. */
export function* earlierTries({ calls, unrecorded }: ActorLog, frame: CallFrame): Iterable<SettledCall> {
  const { id, lowWaterMarks } = frame
  const call = unrecorded && readPath(id.path)
  if (unrecorded === undefined || call === undefined) return
  for (let position = call.position - 1; position >= 0; position--) {
    const place = siblingPlace({ route: call.route, position })
    if (calls.pathAt(id, place) !== undefined) return
    const path = unrecorded.pathAt(id, place)
    const cached = path === undefined ? undefined : unrecorded.lookup({ ...id, path })
    if (path === undefined || cached?.kind !== 'settled') continue
    const answer = answerIn(cached.result, frame)
    if (answer.kind === 'result') yield { ...id, path, lowWaterMarks, result: answer.result }
    else yield { ...errorIdOf({ ...id, path }), lowWaterMarks, result: cached.result }
  }
}

// The calls of steps

const OWNER = 'steps.'
/** Marks that the call of some step has taken effect here without a key, for lack of room. */
const INCOMPLETE = { name: `${OWNER}incomplete`, n: 0, floor: 0, digest: '' }
/** Marks that this actor was restored, so its state may lack the effects of calls that have keys. */
const RESTORED = { ...INCOMPLETE, name: `${OWNER}restored` }

/** The key for the call of a step. An attempt after a throw replaces the earlier key, which then counts as expired. */
function keyOf({ path }: CallId): CallKey | undefined {
  const call = readPath(path)
  if (call === undefined) return undefined
  const { route, position, throws, identity } = call
  const name = `${OWNER}${route} ${position}`
  return { name, isSession: false, n: throws, floor: throws, digest: identity }
}

const settledKeyOf = (
  key: Omit<CallKey, 'isSession'>,
  services: HostServices,
  result: Uint8Array,
): SettledKey => ({
  ...key,
  until: expiryOf(undefined, services.taskQueue.clock.wall()),
  result,
  isError: false,
})

/** The entry of the key table for a write that stems from a step, and has no key of its own. */
export function keyOfStepCall(
  { keys }: ActorLog,
  services: HostServices,
  id: CallId,
  result: Uint8Array,
): SettledKey | undefined {
  const key = keyOf(id)
  if (key === undefined) return undefined
  const fits =
    result.length < LARGE_PAYLOAD_BYTES && keys?.hasRoom(key, [], services.limits.keyBytes) !== false
  return fits ? settledKeyOf(key, services, result) : settledKeyOf(INCOMPLETE, services, new Uint8Array())
}

/** The marker for the record of a restore. Undefined if the actor has no keys of steps. */
export const keyOfRestore = ({ keys }: ActorLog, services: HostServices): SettledKey | undefined =>
  keys?.hasKeysOf(OWNER) ? settledKeyOf(RESTORED, services, new Uint8Array()) : undefined

/** The answer for a step's write that the call table does not know. Undefined if it may run [step-calls-outlast-restore]. */
function answerOfStepKey(log: ActorLog | undefined, frame: CallFrame): Answer | undefined {
  const key = frame.ofStep && !frame.key ? keyOf(frame.id) : undefined
  if (key === undefined) return undefined
  const lookup = (each: Pick<CallKey, 'name' | 'n'>) => log?.keys?.lookup(each) ?? 'new'
  const known = lookup(key)
  if (known === 'new') {
    if (frame.restored === undefined) return undefined
    if (frame.restored === 'long ago') return doubt(frame, 'the restore has gone back by more than a day')
    if (lookup({ ...key, n: 0 }) !== 'new') return doubt(frame, 'an earlier attempt has made it')
    return lookup(INCOMPLETE) === 'new'
      ? undefined
      : doubt(frame, 'that actor had no room to remember all calls of steps')
  }
  if (known === 'expired' || known.digest !== key.digest)
    return doubt(frame, 'the step made another call there before, or made it in a later attempt')
  if (lookup(RESTORED) !== 'new') return doubt(frame, 'that actor has been restored too')
  return ifErased(known.result, frame) ?? { kind: 'result', result: known.result }
}

const doubt = ({ chain, actor, method }: CallFrame, why: string): Answer =>
  errorAnswer(
    new MeshError(
      'AMBIGUOUS_RERUN',
      `a step of ${chain[0]} runs after a restore, and its call of ${actor}.${method} may have taken effect before: ${why}. Check that, also for the later steps. Then retry the workflow's dead letter, which makes the step's calls anew, or drop it`,
    ),
  )
