// The transactions at one live actor: which has its lock, and the two ways in which the actor becomes a primary. It is the
// root of a method with `transaction: true`, or the app asks it to commit.
//
// - [decision-is-one-record] The primary's ordinary record is the decision. It has the primary's own change, the call's result
//   and key, and the participants that wait. So a repeat finds either all of it or nothing, and may simply run again.
// - [attempts-keep-order] Between two attempts, the root's turn is free for others. But later calls of its caller wait, and so
//   do its repeats. Calls that the same work makes by way of other actors do not: the root may be waiting for those actors.

import { decode, encode } from '../../../../checkpoint/records/codec.ts'
import { placeOf } from '../../../../checkpoint/records/key-table.ts'
import type { TaskQueueChange } from '../../../../checkpoint/records/task-queue.ts'
import { failIfBroken, invariant, must } from '../../../../mesh/invariant.ts'
import { lockTaken } from '../../../api/channels.ts'
import { hasCode, MeshError } from '../../../api/errors.ts'
import { NO_LIMIT_MS } from '../../../ports/timing.ts'
import { BoundedMap } from '../../call/cancellation.ts'
import { seedOf } from '../../call/keys.ts'
import type { MethodOutcome } from '../../execute/executor.ts'
import { type CallFrame, errorAnswer } from '../../messages/frames.ts'
import { type ErrorFrame, textOf, toFrame } from '../../messages/remote-error.ts'
import { nameOfAttempt, report } from '../../messages/transaction-frames.ts'
import { CONFLICT, TransactionCalls } from '../../transaction/calls.ts'
import { CoordinatedTransaction } from '../../transaction/coordinator.ts'
import { Voting } from '../../transaction/voting.ts'
import { isStandIn } from '../../type/actor-entry.ts'
import { COMMIT } from '../../type/reserved.ts'
import { attemptIn, noteNextAttempt, type ResumableCall } from '../calls/call.ts'
import { MOVING } from '../calls/pending-calls.ts'
import { sourceOf } from '../calls/sources.ts'
import { advance, isConcluded } from '../calls/stages.ts'
import type { MaybePending } from '../run/execution.ts'
import { actorHere } from '../run/measured.ts'
import { isSend } from '../shared/callers.ts'
import { diskFullAnswer } from '../shared/full-disk.ts'
import { Branch, type BranchParts, failed } from './branch.ts'
import { canTie, commitLocally, localWriters, register } from './local-commit.ts'

/** So many ended attempts are remembered, so that their late calls, which come within moments, do not lock the actor in vain. */
const ENDED_ATTEMPTS = 16

export class Transactions {
  readonly #parts: BranchParts
  #branch: Branch | undefined
  /** The attempts that have had the lock. */
  readonly #locked = new BoundedMap(ENDED_ATTEMPTS)
  /** The calls of methods with `transaction: true`, from their first attempt to their end. */
  readonly #roots = new Map<ResumableCall, CoordinatedTransaction>()

  constructor(parts: BranchParts) {
    this.#parts = parts
  }

  /** The branch that has the actor's lock. */
  get branch(): Branch | undefined {
    return this.#branch?.isOver ? undefined : this.#branch
  }

  get holdsCalls(): boolean {
    return this.#roots.size > 0
  }

