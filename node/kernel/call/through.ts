// Ties references, indexes and the key-value store to their owner: a transaction, a method or the app. Each request then starts
// in the scope of that owner, whichever asynchronous context a batcher or a socket has given the code that makes the request.

import type { ActorKey } from '../../../mesh/ids.ts'
import type { IndexRef } from '../../api/indexes.ts'
import type { KeyValueStore } from '../../api/kv.ts'

/** Runs the start of a request in the scope of its owner. `awaited`: the actor whose answer a call or a watch needs. */
export type EnterScope = <T>(start: () => T, awaited?: ActorKey) => T

export interface OwnerScope {
  /** For operations that return a promise. An error of `start` becomes a rejection. */
  readonly request: (start: () => Promise<unknown>, awaited?: ActorKey) => Promise<unknown>
  readonly watch: EnterScope
  /** The signal that cancels a call to `target`, beside the caller's own. Throws if no call or send may go there. */
  readonly lifetimeFor?: (target: ActorKey) => AbortSignal | undefined
}

export const through = (enter: EnterScope): OwnerScope => ({
  request(start, awaited) {
    try {
      return enter(start, awaited)
    } catch (error) {
      return Promise.reject(error)
    }
  },
  watch: enter,
})

/** Returns the methods of `object` that `names` lists, each wrapped so that it starts in `enter`. */
export function methodsThrough<T, Name extends keyof T>(
  object: T,
  names: readonly Name[],
  enter: (start: () => never) => unknown,
): Pick<T, Name> {
  const method = (name: Name, ...args: unknown[]) =>
    enter(() => (object[name] as (...args: unknown[]) => never)(...args))
  return Object.fromEntries(names.map((name) => [name, method.bind(undefined, name)])) as Pick<T, Name>
}

export const indexThrough = (index: IndexRef, way: OwnerScope): IndexRef => ({
  ...methodsThrough(index, ['page', 'get', 'count', 'counts', 'status'], way.request),
  ...methodsThrough(index, ['watch', 'watchCount', 'watchCounts'], way.watch),
  with: (options) => indexThrough(index.with(options), way),
})

export const kvThrough = (kv: KeyValueStore, way: OwnerScope): KeyValueStore => ({
  ...methodsThrough(kv, ['get', 'put', 'compareAndSet', 'delete', 'keys'], way.request),
  ...methodsThrough(kv, ['watch'], way.watch),
})
