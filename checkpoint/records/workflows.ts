// The workflows in an actor's task queue: what each was started with, and how far each of its names has got.

import { bytes, count, flag, list, number, object, oneOf, optional, record, text } from '../shapes.ts'
import { kept } from './kept.ts'

/** An error, for people. Times here are wall-clock milliseconds. */
export interface Setback {
  readonly at: number
  readonly text: string
}

export interface WorkflowStart {
  readonly id: string
  /** No other workflow has it, in any mesh, although later ones may have its ID. */
  readonly key: string
  readonly method: string
  /** Encoded. */
  readonly args: Uint8Array
  readonly startedAt: number
  readonly trace?: Readonly<Record<string, string>> | undefined
}

export interface WorkflowHead extends WorkflowStart {
  readonly isCancelled?: boolean | undefined
  /** It was started under the same ID after the cancellation, and begins when this one has ended. */
  readonly next?: WorkflowStart | undefined
  readonly failure?: Setback | undefined
  /** It has failed because its code does not fit its names. A retry leaves them as they are. */
  readonly isUnfit?: boolean | undefined
}

export type StepKind = 'step' | 'turn' | 'until' | 'sleep'

export interface StepEnd {
  readonly how: 'done' | 'failed' | 'cancelled'
  /** The encoded result, or the encoded frame of the error. */
  readonly value: Uint8Array
  readonly at: number
  readonly tick: number
}

/** One name of a workflow, of whichever kind. */
export interface StepEntry {
  readonly name: string
  readonly kind: StepKind
  readonly at: number
  /** Beginnings and ends of a workflow's names are counted together, because clocks cannot order them. */
  readonly tick: number
  /** Those that have begun. */
  readonly attempts: number
  /** The number for its calls to actors [task-numbers-increase]. 0 while it can make none. */
  readonly n: number
  /** The number that it had when it was given up after an interruption. The retry of its workflow takes that again. */
  readonly interruptedN?: number | undefined
  /** The last attempt has no outcome. */
  readonly isRunning: boolean
  /** The time of its next attempt, or of the end of its wait. */
  readonly dueAt?: number | undefined
  /** The last ones. */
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
  startedAt: number,
  trace: optional(record(name, name)),
}
export const workflowHead = object<WorkflowHead>({
  ...start,
  isCancelled: optional(flag),
  next: optional(object<WorkflowStart>(start)),
  failure: optional(setback),
  isUnfit: optional(flag),
})
export const stepEntry = object<StepEntry>({
  name,
  kind: oneOf('step', 'turn', 'until', 'sleep'),
  at: number,
  tick: count,
  attempts: count,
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

export class WorkflowTable {
  readonly #all = new Map<string, { head: WorkflowHead; readonly steps: Map<string, StepEntry> }>()
  #heads: readonly WorkflowHead[] | undefined
  #bytes = 0

  /** The oldest first. Later changes leave this list as it is. */
  get heads(): readonly WorkflowHead[] {
    this.#heads ??= [...this.#all.values()].map(({ head }) => head)
    return this.#heads
  }
  /** Size of all outcomes. */
  get bytes(): number {
    return this.#bytes
  }
  get(id: string): WorkflowEntry | undefined {
    return this.#all.get(id)
  }
  all(): readonly WorkflowEntry[] {
    return [...this.#all.values()]
  }

  /** The names that have begun and not ended, in workflows that have not failed. */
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
    this.#all.set(head.id, { head: { ...head, args: kept(head.args), ...next }, steps })
    this.#heads = undefined
  }

  setStep(id: string, step: StepEntry): void {
    const steps = this.#all.get(id)?.steps
    if (steps === undefined) return
    this.#bytes += sizeOf(step) - sizeOf(steps.get(step.name))
    steps.set(step.name, step.end ? { ...step, end: { ...step.end, value: kept(step.end.value) } } : step)
  }

  delete(id: string): void {
    for (const step of this.#all.get(id)?.steps.values() ?? []) this.#bytes -= sizeOf(step)
    this.#all.delete(id)
    this.#heads = undefined
  }
}

/** The numbers under which its steps may still make calls. */
export const numbersIn = (workflow: WorkflowEntry | undefined): readonly number[] =>
  [...(workflow?.steps.values() ?? [])].flatMap(({ n }) => (n > 0 ? n : []))
