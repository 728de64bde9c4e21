// Finds JavaScript that looks right, but does something else in a workflow: races, and changes of copies.

import { types } from 'node:util'
import { promiseHooks } from 'node:v8'
import { isPlain } from '../../../checkpoint/records/patches.ts'
import { BadInputError, StateError } from '../../api/errors.ts'
import { outside } from '../../api/running-call.ts'
import { currentScope } from '../call/scope.ts'
import { isObject } from './diff.ts'
import type { Draft } from './draft.ts'
import { type Part, partOf, plain, putByMethodIn } from './draft-part.ts'

let isWatching = false

/**
 * Makes a race in a workflow's method a mistake, until no microtask is left. Call it whenever such code goes on.
 * Only a hook sees a race of the app's own promises, and only the stack tells it from `Promise.all`.
 */
export function refuseRaces(): void {
  if (isWatching) return
  isWatching = true
  const stop = promiseHooks.onInit(refuseRace)
  queueMicrotask(() =>
    process.nextTick(() => {
      isWatching = false
      stop()
    }),
  )
}

function refuseRace(_: Promise<unknown>, parent: Promise<unknown> | undefined): void {
  const scope = parent === undefined ? currentScope() : undefined
  if (scope?.flow?.place !== 'workflow') return
  const maker = { stack: '' }
  Error.captureStackTrace(maker, refuseRace)
  const [, how] = /^\s*at (?:Promise|Function)\.(race|any) /m.exec(maker.stack) ?? []
  if (how === undefined) return
  const error = new BadInputError(
    `the losers of a Promise.${how} would go on, and take messages or do work. For a time limit, give { timeoutMs } to flow.until or flow.step. For one of several states, write flow.until('a name', () => a ?? b). To run a few steps at a time, give them a { limit }. Race other things inside one step`,
  )
  outside(() => scope.mistake(error))
}

/** Each turn compares this many members at most, those of the newest copies. */
const MOST_MEMBERS = 2000

interface Copy {
  /** What it belongs to, for the error. */
  readonly of: string
  /** It looks like a part of the state, so it must not change between turns either. */
  readonly isOfState: boolean
  readonly members: readonly unknown[]
}

/** Detects lost writes to objects that a workflow still holds after they were stored, such as results of turns. */
export class Copies {
  /** The turns for which the code waits. Any of them may store a changed copy. */
  readonly openTurns = new Set<string>()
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
    if (this.openTurns.size > 0) return
    for (const [, copy] of this.#changed()) if (copy.isOfState) throw changedCopy(copy)
  }

  /** Runs a function in the current turn. Throws StateError if it changes a copy without putting that into the state. */
  during<T>(name: string, kind: 'turn' | 'until' | 'update', work: () => T): T {
    // The code between the names may change its values, because it does so again in each run.
    const forOthers = new Set<object>()
    for (const [value, copy] of this.#changed())
      if (!copy.isOfState) this.#keep(value, { ...copy, members: membersOf(value)! })
      else if (kind !== 'turn' || this.openTurns.size > 1) forOthers.add(value)
    const result = work()
    const put = putByMethodIn(() => (currentScope()!.draft as Draft).isChanged)
    for (const [value, copy] of this.#changed())
      if (!put.has(value) && !forOthers.has(value)) throw changedCopy(copy)
    const of = `an object that "${name}" has put into the state`
    for (const value of put) {
      const members = partOf(value) ? undefined : membersOf(value)
      if (members !== undefined) this.#keep(value, { of, isOfState: false, members })
    }
    if (kind === 'turn' && (put.has(result as object) || isInPlace(partOf(result)))) this.#ofState.add(name)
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

/** False for what a turn has taken out of the state, such as the next job of a queue. */
function isInPlace(part: Part | undefined): boolean {
  if (part?.parent?.isTouched !== true || part.isTouched) return part !== undefined
  return membersOf(plain(part.parent.view))!.includes(part.stored)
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
    `${of} was changed later, but it is a copy by then, and nothing stores the change. Reach it through this.state in each turn or update: this.state.messages.at(-1).text += word. To change a value of your own, copy it first with structuredClone, or use toSorted`,
  )
