// One run of a workflow's method, on one object of its actor (ADR 0041). A suspended function cannot be stored. So we store
// the outcome of everything that it awaits, and after a crash or a sleep we run it again from its first line. A "name" is
// one such thing: a named step, turn, `until`, sleep or race.
//
// Take a workflow that awaits the step "charge", then the sleep "cool off", and then the step "ship":
//
//     run   what happens                                                      the record says
//     1     the code asks for "charge"                                        "charge" is running, attempt 1
//           that record is acknowledged, so the step's function begins
//           it returns. The code gets its result, and asks for "cool off"     "charge" is done; "cool off" is due at 9:00
//           the actor leaves memory, and the code's promise never settles
//     2     at 9:00 the code starts anew, and gets the result of "charge"
//           "cool off" is due, so the code goes on, and asks for "ship"       "cool off" is done; "ship" is running, attempt 1
//           the host is killed while that function runs
//     3     the code gets both outcomes, and asks for "ship". That is
//           stored as running, but has no attempt here, so it was lost        "ship" is running, attempt 2
//           the function returns, and so does the method                      the workflow has ended
//
// So "charge" has run once and "ship" twice, but the calls that "ship" has made to other actors take effect once.
//
// Each record comes from one `#turn`, which is the place to start reading. It takes its turn among the actor's calls, gives
// the code the stored outcomes (`#replay`), settles one name (`#endNames`), lets the code reach its next ones, and notes
// that they begin (`#begin`). The function of a step runs between the turns (attempt.ts), so it holds up no call.
//
// - [outcome-is-final] A name that has an outcome never runs again. Later runs get the outcomes in the order in which
//   they came about.
// - [attempt-after-commit] An attempt begins when its record is acknowledged. So all earlier outcomes are durable, this
//   host was not replaced before, and the next one knows of the attempt.
// - [turn-is-atomic] A turn's change, its outcome, and the end of the workflow that follows from it, are one record.
// - [interrupted-step-keeps-number] An interrupted attempt passes its task number to the next, whose calls are thus
//   deduplicated. After a throw the number is new, because the step may have undone its calls (ADR 0051).
// - [cancellation-keeps-results] A cancellation is the outcome of all cancellable names, open or later, once their
//   attempts have ended. It never replaces a result.
// - [crash-uses-no-attempt] An attempt that was lost with its host or its thread does not count against the step's limit.
//   A step that causes such losses is quarantined (`beginPoisonCheck`).
// - [bug-is-no-outcome] A mistake in the program is no outcome. The workflow fails, and its code gets no further.
// - [compensation-waits] A name that follows an error may compensate concurrent steps, so it waits for them.
// - [changed-code-must-fit] Code that does not fit the stored names begins no new one (fit.ts).
// - [race-ends-losers] The first branch of a race that ends is stored as its winner, which cancels the others. The code
//   gets the winner when they have no open names left.
// - [only-names-are-awaited] No later run could repeat what a timer or a socket has done. So code that waits without an
//   open name, or goes on without having got an outcome, is a mistake.

import { decode, decodePatch, encode } from '../../../checkpoint/records/codec.ts'
import type { TaskQueueChange } from '../../../checkpoint/records/task-queue.ts'
import { PublicError, WorkflowCancelledError } from '../../api/errors.ts'
import type { CompanionParts } from '../../kernel/activation/actor-module.ts'
import { convertFor } from '../../kernel/activation/held-work.ts'
import { workOf } from '../../kernel/activation/poison-checks.ts'
import { Cancellation } from '../../kernel/call/cancellation.ts'
import { postponedFor } from '../../kernel/call/outage.ts'
import { Footprint, overlap } from '../../kernel/draft/footprint.ts'
import { versionOf } from '../../kernel/execute/executor.ts'
import { errorFrame } from '../../kernel/messages/frames.ts'
import { type ErrorFrame, fromFrame, toFrame } from '../../kernel/messages/remote-error.ts'
import { causeOf, deadLetter } from '../../kernel/task-queue/failed-work.ts'
import { MOVE_PAUSE_MS } from '../../kernel/task-queue/limits.ts'
import { pauseAfter } from '../../kernel/type/retry-policy.ts'
import { needsConversion } from '../../kernel/type/stored-work.ts'
import { sleep } from '../../ports/timing.ts'
import { Attempt, type Ending, isMistake, seedOfName } from './attempt.ts'
import { Branches, type FlowBranch, type Fork } from './branches.ts'
import { Fit, UNDEFINED, workflowFor } from './fit.ts'
import { type BranchId, type FlowRequest, FlowScope, type NameRequest } from './flow-requests.ts'
import { beginPoisonCheck, blamedFor, type Change, checked, invoke, NOTED } from './invoke.ts'
import {
  cannotLose,
  foreignPromise,
  interrupted,
  mayHaveLost,
  notAwaited,
  otherKind,
  skipped,
  tooLarge,
  tooManyNames,
  winnerIsGone,
} from './run-errors.ts'
import type { Slot, StepSlots } from './slots.ts'
import { begunAmong, failedAfter, reopened } from './workflow-retry.ts'
import type { Setback, StepEnd, StepEntry, WorkflowEntry, WorkflowHead } from './workflow-table.ts'
import { headIn, MAX_NAMES, MAX_RESULT_BYTES, storeHead, storeSteps, workflowsIn } from './workflow-table.ts'
import { checkRunnable, endOf, WorkflowsDraft } from './workflows-draft.ts'

