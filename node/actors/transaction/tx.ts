// The `tx` that the function of `node.transaction` gets: the operations of a node, each of which enters the transaction.
//
// The asynchronous context cannot say who is in a transaction. A batcher runs the work of many requests in the context of
// the first, and a socket runs its callbacks in the context of whoever opened it.
//
// - [only-tx-joins] A request belongs to a function's transaction if it is made through `tx`, and only then.
// - [bypassed-is-loud] Code that has called actors, but nothing through its transaction, has most likely used the wrong
//   references. Its empty transaction fails with advice. The calls stand, because they may be those of a stranger.

import { decodeUser, encodeUser } from '../../../checkpoint/records/codec.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import type { AnyRef } from '../../api/actor.ts'
import type { IndexRef } from '../../api/indexes.ts'
import type { Transaction, TransactionWork } from '../../api/transactions.ts'
import { type Bypass, watchingForBypass } from '../call/bypass.ts'
import { madeThrough } from '../call/ref.ts'
import { bypassed, lateCall } from './limits.ts'

/** Runs the start of a request as a part of one attempt. */
export type Enter = <T>(request: () => T) => T

export interface TxParts {
  readonly node: Omit<Transaction, 'signal'>
  readonly makeRef: MakeRef
}

type Operation = (...args: unknown[]) => unknown

/** Runs the function once, in the asynchronous context of its caller. */
export async function runWithTx<Result>(
  work: TransactionWork<Result>,
  parts: TxParts,
  enter: Enter,
  signal: AbortSignal,
): Promise<Result> {
  const bypass: Bypass = { first: undefined }
  let [isUsed, isOver] = [false, false]
  const enterOpen: Enter = (request) => {
    if (isOver) throw lateCall()
    isUsed = true
    return enter(request)
  }
  const refuseBypass = (cause?: unknown): void => {
    if (!isUsed && bypass.first !== undefined) throw bypassed(bypass.first, cause) // [bypassed-is-loud]
  }
  let result: Result
  try {
    result = await watchingForBypass(bypass, () => work(makeTx(parts, enterOpen, signal)))
  } catch (error) {
    refuseBypass(error)
    throw error
  } finally {
    isOver = true
  }
  refuseBypass()
  return result
}

/** [only-tx-joins] */
function makeTx({ node, makeRef }: TxParts, enter: Enter, signal: AbortSignal): Transaction {
  const request = async (start: () => unknown): Promise<unknown> => {
    const result = await enter(start)
    if (typeof result !== 'object') return result
    // Decoded once more, so that the references in the result join, too.
    return decodeUser(encodeUser(result, 'the result'), (referent) => joining(makeRef(referent) as AnyRef))
  }
  const joining = (ref: AnyRef): AnyRef => madeThrough(ref, { request, watch: enter })
  const requests = <Name extends string>(of: Record<Name, unknown>, names: readonly Name[]) =>
    Object.fromEntries(
      names.map((name) => [name, (...args: unknown[]) => request(() => (of[name] as Operation)(...args))]),
    )
  const joiningIndex = (index: IndexRef): IndexRef => ({
    ...index,
    ...requests(index, ['page', 'get', 'count', 'counts']),
    with: (options) => joiningIndex(index.with(options)),
  })
  return {
    ...requests(node, ['call', 'hasActor', 'createActor', 'deleteActor']),
    actor: (type: string, name: string, ...init: unknown[]) => joining(node.actor(type, name, ...init)),
    index: (type: string, name: string) => joiningIndex(node.index(type, name)),
    kv: requests(node.kv, ['get', 'put', 'compareAndSet', 'delete', 'keys']),
    signal,
  } as unknown as Transaction
}
