// Lets the time of a test mesh pass while the test waits for a node, a reference or a watch.

import { types } from 'node:util'
import type { ActorSocket } from '../../node/api/connections.ts'
import { runningCall } from '../../node/api/running-call.ts'
import type { Watch } from '../../node/api/watch.ts'
import type { Need } from './time.ts'

/** Lets time pass until the work is done. */
export type RunUntilDone = (need: Need, work: Promise<unknown>) => Promise<unknown>

/**
 * What the test awaits from one peer. The disk of an ended process answers nothing, so whatever waits for it would keep the clock
 * running for ever. A race with one promise for the peer's end would keep each result in memory until then.
 */
export class OpenWaits {
  readonly #open = new Set<(error: Error) => void>()
  #ended: Error | undefined

  /** Settles like `work`, or rejects with the error of {@link end}. */
  add(work: Promise<unknown>): Promise<unknown> {
    const { promise, reject } = Promise.withResolvers<never>()
    if (this.#ended) reject(this.#ended)
    else this.#open.add(reject)
    const forget = (): void => void this.#open.delete(reject)
    work.then(forget, forget)
    return Promise.race([work, promise])
  }

  end(error: Error): void {
    this.#ended = error
    for (const reject of this.#open) reject(error)
    this.#open.clear()
  }
}

/** The same object, whose methods pass their promises through `wait`. `items`: the need of its iterables. */
export function driven<T extends object>(
  wait: RunUntilDone,
  object: T,
  need: Need = 'call',
  items = need,
): T {
  const drive = (method: string | symbol, result: unknown): unknown => {
    if (runningCall() !== undefined) return result // what a method waits for is up to whoever waits for the method
    if (types.isPromise(result)) return wait(need, result)
    const hasItems = method === Symbol.asyncIterator || isAsyncIterable(result)
    return hasItems ? driven(wait, result as object, items) : result
  }
  return new Proxy(object, {
    get(target, name) {
      const member: unknown = Reflect.get(target, name)
      if (typeof member !== 'function' || name === 'constructor') return member
      return (...args: unknown[]) => drive(name, member.apply(target, args))
    },
  })
}

/** The next value may never come. But after `subscribe`, time passes until the first one is there. */
export function drivenWatch<T>(wait: RunUntilDone, watch: Watch<T>): Watch<T> {
  const waiting = driven(wait, watch, 'call', 'watch')
  const subscribe: Watch<T>['subscribe'] = (listener) => {
    const first = Promise.withResolvers<void>()
    const stop = watch.subscribe(listener)
    const stopWaiting = watch.subscribe(() => first.resolve())
    wait('watch', first.promise).then(stopWaiting, () => {}) // the listener gets the error
    return () => {
      first.resolve()
      stopWaiting()
      stop()
    }
  }
  return new Proxy(waiting, {
    get: (target, name) => (name === 'subscribe' ? subscribe : Reflect.get(target, name)),
  })
}

/** Time passes until the socket is open, after each use, and while the test waits for its end. */
export function drivenSocket(wait: RunUntilDone, socket: ActorSocket): ActorSocket {
  wait('watch', socket.opened).catch(() => {}) // `opened` has the error
  return new Proxy(socket, {
    get(target, name) {
      if (name === 'opened') return wait('call', target.opened)
      const member: unknown = Reflect.get(target, name)
      if (name === 'ended') return wait('watch', target.ended).catch(() => target.ended)
      if (typeof member !== 'function') return member
      return (...args: unknown[]) => {
        const result: unknown = member.apply(target, args)
        const waited = wait('call', Promise.resolve(result))
        waited.catch(() => {}) // the node was closed
        return types.isPromise(result) ? waited : result
      }
    },
  })
}

const isAsyncIterable = (value: unknown): boolean =>
  typeof value === 'object' && value !== null && Symbol.asyncIterator in value