  /** Whether the call has to wait for an unfinished transaction with the same caller or key [attempts-keep-order]. */
  holds({ id, key, chain, transaction }: CallFrame): boolean {
    if (transaction !== undefined) return false
    return this.#roots.keys().some((call) => {
      if (isConcluded(call)) return false
      const root = call.frame
      const isLater = id.path === '' ? root.id.path === '' : id.n === root.id.n
      const isOfCaller = id.caller === root.id.caller && chain.at(-1) === root.chain.at(-1)
      return (isOfCaller && isLater) || (key && root.key && placeOf(key) === placeOf(root.key))
    })
  }

  /** False, after answering the call, if its attempt has lost the lock here, or it asks to commit an attempt without the lock. */
  admits(call: ResumableCall): boolean {
    const { frame } = call
    if (this.branch?.has(frame)) return true
    const isLost = frame.method === COMMIT || this.#locked.has(nameOfAttempt(attemptIn(call)))
    if (isLost) this.#parts.pending.answer(call, failed(CONFLICT))
    return !isLost
  }

  /** Gives the lock to the attempt whose first call has its turn. Resolves when the turn is free again. */
  lock(call: ResumableCall): MaybePending {
    if (!this.admits(call)) return undefined
    const branch = this.#open(new Branch(this.#parts, attemptIn(call), call.frame), call)
    branch.take(call)
    branch.arrived(call)
    return branch.ended
  }

  #open(branch: Branch, { arrivedAt }: ResumableCall): Branch {
    const { entry, services } = this.#parts
    invariant(this.branch === undefined, '[one-write-at-a-time]: only one transaction has the lock')
    if (!isStandIn(entry)) this.#locked.add(branch.name, true)
    if (!isStandIn(entry)) register(branch)
    if (lockTaken.hasSubscribers)
      lockTaken.publish({
        ...actorHere(entry, services.mesh.self),
        durationMs: services.clock.now() - arrivedAt,
      })
    this.#branch = branch
    // An ended branch still has the arguments, the answers and the working copies of its calls.
    void branch.ended.then(() => {
      if (this.#branch === branch) this.#branch = undefined
    })
    return branch
  }

  /** Runs a call that belongs to a transaction, or is one. */
  run(call: ResumableCall): MaybePending {
    const { frame } = call
    const { branch } = this
    if (frame.transaction === undefined)
      return this.#roots.has(call) ? this.#attempt(call) : this.#begin(call)
    if (!branch?.has(frame)) return void this.#parts.pending.answer(call, failed(CONFLICT))
    return frame.method === COMMIT
      ? this.#commitForApp(call, branch).catch(this.#loseObject)
      : branch.join(call)
  }

  /** Gives the object up if a commit cannot go on. The next object finds in the log how far the commit has come. */
  readonly #loseObject = (error: unknown): void => {
    failIfBroken(error, this.#parts.log.owner)
    this.#parts.lost(`a transaction could not go on: ${textOf(error)}`)
  }

  async #commitForApp(call: ResumableCall, branch: Branch): Promise<void> {
    const { entry, pending, services } = this.#parts
    const { frame } = call
    const calls = new TransactionCalls({
      steps: services.coordinator.steps,
      attempt: branch.attempt,
      chain: [],
      seed: () => seedOf(frame),
      waits: services.waits(entry.key),
    })
    const { participants, ranges = [] } = report(decode(frame.args))
    for (const each of participants) calls.add(each)
    for (const each of ranges) calls.addRange(each)
    const failure = await this.#commit(call, branch, calls, encode(undefined))
    if (failure === undefined) return
    calls.fail(failure)
    branch.abort()
    pending.answer(call, failed(failure))
  }

  /** Commits with this actor as the primary. Resolves with the failure, or with undefined once the call is concluded. */
  async #commit(call: ResumableCall, branch: Branch, calls: TransactionCalls, result: Uint8Array) {
    const { entry, log, services, execution } = this.#parts
    const voting = new Voting(services.coordinator.steps, calls, entry.key)
    const own = calls.participants.get(entry.key)
    if (own === undefined || !branch.isUnbound || !branch.fits(own)) return CONFLICT // [vote-proves-lock]
    try {
      branch.beginVoting()
    } catch (error) {
      return voting.refuse(error)
    }
    const { moves, isIndexed } = branch.changes
    // Claims come first: a claim reads the index, which holds back the keys that prepared actors move [prepared-keys-hold-index].
    const objection = await voting.claim()
    const local = objection ? [] : localWriters(branch, voting, result)
    const isLocal = local.length > 0
    for (const writer of local) writer.beginVoting() // [validate-after-prepare]
    const failure = objection ?? (await (isLocal ? voting.validateReads() : voting.prepare(isIndexed)))
    if (failure !== undefined || branch.isOver || (isLocal && ![branch, ...local].every(canTie))) {
      voting.abort()
      return failure ?? CONFLICT
    }
    const { patches, tasks, method } = branch.changes
    const outcome = { result, patches, hasCalledOut: true }
    const stamp = services.mesh.stamps.read()
    const { ofCommits } = services.observers
    if (own.writes > 0) for (const observer of ofCommits) observer.committing(entry.key, stamp, log)
    const writers = voting.writers.map(({ actor }) => actor)
    const hasOwnPart = patches !== undefined || tasks.length > 0
    const part = { method, writers: hasOwnPart && writers.length > 0 ? [entry.key, ...writers] : writers }
    if (isLocal) {
      await commitLocally(branch, local, stamp, () => execution.concludeTied(call, outcome, tasks, part))
      return undefined
    }
    const decision: TaskQueueChange[] =
      writers.length === 0 ? [] : [['decided', log.sequence + 1, branch.name, writers, stamp]]
    if (log.taskQueue.prepared) decision.push(['resolved'])
    // The call's own record is the decision, so a repeat finds all of the transaction or nothing [decision-is-one-record].
    execution.conclude(call, outcome, [...decision, ...tasks], part)
    if (moves !== undefined) {
      const durable = log.whenDurable(log.sequence)
      for (const observer of ofCommits) observer.deciding(durable)
      await durable // [lock-orders-queries]
    }
    branch.end(true)
    return undefined
  }

  // The root

  /** Begins a root's transaction in the call's turn. Resolves when that turn is free again, though more attempts may follow. */
  #begin(call: ResumableCall): MaybePending {
    const { entry, info, services } = this.#parts
    const { clock, coordinator } = services
    const { frame } = call
    const transaction = new CoordinatedTransaction(coordinator, {
      since: Math.max(0, Math.floor(clock.wall() - (clock.now() - call.arrivedAt))),
      root: entry.key,
      method: frame.method,
      ...(info.readOnly.has(frame.method) && sourceOf(call).mayRead && { isReadOnly: true }),
      chain: [...frame.chain, entry.key],
      seed: () => seedOf(frame),
      deadline: () => call.deadline,
    })
    const { attempt, waits } = transaction.calls
    const branch = this.#open(new Branch(this.#parts, attempt, frame, waits), call)
    call.cancellation.listen(() => transaction.cancel(cancelled()))
    this.#roots.set(call, transaction)
    const attempts = this.#runAttempts(call, transaction).catch(this.#loseObject)
    void attempts.finally(() => {
      transaction.end()
      this.#roots.delete(call)
      this.#parts.pump()
    })
    return branch.ended
  }

  async #runAttempts(call: ResumableCall, transaction: CoordinatedTransaction): Promise<void> {
    const { pending, services, execution, isActive } = this.#parts
    const isPatient = (): boolean => call.deadline - services.clock.now() > NO_LIMIT_MS / 2
    for (let run = (): MaybePending => this.#attempt(call); ; run = () => this.#parts.run(call)) {
      const { calls } = transaction
      const branch = this.branch?.name === calls.name ? this.branch : undefined
      if (branch && !calls.failure) await branch.within(call, run)
      // The method did not run: another run of the same work has answered the call, or the lock belongs to another object.
      const isSkipped = calls.failure === undefined && !transaction.isVoting
      if (isSkipped) calls.fail(CONFLICT)
      if (isSkipped && branch === undefined) pending.answer(call, MOVING)
      const { failure } = calls
      if (failure !== undefined) branch?.abort()
      if (failure === undefined || isSkipped || isConcluded(call) || !pending.has(call)) return
      // The caller repeats a call that is told to move, or that meets a full disk [write-beside-forbids-retry].
      const { objection } = calls
      // A stop waits only for an attempt that has the lock. Any other attempt must record nothing now [nothing-after-hand-over].
      if (!isActive() && (branch === undefined || failure.setback === 'conflict'))
        return pending.answer(call, objection ? errorAnswer(objection.error) : MOVING)
      // A call without a time limit waits for an unavailable participant, however long that takes [outage-uses-no-attempt].
      const isOutage = hasCode(failure.error, 'ACTOR_UNAVAILABLE') && isPatient()
      const verdict = isOutage ? undefined : transaction.verdict(failure)
      const isDiskFull = hasCode(verdict?.error, 'DISK_FULL') || hasCode(verdict?.error, 'ARCHIVE_TAKEN_OVER')
      const final = isDiskFull ? objection : (verdict ?? objection)
      if (isDiskFull && final === undefined) return pending.answer(call, diskFullAnswer(services.mesh.quota))
      // The sender of a send would retry any other error [write-beside-forbids-retry].
      const reported = (final && isSend(call.frame.id) && calls.objection) || final
      if (reported !== undefined) {
        call.writtenBeside = calls.bypass.written
        return execution.conclude(call, { error: frameOf(reported.error) })
      }
      if (call.stage !== 'retrying') advance(call, 'retrying') // The last attempt may have failed before its method began.
      await transaction.retry(failure, ({ waits }) => noteNextAttempt(call, waits))
    }
  }

  /** Runs the root's method, and commits. A failure ends up in `transaction.calls.failure`. */
  async #attempt(call: ResumableCall): Promise<void> {
    const { entry, services } = this.#parts
    const transaction = must(this.#roots.get(call), 'the transaction of a root call')
    const { calls } = transaction
    const { branch } = this
    if (branch?.name !== calls.name) return calls.fail(CONFLICT)
    const outcome: MethodOutcome | undefined = await branch.perform(call, calls, transaction.deadline)
    if (outcome === undefined) return
    transaction.isVoting = true
    const failure =
      'result' in outcome
        ? await this.#commit(call, branch, calls, outcome.result)
        : await new Voting(services.coordinator.steps, calls, entry.key).refuse(
            new FramedError(outcome.error),
          )
    if (failure !== undefined) calls.fail(branch.isOver ? CONFLICT : failure)
  }

  /** Call this when the object is given up. Frees the lock, and writes nothing. */
  stop(): void {
    this.#branch?.end(false)
  }
}

/** Wraps an error of the root's method, which is an `ErrorFrame` already. */
class FramedError {
  readonly frame: ErrorFrame
  constructor(frame: ErrorFrame) {
    this.frame = frame
  }
}

const frameOf = (error: unknown): ErrorFrame => (error instanceof FramedError ? error.frame : toFrame(error))

const cancelled = (): Error =>
  new MeshError('CALL_CANCELLED', 'the transaction was cancelled, so nothing was changed', { executed: 'no' })
