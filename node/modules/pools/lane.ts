// The calls of one job to one worker, one at a time. Nearly always they are batches, which leave no record at either end. An
// input gets a stored *assignment* instead if `work` writes, or if the input may have ended a worker.
//
// - [lost-batch-is-split] A batch without outcomes goes back in smaller parts, until the input at fault is alone. That one gets an
//   assignment, and the kernel's poison checks decide about it.
// - [stored-input-stays-with-worker] An assignment is durable before its call leaves, and ends only with an answer. The call has
//   the job as its caller and the ticket as its number. So the worker answers the job's next host from its call table, and a write
//   takes effect once [exactly-once-in-state].
// - [waiting-worker-holds-no-batch] A worker gets batches only after it has answered `joinPool`, and loses its batch when it is
//   out of reach. So a pool with three workers and two GPUs does all inputs.

import { isBytes } from '../../../checkpoint/realms.ts'
import { decode, encode } from '../../../checkpoint/records/codec.ts'
import type { Seed } from '../../../checkpoint/records/seed.ts'
import { type ActorCaller, type ActorKey, actorKey } from '../../../mesh/ids.ts'
import { commandLine } from '../../api/command-line.ts'
import type { Culprits } from '../../kernel/activation/poison/culprits.ts'
import type { HostServices } from '../../kernel/activation/shared/services.ts'
import type { OutgoingCallInit } from '../../kernel/call/call-init.ts'
import type { DeliveryOutcome } from '../../kernel/call/client.ts'
import { DEFAULT_TIMEOUT_MS } from '../../kernel/call/long-calls.ts'
import { type OutageListener, postponedFor } from '../../kernel/call/retries.ts'
import { NO_ARGUMENTS } from '../../kernel/call/target.ts'
import { toFrame } from '../../kernel/messages/remote-error.ts'
import { causeOf } from '../../kernel/task-queue/failed-work.ts'
import { convertibleFrom } from '../../kernel/type/releases.ts'
import { UNFIT_WORK } from '../../kernel/type/stored-work.ts'
import { Backoff, NO_LIMIT_MS, sleep } from '../../ports/timing.ts'
import type { Backlog, Item } from './backlog.ts'
import { type Assignment, type JobPlan, workerName } from './job-state.ts'
import { BATCH_MS, CHUNK_ITEMS } from './limits.ts'
import type { Outcomes } from './outcomes.ts'
import { encodeValue, type StoredError, seedIdOf, storedError } from './values.ts'
import { type Batch, type BatchOutcome, itsResult, type WorkerKind } from './worker.ts'

const PAUSE_FIRST_MS = 100
const PAUSE_MOST_MS = 5000
/** How often an assignment is repeated whose own calls got no answer in time. A send has as many attempts. */
const MOST_INTERRUPTIONS = 5
/** An assignment that has met outages for this long waits for a person, as when no peer has a class that `work` calls. */
const STUCK_AFTER_MS = 5 * 60_000
/** An outage shows again after the longest pause, and the timeout of a call from `work`. A later one has another cause. */
const SAME_OUTAGE_MS = postponedFor(Number.POSITIVE_INFINITY) + 2 * DEFAULT_TIMEOUT_MS
/** Refusals that end an assignment, because no repeat under its number could run. */
const FINAL_CODES: ReadonlySet<string | undefined> = new Set([
  'QUARANTINED',
  'CALL_EXPIRED',
  'AMBIGUOUS_RERUN',
  'ACTOR_DIED',
])
/** Errors of a worker that pass without anybody's help. */
const PASSING_CODES: ReadonlySet<string | undefined> = new Set([
  'OVERLOADED',
  'MAILBOX_FULL',
  'CALL_TIMEOUT',
  'MESH_UNAVAILABLE',
])

/** What the lanes of a job share. */
export interface LaneParts {
  readonly services: HostServices
  readonly culprits: Culprits
  readonly plan: Pick<JobPlan, 'type' | 'versions'>
  /** Has the job's ID, and its start as the time. */
  readonly seed: Seed
  readonly caller: ActorCaller
  readonly backlog: Backlog
  readonly outcomes: () => Outcomes
  /** Aborted when the job is cancelled. */
  readonly cancelled: AbortSignal
  /** Aborted when the dispatcher ends for any reason. */
  readonly ended: AbortSignal
  readonly nextTicket: () => number
  /** Resolves when the lanes' present assignments are durable. Never settles if the dispatcher ends first. */
  readonly assignmentsStored: () => Promise<void>
  /** Whether all inputs count as suspects at present. */
  readonly isCareful: () => boolean
  /** The lane's outcomes or problem have changed, or it has become free. */
  readonly changed: () => void
}

