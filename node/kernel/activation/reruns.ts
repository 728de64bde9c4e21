// What an actor does about the calls of a rerun, besides finding repeats by their IDs. checkpoint/records/nested-path.ts
// has the story.
//
// - [earlier-tries-are-stored] When a nested call takes effect, the answers of its earlier siblings are stored with it, also
//   of those that threw or changed nothing. Otherwise a method that tried `pay()` twice would, after a crash of both hosts,
//   succeed with its first try too.

import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import type { CallId, SettledCall } from '../../../checkpoint/records/call-table.ts'
import { identityOf, placesOf, readPath, siblingPlace } from '../../../checkpoint/records/nested-path.ts'
import { AmbiguousRerunError } from '../../api/errors.ts'
import { type Answer, type CallFrame, errorAnswer } from '../messages/frames.ts'
import { answerIn } from './answered-calls.ts'
import { errorIdOf } from './callers.ts'
import { answerOfStepKey } from './step-keys.ts'

/** The calls of the same work that are half done here, and so will take effect. */
const enteredWith = (log: ActorLog, { caller, n }: CallId) =>
  [...log.taskQueue.calls()].filter(({ by }) => by?.caller === caller && by.n === n)

/** For a nested write that the call table does not know. Undefined if it may run. */
export function answerToRerun(log: ActorLog | undefined, frame: CallFrame): Answer | undefined {
  const { id, chain, actor, method } = frame
  const entered = log ? enteredWith(log, id).map(({ by }) => by!.path) : []
  if (entered.some((path) => identityOf(path) === identityOf(id.path))) return undefined
  const taken = new Set(entered.flatMap(placesOf))
  if (!placesOf(id.path).some((place) => taken.has(place) || log?.calls.pathAt(id, place)))
    return answerOfStepKey(log, frame)
  // [ambiguous-rerun-fails]
  const message = `${chain.at(-1)} has run again after an interruption, and calls ${actor}.${method} where its first run made another call that took effect: one with other arguments, or of another method. Its work may be half done: check that before you retry it, which repeats all its calls. Take times and IDs from this.context.time and this.context.randomUUID(). If the calls depend on what the code reads, give each an idempotencyKey, or make them in a transaction`
  return errorAnswer(new AmbiguousRerunError(message))
}

/** A key identifies a nested call whatever its arguments. But a call that is half done is filed under its first digest. */
export function withFirstKey(log: ActorLog, frame: CallFrame): CallFrame {
  const identity = identityOf(frame.id.path)
  const first = frame.key && enteredWith(log, frame.id).find(({ by }) => identityOf(by!.path) === identity)
  return first ? { ...frame, key: first.key } : frame
}

/** What has to be stored before that call is [earlier-tries-are-stored]. */
export function* earlierTries({ calls, unrecorded }: ActorLog, frame: CallFrame): Iterable<SettledCall> {
  const { id, lowWaterMarks } = frame
  const call = unrecorded && readPath(id.path)
  if (call === undefined) return
  for (let position = call.position - 1; position >= 0; position--) {
    const place = siblingPlace({ route: call.route, position })
    if (calls.pathAt(id, place) !== undefined) return
    const path = unrecorded!.pathAt(id, place)
    const cached = path === undefined ? undefined : unrecorded!.lookup({ ...id, path })
    if (path === undefined || cached?.kind !== 'settled') continue
    const answer = answerIn(cached.result, frame)
    if (answer.kind === 'result') yield { ...id, path, lowWaterMarks, result: answer.result }
    else yield { ...errorIdOf({ ...id, path }), lowWaterMarks, result: cached.result }
  }
}
