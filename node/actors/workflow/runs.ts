// Keeps one run for each open workflow in the task queue of a live actor.

import { outside } from '../../api/running-call.ts'
import { pollUntil } from '../../ports/timing.ts'
import type { WorkflowRunner } from '../task-queue/task-queue-runner.ts'
import type { Attempt } from './attempt.ts'
import type { WorkflowParts } from './parts.ts'
import { WorkflowRun } from './run.ts'
import { UpdateWriter } from './update-writer.ts'

/** An actor that has to move waits this long for its steps. Moves that are only suggested do not begin during one. */
const LAST_STEPS_MS = 5000

export class WorkflowRuns implements WorkflowRunner {
  readonly updates: UpdateWriter
  readonly #parts: WorkflowParts
  readonly #runs = new Map<string, WorkflowRun>()
  /** The keys of the workflows from before this object. */
  readonly #resumed: ReadonlySet<string>
  /** A test mesh holds back the waits that are due. */
  #isHeld = false
  #isMoving = false

  constructor(parts: WorkflowParts, resumed: readonly { readonly key: string }[]) {
    this.#parts = parts
    this.updates = new UpdateWriter(parts, () => this.attempts)
    this.#resumed = new Set(resumed.map(({ key }) => key))
  }

  get isBusy(): boolean {
    return this.#runs.values().some(({ isQuiet }) => !isQuiet)
  }
  /** A step would lose its position in the queue of its limit if its actor left memory. */
  get isQuiet(): boolean {
    return !this.isBusy && !this.#runs.values().some(({ waitsForPlace }) => waitsForPlace)
  }
  get dueAt(): number {
    return this.#isHeld ? Infinity : Math.min(...[...this.#runs.values()].map(({ dueAt }) => dueAt))
  }
  /** The running attempts of steps. */
  get attempts(): readonly Attempt[] {
    return [...this.#runs.values()].flatMap(({ attempts, awaited }) => [...attempts, ...awaited])
  }

  follow(): void {
    const { log, services } = this.#parts
    for (const [id, run] of this.#runs) {
      const workflow = log.taskQueue.workflows.get(id)
      if (workflow && run.isOf(workflow) && workflow.head.failure === undefined) run.follow(workflow.head)
      else if (this.#runs.delete(id)) run.stop()
    }
    for (const workflow of log.taskQueue.workflows.all()) {
      const { id, key, method, failure } = workflow.head
      if (failure !== undefined || this.#runs.has(id)) continue
      const run = new WorkflowRun(
        this.#parts,
        workflow,
        () => !this.#isMoving && !services.isLeaving(),
        () => this.updates.heard(method),
      )
      this.#runs.set(id, run)
      outside(() => run.start(this.#resumed.has(key)).catch(() => {})) // The next object continues it.
    }
  }

  stateChanged(): void {
    for (const run of this.#runs.values()) run.stateChanged()
  }

  ring(): void {
    const { services, taskQueue } = this.#parts
    const now = services.clock.wall()
    if (this.dueAt > now) return
    const held = services.holdAlarm?.(this.dueAt)
    this.#isHeld = held !== undefined
    void held?.then(() => {
      this.#isHeld = false
      taskQueue.ring()
    })
    if (!this.#isHeld) for (const run of this.#runs.values()) if (run.dueAt <= now) run.wake()
  }

  /** Begins no more steps, and waits for the running ones. A peer that leaves has done that already, within its own limit. */
  async finishSteps(): Promise<void> {
    const { clock, isLeaving } = this.#parts.services
    this.#isMoving = true
    await pollUntil(clock, () => this.attempts.length === 0, LAST_STEPS_MS, isLeaving)
  }

  /** `isLost`: their thread is gone. */
  stop(isLost = false): void {
    for (const run of this.#runs.values()) run.stop(isLost)
    this.#runs.clear()
    this.updates.stop()
  }
}
