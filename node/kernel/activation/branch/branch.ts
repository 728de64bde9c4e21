// The part of one attempt at a transaction that is at one actor (transaction/coordinator.ts). A branch has the actor's turn
// from its first call to its end, like one long method. That is the lock: other writes, alarms, turns of workflows, admin calls
// and moves all wait for it as they always do. The attempt's own calls run inside, one write at a time.
// branch-stages.ts has its stages.
//
// - [reads-wait-for-outcome] Plain reads go on beside an open branch, and see the state before it. Once it votes, they wait:
//   another participant may show its part at any moment.
// - [vote-proves-lock] A branch votes yes only for its own token, and for as many writes as the coordinator knows of. A
//   method that has run twice, at two hosts, has left more.
// - [open-branch-may-end] Until it is prepared, a branch may end at any time, because the attempt then fails its vote. It
//   does when its coordinator is gone, or has forgotten it, or has been silent for too long.
// - [prepared-never-expires] A prepared branch ends only as its primary says.

import { encode } from '../../../../checkpoint/records/codec.ts'
import type { PreparedEntry, TaskQueueChange } from '../../../../checkpoint/records/task-queue.ts'
import { type ActorKey, nameOfActor, typeOfActor } from '../../../../mesh/ids.ts'
import { failIfBroken, invariant, must } from '../../../../mesh/invariant.ts'
import { hash53 } from '../../../../mesh/placement/hash.ts'
import { hasCode, MeshError } from '../../../api/errors.ts'
import { Backoff } from '../../../ports/timing.ts'
import { notFound } from '../../call/call-errors.ts'
import { executedOf } from '../../call/executed.ts'
import { seedOf } from '../../call/keys.ts'
import type { RunOutput } from '../../call/scope.ts'
import { NO_ARGUMENTS } from '../../call/target.ts'
import type { Waits } from '../../call/waits.ts'
import { Draft } from '../../draft/draft.ts'
import type { MethodOutcome } from '../../execute/executor.ts'
import type { Answer, CallFrame } from '../../messages/frames.ts'
import { toFrame } from '../../messages/remote-error.ts'
import {
  type CommitVote,
  compareAges,
  NO,
  nameOfAttempt,
  type Participant,
  type TransactionAttempt,
  type TransactionStep,
  YES,
} from '../../messages/transaction-frames.ts'
import type { TaskQueueDraft } from '../../task-queue/task-queue-draft.ts'
import { type AttemptFailure, CONFLICT, fatal, TransactionCalls } from '../../transaction/calls.ts'
import { OF_APP } from '../../transaction/coordinator.ts'
import {
  aborted,
  cannotTakePart,
  HELD_PER_CHANGE,
  hostIsFull,
  NESTED_SHARE,
} from '../../transaction/limits.ts'
import { isStandIn } from '../../type/actor-entry.ts'
import { CREATE, DELETE, LOCK } from '../../type/reserved.ts'
import { release } from '../answers/output-gate.ts'
import { addCost, attemptIn, type HeldLock, type ResumableCall, takeOutputs } from '../calls/call.ts'
import { awaitMove, isRunning } from '../calls/stages.ts'
import { mayCreate } from '../log/absent.ts'
import { storeDeletionStamp } from '../log/earlier-sends.ts'
import type { Execution, MaybePending } from '../run/execution.ts'
import { takeClaims } from '../run/guarded-changes.ts'
import type { HookParts } from '../run/hooks.ts'
import { deletionOf, optionsOfAdminCall } from '../run/system-calls.ts'
import type { EndClaim } from '../shared/guards.ts'
import { BRANCH_STAGES, type BranchStage } from './branch-stages.ts'
import { Tentative } from './tentative.ts'

/** The pauses between a branch's questions whether its attempt still runs. Most branches end before the first question. */
const ASK_FIRST_MS = 100
const ASK_MOST_MS = 500
/** A branch that is not prepared ends if its coordinator has not answered for so long. */
const LEASE_MS = 10_000
/** A claim waits one to four times this long for a rival, because two transactions can each hold a value that the other wants. */
const RIVAL_MS = 100

