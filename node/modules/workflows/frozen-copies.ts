// What a workflow holds between its turns is only a copy of what is stored:
//
//     const job = await flow.until('job', () => this.state.jobs.find(({ done }) => !done))
//     job.done = true // would change nothing in the state, so the job would be done again and again
//
// - [copies-are-frozen] Arguments, results, and objects that a turn or an update has put into the state are frozen, with
//   all that is in them. So such a write throws where it is made.

import { types } from 'node:util'
import { classHere, typeOf } from '../../../checkpoint/realms.ts'
import { MeshError } from '../../api/errors.ts'
import { snapshot } from '../../api/snapshot.ts'
import { currentScope } from '../../kernel/call/scope.ts'
import { bytesOf, isObject } from '../../kernel/draft/diff.ts'
import type { Draft } from '../../kernel/draft/draft.ts'
import { partOf } from '../../kernel/draft/draft-part.ts'
import { isError, nameOf, textIn } from '../../kernel/messages/thrown.ts'

const copies = new WeakSet<object>()

/** The arguments and results of one run. */
export class FrozenCopies {
  /** JavaScript cannot freeze binary data, so each typed array is kept with a copy of its bytes for `checkBinaries`. */
  readonly #binaries = new Map<ArrayBufferView, Uint8Array>()

  add<Value>(value: Value): Value {
    for (const copy of freeze([value]))
      if (types.isTypedArray(copy)) this.#binaries.set(copy, bytesOf(copy).slice())
    return value
  }

  /** Throws BAD_STATE_CHANGE if a typed array was changed. One that is empty was only transferred to another thread. */
  checkBinaries(): void {
    for (const [binary, was] of this.#binaries)
      if (binary.byteLength > 0 && Buffer.compare(bytesOf(binary), was) !== 0)
        throw changedCopy('Binary data was changed')
  }
}

/**
 * Runs the function of a turn or an update, and then freezes what it has put into the state, unless that is dropped.
 * The state gets its own copy of a frozen value, so `this.state.order = order; this.state.order.paid = true` works.
 */
export function storing<Result>(
  draft: Draft,
  work: () => Result,
  isKept: (result: Result) => boolean = () => true,
): Result {
  const put: unknown[] = []
  draft.adopt = (value) => {
    put.push(thawed(value))
    return put.at(-1)
  }
  const result = work()
  draft.shield.lift() // A frozen object could not get its prototype back.
  if (isKept(result)) freeze(put)
  return result
}

/** Freezes the values deeply, and returns every object that was frozen. */
function freeze(values: readonly unknown[]): ReadonlySet<object> {
  const all = new Set(values.filter(isData))
  for (const value of all) {
    copies.add(value)
    if (types.isTypedArray(value)) continue
    const members =
      types.isMap(value) || types.isSet(value) ? [...value.entries()].flat() : Object.values(value)
    for (const member of members) if (isData(member)) all.add(member)
    for (const name of mutatorsOf(value)) Reflect.defineProperty(value, name, { value: refuseChange })
    Object.freeze(value)
  }
  return all
}

/** Replaces frozen copies in `value` by mutable ones. The code's own containers keep their identity: it may still fill them. */
function thawed(value: unknown, seen = new Set<object>()): unknown {
  if (!isData(value) || seen.has(value)) return value
  if (copies.has(value)) return snapshot(value)
  seen.add(value)
  if (types.isMap(value)) for (const [key, member] of value) value.set(key, thawed(member, seen))
  else if (!types.isTypedArray(value))
    for (const [key, member] of Object.entries(value))
      if (isObject(member)) Reflect.set(value, key, thawed(member, seen))
  return value
}

const CONTAINERS: ReadonlySet<unknown> = new Set([Object, Array, Map, Set, undefined])

/** False for views of the state, which end with their call, and for instances of classes, which cannot be stored. */
const isData = (value: unknown): value is object =>
  isObject(value) &&
  partOf(value) === undefined &&
  (CONTAINERS.has(classHere(typeOf(value))) || types.isDate(value) || types.isTypedArray(value))

const DATE_SETTERS = Object.getOwnPropertyNames(Date.prototype).filter((name) => name.startsWith('set'))

/** The methods that change a value in spite of `Object.freeze`. */
function mutatorsOf(value: object): readonly string[] {
  if (types.isMap(value)) return ['set', 'delete', 'clear', 'getOrInsert', 'getOrInsertComputed']
  if (types.isSet(value)) return ['add', 'delete', 'clear']
  return types.isDate(value) ? DATE_SETTERS : []
}

function refuseChange(): never {
  const error = changedCopy('Cannot change a frozen Map, Set or Date')
  throw currentScope()?.supervisor?.mistake(error) ?? error
}

/** The engine's errors for a write to a frozen object have no code. */
const REFUSED_WRITE = /^Cannot (assign to read only|add|define|redefine|delete) property /

/** Turns a `REFUSED_WRITE` into a mistake with advice. An ordinary error would get the step retried [bug-is-no-outcome]. */
export const explainFrozen = (error: unknown): unknown =>
  isError(error) && nameOf(error) === 'TypeError' && REFUSED_WRITE.test(textIn(error, 'message'))
    ? Object.assign(changedCopy(error.message), { cause: error })
    : error

const changedCopy = (what: string): Error =>
  new MeshError(
    'BAD_STATE_CHANGE',
    `${what}. A workflow's arguments and results are frozen copies, and so is an object that it has put into the state: nothing would store the change. Reach it through this.state in a turn or update: this.state.jobs[at].done = true. For a value that you want to go on changing, take or store a snapshot(value)`,
  )
