// What a library needs to know about the actor's method that has called it, since nobody passes it `this.context`.

import type { ActorContext } from './actor.ts'
import { Bypass } from './bypass.ts'
import { type RunningCall, runningCall } from './running-call.ts'

/** One run of a method, a hook or a step. It is the same object throughout that run. */
export interface CurrentCall {
  /** `this.context` of the running actor. */
  readonly context: ActorContext
  /**
   * Runs `work` as code of the app, without the values of any AsyncLocalStorage. It can begin a `node.transaction`,
   * and its calls through the node are made anew if this call runs again.
   */
  outside<Result>(work: () => Result): Result
}

const known = new WeakMap<RunningCall, CurrentCall>()

/** For libraries: the call to which the running code belongs. Undefined in code of the app, and once the method has returned. */
export function currentCall(): CurrentCall | undefined {
  const running = runningCall()
  if (running === undefined) return undefined
  const { context } = running.owner as { readonly context?: ActorContext }
  if (context === undefined) return undefined // The requests of a `node.transaction` belong to no actor.
  const call = known.get(running) ?? Object.freeze({ context, outside: Bypass.outside })
  known.set(running, call)
  return call
}