const KEPT_ERRORS = 5
const NO_ARGUMENTS = encode([])

/** A name for which the code waits. */
interface Open extends PromiseWithResolvers<Uint8Array> {
  readonly request: NameRequest
  readonly branch: FlowBranch
  /** Only a race has one. */
  fork?: Fork
  /** The last `until` on the code's way here, if other names have been open beside that way ever since. */
  wait: NameRequest | undefined
  /** If the code has asked for it in answer to an error: the steps that were open then [compensation-waits]. */
  readonly after: readonly Open[] | undefined
  /** The code has asked for it although it had got the cancellation. */
  readonly isLate: boolean
  attempt?: Attempt | undefined
  lastAttempt?: Attempt | undefined
  /** Its claim under a limit, until an attempt takes that over. */
  slot?: Slot | undefined
  /** An `until` has found nothing in the current state. */
  hasLooked?: boolean
}

export class WorkflowRun {
  /** Attempts whose outcome is not recorded yet. */
  readonly attempts = new Set<Attempt>()
  readonly #parts: CompanionParts
  readonly #stepSlots: StepSlots
  readonly #steps: WorkflowEntry['steps']
  readonly #mayBeginSteps: () => boolean
  readonly #updated: () => void
  readonly #fit: Fit
  /** The claims of an earlier run, until the first turn has given them to their steps. */
  #inherited: readonly Slot[]
  #isUnfit = false
  readonly #open = new Set<Open>()
  /** Attempts that have failed while their functions went on. */
  #overdue: readonly Attempt[] = []
  /** While the code handles an error: the open steps. */
  #besideError: readonly Open[] | undefined
  #hasThrown = false
  readonly #branches = new Branches()
  /** The name whose outcome the code has got last. */
  #last: Open | undefined
  /** From the start, and from each outcome, until the code waits again [only-names-are-awaited]. */
  #mayCodeRun = true
  /** Late steps and turns that were cancelled, and do not say whether they should be, by the messages of their errors. */
  readonly #skipped = new Map<string, Open>()
  /** Cancelled when this run is over. */
  readonly #life = new Cancellation()
  #head: WorkflowHead
  #ticks: number
  /** The number of stored and requested names. */
  #names: number
  readonly #asked = new Set<string>()
  /** How its method has ended, or the mistake that has stopped it. */
  #ending: Ending | undefined
  #phase: 'starting' | 'held' | 'waiting' | 'queued' | 'in turn' = 'starting'
  /** Something has happened during the current turn. */
  #isWoken = false
  #turns = 0
  #endPoisonCheck: ((isLost: boolean) => void) | undefined
  /** The steps whose last attempt was lost with an earlier object. Each may be poison, until an attempt of it ends. */
  readonly #suspects = new Set<string>()
  // The record that the current turn is making.
  readonly #changedSteps = new Map<string, StepEntry>()
  #change: Change | undefined
  #endClaim: (() => void) | undefined

  constructor(
    parts: CompanionParts,
    stepSlots: StepSlots,
    { head, steps }: WorkflowEntry,
    mayBeginSteps: () => boolean,
    updated: () => void,
    inherited: readonly Slot[],
  ) {
    this.#inherited = inherited
    this.#parts = parts
    this.#stepSlots = stepSlots
    this.#head = head
    this.#steps = steps
    this.#fit = new Fit(steps)
    this.#mayBeginSteps = mayBeginSteps
    this.#updated = updated
    this.#names = steps.size
    this.#ticks = Math.max(0, ...[...steps.values()].map(({ tick, end }) => end?.tick ?? tick))
  }

