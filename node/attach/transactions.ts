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
import type { MakeRef } from '../../checkpoint/records/reference.ts'
import { timeoutOf } from '../actors/call/client.ts'
import { lateCall } from '../actors/call/scope.ts'
import { encodeArguments } from '../actors/call/target.ts'
import { type Commit, checkTransaction } from '../actors/transaction/app-transactions.ts'
import { notInTime } from '../actors/transaction/limits.ts'
import { MeshError } from '../api/errors.ts'
import { mayBeSharedCallback } from '../api/running-call.ts'
import type { TransactionOptions, TransactionWork } from '../api/transactions.ts'
import { realClock } from '../ports/real-world.ts'
import { within } from '../ports/timing.ts'
import { type Channel, ChannelClosed } from './channel.ts'
import type { Forwarder, RunAt } from './forwarder.ts'
import { WORK_THREW } from './protocol.ts'

interface Run extends RunAt {
  readonly forwarder: Forwarder
  phase: 'running' | 'ended' | 'committed'
}

const runs = new AsyncLocalStorage<Run>()

/** The run to which the running code belongs. Throws for code that a run has left behind without committing. */
export function currentRun(forwarder: Forwarder): Run | undefined {
  const run = runs.getStore()
  if (run?.forwarder !== forwarder) return undefined
  if (run.phase === 'ended' && !mayBeSharedCallback()) throw lateCall()
  return run.phase === 'running' ? run : undefined
}

/** Whether {@link currentRun} has anything to say. */
export const isFromRun = (): boolean => (runs.getStore()?.phase ?? 'committed') !== 'committed'

export async function forwardTransaction<Result>(
  forwarder: Forwarder,
  makeRef: MakeRef,
  work: TransactionWork<Result>,
  options: TransactionOptions,
): Promise<Result> {
  checkTransaction(work, options)
  const deadline = performance.now() + timeoutOf(options)
  const outer = currentRun(forwarder)
  const inApp = AsyncLocalStorage.snapshot()
  const isKeyed = options.idempotencyKey !== undefined
  let channel: Channel
  let last: { readonly run: Run; readonly result: Promise<Result> } | undefined
  /** Resolves with undefined if the last run has committed, and otherwise with its setback. */
  let commit: Promise<unknown> | undefined
  let isOver = false

  const perform = async (n: number, signal: AbortSignal): Promise<unknown> => {
    const run: Run = { forwarder, channel, n, phase: 'running' }
    const checked = async (): Promise<Result> => {
      const value = await work({ signal })
      // Only a receipt needs the result as plain data.
      return isKeyed ? (decodeUser(encodeArguments([value], 'the result'), makeRef) as [Result])[0] : value
    }
    const result = inApp(() => runs.run(outer ?? run, checked))
    last = { run, result }
    commit = undefined
    try {
      const value = await result
      return isKeyed ? value : undefined
    } catch (cause) {
      throw new MeshError(
        WORK_THREW,
        'a transaction inside this one has failed after a change, so nothing was changed',
        { cause },
      )
    } finally {
      run.phase = 'ended'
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
  const committed = (): Promise<Result> => {
    last!.run.phase = 'committed'
    return last!.result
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
          options: { ...options, timeoutMs },
          run: outer,
          isOnce: true,
          back,
        })
        // A repeat with the same key may have committed between two runs.
        const isOwn = !isKeyed || (commit !== undefined && (await commit) === undefined)
        return isOwn ? committed() : (stored as Result)
      } catch (error) {
        if (error instanceof MeshError && error.code === WORK_THREW) {
          await last?.result
          throw error.cause
        }
        if (!(error instanceof ChannelClosed) || outer) throw error
        if (commit !== undefined && (await commit) === undefined) return committed()
        // The function may share variables with its next run, so its `finally` has to be over.
        await within(
          realClock,
          Promise.allSettled([last?.result]),
          Math.max(0, deadline - performance.now()),
          0,
        )
      }
    throw notInTime(undefined)
  } finally {
    isOver = true
  }
}
