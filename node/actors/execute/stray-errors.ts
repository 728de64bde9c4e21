// Errors in an actor's code that nobody can catch (thrown in a timer or a callback, or a rejection without a handler),
// and `process.exit`. Node.js ends the process for each of them. But only this actor is to blame. So its object ends,
// or its call fails, and the process continues.
//
//  X1 All other errors belong to the app: they reach its listeners, or end the process, exactly as without this
//     package. A listener here would change the reaction of Node.js, so `process.emit` is wrapped instead.

import { executionAsyncResource } from 'node:async_hooks'
import { outside } from '../../api/running-call.ts'
import { currentStrayed } from '../call/scope.ts'

const STRAY: ReadonlySet<unknown> = new Set(['uncaughtException', 'unhandledRejection'])
let isWatching = false
/** Number of open runtimes in this thread. */
let inUse = 0

/**
 * Begins to watch for one runtime. Returns the function that ends that. Later errors of its actors are still recognized
 * as theirs.
 */
export function watchStrayErrors(): () => void {
  watch()
  inUse++
  return () => {
    inUse--
  }
}

function watch(): void {
  if (isWatching) return
  isWatching = true
  const emit = process.emit as (...event: unknown[]) => boolean
  process.emit = function (this: NodeJS.Process, ...event: unknown[]): boolean {
    const strayed = STRAY.has(event[0]) ? currentStrayed() : undefined
    if (strayed === undefined) return Reflect.apply(emit, this, event) // X1
    endTimer()
    outside(() => strayed(event[1]))
    return true
  } as typeof process.emit
  const { exit } = process
  process.exit = function (this: NodeJS.Process, ...code: Parameters<typeof exit>): never {
    if (inUse === 0 || currentStrayed() === undefined) return Reflect.apply(exit, this, code) // X1
    throw new Error(
      `process.exit(${code.join()}) was called by an actor, and would end all actors of its peer. Throw an error instead, or close the node first`,
    )
  } as typeof exit
  watchMicrotasks()
}

/**
 * Node.js 22 leaves the context of a microtask before it reports an error, and so do later versions with
 * `--no-async-context-frame`. A tick keeps its context.
 */
function watchMicrotasks(): void {
  const { queueMicrotask: queue } = globalThis
  globalThis.queueMicrotask = (task) => {
    if (currentStrayed() === undefined || typeof task !== 'function') return queue(task) // X1
    queue(() => {
      try {
        task()
      } catch (error) {
        process.nextTick(() => {
          throw error
        })
      }
    })
  }
}

/** Stops an interval, which would otherwise throw again and again, long after its object has ended. */
function endTimer(): void {
  const resource = executionAsyncResource()
  if (resource.constructor?.name === 'Timeout') clearInterval(resource as NodeJS.Timeout)
}