  /** It only waits for times, states or slots, and its records say so [due-time-from-tasks]. So its actor may leave memory. */
  get isQuiet(): boolean {
    // Only an open step makes the next owner start the actor.
    if (this.isHeld) return this.#steps.values().some(({ end }) => end === undefined)
    if (this.#wanted().some((open) => this.#stored(open) === undefined)) return false
    return this.#phase === 'waiting' && this.#open.size > 0 && this.attempts.size === 0
  }

  /** [undeclared-work-waits] */
  get isHeld(): boolean {
    return this.#phase === 'held'
  }

  /** Abandoned attempts that a compensation waits for. The next host would not know of them [compensation-waits]. */
  get awaited(): readonly Attempt[] {
    const undoes = this.#open.values().some((open) => open.after && isShielded(open))
    return undoes ? this.#overdue.filter(({ isAtWork }) => isAtWork) : []
  }

  /** Gives up its claims, so that they keep their positions when this run stops. */
  takeSlots(): readonly Slot[] {
    const slots = [...this.#open].flatMap(({ slot }) => slot ?? [])
    for (const open of this.#open) open.slot = undefined
    return slots
  }

  /** When it needs its next turn, if nothing else happens. */
  get dueAt(): number {
    if (this.#phase !== 'waiting' || !this.#mayBeginSteps()) return Infinity
    return Math.min(
      ...this.#wanted()
        .filter((open) => !this.#isCancelled(open) && open.slot === undefined)
        .map((open) => this.#stored(open)?.dueAt ?? Infinity),
    )
  }

  /** `isResumed`: an earlier object has run it. Rejects if the actor ends here. */
  async start(isResumed: boolean): Promise<void> {
    const { entry, info, services } = this.#parts
    const { id, method } = this.#head
    // The class here may lack the method. Then the actor moves to a peer that has it.
    while (!this.#isOver && services.elsewhere.moveFor(entry, info, method))
      await sleep(services.clock, MOVE_PAUSE_MS)
    for (const { name, isRunning } of this.#steps.values()) if (isRunning) this.#suspects.add(name)
    // Also waits if it is new, so that the record that has started it is complete.
    this.#endPoisonCheck = await (isResumed
      ? beginPoisonCheck(
          this.#parts,
          workOf(blamedFor(this.#head)),
          this.#suspects.size > 0,
          () => !this.#isOver,
        )
      : undefined)
    if (needsConversion(info, this.#head.version) && info.allMethods.has(method)) await this.#convert()
    if (this.#isOver || this.isHeld) return this.#endPoisonCheck?.(false)
    this.#phase = 'waiting'
    try {
      checkRunnable(info, method)
    } catch (error) {
      return this.#unfit(error)
    }
    this.wake() // also if the code asks for nothing
    const outcome = await invoke(
      this.#parts,
      { kind: 'stateless', method, blamed: blamedFor(this.#head), args: encode([id, this.#head.args]) },
      {
        cancellation: this.#life,
        supervisor: new FlowScope('workflow', (request) => this.#hear(request)),
      },
    )
    this.#ending ??= outcome
    this.wake()
  }

  /** Stores the arguments and all results in the version of the class, before the code adds any [work-knows-its-version]. */
  #convert(): Promise<void> {
    const { entry, info, services, takeTurn, commit } = this.#parts
    const convert = () => workflowFor(info, this.#head, this.#steps.values(), services.makeRef)
    const store = async (): Promise<void> => {
      if (this.#isOver) return
      const { id, method } = this.#head
      let converted: ReturnType<typeof convert>
      try {
        converted = convertFor(services, entry, blamedFor(this.#head), convert)
      } catch {
        this.#phase = 'held'
        return this.#freeInherited()
      }
      this.#head = converted.head
      commit(
        undefined,
        [storeHead(converted.head), ...storeSteps(id, converted.steps)],
        `#workflow ${method}`,
      )
    }
    return new Promise((resolve) => takeTurn(() => store().then(resolve)))
  }

  /** Compares by identity, because a restore brings a workflow back with the same key but other steps. */
  isOf({ head, steps }: WorkflowEntry): boolean {
    return steps === this.#steps && head.needsDryRun === this.#head.needsDryRun
  }

  /** Its entry in the task queue may have changed. */
  follow(head: WorkflowHead): void {
    if (head.isCancelled !== this.#head.isCancelled) this.wake()
    this.#head = head
  }

  stateChanged(): void {
    for (const open of this.#open) {
      if (open.hasLooked) this.wake()
      open.hasLooked = false
    }
  }

  /** Its promises never settle, so none of its `catch` and `finally` blocks run. */
  stop(isLost = false): void {
    this.#life.cancel()
    for (const attempt of [...this.attempts, ...this.#overdue]) attempt.abort()
    this.attempts.clear()
    for (const { slot } of this.#open) slot?.free()
    this.#freeInherited()
    this.#open.clear()
    this.#endPoisonCheck?.(isLost)
  }

  wake(): void {
    this.#isWoken = true
    if (this.#phase !== 'waiting' || this.#isOver) return
    this.#phase = 'queued'
    this.#parts.takeTurn(async () => {
      this.#phase = 'in turn'
      this.#isWoken = false
      try {
        await this.#turn()
      } finally {
        this.#endClaim?.()
        this.#endClaim = undefined
        this.#freeInherited()
      }
      this.#phase = 'waiting'
      if (this.#isWoken) return this.wake()
      if (this.isQuiet && this.#suspects.size === 0) this.#endPoisonCheck?.(false)
      this.#parts.taskQueue.arm()
    })
  }

  get #isOver(): boolean {
    return this.#life.isCancelled
  }

  get #hasFailed(): boolean {
    if (this.#ending === undefined || 'result' in this.#ending) return false
    return !this.#head.isCancelled || this.#ending.error.code !== 'WORKFLOW_CANCELLED'
  }

  get hasOverdue(): boolean {
    return this.#overdue.some(({ isAtWork }) => isAtWork)
  }

  get #now(): number {
    return this.#parts.services.clock.wall()
  }

  #hear(request: FlowRequest): Promise<Uint8Array> {
    this.wake()
    if (request.kind === 'mistake') this.#mistake(request.error)
    if (!this.#mayCodeRun) this.#awaitsForeign()
    if ('name' in request) return this.#hearName(request)
    if (request.kind === 'all') {
      const parent = this.#branches.at(request.site.branch)
      parent.enter(request.fork, request.site)
      this.#branches.fork(request.keys, {
        number: request.fork,
        parent,
        isShielded: false,
        winner: () => undefined,
      })
    }
    if (request.kind === 'settled') this.#branchEnded(request.branch, request.error)
    if (request.kind === 'end') {
      this.#branches.method.isOver = true
      this.#ending ??= request.error ? { error: request.error } : { result: UNDEFINED }
    }
    return NOTED
  }

  #hearName(request: NameRequest): Promise<Uint8Array> {
    const branch = this.#branches.at(request.site.branch)
    const open: Open = {
      request,
      branch,
      wait: this.#last?.wait,
      after: this.#besideError,
      isLate: this.#cancelledWith(branch)?.hasGotCancellation === true,
      ...Promise.withResolvers(),
    }
    branch.enter(request.closure, request.site)
    this.#asked.add(request.name)
    this.#fit.asked(request, this.#stored(open))
    const kind = this.#stored(open)?.kind
    if (kind === undefined && ++this.#names > MAX_NAMES) this.#mistake(toFrame(tooManyNames(open.isLate)))
    else if (kind !== undefined && kind !== request.kind) this.#unfit(otherKind(request, kind))
    else if (this.#cannotLose(open)) this.#mistake(toFrame(cannotLose(request.name)))
    else if (!this.#isOver) this.#open.add(open)
    if (this.#open.has(open)) this.#inherit(open)
    if (request.kind === 'race') this.#beginRace(open, request.keys)
    return open.promise
  }

  /** A wait with which a branch of a race begins undoes nothing. Without a cancellation, the race would wait for it. */
  #cannotLose({ request: { kind, cancellable, site }, branch }: Open): boolean {
    if (cancellable !== false || (kind !== 'until' && kind !== 'sleep')) return false
    return this.#raceOf(branch)?.request.site.batch === site.batch
  }

  #beginRace(race: Open, keys: readonly string[]): void {
    const { name, closure, cancellable } = race.request
    const winner = (): string | undefined => {
      const stored = this.#stored(race)
      return stored?.kind === 'race' && stored.end ? String(decode(stored.end.value)) : undefined
    }
    race.fork = this.#branches.fork(keys, {
      number: closure,
      parent: race.branch,
      isShielded: cancellable === false,
      winner,
    })
    const key = winner()
    if (key !== undefined && !keys.includes(key)) this.#unfit(winnerIsGone(name, key))
    if (this.#stored(race) === undefined) this.#put(race, {})
  }

  #raceOf({ fork }: FlowBranch): Open | undefined {
    return fork && this.#open.values().find((open) => open.fork === fork)
  }

  #branchEnded(id: BranchId, error: ErrorFrame | undefined): void {
    const branch = this.#branches.at(id)
    const race = this.#raceOf(branch)
    branch.isOver = true
    if (this.#hasFailed) return
    if (race === undefined) return branch.join(error !== undefined)
    if (this.#stored(race)?.end === undefined) {
      const how = error === undefined ? 'done' : error.code === 'WORKFLOW_CANCELLED' ? 'cancelled' : 'failed'
      this.#end(race, how, encode(id.key)) // [race-ends-losers]
    }
    if (!branch.hasLost) race.wait = this.#last?.wait
    const undoing = branch.hasLost && error && this.#skipped.get(error.message)
    if (!undoing) return
    this.#put(undoing, { end: undefined }) // Corrected code may declare that it has to run.
    this.#mistake(toFrame(skipped(undoing.request.name)))
  }

  /** [only-names-are-awaited] */
  #awaitsForeign(): void {
    this.#mistake(toFrame(foreignPromise(this.#last?.request.name)))
  }

  /** [bug-is-no-outcome] */
  #mistake(error: ErrorFrame): void {
    if (!this.#hasFailed) this.#ending = { error, isMistake: true }
    this.wake()
  }

  /** [changed-code-must-fit] */
  #unfit(error: unknown): void {
    this.#isUnfit ||= !this.#hasFailed
    this.#mistake(toFrame(error))
  }

  /**
   * The open names that still count. Attempts that have begun get their outcomes in any case. Branches outlast a method that
   * has not failed: it may have forgotten an `await`, or they undo their work. Only ordinary waits do not keep it open.
   */
  #wanted(): readonly Open[] {
    const all = [...this.#open].filter(({ fork }) => fork === undefined) // A race ends through its branches.
    if (this.#hasFailed) return all.filter(({ attempt }) => attempt !== undefined)
    if (this.#ending === undefined || this.#head.isCancelled) return all
    return all.filter(
      (open) => open.request.kind === 'step' || open.request.kind === 'turn' || isShielded(open),
    )
  }

  /** The wanted names that need not wait for others [compensation-waits]. */
  #ready(): readonly Open[] {
    const isReaction = (open: Open): boolean => open.after !== undefined && this.#stored(open) === undefined
    return this.#wanted().filter((open) => {
      if (!isReaction(open)) return true
      // This may be one of many workers that goes on to its next job, so it does not wait for the later jobs of the others.
      if (!isShielded(open)) return !open.after!.some((step) => this.#open.has(step))
      return !this.hasOverdue && this.#stepsBeside(open).every(isReaction)
    })
  }

  /** The open steps that a name may undo. The loser of a race undoes only its own. */
  #stepsBeside({ branch }: Open): readonly Open[] {
    const around = (!this.#head.isCancelled && this.#cancelledWith(branch)) || this.#branches.method
    return [...this.#open].filter((open) => open.request.kind === 'step' && open.branch.isWithin(around))
  }

  async #turn(): Promise<void> {
    // Let all branches reach their first names [outcome-is-final], [cancellation-keeps-results].
    if (this.#turns++ === 0) await this.#letCodeRun()
    if (this.#head.needsDryRun) return this.#dryRun()
    await this.#replay()
    await this.#endNames()
    if (this.#isOver) return
    const { id } = this.#head
    // A turn that has replaced or cancelled its own workflow is recorded first.
    if (this.#change?.taskQueue.some((change) => headIn(change)?.id === id)) return this.#commit([])
    await this.#replay()
    if (this.#isOver) return
    if (this.#ending === undefined && this.#wanted().length === 0) this.#awaitsForeign()
    if (this.#ending !== undefined && this.#wanted().length === 0) return this.#finish(this.#ending) // [turn-is-atomic]
    const begun = this.#ready().filter((open) => this.#begin(open))
    this.#commit([])
    for (const open of begun) this.#attempt(open)
    this.#freeUnusedPlaces()
  }

  /**
   * Finds the errors that a retry may forget [retry-keeps-handled-errors]. If the code does not reach a stored name
   * without the errors before it, they stay. No function of a name runs. The record ends this run, and begins a real one.
   */
  async #dryRun(): Promise<void> {
    const steps = [...this.#steps.values()]
    let withheld = failedAfter(steps, 0)
    for (const { name, tick } of begunAmong(steps)) {
      await this.#giveOutcomes(new Set(withheld))
      if (!this.#asked.has(name)) withheld = failedAfter(steps, tick)
    }
    if (this.#isOver) return
    this.#changedSteps.clear()
    for (const step of withheld) this.#changedSteps.set(step.name, reopened(step))
    this.#commit([storeHead({ ...this.#head, needsDryRun: undefined })])
  }

  async #replay(): Promise<void> {
    await this.#giveOutcomes()
    const ending = this.#wanted().length === 0 ? this.#ending : undefined
    const problem = this.#fit.problem(ending && ('result' in ending ? 'returned' : 'cancelled'))
    if (problem !== undefined && !this.#hasFailed) this.#unfit(problem)
  }

  /** Gives the code all outcomes that it waits for, until it waits for something else [outcome-is-final]. */
  async #giveOutcomes(withheld?: ReadonlySet<StepEntry>): Promise<void> {
    const outcomeOf = (open: Open): StepEnd | undefined => {
      const stored = this.#stored(open)
      return stored?.end && !withheld?.has(stored) && !this.#waitsForBranches(open) ? stored.end : undefined
    }
    const tickOf = (open: Open): number => outcomeOf(open)?.tick ?? Infinity
    while (this.#open.size > 0) {
      const first = [...this.#open].reduce((a, b) => (tickOf(b) < tickOf(a) ? b : a))
      const end = outcomeOf(first)
      if (end === undefined) break
      this.#open.delete(first)
      first.slot?.free()
      if (this.#hasFailed) continue // [bug-is-no-outcome]
      this.#give(first, end)
      await this.#letCodeRun()
      this.#besideError = undefined
    }
  }

  /** [race-ends-losers]. The winner is over, unless new code has added a name to it. */
  #waitsForBranches({ fork }: Open): boolean {
    if (fork === undefined) return false
    if (this.#open.values().some(({ branch }) => branch.hasLostIn(fork))) return true
    return fork.branches.values().some((branch) => !branch.hasLost && !branch.isOver)
  }

  #give(open: Open, { how, value }: StepEnd): void {
    const { request, branch } = open
    if (request.kind === 'until') open.wait = request
    if (branch.isSequential) open.wait = undefined
    branch.leave(request.closure)
    this.#last = open
    if (how !== 'done') this.#besideError = this.#stepsBeside(open)
    this.#hasThrown ||= how === 'failed'
    if (how === 'done' || request.kind === 'race') return open.resolve(value)
    const error = errorFrame(decode(value))
    open.reject(this.#errorOf(error))
    const cancelled = how === 'cancelled' && this.#cancelledWith(branch)
    if (!cancelled) return
    cancelled.hasGotCancellation = true
    const isWork = request.kind === 'step' || request.kind === 'turn'
    if (open.isLate && isWork && request.cancellable === undefined) this.#skipped.set(error.message, open)
  }

  /** Resolves when all that the code asks for next is here. A worker answers in order, so an empty run shows that. */
  async #letCodeRun(): Promise<void> {
    this.#mayCodeRun = true
    await this.#parts.services.slicing.pause()
    if (this.#parts.info.isolation !== undefined && !this.#isOver)
      await invoke(
        this.#parts,
        { kind: 'read', method: this.#head.method, closure: 0, args: NO_ARGUMENTS },
        {},
      )
    this.#mayCodeRun = false
  }

  /** Ends the first name that can end now, or all those of a cancelled branch. */
  async #endNames(): Promise<void> {
    const cancelled = this.#wanted().filter(
      (open) => this.#isCancelled(open) && this.#stored(open)?.end === undefined,
    )
    for (const { attempt, request } of cancelled) attempt?.cancel(this.#cancellationAt(request.name))
    const ended = [...this.#open].find(({ attempt }) => attempt?.ending !== undefined)
    if (ended?.attempt?.hasUpdates) return this.wake() // Its updates must be stored before its outcome.
    if (ended !== undefined) return this.#attempted(ended, ended.attempt!.ending!) // [cancellation-keeps-results]
    for (const names of Map.groupBy(cancelled, ({ branch }) => this.#cancelledWith(branch)).values()) {
      if (names.some(({ attempt }) => attempt !== undefined)) continue
      for (const open of names) this.#end(open, 'cancelled', encode(this.#cancellationAt(open.request.name)))
      return
    }
    const others = this.#ready().filter(
      (open) => !this.#isCancelled(open) && this.#stored(open)?.end === undefined,
    )
    for (const open of others) if (this.#isOver || (await this.#tryToEnd(open))) return
  }

  /** [cancellation-keeps-results] */
  #isCancelled({ request, branch }: Open): boolean {
    return request.cancellable !== false && this.#cancelledWith(branch) !== undefined
  }

  #cancelledWith(branch: FlowBranch): FlowBranch | undefined {
    return branch.cancelledWith(this.#head.isCancelled === true)
  }

  #cancellationAt(name: string): ErrorFrame {
    const who = this.#head.isCancelled ? `the workflow "${this.#head.id}"` : 'the loser of a race'
    return toFrame(new WorkflowCancelledError(`${who} was cancelled at "${name}"`))
  }

  /** False if the name goes on waiting. */
  async #tryToEnd(open: Open): Promise<boolean> {
    const { name, kind } = open.request
    const stored = this.#stored(open)
    const isDue = (stored?.dueAt ?? Infinity) <= this.#now
    if (open.request.kind === 'step') {
      if (open.attempt !== undefined || stored?.isRunning !== true) return false
      this.#attempted(open, { error: toFrame(interrupted(name, open.request.retry.attempts === 1)) })
      return true
    }
    if (kind !== 'sleep' && open.hasLooked !== true) {
      const ending = await this.#runInTurn(open)
      if (ending !== undefined) {
        this.#settle(open, ending)
        return true
      }
      open.hasLooked = true
    }
    if (isDue) this.#end(open, 'done', UNDEFINED)
    return isDue
  }

  /** Runs the function of a name like a method. Its change belongs to the current record. Undefined if an `until` finds nothing. */
  async #runInTurn(open: Open): Promise<Ending | undefined> {
    const { name, closure, kind } = open.request
    const taskQueue = this.#parts.taskQueue.draft(undefined)
    taskQueue.section(WorkflowsDraft).own = this.#head.key
    const at = this.#now
    const seed = () => seedOfName(this.#head.key, { name, at })
    taskQueue.runsFor(seed)
    let mistake: Ending | undefined
    const ask = (request: FlowRequest): Promise<Uint8Array> => {
      if (request.kind === 'mistake') mistake ??= { error: request.error, isMistake: true }
      return NOTED
    }
    const blamed = blamedFor(this.#head)
    const work = { kind: 'write', method: blamed.method, blamed, closure, args: NO_ARGUMENTS } as const
    const ran = await invoke(this.#parts, work, { taskQueue, seed, supervisor: new FlowScope('turn', ask) })
    if (mistake !== undefined) return mistake
    if (kind !== 'turn' && 'result' in ran && Buffer.compare(ran.result, UNDEFINED) === 0) return undefined
    if ('result' in ran && ran.patches && !open.branch.isAwaited && (await this.#takes(open, ran.patches)))
      return { error: toFrame(mayHaveLost(name)), isMistake: true } // [only-awaited-waits-take]
    const [outcome, endClaim] = await checked(
      this.#parts,
      blamed,
      ran,
      taskQueue.changes,
      () => !this.#isOver,
    )
    this.#endClaim = endClaim
    if ('result' in outcome) this.#change = { patches: outcome.patches, taskQueue: taskQueue.changes }
    return outcome
  }

  /** A wait takes something if it changes the state, or leads to a turn that changes what it has looked at. */
  async #takes({ request, wait }: Open, patches: Uint8Array): Promise<boolean> {
    if (request.kind === 'until') return true
    if (wait === undefined) return false
    const { log, taskQueue, services } = this.#parts
    const look = await invoke(
      this.#parts,
      { kind: 'tracked', method: this.#head.method, closure: wait.closure, args: NO_ARGUMENTS },
      { taskQueue: taskQueue.draft(undefined), supervisor: new FlowScope('turn', () => NOTED) },
    )
    const changed = new Footprint()
    changed.addPatch(versionOf(log).copy.state, decodePatch(patches, services.makeRef)!)
    return 'result' in look && overlap(look.reads, changed.root)
  }

  /** An attempt is over: the step has its outcome, or a time for the next one. */
  #attempted(open: Open, ending: Ending): void {
    const { request, attempt } = open
    const { attempts, lostAttempts = 0, throws = 0, at } = this.#stored(open)!
    const retry = attempt?.retry ?? 'wait'
    open.lastAttempt = attempt
    if (attempt !== undefined) this.#suspects.delete(request.name)
    open.attempt = undefined
    if (attempt?.isAtWork) this.#overdue = [...this.#overdue.filter(({ isAtWork }) => isAtWork), attempt]
    if ((retry === 'new calls' || retry === 'none') && 'error' in ending)
      this.#put(open, { n: 0, throws: throws + 1 }) // [interrupted-step-keeps-number]
    if (request.kind !== 'step' || 'result' in ending || isMistake(ending)) return this.#settle(open, ending)
    if (this.#isCancelled(open)) return this.#noteError(open, ending.error, undefined)
    const error = this.#errorOf(ending.error)
    // The result of an earlier call is gone. Only an operator can decide to make that call again.
    const isExpired = (ending.error.cause ?? ending.error).code === 'CALL_EXPIRED'
    // A lost attempt says nothing about the service. But with `attempts: 1`, the app asks for at most one run.
    const isLost = retry === 'wait' && request.retry.attempts > 1
    if (isLost)
      this.#put(open, { lostAttempts: lostAttempts + 1 }) // [crash-uses-no-attempt]
    else if (!this.#hasAttemptsLeft(open) || error instanceof PublicError || isExpired || retry === 'none')
      return this.#settle(open, ending)
    const pauseMs =
      attempt === undefined
        ? 0
        : isLost
          ? postponedFor(this.#now - at)
          : pauseAfter(request.retry, attempts - lostAttempts)
    this.#noteError(open, ending.error, this.#now + pauseMs)
    if (attempt !== undefined) this.#warn(`the step "${request.name}" failed, and will be retried`, error)
  }

  #hasAttemptsLeft(open: Open): boolean {
    const { attempts = 0, lostAttempts = 0 } = this.#stored(open) ?? {}
    return open.request.kind === 'step' && attempts - lostAttempts < open.request.retry.attempts
  }

  #settle(open: Open, ending: Ending): void {
    if ('error' in ending) {
      this.#noteError(open, ending.error, undefined)
      if (isMistake(ending)) return this.#mistake(ending.error)
    }
    const value = 'error' in ending ? encode(ending.error) : ending.result
    if (workflowsIn(this.#parts.log.taskQueue).resultBytes + value.length <= MAX_RESULT_BYTES)
      return this.#end(open, 'error' in ending ? 'failed' : 'done', value)
    this.#change = undefined
    this.#settle(open, { error: toFrame(tooLarge(open.request.name)) })
  }

  #end(open: Open, how: StepEnd['how'], value: Uint8Array): void {
    this.#suspects.delete(open.request.name)
    const n = this.#stored(open)?.n
    if (how !== 'done' && n) this.#put(open, { interruptedN: n })
    this.#put(open, { n: 0, isRunning: false, dueAt: undefined })
    this.#put(open, { end: { how, value, at: Math.floor(this.#now), tick: ++this.#ticks } })
    this.wake()
  }

  #noteError(open: Open, error: ErrorFrame, dueAt: number | undefined): void {
    const errors = [...(this.#stored(open)?.errors ?? []), this.#setback(error)].slice(-KEPT_ERRORS)
    this.#put(open, { errors, isRunning: false, dueAt })
    this.wake()
  }

  /** Notes the beginning of a wait, or of an attempt. True for an attempt. */
  #begin(open: Open): boolean {
    const { kind, ms } = open.request
    const stored = this.#stored(open)
    if (this.#isCancelled(open) || kind === 'turn' || stored?.end !== undefined) return false
    if (kind !== 'step') {
      if (ms !== undefined && stored?.dueAt === undefined) this.#put(open, { dueAt: this.#now + ms })
      else if (stored === undefined) this.#put(open, {})
      return false
    }
    // Others should not wait through the pause for a lock that only the next attempt can free.
    const isDue = (stored?.dueAt ?? 0) <= this.#now || open.lastAttempt?.isUnclean
    if (stored?.isRunning || !isDue || !this.#mayBeginSteps()) return false
    if (this.#parts.services.taskQueue.isDiskFull()) {
      if (stored?.dueAt === undefined) this.#put(open, { dueAt: this.#now })
      return false // [promised-work-awaits-room]: its actor is woken when there is room
    }
    if (!this.#hasPlace(open)) return false
    const { n } = this.#parts.taskQueue.numberOf(stored) // [interrupted-step-keeps-number]
    this.#put(open, { n, attempts: (stored?.attempts ?? 0) + 1, isRunning: true, dueAt: undefined })
    return true
  }

  /** Claims a slot if the step has a limit. While it waits, its record says that it is due [due-time-from-tasks]. */
  #hasPlace(open: Open): boolean {
    if (open.request.kind !== 'step' || open.request.limit === undefined) return true
    if (this.#stored(open)?.dueAt === undefined) this.#put(open, { dueAt: this.#now })
    if (open.slot !== undefined) return open.slot.isGranted
    const claimed = this.#stepSlots.claim(open.request.limit, this.#head.key, open.request.name)
    if (typeof claimed === 'number')
      this.#put(open, { dueAt: this.#now + claimed }) // [bounded-slot-queues]
    else this.#attend(open, claimed)
    return false
  }

  #inherit(open: Open): void {
    const { request } = open
    const slot = this.#inherited.find(({ step }) => step === request.name)
    if (request.kind !== 'step' || !request.limit || !slot?.isClaimOn(request.limit)) return
    this.#inherited = this.#inherited.filter((other) => other !== slot)
    this.#attend(open, slot)
  }

  #attend(open: Open, slot: Slot): void {
    open.slot = slot
    slot.attend(() => this.wake())
  }

  #freeInherited(): void {
    for (const slot of this.#inherited) slot.free()
    this.#inherited = []
  }

  /** A step that has got its slot and may not begin, as on a peer that leaves, must not hold up others. */
  #freeUnusedPlaces(): void {
    for (const open of this.#open) {
      if (open.slot?.isGranted !== true) continue
      open.slot.free()
      open.slot = undefined
    }
  }

  #attempt(open: Open): void {
    const { closure, ms } = open.request
    open.attempt = new Attempt(this.#parts, () => this.wake(), this.#updated, open.slot)
    open.slot = undefined
    this.attempts.add(open.attempt)
    const isLast = (): boolean => this.#isCancelled(open) || this.#hasFailed || !this.#hasAttemptsLeft(open)
    open.attempt.run(this.#head, this.#stored(open)!, closure, ms, isLast).catch(() => {}) // The next object repeats it.
  }

  #finish(ending: Ending): void {
    const { id } = this.#head
    if ('error' in ending) {
      const { error } = ending
      if (this.#hasFailed) return this.#fail(error)
      // The skipped step may be a compensation in a `catch`, which must not be dropped silently.
      const name = this.#skipped.get(error.message)?.request.name
      if (name !== undefined) return this.#fail(toFrame(skipped(name)))
    }
    // After an error, `Promise.all` legitimately leaves waits behind.
    const [left] = this.#hasThrown ? [] : this.#open
    if (left !== undefined) return this.#fail(toFrame(notAwaited(left.request.name)))
    const last = [...this.#skipped.values()].at(-1)?.request.name
    if (last !== undefined) this.#warn(`the workflow "${id}" has ended`, skipped(last))
    this.#changedSteps.clear()
    this.#commit(endOf(this.#head))
  }

  #fail(frame: ErrorFrame): void {
    const { entry, log, taskQueue, services } = this.#parts
    const { id, key, method, args } = this.#head
    // A failed workflow may wait for weeks, and an open number makes other actors keep the results of all later calls.
    // But a step that unfit code has only interrupted must find its calls again.
    const steps = [...new Map([...this.#steps, ...this.#changedSteps]).values()]
    for (const step of steps)
      if (step.n > 0 && !this.#isUnfit)
        this.#changedSteps.set(step.name, { ...step, n: 0, interruptedN: step.n })
    const error = this.#errorOf(frame)
    const { key: actor, incarnation } = entry
    const letter = deadLetter(taskQueue.numberOf(undefined).n, {
      origin: { from: actor, workflow: [id, key] },
      target: actor,
      incarnation,
      method,
      args,
      init: new Uint8Array(),
      attempts: steps.findLast(({ end }) => end?.how === 'failed')?.attempts || 1,
      ...causeOf(error),
    })
    this.#commit([
      storeHead({ ...this.#head, failure: this.#setback(frame), isUnfit: this.#isUnfit }),
      letter,
    ])
    log.whenDurable(log.sequence).then(
      () => {
        this.#warn(`the workflow "${id}" failed, and becomes a dead letter (see "mesh dead-letters")`, error)
        services.events.workflowFailed?.({ actor, id, method, error })
      },
      () => {}, // It fails again at the next owner.
    )
  }

  #stored({ request: { name } }: Open): StepEntry | undefined {
    return this.#changedSteps.get(name) ?? this.#steps.get(name)
  }

  #put(open: Open, fields: Partial<StepEntry>): void {
    const { name, kind } = open.request
    const stored = this.#stored(open) ?? {
      name,
      kind,
      at: Math.floor(this.#now),
      tick: ++this.#ticks,
      attempts: 0,
      n: 0,
      isRunning: false,
      errors: [],
    }
    this.#changedSteps.set(name, { ...stored, ...fields })
  }

  #commit(more: readonly TaskQueueChange[]): void {
    const { id, method } = this.#head
    const { patches, taskQueue = [] } = this.#change ?? {}
    const changes = [...storeSteps(id, [...this.#changedSteps.values()]), ...taskQueue, ...more]
    const hasAdvanced = this.#changedSteps.values().some(({ end }) => end !== undefined)
    this.#changedSteps.clear()
    this.#change = undefined
    this.attempts.clear()
    for (const { attempt } of this.#open) if (attempt !== undefined) this.attempts.add(attempt)
    if (patches !== undefined || changes.length > 0) {
      this.#parts.commit(patches, changes, `#workflow ${method}`)
    }
    if (hasAdvanced && this.#suspects.size === 0) this.#clearOfSuspicion()
  }

  /** The workflow has got past the place of the last crash. Otherwise a long one would collect unrelated crashes. */
  #clearOfSuspicion(): void {
    const { log } = this.#parts
    const end = this.#endPoisonCheck
    if (end !== undefined)
      log.onceDurable(
        log.sequence,
        () => end(false),
        () => {},
      )
  }

  #warn(text: string, error: unknown): void {
    this.#parts.services.warn(this.#parts.entry, text, error)
  }

  #errorOf(frame: ErrorFrame): Error {
    return fromFrame(frame, this.#parts.services.makeRef)
  }

  #setback(error: ErrorFrame): Setback {
    return { at: Math.floor(this.#now), text: causeOf(this.#errorOf(error)).cause }
  }
}

const isShielded = ({ request, branch }: Open): boolean => request.cancellable === false || branch.isShielded
