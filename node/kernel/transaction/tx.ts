// The `tx` that the function of `node.transaction` gets: the operations of a node, each of which enters the transaction.
//
// The asynchronous context cannot say who is in a transaction. A batcher runs the work of many requests in the context of
// the first, and a socket runs its callbacks in the context of whoever opened it.
//
// - [only-tx-joins] A request belongs to a function's transaction if it is made through `tx`, and only then.

import { decodeUser, encodeUser } from '../../../checkpoint/records/codec.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import type { AnyRef } from '../../api/actor.ts'
import type { Bypass } from '../../api/bypass.ts'
import type { IndexOf } from '../../api/indexes.ts'
import type { Transaction, TransactionWork } from '../../api/transactions.ts'
import { madeThrough } from '../call/ref.ts'
import { lateCall } from '../call/scope.ts'
import { type EnterScope, indexThrough, kvThrough, methodsThrough, type OwnerScope } from '../call/through.ts'

export interface TxParts {
  readonly node: Omit<Transaction, 'signal'>
  readonly makeRef: MakeRef
}

/** Runs the function once, in the asynchronous context of its caller. */
export async function runWithTx<Result>(
  work: TransactionWork<Result>,
  parts: TxParts,
  enter: EnterScope,
  signal: AbortSignal,
  bypass: Bypass,
): Promise<Result> {
  let isOver = false
  const enterOpen: EnterScope = (start) => {
    if (isOver) throw lateCall()
    bypass.hasJoined = true
    return enter(start)
  }
  let result: Result
  try {
    result = await bypass.watchFunction(() => work(makeTx(parts, enterOpen, signal)))
  } catch (error) {
    throw bypass.error(error) ?? error
  } finally {
    isOver = true
  }
  const mistake = bypass.error()
  if (mistake !== undefined) throw mistake
  return result
}

/** Wraps the node's operations, so that each starts in `enter`. Nothing else joins the transaction [only-tx-joins]. */
function makeTx({ node, makeRef }: TxParts, enter: EnterScope, signal: AbortSignal): Transaction {
  const way: OwnerScope = {
    async request(start) {
      const result = await enter(start)
      if (typeof result !== 'object') return result
      // Decoded once more, so that calls through the references in the result join the transaction too.
      return decodeUser(encodeUser(result, 'the result'), (referent) =>
        madeThrough(makeRef(referent) as AnyRef, way),
      )
    },
    watch: enter,
  }
  return {
    ...methodsThrough(node, ['call', 'hasActor', 'createActor', 'deleteActor'], way.request),
    actor: ((type: string, name: string, ...init: unknown[]) =>
      madeThrough(node.actor(type, name, ...init), way)) as Transaction['actor'],
    index: ((type: string, name: string) => indexThrough(node.index(type, name), way)) as IndexOf,
    kv: kvThrough(node.kv, way),
    signal,
  }
}
