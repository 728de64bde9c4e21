// What a library needs to know about the actor's method that has called it, since nobody passes it `this.context`.

import type { ActorContext } from './actor.ts'
import { Bypass } from './bypass.ts'
import { type RunningCall, runningCall } from './running-call.ts'

/** One run of a method, a hook or a step. It is the same object throughout that run. */
export interface CurrentCall {
  /** `this.context` of the running actor. */
  readonly context: ActorContext
  /**
   * Runs `work` as code of the app, without the values of any AsyncLocalStorage. It can begin a `node.transaction`, and write
   * through the node in a read or a transaction. Its calls through the node are made anew if this call runs again.
   */
  outside<Result>(work: () => Result): Result
  /**
   * Await it before a write in `outside` that must not be made twice. If this call is interrupted from then on, it fails with
   * `AMBIGUOUS_RERUN`, and if it throws, it is not retried. `name` stands for the write in that error.
   */
  forbidRerun(name: string): Promise<void>
  /**
   * For a library that resumes its own work, and skips what is done. At each request of this call, `partOf` names the part of
   * that work to which the running code belongs, if any. A rerun may leave out the calls of a whole part, so a part can neither
   * change the state nor send. The empty name stands for a part whose calls count as those of the method.
   */
  splitTrail(partOf: () => string | undefined): void
}

/**
 * Runs `work` as code of the app, without the values of any AsyncLocalStorage. Its writes through the node are no part of the method,
 * read or transaction that is running, and stay if that throws. A batcher that many requests share starts its timer here.
 */
export function outside<Result>(work: () => Result): Result {
  return Bypass.outside(work)
}

const known = new WeakMap<RunningCall, CurrentCall>()

/** For libraries: the call to which the running code belongs. Undefined in code of the app, and once the method has returned. */
export function currentCall(): CurrentCall | undefined {
  const running = runningCall()
  if (running === undefined) return undefined
  const { context } = running.owner as { readonly context?: ActorContext }
  if (context === undefined) return undefined // The requests of a `node.transaction` belong to no actor.
  const call =
    known.get(running) ??
    Object.freeze<CurrentCall>({
      context,
      outside,
      forbidRerun: (name) => running.besideTrail(name, true),
      splitTrail: (partOf) => running.splitTrail(partOf),
    })
  known.set(running, call)
  return call
}
