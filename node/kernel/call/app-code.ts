// The door through which the mesh runs code of the app.
//
// Say that an index function calls `process.exit` for one state. The next owner of that actor makes the same rows, and exits
// too. All code that the mesh repeats at another peer can end peer after peer like that. So none of it runs without an
// `CodeOrigin`, which names the work. A peer that exits or hangs tells the others that origin, and they hold the work back
// (../activation/poison/culprits.ts). An error that such code leaves uncaught goes to its `strayed`, and ends no process.
//
//     code of the app                                      its origin                         held back by
//     a method: called, sent, or run by an alarm           the method and its arguments       activation/poison/suspects.ts
//     the method of a job                                  the method, at any time            activation/poison/suspects.ts
//     a method that a companion runs, such as a tick       the method, with any arguments     activation/poison/suspects.ts
//     a watched method, or a live query                    the method and its arguments       watches/watched-run.ts
//     a workflow, with its steps and turns                 the method and the workflow's ID   workflows/invoke.ts
//     constructor, hooks, `loadState`                      the actor's start                  activation/life/activator.ts
//     `migrate`, `downgrade`, `schema`                     the actor's start                  activation/log/converter.ts
//     those, or an index function, on a stored state       the actor's start                  execute/shapes.ts
//     `migrateWork`                                        the work that it converts          activation/poison/suspects.ts
//     `getState`, index functions and abort listeners      the call or the start that it serves
//     all of these in a restore or an import               that call                          activation/life/admin-calls.ts
//     `user`, `allow`, `range` and schemas of a gateway    the user and the request           ../web/http/guard.ts
//
// Methods, hooks and workflows run in a `CallScope`, which is their attribution. All others go through `runAppCode`.
//
// The mesh never repeats listeners, `services`, the logger, loops over feeds, or the function of `node.transaction` at another
// peer. They belong to the process that has them, and have no origin.
//
// - [only-open-work-is-named] A timer or a connection keeps the context of the work that made it for ever. What the timer does
//   after the end of that work is not blamed on the work.

import { types } from 'node:util'
import type { ActorKey } from '../../../mesh/ids.ts'
import {
  type Attribution,
  type Beside,
  type CodeOrigin,
  runAs,
  running,
  runWithin,
} from '../../api/running-call.ts'

/** The origin of all code that makes an actor's object, or works on its stored state. */
export const startOf = (actor: ActorKey): CodeOrigin => ({ actor, method: '' })

/**
 * Runs code of the app that is no method, in a fresh asynchronous context. If `code` returns a promise, the work lasts until
 * that settles.
 */
export const runAppCode = <Result>(attribution: Attribution, code: () => Result): Result =>
  enter(runAs, attribution, code)

/** Like `runAppCode`, for code that serves a request of the app's web server, and needs the app's own asynchronous context. */
export const runAppCodeInRequest = <Result>(origin: CodeOrigin, code: () => Result): Result =>
  enter(runWithin, { origin }, code)

function enter<Result>(run: typeof runAs, { strayed, origin }: Attribution, code: () => Result): Result {
  const work: Beside = { open: false, isRunning: true, strayed, origin }
  const end = (): void => {
    work.isRunning = false
  }
  let result: Result | undefined
  try {
    result = run(work, code)
    return result
  } finally {
    if (types.isPromise(result)) result.then(end, end)
    else end()
  }
}

/** The work whose code is running. Undefined for code of the process itself, and after that work [only-open-work-is-named]. */
export function runningOrigin(): CodeOrigin | undefined {
  const work = running.getStore()
  return work && (work.open || (work as Beside).isRunning) ? work.origin : undefined
}
