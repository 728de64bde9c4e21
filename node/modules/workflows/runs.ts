// The companion of a live actor with workflows. Keeps one run for each open workflow in the task queue.
//
// An actor with a hundred waiting workflows wakes for one of them, or for a call. Replaying the others would show nothing new.
//
// - [waiting-workflow-stays-dormant] Once this boot has run a workflow up to its waits, the workflow gets no new run until a wait
//   ends or its head changes. The exception is a workflow in an `until`, whose condition has to see each state.
// - [until-sees-each-call] After a call has changed the state, the next call waits until each waiting `until` has looked. Otherwise two
//   calls that arrive together could set a value and overwrite it unseen. Changes by workflows hold no call, or a loop could starve them.

import type { TaskQueueChange } from '../../../checkpoint/records/task-queue.ts'
import { outside } from '../../api/running-call.ts'
import type { Companion, CompanionParts } from '../../kernel/activation/run/actor-module.ts'
import type { SleepNote } from '../../kernel/task-queue/sleepers.ts'
import { changesSectionsVisibly } from '../../kernel/task-queue/task-queue-runner.ts'
import { pollUntil } from '../../ports/timing.ts'
import type { StepAttempt } from './attempt.ts'
import { WorkflowRun } from './run.ts'
import { SemaphoreSlot, type StepSlots } from './slots.ts'
import { UpdateWriter } from './update-writer.ts'
import { isOpen, type WorkflowEntry, workflowsIn } from './workflow-table.ts'

/** How long an actor that restarts waits for its running steps. A move has its own limit (host/hand-overs.ts). */
const LAST_STEPS_MS = 5000
/** Calls wait at most this long for workflows that are being resumed, which may be quarantined [until-sees-each-call]. */
const RESUME_PATIENCE_MS = 1000
/** About the memory of one run (bench/waiting.ts). */
const RUN_BYTES = 10_000

/** An open workflow that only waits, and so has no run in memory. */
interface Dormant extends WorkflowEntry {
  readonly dueAt: number
  readonly slots: readonly SemaphoreSlot[]
}

const openIn = ({ steps }: WorkflowEntry) => [...steps.values()].filter(isOpen)

/** When the workflow's first wait ends, not counting the steps that wait for one of `slots`. */
const dueAtOf = (workflow: WorkflowEntry, slots: readonly SemaphoreSlot[]): number => {
  const claiming = new Set(slots.map(({ step }) => step))
  return Math.min(
    ...openIn(workflow).map(({ name, dueAt = Infinity }) => (claiming.has(name) ? Infinity : dueAt)),
  )
}

/** Whether only a time or a slot can end the workflow's waits, so that it needs no run [waiting-workflow-stays-dormant]. */
function onlyWaits(workflow: WorkflowEntry, slots: readonly SemaphoreSlot[]): boolean {
  const waits = openIn(workflow).filter(({ kind }) => kind !== 'race')
  if (waits.length === 0 || workflow.head.isCancelled || slots.some(({ isWaiting }) => !isWaiting))
    return false
  return waits.every(({ kind, dueAt }) => kind !== 'until' && dueAt !== undefined)
}

export class WorkflowRuns implements Companion {
  readonly #updates: UpdateWriter
  readonly #parts: CompanionParts
  readonly #stepSlots: StepSlots
  readonly #holdsSteps: () => boolean
  readonly #runs = new Map<string, WorkflowRun>()
  readonly #dormant = new Map<string, Dormant>()
  /** The keys of the workflows that an earlier object of the actor has begun. */
  readonly #resumed: ReadonlySet<string>
  /** A test mesh is holding back the waits that are due. */
  #isHeld = false
  #isMoving = false
  /** A call has changed the state before the runs were made. The calls that have woken an actor begin first. */
  #hasEarlyChange = false
  /** The timer of {@link RESUME_PATIENCE_MS}. Each object sets it at most once. */
  #patience: { cancel(): void } | undefined
  #isPatient = true

  constructor(parts: CompanionParts, stepSlots: StepSlots, holdsSteps: () => boolean) {
    this.#holdsSteps = holdsSteps
    this.#stepSlots = stepSlots
    this.#parts = parts
    this.#updates = new UpdateWriter(parts, () => this.running)
    const resumed = parts.cameWithObject ? workflowsIn(parts.log.taskQueue).heads : []
    this.#resumed = new Set(resumed.map(({ key }) => key))
  }

