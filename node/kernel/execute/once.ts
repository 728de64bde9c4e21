// `this.context.once`, in the process of the method. It runs the app's function, and call/outside-effects.ts stores the answer.
//
// - [work-leaves-no-trace] A rerun skips a work whose answer is stored. So the work may use nothing that the mesh would have to
//   do again: no call, send, alarm, message or random ID, and no state.

import { AsyncLocalStorage } from 'node:async_hooks'
import { inspect } from 'node:util'
import { decodeUser, OversizedValue, UnserialisableValue } from '../../../checkpoint/records/codec.ts'
import { must } from '../../../mesh/invariant.ts'
import type { ActorContext, AnyRef } from '../../api/actor.ts'
import { MeshError } from '../../api/errors.ts'
import { unfitValue } from '../../api/unfit-values.ts'
import { answerOnce } from '../call/outside-effects.ts'
import { type CallScope, currentScope } from '../call/scope.ts'
import { Draft, encodeResult } from '../draft/draft.ts'
import { namedCall, throughCall } from './open-calls.ts'

type Work = () => unknown

/** The function belongs to the call that has taken it from `context`, like a reference. */
export function onceOf(context: ActorContext): ActorContext['once'] {
  const { request } = throughCall(context, namedCall(context))
  return (async (name: string, work: Work): Promise<unknown> => {
    checkArguments(name, work)
    const outer = namedCall(context)
    // The answer of the outer work covers this one.
    if (outer?.runningWork !== undefined) return decoded(outer, encoded(name, await work()))
    return request(() => once(context, name, work))
  }) as ActorContext['once']
}

async function once({ key }: ActorContext, name: string, work: Work): Promise<unknown> {
  const scope = currentScope()
  if (scope === undefined)
    throw new MeshError(
      'BAD_STATE_CHANGE',
      `${key} used once("${name}") outside of its calls (in its constructor, a timer or a callback), where no answer is stored. Use it in a method, before that returns`,
    )
  scope.supervisor?.check('once')
  // The work may have got a part of the state from a variable of the method.
  if (scope.draft instanceof Draft)
    scope.draft.beforeChange ??= () => scope.checkMayChange('change the state')
  const inCaller = AsyncLocalStorage.snapshot() // The work begins when the trail is stored, in another asynchronous context.
  const run = async (): Promise<Uint8Array> => encoded(name, await inCaller(() => scope.runWork(name, work)))
  return decoded(scope, await answerOnce(scope, name, run))
}

/** Throws BAD_INPUT. */
function checkArguments(name: unknown, work: unknown): void {
  if (typeof name !== 'string' || name === '' || !name.isWellFormed())
    throw new MeshError(
      'BAD_INPUT',
      `${inspect(name, { maxStringLength: 40 })} can't be the name of a work. Begin with a text: this.context.once('pay', () => …)`,
    )
  if (typeof work !== 'function')
    throw new MeshError('BAD_INPUT', `once("${name}") got no function. Put () => in front of its work`)
}

function encoded(name: string, result: unknown): Uint8Array {
  try {
    return encodeResult(result)
  } catch (error) {
    if (error instanceof OversizedValue)
      throw new MeshError(
        'TOO_LARGE',
        `the work of once("${name}") has run, but its result of ${error.bytes} bytes can't be stored. Return less, such as the name of a file`,
      )
    if (!(error instanceof UnserialisableValue)) throw error
    throw unfitValue(
      error,
      `the work of once("${name}") has run, but `,
      ", which can't be stored. Return plain data, such as the ID of the answer or await response.json()",
    )
  }
}

function decoded(scope: CallScope, result: Uint8Array): unknown {
  const { makeRef } = must(
    scope.remoteTrail ?? scope.calls?.init.store,
    'the trail of a run that has used once',
  )
  return decodeUser(result, (referent) => scope.own(makeRef(referent) as AnyRef))
}
