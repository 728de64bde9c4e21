// The two releases of a program's app, and the marks by which the simulator sees a missed conversion.
//
// A real release changes what values mean, as from euros to cents. Here each value that the mesh stores carries the number of the
// release that has made it. A conversion adds one, or takes one away in a rollback, and the code that gets a value compares the mark
// with its own release. So a conversion that is missing shows, and so does one that is made twice.
//
// The arguments of a call, also those for the constructor, begin without a mark, because the call's idempotency key follows from them,
// and has to outlast the release. Instead, the world notes which releases have made the call.
//
// Two kinds of values need no mark. A job holds only its time, and the key-value store belongs to no class, so nothing converts it.

import type { ActorClass, ActorContext, AnyRef } from '../../node/api/actor.ts'
import type { StoredWork } from '../../node/api/migrations.ts'
import { stage } from './world.ts'

export interface Marked {
  /** The `version` of the classes for which the value is meant. */
  readonly release?: number | undefined
  /** The operation that the value belongs to. */
  readonly id?: string
  /** Creates an actor from arguments with a mark of their own. No conversion touches it, and the app uses it when all is quiet. */
  readonly reference?: AnyRef | undefined
}

export interface MarkedState extends Marked {
  /** One for each change. So the change of a former release shows, even if it is applied after the migration, as a vote's may be. */
  readonly changes?: readonly Marked[]
}

export const marked = <Value extends object>(value: Value, release: number): Value & Marked => ({
  ...value,
  release,
})

/** The value with its mark, and with a {@link Marked.reference}. */
export const withReference = <Value extends { readonly id: string }>(
  mesh: Pick<ActorContext, 'actor'>,
  value: Value,
  release: number,
): Value & Marked => ({
  ...marked(value, release),
  reference: mesh.actor('Archive', `heir of ${value.id}`, marked({}, release)),
})

/** Fails the program unless the value is meant for the code of `release`. */
export function checkMark(what: string, { release: mark }: Marked, release: number): void {
  if (mark !== release)
    stage.world.misread.add(`${what} is meant for another release: ${mark} for ${release}`)
}

/** The mark of an argument. One without a mark is meant for `assumed`, unless only the other release has made its call. */
function markOf({ id = '', release }: Marked, assumed: number): number {
  const callers = stage.world.calledBy.get(id)
  return release ?? (callers?.has(assumed) === false ? [...callers][0]! : assumed)
}

/** Like {@link checkMark}, for a value that may be the argument of a call. */
export const checkArgument = (what: string, argument: Marked, release: number): void =>
  checkMark(what, { release: markOf(argument, release) }, release)

export function checkState(what: string, state: MarkedState, release: number): void {
  for (const part of [state, ...(state.changes ?? [])]) checkMark(what, part, release)
}

/** The functions that lead from one release to the other. */
function conversion(from: number, to: number) {
  const ofValue = (value: Marked): Marked => marked(value, markOf(value, from) + to - from)
  /** Only a first argument has a mark. That of a job is a `Date`. */
  const ofArguments = (args: readonly unknown[]): unknown[] =>
    args.map((arg, n) => (n === 0 && arg?.constructor === Object ? ofValue(arg) : arg))
  return {
    ofWork: ({ method, args, results }: StoredWork): StoredWork => ({
      method,
      args: ofArguments(args),
      results: Object.fromEntries(Object.entries(results).map(([step, result]) => [step, ofValue(result)])),
    }),
    ofState(state: MarkedState, args: unknown[]): MarkedState {
      Object.assign(args, ofArguments(args))
      return { ...ofValue(state), ...(state.changes && { changes: state.changes.map(ofValue) }) }
    },
  }
}

const FORTH = conversion(0, 1)
const BACK = conversion(1, 0)

/** A class that refuses the calls of the first release, and converts the marks of what that has stored. */
export const nextRelease = (First: ActorClass): ActorClass =>
  class extends First {
    static override readonly version = 1
    static override readonly migrateWork: NonNullable<ActorClass['migrateWork']> = { 0: FORTH.ofWork }
    static override migrate(state: MarkedState, _from: number, args: unknown[]): MarkedState {
      return FORTH.ofState(state, args)
    }
    static override downgrade(state: MarkedState, _to: number, args: unknown[]): MarkedState {
      return BACK.ofState(state, args)
    }
  }

/** A class of the first release, with the entry that the manual asks of a rollback. */
export const rolledBack = (First: ActorClass): ActorClass =>
  class extends First {
    static override readonly migrateWork: NonNullable<ActorClass['migrateWork']> = { 1: BACK.ofWork }
  }
