// Ties references, indexes and the key-value store to their owner: a transaction, a method or the app. Each request then starts
// in the scope of that owner, whichever asynchronous context a batcher or a socket has given the code that makes the request.
//
// `Bypass` notices code that means to be a transaction, but takes its references from the node, whose calls never join one.
//
// - [bypassed-is-loud] Code that has made no request through its transaction, while calls of the node were made in its
//   asynchronous context, fails with advice. Those calls stand and are never refused, because they may be a stranger's.

import { AsyncLocalStorage } from 'node:async_hooks'
import type { ActorKey } from '../../../mesh/ids.ts'
import { MeshError } from '../../api/errors.ts'
import type { IndexRef } from '../../api/indexes.ts'
import type { KeyValueStore } from '../../api/kv.ts'

/** Runs the start of a request in the scope of its owner. `awaited`: the actor whose answer a call or a watch needs. */
export type EnterScope = <T>(start: () => T, awaited?: ActorKey) => T

export interface OwnerScope {
  /** For operations that return a promise. An error of `start` becomes a rejection. */
  readonly request: (start: () => Promise<unknown>, awaited?: ActorKey) => Promise<unknown>
  readonly watch: EnterScope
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

const watching = new AsyncLocalStorage<Bypass>()

/** Watches one run of a function or a method in a transaction. */
export class Bypass {
  /** The code has made a request through its transaction. */
  hasJoined = false
  #firstTarget: string | undefined

  /** Call it for each call that belongs to no method and no transaction. `target` names the callee in the error. */
  static note(target: string): void {
    const bypass = watching.getStore()
    if (bypass !== undefined) bypass.#firstTarget ??= target
  }

  watch<T>(code: () => T): T {
    return watching.run(this, code)
  }

  /** The error that replaces the outcome of the code, if any. `cause`: what the code has thrown. */
  error(cause?: unknown): Error | undefined {
    if (this.hasJoined || this.#firstTarget === undefined) return undefined
    return new MeshError(
      'BAD_INPUT',
      `nothing was done through this transaction, but ${this.#firstTarget} was called beside it, and such calls take effect by themselves. Take references from tx.actor in node.transaction(async (tx) => …), and from this.context.actor in a method`,
      cause === undefined ? {} : { cause },
    )
  }
}
