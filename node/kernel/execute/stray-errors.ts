// Errors in an actor's code that nobody catches: thrown in a timer or a callback, or a rejection without a handler.
// Node.js would end the process for them, with all its actors, and the next owner would run the same code. So they are
// only reported. The asynchronous context in which Node.js announces an error tells whose it is.
//
// - [app-errors-untouched] The app's listeners hear every error, and its own errors have the effect that they have
//   without this package. A listener changes that effect just by being there: Node.js then ends no process, and error
//   trackers and test runners count the listeners to find out whether somebody else handles the error. So the listeners
//   here are never the only ones for an error of the app, and are not there while the app's listeners hear it.

import { outside } from '../../api/running-call.ts'
import { currentStrayed } from '../call/scope.ts'

/** One for each open node and test mesh in this thread. */
const watchers = new Set<object>()

/** Watches until the returned function is called. When the last watcher stops, all of our listeners are removed. */
export function watchStrayErrors(): () => void {
  const unwatch = (): void => {
    if (watchers.delete(unwatch) && watchers.size === 0) listen('off')
  }
  if (watchers.add(unwatch).size === 1) listen('on')
  return unwatch
}

function listen(how: 'on' | 'off'): void {
  process[how]('uncaughtExceptionMonitor', hearUncaught)
  for (const event of ['newListener', 'removeListener']) process[how](event, listenersChange)
  surround()
}

/** Reports the error if an actor's code has caused it, and returns whether that is so. */
function report(error: unknown): boolean {
  const strayed = currentStrayed()
  // Through a promise, because a logger that throws inside this listener would end the process.
  if (strayed !== undefined) outside(async () => strayed(error)).catch(() => {})
  return strayed !== undefined
}

/**
 * A monitor does not count as a handler, and runs just before the handlers. So it can add a handler for an actor's error alone,
 * and the app's own errors still end the process [app-errors-untouched].
 */
function hearUncaught(error: unknown): void {
  surround() // If the app's listener for rejections has thrown, `surround` has not run after it, so our listeners are missing.
  if (report(error) && !process.hasUncaughtExceptionCaptureCallback())
    process.once('uncaughtException', () => {})
}

// A rejection becomes an uncaught error only if nobody listens for rejections. So as long as the app does, two listeners
// surround the app's. For a rejection of the app, the first takes both away [app-errors-untouched]. Node.js still calls
// the second, which puts them back in time for the next rejection.

function hearRejection(reason: unknown): void {
  if (!report(reason)) stepAside()
}

function stepAside(): void {
  process.off('unhandledRejection', hearRejection).off('unhandledRejection', surround)
}

function surround(): void {
  stepAside()
  if (watchers.size > 0 && process.listeners('unhandledRejection').some(isOfApp))
    process.prependListener('unhandledRejection', hearRejection).on('unhandledRejection', surround)
}

/** `newListener` fires before the listener is added, so wait a microtask. Rejections are announced only after all microtasks. */
function listenersChange(event: unknown, listener: object): void {
  if (event === 'unhandledRejection' && isOfApp(listener)) void Promise.resolve().then(surround)
}

/** Another copy of this package in the process must not take these listeners for the app's. */
const OURS = Symbol.for('actor-mesh: listener')
for (const listener of [hearRejection, surround]) Object.assign(listener, { [OURS]: true })
const isOfApp = (listener: object): boolean => !(OURS in listener)