export interface BranchParts extends HookParts {
  readonly execution: Execution
  /** Runs a call that has its turn, unless it was answered before or is quarantined. */
  readonly run: (call: ResumableCall) => MaybePending
  /** Lets the live actor run the calls that a transaction has held back. */
  readonly pump: () => void
  /** False once the object has begun to stop. */
  readonly isActive: () => boolean
}

export class Branch {
  readonly attempt: TransactionAttempt
  readonly name: string
  readonly changes: Tentative
  /** Resolves when the turn is free again. */
  readonly ended: Promise<void>
  readonly parts: BranchParts
  readonly #token: string
  readonly #found: Participant['found']
  /** The placeholder for the branch among the actor's pending calls, so that moves and `mesh explain` see the lock. */
  readonly #turn: HeldLock
  readonly #unlock: () => void
  /** `ActorLog.revision` when the branch took the lock. The patches in `changes` fit only that state. */
  readonly #revision: number
  #stage: BranchStage = 'open'
  /** The one call that may change the actor now. */
  #writer: ResumableCall | undefined
  /** The changes of the task queue that `#writer` has made so far. */
  #writerTasks: TaskQueueDraft | undefined
  /** All methods that have run here, or still do. */
  readonly #runs = new Map<ResumableCall, TransactionCalls>()
  /** The answers so far, for duplicates of a call that the network delivers late. */
  readonly #answers = new Map<string, Answer>()
  /** The number of calls that were taken from the mailbox, and are not over. */
  #busy = 0
  /** What the methods have emitted, which leaves only after a commit. */
  readonly #outputs: RunOutput[] = []
  #claiming: Promise<CommitVote> | undefined
  #endClaim: EndClaim | undefined
  /** When the coordinator last said that the attempt runs, on the monotonic clock. */
  #confirmedAt: number
  #timer: { cancel(): void } | undefined
  #stopWaiting: (() => void) | undefined
  /** Tells `RangeValidator.prepared` whether the prepared change was aborted. */
  #tellAborted: ((isAborted: boolean) => void) | undefined

  /** `frame`: the attempt's first call at this actor. `waits`: those of the coordinator, if this actor is the root. */
  constructor(parts: BranchParts, attempt: TransactionAttempt, frame: CallFrame, waits?: Waits) {
    const { entry, log, pending, services, execution } = parts
    const { promise, resolve } = Promise.withResolvers<void>()
    const { by, n, root = OF_APP } = attempt
    const id = { caller: by, n, path: LOCK }
    this.attempt = attempt
    this.name = nameOfAttempt(attempt)
    this.changes = new Tentative(parts)
    this.parts = parts
    this.#assert(log.taskQueue.prepared === undefined, 'a prepared actor gives its lock to no other attempt')
    this.#revision = log.revision
    this.#token = frame.absence ?? services.coordinator.steps.uniqueName()
    this.#found = isStandIn(entry) ? 'absent' : log.absence ? 'provisional' : 'present'
    this.#unlock = resolve
    this.#turn = pending.hold(
      { ...frame, id, method: LOCK, args: NO_ARGUMENTS, chain: [root], key: undefined },
      attempt.root ? { root: `${root}.${attempt.method}` } : {},
    )
    this.#turn.waits = waits ?? services.waits(entry.key)
    // Show the lock as waiting for the coordinator, so that a deadlock with plain calls can be detected.
    const awaited = { actor: entry.key, at: by, id, token: this.name }
    if (waits === undefined) this.#stopWaiting = this.#turn.waits.add({ to: root, awaited }, false)
    this.ended = execution.occupy(this.#turn, promise)
    this.#confirmedAt = services.clock.now()
    this.#watch(new Backoff(ASK_FIRST_MS, ASK_MOST_MS))
  }

  get isOver(): boolean {
    return this.#stage === 'ended'
  }
  /** True from the vote to the outcome. Plain reads wait meanwhile [reads-wait-for-outcome]. */
  get isVoting(): boolean {
    return BRANCH_STAGES[this.#stage].holdsReads
  }
  /** The branch has the lock, and is neither prepared nor decided. So it may still be aborted, or take part in a commit. */
  get isUnbound(): boolean {
    return BRANCH_STAGES[this.#stage].abortedBy === 'anyone'
  }

  /** The only transition. */
  #enter(next: BranchStage): void {
    this.#assert(
      BRANCH_STAGES[this.#stage].next.includes(next),
      `a branch may go from ${this.#stage} to ${next}`,
    )
    if (next !== 'ended')
      this.#assert(
        this.parts.log.revision === this.#revision,
        'nothing changes the state while a branch has the lock',
      )
    this.#stage = next
  }

