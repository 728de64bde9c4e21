// A transaction whose function runs in an attached process, while the holder coordinates it.
//
//     attached process                               holder
//     transaction ─────────────────────────────────▶ begins an attempt
//     runs the function          ◀────────────────── run 1
//       its calls, marked as of run 1 ─────────────▶ makes them in that attempt
//     makes the commit its own call ◀─────────────── asks for the commit
//
// - [process-owns-commit] Nothing is changed before the commit, so until then the next holder can simply begin anew. The
//   commit is a call under the ID of the process. Its repeat finds the decision at the primary, or no lock and a conflict.

import { AsyncLocalStorage } from 'node:async_hooks'
import { decodeUser } from '../../checkpoint/records/codec.ts'
import type { CallOptions } from '../api/call-options.ts'
import { MeshError } from '../api/errors.ts'
import { running } from '../api/running-call.ts'
import type { TransactionOptions, TransactionWork } from '../api/transactions.ts'
import { timeoutOf } from '../kernel/call/long-calls.ts'
import { encodeArguments } from '../kernel/call/target.ts'
import type { EnterScope } from '../kernel/call/through.ts'
import { Bypass } from '../kernel/call/through.ts'
import { type Commit, checkTransaction } from '../kernel/transaction/app-transactions.ts'
import { notInTime } from '../kernel/transaction/limits.ts'
import { runWithTx, type TxParts } from '../kernel/transaction/tx.ts'
import { realClock } from '../ports/real-world.ts'
import { within } from '../ports/timing.ts'
import { type Channel, ChannelClosed } from './channel.ts'
import type { Forwarder, RunAt } from './forwarder.ts'
import { WORK_THREW } from './protocol.ts'

const runs = new AsyncLocalStorage<RunAt>()

/** The run whose `tx` makes the present request. */
export const currentRun = (): RunAt | undefined => runs.getStore()

export async function forwardTransaction<Result>(
  forwarder: Forwarder,
  parts: TxParts,
  work: TransactionWork<Result>,
  options: TransactionOptions,
): Promise<Result> {
  checkTransaction(work, options)
  const deadline = performance.now() + timeoutOf(options)
  Bypass.note('node.transaction')
  const inApp = AsyncLocalStorage.snapshot()
  const isKeyed = options.idempotencyKey !== undefined
  let channel: Channel
  let last: Promise<Result> | undefined
  /** Resolves with undefined if the last run has committed, and otherwise with its setback. */
  let commit: Promise<unknown> | undefined
  let isOver = false

  const perform = async (n: number, signal: AbortSignal): Promise<unknown> => {
    const run: RunAt = { channel, n }
    const enter: EnterScope = (request) => running.run(undefined, () => runs.run(run, request))
    const checked = async (): Promise<Result> => {
      const value = await runWithTx(work, parts, enter, signal)
      // Only a receipt needs the result as plain data.
      return isKeyed
        ? (decodeUser(encodeArguments([value], 'the result'), parts.makeRef) as [Result])[0]
        : value
    }
    last = inApp(checked)
    commit = undefined
    try {
      const value = await last
      return isKeyed ? value : undefined
    } catch {
      throw new MeshError(WORK_THREW, 'the function of the transaction has thrown')
    }
  }
  const back = (asked: number | Commit, signal?: AbortSignal): Promise<unknown> => {
    if (isOver) throw notInTime(undefined)
    if (typeof asked === 'number') return perform(asked, signal!)
    const timeoutMs = Math.max(1, asked.timeoutMs)
    commit = forwarder.ask({
      kind: 'commit',
      body: () => asked,
      what: 'a commit',
      to: asked.primary,
      options: { timeoutMs },
    }) // [process-owns-commit]
    return commit
  }

  try {
    for (let timeoutMs = timeoutOf(options); timeoutMs > 0; timeoutMs = deadline - performance.now())
      try {
        const stored = await forwarder.ask({
          kind: 'transaction',
          what: 'a transaction',
          body: (to): undefined => {
            channel = to
          },
          options: { ...(options as CallOptions), timeoutMs },
          isOnce: true,
          back,
        })
        // A repeat with the same key may have committed between two runs.
        const isOwn = !isKeyed || (commit !== undefined && (await commit) === undefined)
        return isOwn ? last! : (stored as Result)
      } catch (error) {
        if (error instanceof MeshError && error.code === WORK_THREW) await last
        if (!(error instanceof ChannelClosed)) throw error
        if (commit !== undefined && (await commit) === undefined) return last!
        // The function may share variables with its next run, so its `finally` has to be over.
        await within(realClock, Promise.allSettled([last]), Math.max(0, deadline - performance.now()), 0)
      }
    throw notInTime(undefined)
  } finally {
    isOver = true
  }
}
