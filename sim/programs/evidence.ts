// The questions that the oracle asks about the outcome of a program.

import type { DeadLetter } from '../../node/api/dead-letters.ts'
import { END, type Note, type Saw } from './note.ts'
import type { Outcome } from './play.ts'
import { everyOp, type Op, typeOf } from './program.ts'
import type { Outage } from './world.ts'

/** The other peers see the links of a killed process close well within this time. */
const JUST_THEN_MS = 100
/** More than it takes to store a record in a mesh without faults. */
export const STORING_MS = 20
/** The registry fences a killed caller within this time, also if it needs a new head for that. */
const FENCING_MS = 3000

export const isAbout = ({ args, workflow, job }: DeadLetter, { id }: Op): boolean =>
  (args[0] as Op | undefined)?.id === id || workflow === id || job === id

const hasOwnRun = ({ kind }: Op): boolean =>
  ['call', 'send', 'alarm', 'step', 'job', 'message', 'transaction'].includes(kind)

export class Evidence {
  readonly outcome: Outcome
  readonly #notes: ReadonlyMap<string, readonly Note[]>
  readonly #parents: ReadonlyMap<Op, Op>

  constructor(outcome: Outcome) {
    this.outcome = outcome
    const archived = outcome.archived.flatMap(([, notes]) => notes)
    const living = [...outcome.states.values()].flatMap(({ notes }) => notes)
    this.#notes = Map.groupBy([...archived, ...living], ({ id }) => id)
    this.#parents = new Map(everyOp(outcome.app).flatMap((op) => (op.ops ?? []).map((part) => [part, op])))
  }

  /** The operation, and all that it is a part of, from the inside out. */
  pathOf(op: Op): readonly Op[] {
    const parent = this.#parents.get(op)
    return parent === undefined ? [op] : [op, ...this.pathOf(parent)]
  }

  /** The operations of the same method or step, with the branches. */
  runOf(op: Op): readonly Op[] {
    const own = (ops: readonly Op[] = []): Op[] =>
      ops.flatMap((each) => [each, ...(hasOwnRun(each) ? [] : own(each.ops))])
    return own(this.pathOf(op).slice(1).find(hasOwnRun)?.ops)
  }

  /** A crash can take back what this operation has stored, with all below it. */
  isRelaxed({ actor }: Op): boolean {
    return typeOf(actor) === 'Relaxed' && this.outcome.faults.struck.length > 0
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

  hasLetter(op: Op): boolean {
    return this.outcome.letters.some((letter) => isAbout(letter, op))
  }

  /** Whether a letter without arguments may be that of the operation. Only an operator's deletion erases them so soon. */
  hasErasedLetter(op: Op): boolean {
    const isErased = this.isWiped(op.actor) || this.isWiped(this.senderOf(op))
    const isHalfDone = this.isDeleted(op.actor) && (op.kind !== 'send' || this.hasEffect(op.ops))
    const fits = ({ code, type, name, kind }: DeadLetter): boolean =>
      code === 'ERASED' &&
      type === typeOf(op.actor) &&
      (`${type}/${name}` === op.actor || this.isDeleted(op.actor)) &&
      (kind === 'workflow') === (op.kind === 'flow')
    return (isErased || isHalfDone) && this.outcome.letters.some(fits)
  }

  /** Whether the operation's actor has had a dead letter, which a deletion has then removed. */
  mayHaveLostLetter({ actor }: Op): boolean {
    const { world, faults } = this.outcome
    const letteredAt = world.letteredAt.get(actor!) ?? Number.POSITIVE_INFINITY
    const later = faults.deletions.filter(
      (deletion) => deletion.actor === actor && letteredAt < deletion.doneAt,
    )
    const { archived } = this.outcome
    if (archived.some(([name, notes]) => name === actor && (notes.at(-1)?.tick ?? 0) > letteredAt))
      return true
    // The letter that a deletion makes itself has to outlast that deletion.
    return later.length > 1 || later.some(({ askedAt }) => letteredAt < askedAt)
  }

  /** The actor that makes the request. Undefined for the app. */
  senderOf(op: Op): string | undefined {
    return this.pathOf(op).slice(1).find(hasOwnRun)?.actor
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

  /** Whether the caller's host has crashed before it could store that the call has not left. */
  hasCrashedIn({ host, from, to }: Outage): boolean {
    return this.outcome.faults.crashes.some(
      ({ peer, at }) => peer === host && from <= at && at <= to + STORING_MS,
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

  /** An operator has tried to delete the actor. */
  isWiped(actor: string | undefined): boolean {
    return this.outcome.faults.deletions.some((deletion) => deletion.actor === actor)
  }

  /** The note of the operation's end is missing, but a run has made one before an operator deleted the actor. */
  mayBeWiped({ id, actor }: Op): boolean {
    const notedAt = this.outcome.world.notedAt.get(id) ?? Number.POSITIVE_INFINITY
    return (
      !this.#notes.get(id)?.some(({ part }) => part === END) &&
      this.outcome.faults.deletions.some((deletion) => deletion.actor === actor && notedAt < deletion.doneAt)
    )
  }

  /** The same for any note of the operation, also of a checkpoint. */
  mayBePartlyWiped({ id, actor }: Op): boolean {
    const { world, faults } = this.outcome
    const ticks = [...world.notedAt].flatMap(([note, tick]) => (note.split(' ')[0] === id ? tick : []))
    return faults.deletions.some(
      (deletion) => deletion.actor === actor && Math.min(...ticks) < deletion.doneAt,
    )
  }

  isDeleted(actor: string | undefined): boolean {
    return this.isWiped(actor) || this.outcome.archived.some(([deleted]) => deleted === actor)
  }

  /** The actor may have ended its alarms and workflows on purpose. */
  hasCancelled(actor: string | undefined): boolean {
    const { app, faults } = this.outcome
    return everyOp(app).some((op) => op.kind === 'cancel' && op.actor === actor && faults.begun.has(op.id))
  }

  get wasRestored(): boolean {
    return this.outcome.faults.undone.length > 0
  }

  /** Whether a restore has gone back to before the app got an answer at that time. */
  mayBeUndone(at: number): boolean {
    return this.outcome.faults.undone.some(({ from, to }) => from <= at && at <= to)
  }
}
