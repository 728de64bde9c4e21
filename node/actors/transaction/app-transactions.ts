// `node.transaction(work)`. The app's peer coordinates, and in the end asks the first actor that was changed to commit. That
// is an ordinary call, which takes effect once. So if the app's process dies before it, all locks end; and after it, the
// primary finishes alone.

import { encode } from '../../../checkpoint/records/codec.ts'
import { type ActorKey, actorKey } from '../../../mesh/ids.ts'
import { Actor } from '../../api/actor.ts'
import { ActorDiedError, BadInputError, CallCancelledError, NotFoundError } from '../../api/errors.ts'
import { checkDefined, checkNames } from '../../api/option-names.ts'
import { running } from '../../api/running-call.ts'
import type { TransactionOptions, TransactionWork } from '../../api/transactions.ts'
import { checkHost } from '../../driver/rights.ts'
import { within } from '../../ports/timing.ts'
import { timeoutOf } from '../call/client.ts'
import { hashOf, keyOf } from '../call/keys.ts'
import { checkedOptions } from '../call/ref.ts'
import { type CallScope, currentScope, refuseLateCall } from '../call/scope.ts'
import type { Target } from '../call/target.ts'
import type { Attempt } from '../messages/transaction-frames.ts'
import { BUILT_IN, COMMIT, RECEIPTS_TYPE } from '../type/reserved.ts'
import { CONFLICT, type Failure, fatal, TransactionCalls } from './calls.ts'
import { type Coordinator, Transaction } from './coordinator.ts'
import { isWriter, Voting } from './voting.ts'

/** As long as an actor remembers a key, with room for clocks that differ. */
const RECEIPT_MS = (24 * 60 + 5) * 60_000

type Send = readonly [to: Pick<Target, 'key' | 'init'>, method: string, args: Uint8Array]
type Returned = { readonly value: unknown }
type Outcome = Returned | { readonly error: unknown }

/** The call that asks the primary to commit. */
export interface Commit {
  readonly primary: ActorKey
  readonly args: Uint8Array
  readonly attempt: Attempt
  readonly timeoutMs: number
}

/** Resolves with undefined if the attempt has committed, and with its setback if another one may. Otherwise it rejects. */
export type Committer = (commit: Commit) => Promise<Failure | undefined>

/** Throws BadInputError. */
export function checkTransaction(work: unknown, options: TransactionOptions): void {
  checkNames(options, { timeoutMs: true, signal: true, idempotencyKey: true, keyOwner: true }, 'options')
  checkDefined(options, ['keyOwner'], 'options', 'for keys that all callers share')
  if (typeof work !== 'function') throw new BadInputError('write node.transaction(async () => { … })')
  checkedOptions(options)
}

/**
 * A function has no actor that could keep its idempotency key and deliver its sends. So one that needs either makes this
 * actor a participant. Its lock lets repeats wait for each other.
 */
export class Receipt extends Actor<{ returned?: Returned }> {
  static readonly actorName = RECEIPTS_TYPE
  static readonly [BUILT_IN] = true
  static readonly options = { idleMs: 5000 }

  open(): Returned | undefined {
    return this.state.returned
  }

  close(sends: readonly Send[], returned: Returned | undefined): void {
    for (const send of sends) currentScope()!.sending((outbox) => outbox.send(...send))
    if (returned === undefined) return this.context.deleteSelf()
    this.state.returned = returned
    this.schedule.after(RECEIPT_MS, this._expire)
  }

  _expire(): void {
    this.context.deleteSelf()
  }
}

export class AppTransactions {
  /** A peer that leaves waits for these. */
  readonly open = new Set<Transaction>()
  readonly #coordinator: Coordinator

  constructor(coordinator: Coordinator) {
    this.#coordinator = coordinator
  }

