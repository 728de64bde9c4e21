// The companion of a live actor with workflows. Keeps one run for each open workflow in the task queue.
//
// An actor with a hundred waiting workflows wakes for one of them, or for a call. Replaying the others would show nothing new.
//
// - [waiting-workflow-stays-dormant] A workflow that this boot has run up to its waits gets no new run until one of them ends,
//   or it is changed. That does not hold for an `until`, whose function has to see each state.

import type { TaskQueueChange } from '../../../checkpoint/records/task-queue.ts'
import { outside } from '../../api/running-call.ts'
import type { Companion, CompanionParts } from '../../kernel/activation/actor-module.ts'
import type { SleepNote } from '../../kernel/task-queue/sleepers.ts'
import { changesSectionsVisibly } from '../../kernel/task-queue/task-queue-runner.ts'
import { pollUntil } from '../../ports/timing.ts'
import type { Attempt } from './attempt.ts'
import { WorkflowRun } from './run.ts'
import { Slot, type StepSlots } from './slots.ts'
import { UpdateWriter } from './update-writer.ts'
import type { WorkflowEntry } from './workflow-table.ts'
import { workflowsIn } from './workflow-table.ts'

/** An actor that has to move waits this long for its steps. Moves that are only suggested do not begin during one. */
const LAST_STEPS_MS = 5000
/** About the memory of one run (bench/waiting.ts). */
const RUN_BYTES = 10_000

/** A workflow without a run. */
interface Dormant extends WorkflowEntry {
  readonly dueAt: number
  readonly slots: readonly Slot[]
}

const openIn = ({ steps }: WorkflowEntry) => [...steps.values()].filter(({ end }) => end === undefined)

/** The end of its first wait for anything but these slots. */
const dueAtOf = (workflow: WorkflowEntry, slots: readonly Slot[]): number => {
  const claiming = new Set(slots.map(({ step }) => step))
  return Math.min(
    ...openIn(workflow).map(({ name, dueAt = Infinity }) => (claiming.has(name) ? Infinity : dueAt)),
  )
}

/** [waiting-workflow-stays-dormant] */
function onlyWaits(workflow: WorkflowEntry, slots: readonly Slot[]): boolean {
  const waits = openIn(workflow).filter(({ kind }) => kind !== 'race')
  if (waits.length === 0 || workflow.head.isCancelled || slots.some(({ isWaiting }) => !isWaiting))
    return false
  return waits.every(({ kind, dueAt }) => kind !== 'until' && dueAt !== undefined)
}

export class WorkflowRuns implements Companion {
  readonly #updates: UpdateWriter
  readonly #parts: CompanionParts
  readonly #stepSlots: StepSlots
  readonly #runs = new Map<string, WorkflowRun>()
  readonly #dormant = new Map<string, Dormant>()
  /** The keys of the workflows from before this object. */
  readonly #resumed: ReadonlySet<string>
  /** A test mesh holds back the waits that are due. */
  #isHeld = false
  #isMoving = false

  constructor(parts: CompanionParts, stepSlots: StepSlots) {
    this.#stepSlots = stepSlots
    this.#parts = parts
    this.#updates = new UpdateWriter(parts, () => this.running)
    const resumed = parts.cameWithObject ? workflowsIn(parts.log.taskQueue).heads : []
    this.#resumed = new Set(resumed.map(({ key }) => key))
  }

  get isBusy(): boolean {
    return this.#runs.values().some(({ isQuiet }) => !isQuiet)
  }
  get hasHeld(): boolean {
    return this.#runs.values().some(({ isHeld }) => isHeld)
  }
  /** The number of runs. */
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
  /** The end of the first wait. Infinity if none has an end. */
  get dueAt(): number {
    if (this.#isHeld || !this.#mayBeginSteps()) return Infinity
    return Math.min(...[...this.#runs.values(), ...this.#dormant.values()].map(({ dueAt }) => dueAt))
  }
  /** The running attempts of steps. */
  get running(): readonly Attempt[] {
    return [...this.#runs.values()].flatMap(({ attempts, awaited }) => [...attempts, ...awaited])
  }

  readonly #mayBeginSteps = (): boolean => !this.#isMoving && !this.#parts.services.taskQueue.isLeaving()

  /** Takes over from the object that has passivated. */
  inherit(note: SleepNote): void {
    const claims = Map.groupBy(
      note.claims.filter((claim) => claim instanceof Slot),
      ({ workflow }) => workflow,
    )
    for (const workflow of workflowsIn(this.#parts.log.taskQueue).all()) {
      const { id, key, failure } = workflow.head
      if (failure !== undefined) continue
      const slots = claims.get(key) ?? []
      claims.delete(key)
      this.#makeDormant(workflow, slots)
      // Only a run shows which workflows are held. A dormant one would count as due.
      if (note.hasHeld || !onlyWaits(workflow, slots)) this.#rouse(id)
    }
    for (const slot of [...claims.values()].flat()) slot.free()
  }

  /** Ends the runs that only wait, because memory is short and their actor cannot leave it. */
  shed(): void {
    for (const [id, run] of this.#runs) {
      const workflow = workflowsIn(this.#parts.log.taskQueue).get(id)
      if (!workflow || !run.isQuiet || run.isHeld || run.hasOverdue || !onlyWaits(workflow, [])) continue
      this.#runs.delete(id)
      this.#makeDormant(workflow, run.takeSlots())
      run.stop()
    }
  }

  #makeDormant(workflow: WorkflowEntry, slots: readonly Slot[]): void {
    const { id } = workflow.head
    this.#dormant.set(id, { ...workflow, slots, dueAt: dueAtOf(workflow, slots) })
    for (const slot of slots) slot.park(() => this.#rouse(id))
  }

  /** Gives up all claims, for the time in which the actor sleeps. */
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
    if (workflowsIn(this.#parts.log.taskQueue).heads.length > 0) this.#follow()
  }

  tasksChanged(changes: readonly TaskQueueChange[]): void {
    if (changesSectionsVisibly(changes)) this.#follow()
  }

  /** Begins and stops runs, so that they match the task queue. */
  #follow(): void {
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
  }

  #rouse(id: string): void {
    const dormant = this.#dormant.get(id)
    if (dormant !== undefined && this.#dormant.delete(id)) this.#run(dormant, dormant.slots)
  }

  #run(workflow: WorkflowEntry, slots: readonly Slot[]): void {
    const { id, key, method } = workflow.head
    const run = new WorkflowRun(
      this.#parts,
      this.#stepSlots,
      workflow,
      this.#mayBeginSteps,
      () => this.#updates.heard(method),
      slots,
    )
    this.#runs.set(id, run)
    outside(() => run.start(this.#resumed.has(key)).catch(() => {})) // The next object continues it.
  }

  beforeTurn(): Promise<void> | undefined {
    return this.#updates.write()
  }

  stateChanged(): void {
    for (const run of this.#runs.values()) run.stateChanged()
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
    for (const [id, { dueAt }] of this.#dormant) if (dueAt <= now) this.#rouse(id)
    for (const run of this.#runs.values()) if (run.dueAt <= now) run.wake()
  }

  /** Begins no more steps, and waits for the running ones. A peer that leaves has done that already, within its own limit. */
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
  }
}