  get isBusy(): boolean {
    return this.#runs.values().some(({ isQuiet }) => !isQuiet)
  }
  /** [until-sees-each-call] */
  get holdsCalls(): boolean {
    if (this.#hasEarlyChange) return this.#isPatient
    return this.#runs.values().some((run) => run.hasToLook && (this.#isPatient || !run.isStarting))
  }
  get hasHeld(): boolean {
    return this.#runs.values().some(({ isHeld }) => isHeld)
  }
  get size(): number {
    return this.#runs.size
  }
  get bytes(): number {
    return this.size * RUN_BYTES
  }
  get awaitsChange(): boolean {
    return workflowsIn(this.#parts.log.taskQueue)
      .openSteps()
      .some(({ kind }) => kind === 'until')
  }
  /** When the first wait of any workflow ends. Infinity if no wait has an end. */
  get dueAt(): number {
    if (this.#isHeld || !this.#mayBeginSteps()) return Infinity
    return Math.min(...[...this.#runs.values(), ...this.#dormant.values()].map(({ dueAt }) => dueAt))
  }
  /** The running attempts of steps. */
  get running(): readonly StepAttempt[] {
    return [...this.#runs.values()].flatMap(({ attempts, awaited }) => [...attempts, ...awaited])
  }

  readonly #mayBeginSteps = (): boolean =>
    !this.#isMoving && !this.#holdsSteps() && !this.#parts.services.taskQueue.isLeaving()

  /** Begins what has become due while the peer held its steps. */
  resume(): void {
    for (const run of this.#runs.values()) run.wake()
    this.#parts.taskQueue.arm()
  }

  /** Takes over the slots that the actor's last object has claimed before it was passivated. */
  inherit(note: SleepNote): void {
    const claims = Map.groupBy(
      note.claims.filter((claim) => claim instanceof SemaphoreSlot),
      ({ workflow }) => workflow,
    )
    for (const workflow of workflowsIn(this.#parts.log.taskQueue).all()) {
      const { id, key, failure } = workflow.head
      if (failure !== undefined) continue
      const slots = claims.get(key) ?? []
      claims.delete(key)
      this.#makeDormant(workflow, slots)
      // Only a run finds out that a workflow is held. Without one, a held workflow would count as due.
      if (note.hasHeld || !onlyWaits(workflow, slots)) this.#wakeDormant(id)
    }
    for (const slot of [...claims.values()].flat()) slot.free()
  }

  /** Makes the waiting workflows dormant, because memory is short and their actor cannot be passivated. */
  shed(): void {
    for (const [id, run] of this.#runs) {
      const workflow = workflowsIn(this.#parts.log.taskQueue).get(id)
      if (!workflow || !run.isQuiet || run.isHeld || run.hasOverdue || !onlyWaits(workflow, [])) continue
      this.#runs.delete(id)
      this.#makeDormant(workflow, run.takeSlots())
      run.stop()
    }
  }

  #makeDormant(workflow: WorkflowEntry, slots: readonly SemaphoreSlot[]): void {
    const { id } = workflow.head
    this.#dormant.set(id, { ...workflow, slots, dueAt: dueAtOf(workflow, slots) })
    for (const slot of slots) slot.park(() => this.#wakeDormant(id))
  }

  /** Hands all claims on slots to the actor's `SleepNote`, which keeps them while the actor is passivated. */
  bequeath(): Pick<SleepNote, 'dueAt' | 'claims'> {
    const open = workflowsIn(this.#parts.log.taskQueue)
      .all()
      .filter(({ head }) => head.failure === undefined && !this.#runs.get(head.id)?.isHeld)
    const slots = open.map(
      ({ head: { id } }) => this.#runs.get(id)?.takeSlots() ?? this.#dormant.get(id)?.slots ?? [],
    )
    this.#dormant.clear()
    return {
      claims: slots.flat(),
      dueAt: Math.min(...open.map((workflow, n) => dueAtOf(workflow, slots[n]!))),
    }
  }

  start(): void {
    if (workflowsIn(this.#parts.log.taskQueue).heads.length > 0) this.#syncRuns()
  }

  tasksChanged(changes: readonly TaskQueueChange[]): void {
    if (changesSectionsVisibly(changes)) this.#syncRuns()
  }

  /** Begins and stops runs, so that they match the task queue. */
  #syncRuns(): void {
    const { log, taskQueue } = this.#parts
    if (!taskQueue.mayBeginWork()) return
    for (const [id, { head, slots }] of this.#dormant)
      if (workflowsIn(log.taskQueue).get(id)?.head !== head && this.#dormant.delete(id))
        for (const slot of slots) slot.free()
    for (const [id, run] of this.#runs) {
      const workflow = workflowsIn(log.taskQueue).get(id)
      if (workflow && run.isOf(workflow) && workflow.head.failure === undefined) run.follow(workflow.head)
      else if (this.#runs.delete(id)) run.stop()
    }
    for (const workflow of workflowsIn(log.taskQueue).all()) {
      const { id, failure } = workflow.head
      if (failure === undefined && !this.#runs.has(id) && !this.#dormant.has(id)) this.#run(workflow, [])
    }
    if (!this.#hasEarlyChange) return
    this.#hasEarlyChange = false
    for (const run of this.#runs.values()) run.stateChanged(true)
    this.#releaseCalls()
  }

  /** Lets the calls go on that no run holds any more. They do so after any turn, so this takes an empty one. */
  #releaseCalls(): void {
    this.#parts.takeTurn(async () => {})
  }

  #wakeDormant(id: string): void {
    const dormant = this.#dormant.get(id)
    if (dormant !== undefined && this.#dormant.delete(id)) this.#run(dormant, dormant.slots)
  }

  #run(workflow: WorkflowEntry, slots: readonly SemaphoreSlot[]): void {
    const { id, key, method } = workflow.head
    const run = new WorkflowRun(
      this.#parts,
      this.#stepSlots,
      workflow,
      this.#mayBeginSteps,
      () => this.#updates.schedule(method),
      slots,
    )
    this.#runs.set(id, run)
    outside(() => run.start(this.#resumed.has(key)).catch(() => {})) // If it rejects, the next object resumes the workflow.
  }

  beforeTurn(): Promise<void> | undefined {
    return this.#updates.write()
  }

  stateChanged(): void {
    const runs = [...this.#runs.values()]
    const isByCall = !runs.some(({ isInTurn }) => isInTurn)
    for (const run of runs) run.stateChanged(isByCall)
    const { cameWithObject, taskQueue, services } = this.#parts
    this.#hasEarlyChange ||= cameWithObject && !taskQueue.hasStarted && this.awaitsChange
    if (!this.#hasEarlyChange && !runs.some((run) => run.hasToLook && run.isStarting)) return
    const giveUp = (): void => {
      this.#isPatient = false
      this.#releaseCalls()
    }
    this.#patience ??= outside(() => services.clock.setTimer(RESUME_PATIENCE_MS, giveUp))
  }

  ring(): void {
    const { services, taskQueue } = this.#parts
    const now = services.clock.wall()
    if (this.dueAt > now) return
    const held = services.taskQueue.holdAlarm?.(this.dueAt)
    this.#isHeld = held !== undefined
    void held?.then(() => {
      this.#isHeld = false
      taskQueue.ring()
    })
    if (this.#isHeld) return
    for (const [id, { dueAt }] of this.#dormant) if (dueAt <= now) this.#wakeDormant(id)
    for (const run of this.#runs.values()) if (run.dueAt <= now) run.wake()
  }

  /** Before a move or a restart: begins no more steps, and waits for the running ones, unless the peer leaves. */
  async finish(): Promise<void> {
    const { clock, isLeaving } = this.#parts.services.taskQueue
    this.#isMoving = true
    await pollUntil(clock, () => this.running.length === 0, LAST_STEPS_MS, isLeaving)
  }

  stop(isLost: boolean): void {
    for (const run of this.#runs.values()) run.stop(isLost)
    this.#runs.clear()
    for (const { slots } of this.#dormant.values()) for (const slot of slots) slot.free()
    this.#dormant.clear()
    this.#updates.stop()
    this.#patience?.cancel()
    this.#isPatient = false
  }
}