  /** `commit`: an attached process makes that call itself, so that it learns the outcome even if this peer dies. */
  async run<Result>(
    work: TransactionWork<Result>,
    options: TransactionOptions = {},
    commit = this.commit,
  ): Promise<Result> {
    const { mesh, clock, client } = this.#coordinator.init
    checkTransaction(work, options)
    const { signal } = options
    const key = keyOf(options, '', new Uint8Array())?.name
    refuseLateCall()
    const outer = currentScope()
    if (outer !== undefined) return nested(outer, work, key)
    checkHost(mesh, 'a transaction of the app')
    client.checkTakesWork()
    const deadline = clock.now() + timeoutOf(options)
    const since = Math.floor(clock.wall())
    const seed = { id: hashOf(this.#coordinator.steps.uniqueName()), at: since }
    const transaction = new Transaction(this.#coordinator, {
      since,
      chain: [],
      seed: () => seed,
      deadline: () => deadline,
    })
    const cancel = (): void =>
      transaction.cancel(
        new CallCancelledError('the transaction was cancelled, so nothing was changed', {
          executed: 'no',
          cause: signal?.reason,
        }),
      )
    if (signal?.aborted) cancel()
    signal?.addEventListener('abort', cancel)
    this.open.add(transaction)
    try {
      const receipt = actorKey(RECEIPTS_TYPE, key ?? seed.id)
      return (await this.#insist(transaction, work, receipt, key !== undefined, deadline, commit)) as Result
    } finally {
      signal?.removeEventListener('abort', cancel)
      this.open.delete(transaction)
      transaction.end()
    }
  }

  async #insist(
    transaction: Transaction,
    work: TransactionWork<unknown>,
    receipt: ActorKey,
    isKeyed: boolean,
    deadline: number,
    commit: Committer,
  ): Promise<unknown> {
    const { clock } = this.#coordinator.init
    for (;;) {
      const { calls } = transaction
      const returned = calls.failure ? undefined : this.#perform(transaction, work, receipt, isKeyed)
      const outcome = returned && (await calls.outcomeOf(returned))
      const failure = outcome ? await this.#conclude(transaction, outcome, deadline, commit) : calls.failure!
      calls.isCommitted = failure === undefined
      if (failure === undefined) return (outcome as Returned).value
      calls.fail(failure)
      // The function may share variables with its next run, so its `finally` has to be over.
      if (returned && !transaction.verdict(failure)) await within(clock, returned, deadline - clock.now(), 0)
      const final = transaction.verdict(failure)
      if (final !== undefined) throw final.error
      await transaction.retry(failure)
    }
  }

  /** The function keeps the asynchronous context of the app, with its request and its session. */
  async #perform(
    transaction: Transaction,
    work: TransactionWork<unknown>,
    receipt: ActorKey,
    isKeyed: boolean,
  ): Promise<Outcome> {
    const { client, target } = this.#coordinator.init
    const sends: Send[] = []
    const scope = transaction.scope({
      outbox: { send: ({ key, init }, method, args) => void sends.push([{ key, init }, method, args]) },
    })
    const withReceipt = async (): Promise<Returned> => {
      const first = isKeyed && ((await client.call(target(receipt), 'open', [])) as Returned | undefined)
      if (first) return first
      const returned = { value: await work({ signal: scope.signal }) }
      if (isKeyed || sends.length > 0)
        await client.call(target(receipt), 'close', [sends, isKeyed ? returned : undefined])
      return returned
    }
    try {
      return await running.run(scope, withReceipt)
    } catch (error) {
      return { error }
    } finally {
      scope.open = false
    }
  }

  /** Resolves with undefined once the attempt has committed. */
  async #conclude(
    transaction: Transaction,
    outcome: Outcome,
    deadline: number,
    commit: Committer,
  ): Promise<Failure | undefined> {
    const { init, steps } = this.#coordinator
    const { calls } = transaction
    const participants = [...calls.participants.values()]
    const primary = participants.find(isWriter)
    const thrown = 'error' in outcome ? outcome : calls.uncatchable
    transaction.isVoting = true
    if (thrown) return new Voting(steps, calls).refuse(thrown.error)
    if (primary === undefined) return new Voting(steps, calls).validate()
    const args = encode({ participants, workMs: 0 })
    const timeoutMs = deadline - init.clock.now()
    return commit({ primary: primary.actor, args, attempt: calls.attempt, timeoutMs }).catch(fatal)
  }

  readonly commit: Committer = async ({ primary, attempt, ...call }) => {
    const { client, target } = this.#coordinator.init
    const { answer, error } = await client.system({
      ...call,
      target: target(primary),
      method: COMMIT,
      transaction: attempt,
    })
    if (answer?.kind === 'result') return undefined
    const { setback = 'error', obstacle } = answer?.report ?? {}
    if (setback !== 'error') return { setback, obstacle }
    // The primary was to be created, and its lock is lost.
    if (error instanceof NotFoundError || error instanceof ActorDiedError) return CONFLICT
    throw error
  }
}

/** A helper that wants a transaction can be called in one. It then is like a method [no-half-call-commits]. */
async function nested<Result>(
  { transaction: calls, signal, chain }: CallScope,
  work: TransactionWork<Result>,
  key: string | undefined,
): Promise<Result> {
  if (!(calls instanceof TransactionCalls))
    throw new BadInputError(
      `${chain.at(-1)} used node.transaction, which could not include its own state. Put the calls into a method, and list that in options.transactions`,
    )
  if (key !== undefined)
    throw new BadInputError(
      'a transaction inside another one takes no idempotencyKey. Give it to the outer one',
    )
  const { changes } = calls
  try {
    return await work({ signal })
  } catch (error) {
    // In a method, it may also have changed `this.state`.
    if (calls.changes > changes || calls.draft !== undefined) calls.uncatchable ??= { error }
    throw error
  }
}