type WorkerCall = Pick<OutgoingCallInit, 'method' | 'args'> & Partial<OutgoingCallInit>

export class Lane {
  readonly worker: number
  readonly key: ActorKey
  /** The number of inputs that the worker has. */
  running = 0
  batchSize = 1
  assignment: Assignment | undefined
  /** Why the worker does not run at present. */
  problem: { readonly why: string; readonly needsRepair: boolean } | undefined
  isFree = true
  readonly #parts: LaneParts
  readonly #pause = new Backoff(PAUSE_FIRST_MS, PAUSE_MOST_MS)
  /** Undefined until the worker has answered `joinPool`, and after each failed call. */
  #kind: WorkerKind | undefined

  constructor(parts: LaneParts, worker: number) {
    this.#parts = parts
    this.worker = worker
    this.key = actorKey(parts.plan.type, workerName(worker))
  }

  /** The worker has an assignment, but is out of reach. */
  get isWaiting(): boolean {
    return this.assignment !== undefined && this.problem !== undefined
  }

  /** Begins the lane's next call. `take` gives up to so many inputs. */
  start(take: (size: number) => Item[]): Promise<void> {
    return this.#occupied(() => {
      if (this.#kind === undefined) return this.#join() // [waiting-worker-holds-no-batch]
      const { writes } = this.#kind
      const needsAssignment = writes || this.#parts.isCareful()
      const items = take(needsAssignment ? 1 : this.batchSize)
      const [first] = items
      if (first === undefined) return Promise.resolve()
      return needsAssignment || first.maxBatch === 0 ? this.#assign(first, writes) : this.#runBatch(items)
    })
  }

  /** Goes on with an assignment that an earlier dispatcher has stored, once `mayBegin` has resolved. */
  resume(assignment: Assignment, mayBegin: Promise<void>): Promise<void> {
    const item = this.#parts.backlog.takeAssigned(assignment.index)
    this.assignment = assignment
    return this.#occupied(() => mayBegin.then(() => this.#runAssignment(item, assignment, true)))
  }

  /** Fails an input that has ended a peer. False if no peer has named the input for this worker [culprit-ends-one-host]. */
  failsAsCulprit(item: Item): boolean {
    if (!this.#parts.culprits.holdsBack({ actor: this.key, method: 'work', args: item.input })) return false
    this.#fail(item, this.#quarantined())
    return true
  }

  async #occupied(work: () => Promise<void>): Promise<void> {
    this.isFree = false
    await work()
    this.isFree = true
    this.running = 0
    this.#parts.changed()
  }

  async #join(): Promise<void> {
    const onOutage: OutageListener = (why, keepsFailing) => {
      if (!this.problem?.needsRepair) this.#noteOutage(why, keepsFailing)
    }
    const outcome = await this.#call({ method: 'joinPool', args: encode([]), onOutage })
    if (outcome.result === undefined) return this.#rest(outcome)
    this.#kind = decode(outcome.result) as WorkerKind
    this.problem = undefined
  }

  async #runBatch(items: readonly Item[]): Promise<void> {
    const { backlog, ended } = this.#parts
    const givenUp = new AbortController()
    const giveUp = (): void => givenUp.abort()
    ended.addEventListener('abort', giveUp)
    this.running = items.length
    this.problem = undefined
    const { result, error, answer } = await this.#call({
      ...this.#batchCall(items),
      retries: 0,
      signal: givenUp.signal,
      // In a microtask, because the call is in the middle of a step [waiting-worker-holds-no-batch].
      onOutage: (why) => why !== undefined && queueMicrotask(giveUp),
    })
    ended.removeEventListener('abort', giveUp)
    this.running = 0
    if (result !== undefined) return this.#takeBatch(items, result)
    this.#kind = undefined
    const { code } = causeOf(error)
    const isInnocent = code === UNFIT_WORK || (answer?.isRefusal === true && code !== 'QUARANTINED')
    if (!isInnocent) return backlog.giveBackLost(items) // [lost-batch-is-split]
    backlog.giveBack(items)
    if (code !== 'NOT_FOUND') await this.#rest({ error }) // The next `joinPool` creates a deleted worker again.
  }

  /** A read in a process of its own keeps the lease of a call, so that the process stops computing if this host is lost. */
  #batchCall(items: readonly Item[]): WorkerCall {
    const { seed, plan } = this.#parts
    const [version] = plan.versions
    const indexes = items.map(({ index }) => index)
    const batch: Batch = { seed, version, indexes, inputs: items.map(({ input }) => input) }
    return {
      method: 'workOnBatch',
      args: encode([batch]),
      versions: convertibleFrom(version),
      mustExist: true,
      ...(!this.#kind?.isIsolated && { timeoutMs: NO_LIMIT_MS }),
    }
  }

  #takeBatch(items: readonly Item[], result: Uint8Array): void {
    const { version = 0, outcomes = [], ms = 0 } = (decode(result) as BatchOutcome | undefined) ?? {}
    if (outcomes.length === 0) this.#kind = undefined
    for (const [at, outcome] of outcomes.entries()) {
      if (isBytes(outcome)) this.#parts.outcomes().addResult(items[at]!, outcome, version)
      else this.#fail(items[at]!, this.#withAdvice(outcome))
    }
    this.#parts.backlog.giveBack(items.slice(outcomes.length))
    // Grow in steps, because the first inputs may be quicker than the rest.
    const fitting = Math.floor((BATCH_MS * outcomes.length) / Math.max(ms, 0.5))
    this.batchSize = Math.max(1, Math.min(CHUNK_ITEMS, 4 * this.batchSize, fitting))
    this.#recovered()
  }

  async #assign(item: Item, writes: boolean): Promise<void> {
    const assignment = { index: item.index, ticket: writes ? this.#parts.nextTicket() : undefined }
    this.assignment = assignment
    this.running = 1
    this.problem = undefined
    await this.#parts.assignmentsStored() // [stored-input-stays-with-worker]
    await this.#runAssignment(item, assignment, !writes)
  }

  /** Repeats the call until the input has an outcome. `isSuspect`: the input may have ended a worker or a peer before. */
  async #runAssignment(item: Item, { ticket }: Assignment, isSuspect: boolean): Promise<void> {
    const { ended } = this.#parts
    const onOutage = this.#listenerForAssignment()
    let interruptions = 0
    while (!ended.aborted) {
      this.running = 1
      this.problem = undefined
      const call = ticket === undefined ? this.#batchCall([item]) : this.#writeCall(item, ticket)
      const outcome = await this.#call({ ...call, lost: Number(isSuspect), onOutage })
      const { result, error, answer } = outcome
      const { code } = causeOf(error)
      if (answer?.isInterrupted) interruptions++
      const hasThrown = answer !== undefined && !answer.isRefusal && code !== UNFIT_WORK
      const isFailure = hasThrown
        ? !answer.isInterrupted || interruptions >= MOST_INTERRUPTIONS
        : FINAL_CODES.has(code)
      if (result !== undefined || isFailure || ticket === undefined) this.assignment = undefined
      if (result !== undefined)
        return ticket === undefined ? this.#takeBatch([item], result) : this.#takeWrite(item, result)
      if (isFailure) return this.#failAssignment(item, ticket, outcome)
      if (ticket === undefined) {
        // A read has changed nothing, so any worker may take the input.
        this.#kind = undefined
        this.#parts.backlog.giveBack([item])
        return this.#rest(outcome)
      }
      await this.#rest(outcome)
    }
  }

  /** The call of an assignment has no timeout. Without this listener, a `map` would wait for ever for an actor that cannot run. */
  #listenerForAssignment(): OutageListener {
    const { clock } = this.#parts.services
    let firstAt = 0
    let lastAt = Number.NEGATIVE_INFINITY
    return (why) => {
      const now = clock.now()
      if (why !== undefined) {
        if (now - lastAt > SAME_OUTAGE_MS) firstAt = now
        lastAt = now
      }
      this.#noteOutage(why, now - firstAt >= STUCK_AFTER_MS)
    }
  }

  /** Like a nested write of the job. Only a cancellation aborts it, because the job's next host waits for the same call. */
  #writeCall({ index, input }: Item, ticket: number): WorkerCall {
    const { seed, plan, caller, cancelled } = this.#parts
    const seedId = seedIdOf(seed.id, index)
    // The path names the input, so that it never gets another's result, even if a loss of records has set the tickets back.
    const id = { caller, n: ticket, path: seedId }
    return {
      method: 'work',
      args: input,
      // The lane's earlier tickets have ended in the record that has stored this one, or before.
      identity: { id, lowWaterMarks: () => ({ own: 0, all: ticket }) },
      sender: caller,
      seed: { ...seed, id: seedId },
      versions: plan.versions, // A remembered result does not say which version has made it [calls-stay-in-their-version].
      timeoutMs: NO_LIMIT_MS,
      signal: cancelled,
    }
  }

  #takeWrite(item: Item, result: Uint8Array): void {
    this.#recovered()
    try {
      const value = encodeValue(() => result, itsResult)
      this.#parts.outcomes().addResult(item, value, this.#parts.plan.versions[0])
    } catch (error) {
      this.#fail(item, storedError(toFrame(error)), [`${this.key}.work`])
    }
  }

  #failAssignment(item: Item, ticket: number | undefined, { error, answer }: DeliveryOutcome): void {
    const isQuarantined = answer?.isRefusal === true && answer.error.code === 'QUARANTINED'
    const stored = isQuarantined ? this.#quarantined() : storedError(answer?.error ?? toFrame(error))
    this.#recovered()
    if (ticket === undefined) return this.#fail(item, this.#withAdvice(stored))
    // A call that has neither returned nor thrown by itself may have made writes which its answer does not list.
    const isKnown =
      answer?.isUnchanged === true || (answer?.isRefusal === true && answer.error.executed === 'no')
    this.#fail(item, stored, answer?.writes ?? (isKnown ? undefined : [`${this.key}.work`]))
  }

  #quarantined(): StoredError {
    const message = `this input has ended its worker or its peer. Look for process.exit, an endless loop, a full heap or a crash of native code. With the option isolation, these end no peer. A retry can run after a pause, or after "${commandLine('mesh actors restart', [this.key])}"`
    return { name: 'MeshError', message, code: 'QUARANTINED', stack: '' }
  }

  #fail(item: Item, error: StoredError, repeats?: readonly string[]): void {
    this.#parts.outcomes().addFailure(item, { worker: this.worker, error, repeats })
  }

  /** The kernel's own advice is about a read that the app has declared, which `work` is not. */
  #withAdvice(error: StoredError): StoredError {
    if (error.code !== 'BAD_STATE_CHANGE') return error
    const { type } = this.#parts.plan
    const advice = `${type}.work is a read, so that inputs can go in batches. To let it change the state, send or write, give ${type} the option methods: { work: { read: false } }`
    const isAboutBatch = error.message.includes('workOnBatch') // The app has never declared that method.
    return { ...error, message: isAboutBatch ? advice : `${advice}. The refusal was: ${error.message}` }
  }

  #noteOutage(why: string | undefined, needsRepair = false): void {
    this.problem = why === undefined ? undefined : { why: `${this.key} is unavailable: ${why}`, needsRepair }
    this.#parts.changed()
  }

  #recovered(): void {
    this.problem = undefined
    this.#pause.reset()
  }

  /** Shows the error as the worker's problem, and pauses before the next call. */
  async #rest({ error, answer }: DeliveryOutcome): Promise<void> {
    const { services, ended, changed } = this.#parts
    if (ended.aborted) return
    const { cause, code } = causeOf(error)
    this.running = 0
    this.problem = { why: cause, needsRepair: !PASSING_CODES.has(code) && !answer?.isInterrupted }
    changed()
    await sleep(services.clock, this.#pause.next())
  }

  /** Never rejects. */
  #call(call: WorkerCall): Promise<DeliveryOutcome> {
    const { services, ended } = this.#parts
    const init: OutgoingCallInit = {
      target: services.taskQueue.target(this.key, NO_ARGUMENTS),
      chain: [],
      timeoutMs: DEFAULT_TIMEOUT_MS,
      limitMs: Number.POSITIVE_INFINITY,
      retries: -1,
      signal: ended,
      ...call,
    }
    return services.taskQueue.deliver(init, () => ended.aborted).catch((error: unknown) => ({ error }))
  }
}
