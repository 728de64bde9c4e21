// The questions that the oracle asks about the outcome of a program.

import type { DeadLetter } from '../../node/api/dead-letters.ts'
import type { Excuse } from './excuses.ts'
import type { Note, Saw } from './note.ts'
import type { Outcome } from './play.ts'
import { everyOp, type Op } from './program.ts'

/** The other peers see the links of a killed process close well within this time. */
const JUST_THEN_MS = 100
/** The registry fences a killed caller within this time, also if it needs a new head for that. */
const FENCING_MS = 3000

export const isAbout = ({ args, workflow, job }: DeadLetter, { id }: Op): boolean =>
  (args[0] as Op | undefined)?.id === id || workflow === id || job === id

export class Evidence {
  readonly outcome: Outcome
  readonly #notes: ReadonlyMap<string, readonly Note[]>

  constructor(outcome: Outcome) {
    this.outcome = outcome
    const archived = outcome.archived.flatMap(([, notes]) => notes)
    const living = [...outcome.states.values()].flatMap(({ notes }) => notes)
    this.#notes = Map.groupBy([...archived, ...living], ({ id }) => id)
  }

  /** One for each checkpoint of the method, and one for its end. */
  notesOf({ id }: Op): readonly Note[] {
    return this.#notes.get(id) ?? []
  }

  incrementsOf({ id }: Op): number {
    return this.outcome.kv.get(id) ?? 0
  }

  /** Whether one of these operations, or one below them, has changed a state. */
  hasEffect(ops: readonly Op[] | undefined): boolean {
    return everyOp(ops).some((op) => this.#notes.has(op.id) || this.incrementsOf(op) > 0)
  }

  /** The letter of a deleted sender has lost its arguments, so it may be that of any operation. */
  hasLetter(op: Op): boolean {
    const isOfDeletedSender = ({ code, cause }: DeadLetter): boolean =>
      code === 'ERASED' && cause.startsWith('this send of a deleted')
    return this.outcome.letters.some((letter) => isAbout(letter, op) || isOfDeletedSender(letter))
  }

  /** An operator has retried its dead letter. */
  wasRevived(op: Op): boolean {
    return this.outcome.retried.some((letter) => isAbout(letter, op))
  }

  /** Its caller has made the call once, and its method has begun once. */
  hasRunOnce({ id }: Op): boolean {
    return this.outcome.faults.begun.get(id) === 2
  }

  wasRepeated({ id }: Op): boolean {
    return this.outcome.world.repeated.has(id)
  }

  /** The call's error has reached its caller's run, which could have reported it. */
  wasHeard({ id }: Op): boolean {
    return this.outcome.world.heard.has(id)
  }

  hasThrown({ id }: Op): boolean {
    return this.outcome.world.threw.has(id)
  }

  /** A run of the app's call has thrown, and had begun before its caller died, or just then. */
  hasThrownToDeadCaller({ id, key }: Op): boolean {
    const beganAt = this.outcome.world.threw.get(id)
    return (
      beganAt !== undefined && beganAt < this.outcome.told.get(id)!.at + (key ? FENCING_MS : JUST_THEN_MS)
    )
  }

  /** Whether a rerun with other delays may have given the answer of `read`, at most `count`, to an equal read outside its `all`. */
  mayHaveSwapped(read: Op, saw: Saw, count: number): boolean {
    const ops = everyOp(this.outcome.app)
    const hasOtherDelays = ops.some(({ id, kind, varies }) => varies && kind !== 'call' && id in saw)
    const siblings = ops.find((op) => op.ops?.includes(read))?.ops ?? []
    const isEqual = (op: Op): boolean => op.kind === 'read' && op.actor === read.actor && !op.by
    const hasItsAnswer = (op: Op): boolean => (saw[op.id]?.count ?? Number.POSITIVE_INFINITY) <= count
    return (
      hasOtherDelays &&
      this.outcome.faults.begun.get(read.id)! > 1 &&
      ops.some((op) => isEqual(op) && !siblings.includes(op) && hasItsAnswer(op))
    )
  }

  /** `isRetried`: the work above the call may have begun anew. */
  whyNewKey({ id, key }: Op, isRetried: boolean): Excuse | undefined {
    const { inputs, repeatedLate } = this.outcome.world
    if (repeatedLate.has(id)) return 'key of app and method'
    return isRetried && key === undefined && (inputs.get(id)?.size ?? 0) > 1 ? 'other arguments' : undefined
  }

  /** An operator has deleted the actor, perhaps with the notes of work that has ended. */
  isWiped(actor: string | undefined): boolean {
    return this.outcome.faults.wiped.has(actor!)
  }

  isDeleted(actor: string | undefined): boolean {
    return this.isWiped(actor) || this.outcome.archived.some(([deleted]) => deleted === actor)
  }

  /** The actor may have ended its alarms and workflows on purpose. */
  mayHaveDropped(actor: string | undefined): boolean {
    const { app, faults } = this.outcome
    const cancels = (op: Op): boolean => op.kind === 'cancel' && op.actor === actor && faults.begun.has(op.id)
    return this.isDeleted(actor) || everyOp(app).some(cancels)
  }

  get wasRestored(): boolean {
    return this.outcome.faults.undone.length > 0
  }

  /** Whether a restore has gone back to before the app got an answer at that time. */
  mayBeUndone(at: number): boolean {
    return this.outcome.faults.undone.some(({ from, to }) => from <= at && at <= to)
  }
}