  /** Halts the actor first, because most errors of a branch end up as the answer to a call. */
  #assert(holds: boolean, rule: string): void {
    invariant(holds, rule, this.parts.log.owner)
  }

  has({ transaction }: CallFrame): boolean {
    return transaction?.n === this.attempt.n && transaction.by === this.attempt.by
  }

  /** This actor as a participant, for the coordinator. */
  participant(writes: number): Participant {
    const [actor, { changesKeys }] = [this.parts.entry.key, this.changes]
    return { actor, found: this.#found, token: this.#token, writes, ...(changesKeys && { changesKeys }) }
  }

  /** Whether the coordinator means this very branch, and knows of all its writes [vote-proves-lock]. */
  fits({ token, writes }: Pick<Participant, 'token' | 'writes'>): boolean {
    return !this.isOver && token === this.#token && writes === this.changes.writes
  }

  // The lock

  #watch(pause: Backoff): void {
    const { clock, isGone } = this.parts.services
    this.#timer = clock.setTimer(pause.next(), () => {
      this.#assert(this.#stage !== 'prepared', '[prepared-never-expires]')
      if (isGone(this.attempt.by) || clock.now() >= this.#confirmedAt + LEASE_MS)
        return this.abortUnlessPrepared()
      this.#watch(pause)
      const [oldest] = this.parts.pending.joining.filter(({ frame }) => !this.has(frame))
      this.#askCoordinator(oldest !== undefined && this.#yieldsTo(oldest))
    })
  }

  /** Whether the call's transaction is older, and may abort this one [wound-wait]. An equal age means a later attempt. */
  #yieldsTo(call: ResumableCall): boolean {
    return compareAges(attemptIn(call), this.attempt) <= 0
  }

  #askCoordinator(wound: boolean): void {
    const { coordinator, clock } = this.parts.services
    void coordinator.steps.isRunning(this.attempt, wound, LEASE_MS).then((isRunning) => {
      if (isRunning) this.#confirmedAt = clock.now()
      else if (isRunning === false) this.abortUnlessPrepared()
    })
  }

  /** Safe at any time, because the attempt then fails its vote [open-branch-may-end]. */
  abortUnlessPrepared(): void {
    if (this.isUnbound) this.abort() // [prepared-never-expires]
  }

  /** Call this when a call of any transaction has been queued. A call of an older transaction wounds this attempt. */
  arrived(call: ResumableCall): void {
    if (this.has(call.frame)) this.#pump()
    else if (this.#stage === 'open' && this.#yieldsTo(call)) this.#askCoordinator(true)
  }

  // The calls

  /** Runs a call that has left the mailbox. */
  take(call: ResumableCall): void {
    const { pending, services, run } = this.parts
    const known = this.#answers.get(call.name)
    if (known !== undefined) pending.answer(call, known)
    else void this.within(call, () => services.turns.take(() => run(call)))
  }

  /** Runs `work` for a nested call or for the root. If the call writes, no other write of the attempt begins meanwhile. */
  async within(call: ResumableCall, work: () => unknown): Promise<void> {
    if (!this.#isRead(call.frame)) this.#writer = call
    this.#busy++
    try {
      await work()
    } finally {
      this.#busy--
      if (this.#writer === call) this.#writer = undefined
      this.#pump()
    }
  }

  #pump(): void {
    const { pending } = this.parts
    const mayBegin = ({ frame }: ResumableCall): boolean =>
      this.has(frame) && (this.#writer === undefined || this.#isRead(frame))
    const call = this.#stage === 'open' ? pending.joining.find(mayBegin) : undefined
    if (call !== undefined) {
      pending.dequeue(call)
      this.take(call)
      this.#pump()
    }
    // A stand-in cannot keep the actor from being created, so free it. The vote checks that the actor is still absent.
    else if (this.#found === 'absent' && this.#busy === 0) this.abort()
  }

  #isRead({ method }: CallFrame): boolean {
    return method === LOCK || this.parts.info.readOnly.has(method)
  }

  /** Runs a nested call, and answers it at once: the vote will wait for all that the answer depends on. */
  async join(call: ResumableCall): Promise<void> {
    const { entry, pending, services } = this.parts
    const { frame } = call
    const calls = new TransactionCalls({
      steps: services.coordinator.steps,
      attempt: attemptIn(call),
      chain: [...frame.chain, entry.key],
      seed: () => seedOf(frame),
      waits: services.waits(entry.key),
    })
    call.cancellation.listen(() => calls.fail(CONFLICT))
    const outcome = await this.perform(call, calls, call.arrivedAt + frame.leftMs * NESTED_SHARE)
    const answer = outcome
      ? answerOf(outcome, calls)
      : failed(must(calls.failure, 'the failure of an attempt'), calls)
    this.#answers.set(call.name, answer)
    pending.answer(call, answer)
  }

  /** Runs the call on the tentative state, and adds the call's change to `changes`. Undefined if the attempt has failed. */
  async perform(
    call: ResumableCall,
    calls: TransactionCalls,
    deadline: number,
  ): Promise<MethodOutcome | undefined> {
    const { entry, log, taskQueue, execution, pending, services } = this.parts
    const { changes } = this
    const { frame, alarm } = call
    this.#runs.set(call, calls)
    let [outcome, writes]: [MethodOutcome | undefined, number] = [undefined, 0]
    try {
      const scope = calls.begin(deadline)
      const earlier = frame.system ? undefined : services.coordinator.earlierRuns.writtenBefore(this.attempt)
      if (earlier !== undefined) await calls.awaitEarlier(earlier)
      const deletionStamp =
        frame.system && frame.method === DELETE ? await services.deletionStamps.draw() : undefined
      if (this.#stage !== 'open') calls.fail(CONFLICT)
      if (calls.failure) return undefined
      const [stored, isRead] = [changes.taskQueue, this.#isRead(frame) && !alarm]
      const draft = isRead ? undefined : taskQueue.draft(alarm, stored)
      if (draft) this.#writerTasks = draft
      takeOutputs(call) // A failed attempt may have left some.
      const base = changes.version
      const own = this.#withoutMethod(frame, calls, draft?.changes, deletionStamp)
      outcome = own ?? (await execution.runJoined(call, { calls, base, stored, draft, scope }))
      if (this.#stage !== 'open') calls.fail(CONFLICT) // A call of a lost run may return after the vote [vote-proves-lock].
      if (outcome && calls.uncatchable && !('error' in outcome)) throw calls.uncatchable.error
      const done = outcome && 'result' in outcome && !calls.failure ? outcome : undefined
      const outputs = takeOutputs(call)
      const hasActed = (draft?.changes.length ?? 0) + outputs.length > 0
      if (done && draft && (done.patches || hasActed || (log.absence && !changes.exists))) {
        if (calls.attempt.isReadOnly) throw changedByRead(calls.attempt, entry.key, frame.method)
        const bytes = done.patches?.length ?? 0
        if (services.backlog.isFullFor(bytes + this.#turn.heldBytes)) throw hostIsFull(entry.key)
        // The alarm of a read changes the task queue without being `#writer`.
        this.#assert(this.#writer === call || this.#isRead(frame), 'a branch runs one write at a time')
        changes.add(frame, done.patches, draft.changes, (ms) => {
          addCost(call, ms)
        })
        pending.addBytes(this.#turn, HELD_PER_CHANGE * bytes)
        for (const output of outputs) this.#outputs.push(output)
        writes = 1
      }
    } catch (error) {
      failIfBroken(error, log.owner)
      if (hasCode(error, 'TRANSACTION_LIMIT')) calls.fail(fatal(error))
      outcome = { error: toFrame(error) }
    }
    if (this.#writer === call) this.#writerTasks = undefined
    calls.add(this.participant(writes))
    return calls.failure ? undefined : outcome
  }

  /** The outcome of a system call, which needs no method. Undefined if the call's method may run; throws if it may not. */
  #withoutMethod(
    frame: CallFrame,
    calls: TransactionCalls,
    tasks: TaskQueueChange[] = [],
    deletionStamp?: number,
  ): MethodOutcome | undefined {
    const { entry, info, log } = this.parts
    const { exists, isDeleted } = this.changes
    const { method } = frame
    const done = (value: unknown) => ({ result: encode(value), patches: undefined, hasCalledOut: true })
    if (method === LOCK) return done(exists && this.#found !== 'absent')
    if (info.ownState || info.isolation) {
      const why = info.ownState ? 'keeps its state in its own fields' : 'runs in a worker'
      calls.fail(fatal(cannotTakePart(`${entry.key}, which ${why},`, 'Use ref.send, or call it outside')))
      throw must(calls.failure, 'the failure of an attempt').error
    }
    if (isDeleted && mayCreate(info, frame))
      throw cannotTakePart(`Creating ${entry.key} again after its deletion`, 'Reset its state instead')
    const seesFirstState = info.readOnly.has(method) && !frame.mustExist && !isDeleted
    const mayRunUncreated = mayCreate(info, frame) || (seesFirstState && info.hasStandIns)
    // A read that stems from the actor itself may run, because the creating call may be waiting for that read.
    if (!exists && !mayRunUncreated && !(seesFirstState && frame.chain.includes(entry.key)))
      throw notFound(entry.key, info.creates, isDeleted)
    if (method === CREATE && exists)
      throw new MeshError('BAD_INPUT', `${entry.key} exists, so it can't be created`)
    if (method === DELETE)
      tasks.push(...storeDeletionStamp(log, deletionStamp), ['deleted', optionsOfAdminCall(frame).keepName])
    return frame.system ? done(undefined) : undefined
  }

  // The commit

  /** Answers a step of the commit protocol for this branch's attempt. */
  vote(step: TransactionStep): CommitVote | Promise<CommitVote> {
    if (step.kind === 'rows') return { ...YES, rows: this.#rows(step.table) }
    if (!('token' in step) || !this.fits(step)) return NO
    if (step.kind === 'claim') {
      this.#claiming ??= this.#claim(step.partners)
      return this.#claiming
    }
    if (step.kind === 'prepare' && this.#stage === 'decided') return NO // No primary asks for both ways to commit.
    if (step.kind === 'prepare') this.#prepare(step.primary)
    else this.abortUnlessPrepared()
    const { log, gate } = this.parts
    // A durable record proves that this peer was still the owner. A vote without a record has to ask the replicas.
    const proof = step.kind === 'prepare' ? log.whenDurable(log.sequence) : gate.confirmed(log.sequence)
    return proof.then(() => YES)
  }

  #rows(table: Uint8Array): Uint8Array | undefined {
    if (this.#writer && this.#writerTasks?.changes.some(([kind]) => kind === 'deleted'))
      return this.changes.rows(table, 'deleted')
    const draft = this.#writer && this.#runs.get(this.#writer)?.draft
    const running = draft instanceof Draft && !draft.isOver ? (draft.state as object) : undefined
    return this.changes.rows(table, running)
  }

  async #claim(partners: readonly ActorKey[]): Promise<CommitVote> {
    const { entry } = this.parts
    const { claims } = this.changes
    const taking = takeClaims(claims, {
      isWanted: () => !this.isOver,
      isPatient: false,
      awaitMove: () => awaitMove(this.#turn),
      partners: partners.filter((each) => typeOfActor(each) === typeOfActor(entry.key)).map(nameOfActor),
      rivalMs: RIVAL_MS + (hash53(this.#token) % (3 * RIVAL_MS)),
    })
    if (taking !== undefined) this.#endClaim = await taking
    if (this.isOver) this.#endClaim?.(undefined)
    return this.isOver ? NO : { ...YES, keys: claims.flatMap((claim) => claim.keys()) }
  }

  /** From now on, no call of the attempt begins, and plain reads wait. Throws DISK_FULL. */
  beginVoting(): void {
    this.changes.checkRoom()
    if (this.#stage !== 'voting') this.#enter('voting') // A primary with an index prepares after it has begun to vote.
    this.#stopWaiting?.()
  }

  /** The change is about to be recorded without a prepare (local-commit.ts), so nothing may abort the branch any more. */
  decide(): void {
    this.#enter('decided')
  }

  #prepare(primary: ActorKey): void {
    if (this.#stage === 'prepared') return
    const { entry, log, delegate, services } = this.parts
    const { method, moves } = this.changes
    // The primary's own prepared entry is never applied. It only makes queries wait [lock-orders-queries].
    const { patches, tasks } = primary === entry.key ? { patches: undefined, tasks: [] } : this.changes
    this.beginVoting()
    this.#enter('prepared')
    this.#turn.lock = { ...this.#turn.lock, primary }
    this.#timer?.cancel() // [prepared-never-expires]
    const prepared: PreparedEntry = { attempt: this.name, primary, patches, tasks, method, moves }
    log.commit(undefined, undefined, [['prepared', prepared]], false, '#transaction prepare')
    if (moves !== undefined) {
      const { promise: isAborted, resolve } = Promise.withResolvers<boolean>()
      this.#tellAborted = resolve
      services.ranges?.prepared(entry.key, moves, this.attempt, isAborted)
    }
    delegate.preparedChanged()
  }

  /** Ends the branch without a change. Call this for a prepared branch only after its primary has reported the abort. */
  abort(): void {
    if (BRANCH_STAGES[this.#stage].abortedBy === 'nobody') return
    const { log, execution } = this.parts
    if (this.#stage === 'prepared')
      log.commit(undefined, undefined, [['resolved']], false, '#transaction abort')
    // Discard a provisional actor [first-success-creates]. Not the root: its method may run again, and a final throw discards it.
    const isOfRoot = this.attempt.root === this.parts.entry.key
    if (log.absence === 'provisional' && log.taskQueue.callCount === 0 && !isOfRoot)
      execution.recordOwn(undefined, deletionOf(log), '#transaction abort')
    this.#tellAborted?.(true)
    this.end(false)
  }

  /** Applies the prepared change. */
  commit(): void {
    const { log, execution } = this.parts
    const prepared = must(log.taskQueue.prepared, 'the prepared change')
    this.#assert(
      this.#stage === 'prepared' && prepared.attempt === this.name,
      'a branch applies only its own vote',
    )
    execution.recordPart(prepared, prepared.primary)
    this.end(true)
  }

  /** Frees the turn, and writes nothing. A prepared entry stays in the log. */
  end(hasCommitted: boolean): void {
    if (this.isOver) return
    this.#assert(!hasCommitted || this.#stage !== 'open', '[reads-wait-for-outcome]: a commit follows a vote')
    const isCommitted = hasCommitted || this.#stage === 'decided'
    const { log, pending, delegate, services } = this.parts
    if (this.#stage === 'prepared') delegate.preparedChanged()
    this.#enter('ended')
    this.#timer?.cancel()
    this.#stopWaiting?.()
    this.#tellAborted?.(false)
    if (isCommitted) release(this.#outputs, () => log.whenDurable(log.sequence))
    this.#endClaim?.(log) // [intent-outlasts-write]
    for (const [call, calls] of this.#runs) {
      calls.isCommitted = isCommitted
      if (isRunning(call)) calls.fail(CONFLICT)
      if (!isCommitted) services.coordinator.earlierRuns.add(this.attempt, calls.bypass, calls.code)
    }
    pending.drop(this.#turn)
    this.#unlock()
  }
}

function answerOf(outcome: MethodOutcome, calls: TransactionCalls): Answer {
  const report = calls.report()
  if ('result' in outcome) return { kind: 'result', result: outcome.result, report }
  const hasWritten =
    report.writtenBeside !== undefined || report.participants.some(({ writes }) => writes > 0)
  return {
    kind: 'error',
    error: { ...outcome.error, executed: executedOf(outcome.error, hasWritten) },
    report,
  }
}

/** The answer for a call whose attempt cannot commit. */
export function failed({ setback, obstacle, error }: AttemptFailure, calls?: TransactionCalls): Answer {
  const { participants = [], workMs = 0, writtenBeside } = calls?.report() ?? {}
  const report = {
    participants,
    workMs,
    setback,
    ...(obstacle && { obstacle }),
    ...(writtenBeside && { writtenBeside }),
  }
  const frame = toFrame(error ?? aborted())
  return {
    kind: 'error',
    error: { ...frame, executed: executedOf(frame, writtenBeside !== undefined) },
    report,
  }
}

const changedByRead = ({ root }: TransactionAttempt, actor: ActorKey, method: string): Error =>
  new MeshError(
    'BAD_STATE_CHANGE',
    `${actor}.${method} changes its actor, but the transaction of ${root} is a read. Remove its read: true`,
  )
