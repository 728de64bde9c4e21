// Which call an actor's code belongs to, when it uses `this.state`, `this.schedule` or `this.context`.
//
// Usually the asynchronous context says so. But a connection that the app shares runs all callbacks in the context of
// whoever opened it: the app, another actor, or an earlier call of this one. Such a callback belongs to the call that
// its object is running now.
//
// - [ended-call-has-no-state] The promises and timers of a call that is over never reach a later call. Otherwise the
//   rest of a method that has thrown could still change the state.
// - [reads-are-isolated] A read never sees what a running method has changed, nor another state than its own. So if
//   several calls run that see different states, a callback belongs to none.

import type { ActorContext, AnyActor } from '../../api/actor.ts'
import { StateError } from '../../api/errors.ts'
import { isSharable } from '../../api/running-call.ts'
import { type CallScope, currentScope, currentStrayed } from '../call/scope.ts'
import { Draft } from './draft.ts'

interface OpenCall {
  readonly scope: CallScope
  readonly kind: 'write' | 'read' | 'watch' | 'hook'
  /** The state on which it began. */
  readonly base: object
}

/** By the context of their object. Idle objects have no entry, because a host may have very many. */
const open = new WeakMap<ActorContext, readonly OpenCall[]>()
/** Calls that a callback has just reached. What it changes must not lock out the rest of it [reads-are-isolated]. */
const reached = new WeakSet<CallScope>()

const contextOf = (scope: CallScope): ActorContext => (scope.owner as AnyActor).context
const writes = ({ kind }: OpenCall): boolean => kind === 'write' || kind === 'hook'

export function openCall(call: OpenCall): void {
  const context = contextOf(call.scope)
  open.set(context, [...(open.get(context) ?? []), call])
}

export function closeCall(scope: CallScope): void {
  scope.open = false
  const context = contextOf(scope)
  const others = open.get(context)?.filter((call) => call.scope !== scope) ?? []
  if (others.length === 0) open.delete(context)
  else open.set(context, others)
}

/** The call of the object with that context, if the asynchronous context names one. */
export function namedCall(context: ActorContext): CallScope | undefined {
  const scope = currentScope()
  return scope !== undefined && contextOf(scope) === context ? scope : undefined
}

/** The call that may change the object now, if the running code can be a callback of it. */
export const writingCall = (context: ActorContext): CallScope | undefined =>
  candidates(context).find(writes)?.scope

/**
 * The call of that object to which the running code belongs. Throws StateError if there are several
 * [reads-are-isolated].
 */
export const callOf = (context: ActorContext): CallScope | undefined =>
  namedCall(context) ?? callOfCallback(context)

function callOfCallback(context: ActorContext): CallScope | undefined {
  const calls = candidates(context)
  const call = calls.find(writes) ?? calls.at(-1)
  if (call === undefined || calls.length === 1 || reached.has(call.scope)) return call?.scope
  const { scope, base } = call
  const isChanged = scope.draft instanceof Draft && scope.draft.isChanged
  if (isChanged || calls.some((other) => other.base !== base))
    throw new StateError(
      `a callback used ${context.key} while several of its calls run that see different states. Turn the callback into a promise, and use the state after awaiting it. Or pass AsyncResource.bind(callback), from node:async_hooks`,
    )
  reached.add(scope)
  queueMicrotask(() => reached.delete(scope))
  return scope
}

function candidates(context: ActorContext): readonly OpenCall[] {
  const calls = open.get(context) ?? []
  const isOwnContext = calls[0]?.scope.strayed === currentStrayed() // Each object has its own handler.
  if (isOwnContext && !isSharable()) return [] // [ended-call-has-no-state]
  return calls
}
