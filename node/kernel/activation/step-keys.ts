// Lets an actor recognise the call of a step that runs again after a restore.
//
// An order's step debits an account. The order is deleted, and brought back from a backup in which the step had not begun.
// It runs again, as another incarnation, and the account has long dropped the first call from its call table. So the account
// also files each write that stems from a step in its key table, under a key that follows from the step and the call's place.
//
// A busy account must not refuse calls for lack of room, so these keys only get the share of one owner. A marker says when
// they cannot be relied on.
//
// - [step-calls-outlast-restore] The call of a step that has run before gets its first result. Where the actor cannot know
//   whether the call has taken effect, the step fails.

import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import { type CallId, LARGE_PAYLOAD_BYTES } from '../../../checkpoint/records/call-table.ts'
import type { CallKey, SettledKey } from '../../../checkpoint/records/key-table.ts'
import { readPath } from '../../../checkpoint/records/nested-path.ts'
import { AmbiguousRerunError } from '../../api/errors.ts'
import { type Answer, type CallFrame, errorAnswer } from '../messages/frames.ts'
import { ifErased } from './answered-calls.ts'
import { expiryOf } from './keyed-calls.ts'
import type { HostServices } from './services.ts'

const OWNER = 'steps.'
/** A call has taken effect without a key. */
const INCOMPLETE = { name: `${OWNER}incomplete`, n: 0, floor: 0, digest: '' }
/** The state has gone back, and may lack the effects of calls that have keys. */
const RESTORED = { ...INCOMPLETE, name: `${OWNER}restored` }

/** An attempt after a throw replaces the key of the earlier ones, which then counts as expired. */
function keyOf({ path }: CallId): CallKey | undefined {
  const call = readPath(path)
  if (call === undefined) return undefined
  const { route, position, throws, identity } = call
  return {
    name: `${OWNER}${route} ${position}`,
    isSession: false,
    n: throws,
    floor: throws,
    digest: identity,
  }
}

const lineOf = (key: Omit<CallKey, 'isSession'>, services: HostServices, result: Uint8Array): SettledKey => ({
  ...key,
  until: expiryOf(undefined, services.taskQueue.clock.wall()),
  result,
  isError: false,
})

/** For the record of a write below a step that has no key of its own. */
export function lineOfStepCall(
  { keys }: ActorLog,
  services: HostServices,
  id: CallId,
  result: Uint8Array,
): SettledKey | undefined {
  const key = keyOf(id)
  if (key === undefined) return undefined
  const fits =
    result.length < LARGE_PAYLOAD_BYTES && keys?.hasRoom(key, [], services.limits.keyBytes) !== false
  return fits ? lineOf(key, services, result) : lineOf(INCOMPLETE, services, new Uint8Array())
}

/** For the record that replaces the actor's state by an earlier one. */
export const lineOfRestore = ({ keys }: ActorLog, services: HostServices): SettledKey | undefined =>
  keys?.hasKeysOf(OWNER) ? lineOf(RESTORED, services, new Uint8Array()) : undefined

/** For a write that the call table does not know. Undefined if it may run [step-calls-outlast-restore]. */
export function answerOfStepKey(log: ActorLog | undefined, frame: CallFrame): Answer | undefined {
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
    new AmbiguousRerunError(
      `a step of ${chain[0]} runs after a restore, and its call of ${actor}.${method} may have taken effect before: ${why}. Check that, also for the later steps. Then retry the workflow's dead letter, which makes the step's calls anew, or drop it`,
    ),
  )
