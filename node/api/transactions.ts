// The public types of `node.transaction`.

import type { ActorClass, AnyRef, RefOf } from './actor.ts'
import type { CreateOptions, DeleteOptions } from './actor-options.ts'
import type { CallOptions } from './call-options.ts'
import type { IndexOf } from './indexes.ts'
import type { KeyValueStore } from './kv.ts'

/**
 * The `tx` of `node.transaction((tx) => …)`, whose members work like those of the node. All that is done through them belongs
 * to the transaction, from whichever callback, and nothing else does. References in their results belong to it, too.
 * Once the function has returned or thrown, they all fail with BAD_STATE_CHANGE.
 */
export interface Transaction {
  actor<Class extends ActorClass>(type: Class, name: string, ...init: unknown[]): RefOf<Class>
  actor(type: string, name: string, ...init: unknown[]): AnyRef
  call(
    type: string,
    name: string,
    method: string,
    args: readonly unknown[],
    options?: CallOptions,
  ): Promise<unknown>
  readonly index: IndexOf
  readonly kv: KeyValueStore
  hasActor(type: ActorClass | string, name: string): Promise<boolean>
  createActor(type: ActorClass | string, name: string, options?: CreateOptions): Promise<void>
  deleteActor(type: ActorClass | string, name: string, options?: Omit<DeleteOptions, 'force'>): Promise<void>
  /** Aborted when this run of the function can no longer commit. */
  readonly signal: AbortSignal
}

/** The code of a transaction. It runs again after a conflict, so it should change nothing except through `tx`. */
export type TransactionWork<Result> = (tx: Transaction) => Result | Promise<Result>

/** Makes a function without the parameter `tx` a type error, because its calls would be no part of the transaction. */
export type TakingTx<Fn> = Fn &
  (Fn extends () => unknown
    ? 'Write node.transaction(async (tx) => …), and take the references from tx.actor'
    : unknown)

/** Options of `node.transaction`. `timeoutMs` is for all its runs together. */
export type TransactionOptions = Pick<CallOptions, 'timeoutMs' | 'signal' | 'keyOwner'> &
  (KeyedTransaction | { readonly idempotencyKey?: undefined })

/** The key of a call goes with its method and arguments. A function shows neither, so a keyed transaction states them. */
export interface KeyedTransaction {
  /**
   * A repeat within 24 hours gets the first result, which has to be plain data, and its function does not run. With another
   * `name` or other `args`, it fails with KEY_REUSED.
   */
  readonly idempotencyKey: string | undefined
  /** What the transaction does, such as `'refund'`. */
  readonly name: string
  /** The values of the request on which the function depends, as plain data. Only their hash is stored. */
  readonly args: readonly unknown[]
}
