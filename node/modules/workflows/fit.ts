// Whether a stored workflow fits the code that runs it now, and its conversion for another version of the class.
//
// `Fit` detects non-determinism in a replay. Unchanged code asks for all stored names (steps, turns and waits) before a new
// one. Code that does not may have renamed a payment step, and would pay twice.
//
// - [added-name-may-go] Code may lack a name that is stored as `added`, whether that is open or has ended. Otherwise a rollback would
//   fail the workflows that are in such a name. But if the name has failed or timed out, and the code lacks what has begun
//   since, that may be a refund, and the code would go on to ship.
// - [added-name-has-a-place] Nor may code lack such a name if it has begun another added name in its place: that is a rename. The new
//   name does begin, because until it has ended, it looks like one that was inserted before the old one.

import { decode } from '../../../checkpoint/records/codec.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import { MeshError } from '../../api/errors.ts'
import { errorFrame } from '../../kernel/messages/frames.ts'
import { hasOwnData } from '../../kernel/messages/remote-error.ts'
import { meansTheSame, type VersionedClass } from '../../kernel/type/releases.ts'
import {
  converted,
  hasArguments,
  needsConversion,
  UNDEFINED,
  type WorkReader,
} from '../../kernel/type/stored-work.ts'
import type { NameRequest } from './flow-requests.ts'
import type { StepEntry, WorkflowStart } from './workflow-table.ts'

export class Fit {
  /** The stored names that the code has not asked for. A race has no effect of its own, so only the names in it count. */
  readonly #missed: Map<string, StepEntry>
  /** The highest start tick among the stored names that the code has asked for. */
  #reached = 0
  /** The first new name without `{ added: true }`. */
  #unknown: string | undefined
  /** The code has asked for a stored name after `#unknown`. So `#unknown` may be a new name for any step in `#missed`. */
  #isAmongStored = false
  /** By an added name, the one that has begun in its place [added-name-has-a-place]. */
  readonly #successors = new Map<string, string>()

  constructor(steps: ReadonlyMap<string, StepEntry>) {
    this.#missed = new Map([...steps].filter(([, step]) => step.kind !== 'race' && !isReset(step)))
  }

  /** `isCancelled`: a cancellation reaches the name, so it cannot begin. */
  asked({ name, kind, isAdded }: NameRequest, stored: StepEntry | undefined, isCancelled: boolean): void {
    this.#missed.delete(name)
    if (isAdded || kind === 'race') return
    if (stored !== undefined) {
      this.#reached = Math.max(this.#reached, stored.tick)
      this.#isAmongStored ||= this.#unknown !== undefined
      return
    }
    // Code without the added name that a cancellation has ended gets that cancellation here, and so reaches the stored names after it.
    if (isCancelled && this.#missed.values().some(isCancelledAddition)) return
    this.#unknown ??= name
  }

  /** The stored added names that follow the outcome of `after`, and that the code has not asked for. */
  missedAfter(after: string | undefined): readonly string[] {
    const missed = this.#missed.values().filter((step) => step.isAdded && step.after === after)
    return missed.map(({ name }) => name).toArray()
  }

  /** Notes that the code has `name`, which has begun in the place of `others`. */
  replaces(name: string, others: readonly string[]): void {
    for (const other of others) this.#successors.set(other, name)
  }

  /** The error if the code does not fit, given how it has ended so far. Ask only after replaying all stored outcomes. */
  problem(end: 'returned' | 'cancelled' | undefined): Error | undefined {
    if (this.#unknown === undefined && end === undefined) return undefined
    const isDone = this.#unknown === undefined && end === 'returned'
    const mayGo = (step: StepEntry): boolean =>
      step.end === undefined
        ? isDone && step.kind !== 'step'
        : hasSucceeded(step) && (isDone || (step.end.tick < this.#reached && !this.#isAmongStored))
    const missed = [...this.#missed.values()].find((step) =>
      step.isAdded ? this.#successors.has(step.name) || this.#hasLedAway(step) : !mayGo(step),
    )
    return missed && unfit(missed, this.#successors.get(missed.name) ?? this.#unknown)
  }

  /** Whether names have begun after the error or the time-out of `step`, and the code asks for none of them [added-name-may-go]. */
  #hasLedAway(step: StepEntry): boolean {
    const { end } = step
    if (end === undefined || end.how === 'cancelled' || hasSucceeded(step)) return false
    return end.tick > this.#reached && this.#missed.values().some(({ tick }) => tick > end.tick)
  }
}

const isCancelledAddition = ({ isAdded, end }: StepEntry): boolean =>
  isAdded === true && end?.how === 'cancelled'

/** Whether a retry of the failed workflow has reset this name. The corrected code may then omit the name. */
const isReset = ({ kind, end, attempts, errors }: StepEntry): boolean =>
  end === undefined && attempts === 0 && (kind === 'step' || kind === 'turn' || errors.length > 0)

/** False after an error, a cancellation or a time-out, because the code has then probably taken another path. */
const hasSucceeded = ({ kind, end }: StepEntry): boolean =>
  end?.how === 'done' && (kind !== 'until' || Buffer.compare(end.value, UNDEFINED) !== 0)

const unfit = ({ name, end }: StepEntry, unknown: string | undefined): Error =>
  new MeshError(
    'BAD_INPUT',
    `this workflow has "${name}" (${end?.how ?? 'open'}), but its code ${unknown === undefined ? 'ends without it' : `asks for "${unknown}" instead`}. Keep "${name}" while workflows have it, and give { added: true } to a name that was put before it. If the code is the same, it depends on a clock, chance or a variable that a name has set: return that from a step. Then retry`,
  )

/** Converts the arguments and the steps' results to the version of `reader`. Omits steps without a result. Throws UnfitWork. */
export function workflowFor<Head extends WorkflowStart>(
  reader: WorkReader,
  head: Head,
  steps: Iterable<StepEntry>,
  makeRef: MakeRef,
): { readonly head: Head; readonly steps: readonly StepEntry[] } {
  const done = [...steps].filter(
    ({ kind, end }) => kind !== 'race' && end?.how === 'done' && Buffer.compare(end.value, UNDEFINED) !== 0,
  )
  const stored = { ...head, results: new Map(done.map(({ name, end }) => [name, end!.value])) }
  const hasData = hasArguments(head.args) || done.length > 0
  const { args, results } =
    hasData && needsConversion(reader, head.version)
      ? converted(reader, stored, head.version, makeRef)
      : stored
  return {
    head: { ...head, args, version: reader.workVersion },
    steps: done.map((step) => ({ ...step, end: { ...step.end!, value: results.get(step.name)! } })),
  }
}

/** A step whose stored error has data of another version. `migrateWork` gets only results [errors-keep-their-version]. */
export function stepWithOutdatedError(
  reader: VersionedClass,
  { version }: WorkflowStart,
  steps: Iterable<StepEntry>,
): StepEntry | undefined {
  if (version === undefined || meansTheSame(reader, version)) return undefined
  return [...steps].find(
    ({ kind, end }) => kind !== 'race' && end?.how === 'failed' && hasOwnData(errorFrame(decode(end.value))),
  )
}
