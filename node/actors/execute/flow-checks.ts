// Finds JavaScript that looks right, but does something else in a workflow: races, and changes of copies.

import { types } from 'node:util'
import { isPlain } from '../../../checkpoint/records/patches.ts'
import { BadInputError, StateError } from '../../api/errors.ts'
import { currentScope } from '../call/scope.ts'
import { isObject } from './diff.ts'
import type { Draft } from './draft.ts'
import { madeByMethodIn, partOf } from './draft-part.ts'

/** `await` passes by this `then`, but `Promise.race` calls it. Only the stack tells that from `Promise.all`. */
// biome-ignore lint/suspicious/noThenProperty: it is the prototype of promises
const UNRACED = Object.create(Promise.prototype, { then: { value: thenUnlessRaced } })

function thenUnlessRaced(
  this: Promise<unknown>,
  ...handlers: Parameters<Promise<unknown>['then']>
): Promise<unknown> {
  const scope = currentScope()
  if (scope?.flow?.place === 'workflow' && handlers[0] && handlers[1]) {
    const caller = { stack: '' }
    Error.captureStackTrace(caller, thenUnlessRaced)
    const [, how] = /^.*\n\s*at (?:Promise|Function)\.(race|any) /.exec(caller.stack) ?? []
    if (how !== undefined)
      scope.mistake(
        new BadInputError(
          `the losers of a Promise.${how} would go on, and take messages or do work. For a time limit, give { timeoutMs } to flow.until or flow.step. For one of several states, write flow.until('a name', () => a ?? b). Race other things inside one step`,
        ),
      )
  }
  return unraced(Promise.prototype.then.apply(this, handlers))
}

/** It is a mistake to race this promise, or one that is derived from it. */
export const unraced = <T>(promise: Promise<T>): Promise<T> => Object.setPrototypeOf(promise, UNRACED)

/** Each turn compares this many members at most, those of the newest copies. */
const MOST_MEMBERS = 2000

interface Copy {
  /** What it belongs to, for the error. */
  readonly of: string
  /** It looks like a part of the state, so it must not change between turns either. */
  readonly isOfState: boolean
  readonly members: readonly unknown[]
}

/** The containers that one workflow holds although they were stored: results, and what it has put into the state. */
export class Copies {
  readonly #all = new Map<object, Copy>()
  /** Turns that have returned a part of the state. */
  readonly #ofState = new Set<string>()
  #size = 0

  /** The code gets the result of a name. */
  gets(name: string, result: unknown): void {
    const [of, isOfState] = [`the result of "${name}"`, this.#ofState.delete(name)]
    const found = [result]
    for (const value of found) {
      const members = membersOf(value)
      if (members === undefined || found.length + members.length > MOST_MEMBERS / 2) continue
      this.#keep(value as object, { of, isOfState, members })
      found.push(...members)
    }
  }

  /** Throws StateError if the code has changed what it took for the state. */
  check(): void {
    for (const [, copy] of this.#changed()) if (copy.isOfState) throw changedCopy(copy)
  }

  /** Runs a function in the present turn. Throws StateError if it changes a copy without putting that into the state. */
  during(name: string, kind: 'turn' | 'until' | 'update', work: () => unknown): unknown {
    // The code between the names may change its values, because it does so again in each run.
    for (const [value, copy] of this.#changed())
      if (!copy.isOfState) this.#keep(value, { ...copy, members: membersOf(value)! })
    const result = work()
    const put = madeByMethodIn(() => (currentScope()!.draft as Draft).isChanged)
    for (const [value, copy] of this.#changed()) if (!put.has(value)) throw changedCopy(copy)
    const of = `an object that "${name}" has put into the state`
    for (const value of put) {
      const members = membersOf(value)
      if (members !== undefined) this.#keep(value, { of, isOfState: false, members })
    }
    if (kind === 'turn' && (partOf(result) !== undefined || put.has(result as object)))
      this.#ofState.add(name)
    return result
  }

  #changed(): readonly (readonly [object, Copy])[] {
    return [...this.#all].filter(([value, { members }]) => {
      const present = membersOf(value)
      return present?.length !== members.length || present.some((member, n) => !Object.is(member, members[n]))
    })
  }

  #keep(value: object, copy: Copy): void {
    this.#forget(value)
    if (copy.members.length >= MOST_MEMBERS) return
    this.#all.set(value, copy)
    this.#size += copy.members.length + 1
    while (this.#size > MOST_MEMBERS) this.#forget(this.#all.keys().next().value!)
  }

  #forget(value: object): void {
    const copy = this.#all.get(value)
    if (copy !== undefined) this.#size -= copy.members.length + 1
    this.#all.delete(value)
  }
}

/** Undefined if it is no container. */
function membersOf(value: unknown): readonly unknown[] | undefined {
  if (!isObject(value)) return undefined
  if (Array.isArray(value) || types.isSet(value)) return [...value]
  if (types.isMap(value)) return [...value.keys(), ...value.values()]
  if (types.isDate(value)) return [value.getTime()]
  return isPlain(value) ? Object.values(value) : undefined
}

const changedCopy = ({ of }: Copy): Error =>
  new StateError(
    `${of} was changed later, but it is a copy by then, and nothing stores the change. Reach it through this.state in each turn or update: this.state.messages.at(-1).text += word. To change a value of your own, copy it first with structuredClone`,
  )
