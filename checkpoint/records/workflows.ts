// The workflows in an actor's task queue: what each was started with, and the progress of its steps.

import { bytes, count, flag, list, number, object, oneOf, optional, record, text } from '../shapes.ts'
import { kept } from './kept.ts'

/** An error, for people. Times here are wall-clock milliseconds. */
export interface Setback {
  readonly at: number
  readonly text: string
}

export interface WorkflowStart {
  readonly id: string
  /** Globally unique, unlike `id`, which later workflows may reuse. */
  readonly key: string
  readonly method: string
  /** Encoded. */
  readonly args: Uint8Array
  /** That of the class for which the arguments, and the results of all steps, are meant. */
  readonly version: number
  readonly startedAt: number
  readonly trace?: Readonly<Record<string, string>> | undefined
}

/** A restore has brought a workflow back, whose further steps may have run before. `long ago`: their keys may have expired. */
export type Restored = 'lately' | 'long ago'
export const restored = optional(oneOf<Restored>('lately', 'long ago'))

export interface WorkflowHead extends WorkflowStart {
  readonly restored?: Restored | undefined
  readonly isCancelled?: boolean | undefined
  /** A workflow that was started under the same ID after the cancellation. It begins when this one has ended. */
  readonly next?: WorkflowStart | undefined
  readonly failure?: Setback | undefined
  /** The workflow failed because its code does not match its recorded steps. A retry leaves them as they are. */
  readonly isUnfit?: boolean | undefined
  /** A retry has left errors, and a dry run has to find out whether the code has reacted to them. */
  readonly needsDryRun?: boolean | undefined
}

export type StepKind = 'step' | 'turn' | 'until' | 'sleep' | 'race'

export interface StepEnd {
  readonly how: 'done' | 'failed' | 'cancelled'
  /** The encoded result, or the encoded frame of the error. For a race, always the encoded key of its winner. */
  readonly value: Uint8Array
  readonly at: number
  readonly tick: number
}

/** One named step of a workflow, of any kind. */
export interface StepEntry {
  readonly name: string
  readonly kind: StepKind
  readonly at: number
  /** A logical clock over the starts and ends of a workflow's steps, which wall time cannot order. */
  readonly tick: number
  /** The number of attempts begun. */
  readonly attempts: number
  /** Those of them that a crash, a move or an outage has ended. They do not count against the step's limit. */
  readonly lostAttempts?: number | undefined
  /** How many attempts have thrown, also before a retry of the workflow. */
  readonly throws?: number | undefined
  /** The number for its calls to actors [task-numbers-increase]. 0 while it can make none. */
  readonly n: number
  /** The step's `n` when it was given up after an interruption. A retry of the workflow reuses it. */
  readonly interruptedN?: number | undefined
  /** The last attempt has no outcome. */
  readonly isRunning: boolean
  /** The time of its next attempt, or of the end of its wait. */
  readonly dueAt?: number | undefined
  /** The most recent errors. */
  readonly errors: readonly Setback[]
  readonly end?: StepEnd | undefined
}

export interface WorkflowEntry {
  readonly head: WorkflowHead
  /** In the order of their beginnings. */
  readonly steps: ReadonlyMap<string, StepEntry>
}

const name = text()
const setback = object<Setback>({ at: number, text: name })
const start = {
  id: name,
  key: name,
  method: name,
  args: bytes,
  version: count,
  startedAt: number,
  trace: optional(record(name, name)),
}
export const workflowHead = object<WorkflowHead>({
  ...start,
  isCancelled: optional(flag),
  next: optional(object<WorkflowStart>(start)),
  failure: optional(setback),
  isUnfit: optional(flag),
  needsDryRun: optional(flag),
  restored,
})
export const stepEntry = object<StepEntry>({
  name,
  kind: oneOf('step', 'turn', 'until', 'sleep', 'race'),
  at: number,
  tick: count,
  attempts: count,
  lostAttempts: optional(count),
  throws: optional(count),
  n: number,
  interruptedN: optional(number),
  isRunning: flag,
  dueAt: optional(number),
  errors: list(setback),
  end: optional(
    object<StepEnd>({ how: oneOf('done', 'failed', 'cancelled'), value: bytes, at: number, tick: count }),
  ),
})

const sizeOf = (step: StepEntry | undefined): number => step?.end?.value.length ?? 0
const textsOf = (step: StepEntry | undefined): number =>
  step?.errors.reduce((sum, { text }) => sum + text.length, step.name.length) ?? 0
const argumentsOf = (head: WorkflowHead | undefined): number =>
  (head?.args.length ?? 0) + (head?.next?.args.length ?? 0)

export class WorkflowTable {
  readonly #all = new Map<string, { head: WorkflowHead; readonly steps: Map<string, StepEntry> }>()
  #heads: readonly WorkflowHead[] | undefined
  #bytes = 0
  #otherBytes = 0
  #steps = 0

  /** The oldest first. Later changes leave this list as it is. */
  get heads(): readonly WorkflowHead[] {
    this.#heads ??= [...this.#all.values()].map(({ head }) => head)
    return this.#heads
  }
  /** Size of all outcomes. */
  get bytes(): number {
    return this.#bytes
  }
  /** Size of all arguments, names and errors. */
  get otherBytes(): number {
    return this.#otherBytes
  }
  /** The number of workflows and steps. */
  get size(): number {
    return this.#all.size + this.#steps
  }
  get(id: string): WorkflowEntry | undefined {
    return this.#all.get(id)
  }
  all(): readonly WorkflowEntry[] {
    return [...this.#all.values()]
  }

  /** The steps that have begun and not ended, in workflows that have not failed. */
  openNames(): readonly StepEntry[] {
    return this.all()
      .filter(({ head }) => head.failure === undefined)
      .flatMap(({ steps }) => [...steps.values()].filter(({ end }) => end === undefined))
  }

  /** With another key, it is a new workflow without steps. */
  set(head: WorkflowHead): void {
    if (this.#all.get(head.id)?.head.key !== head.key) this.delete(head.id)
    const steps = this.#all.get(head.id)?.steps ?? new Map()
    const next = head.next && { next: { ...head.next, args: kept(head.next.args) } }
    this.#otherBytes += argumentsOf(head) - argumentsOf(this.#all.get(head.id)?.head)
    this.#all.set(head.id, { head: { ...head, args: kept(head.args), ...next }, steps })
    this.#heads = undefined
  }

  setStep(id: string, step: StepEntry): void {
    const steps = this.#all.get(id)?.steps
    if (steps === undefined) return
    this.#bytes += sizeOf(step) - sizeOf(steps.get(step.name))
    this.#otherBytes += textsOf(step) - textsOf(steps.get(step.name))
    if (!steps.has(step.name)) this.#steps++
    steps.set(step.name, step.end ? { ...step, end: { ...step.end, value: kept(step.end.value) } } : step)
  }

  delete(id: string): void {
    for (const step of this.#all.get(id)?.steps.values() ?? []) {
      this.#bytes -= sizeOf(step)
      this.#otherBytes -= textsOf(step)
      this.#steps--
    }
    this.#otherBytes -= argumentsOf(this.#all.get(id)?.head)
    this.#all.delete(id)
    this.#heads = undefined
  }
}

/** The numbers under which its steps may still make calls. */
export const numbersIn = (workflow: WorkflowEntry | undefined): readonly number[] =>
  [...(workflow?.steps.values() ?? [])].flatMap(({ n }) => (n > 0 ? n : []))
