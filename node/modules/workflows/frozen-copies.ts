// What a workflow holds between its turns is only a copy of what is stored:
//
//     const job = await flow.until('job', () => this.state.jobs.find(({ done }) => !done))
//     job.done = true // would change nothing in the state, so the job would be done again and again
//
// - [copies-are-frozen] Arguments, results, and objects that a turn or an update has put into the state are frozen, with
//   all that is in them. So such a write throws where it is made.

import { types } from 'node:util'
import { MeshError } from '../../api/errors.ts'
import { snapshot } from '../../api/snapshot.ts'
import { currentScope } from '../../kernel/call/scope.ts'
import { bytesOf, isObject } from '../../kernel/draft/diff.ts'
import type { Draft } from '../../kernel/draft/draft.ts'
import { Freezer, isData, isRefusedWrite } from '../../kernel/draft/freezing.ts'

const copies = new WeakSet<object>()
const freezer = new Freezer(refuseChange)

/** The arguments and results of one run. */
export class FrozenCopies {
  /** JavaScript cannot freeze binary data, so each typed array is kept with a copy of its bytes for `checkBinaries`. */
  readonly #binaries = new Map<ArrayBufferView, Uint8Array>()

  add<Value>(value: Value): Value {
    for (const copy of freeze([value])) {
      const binary = types.isArrayBuffer(copy) ? new Uint8Array(copy) : copy
      if (types.isTypedArray(binary)) this.#binaries.set(binary, bytesOf(binary).slice())
    }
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
 * Runs the function of a turn or an update, and freezes what it has put into the state when the draft ends, unless that is dropped.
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
  // Not sooner: a frozen object could not get its prototype back from the shield, and would be allowed in two places.
  if (isKept(result)) draft.onEnd = () => freeze(put)
  return result
}

/** Freezes the values deeply, and returns every object that was frozen. */
function freeze(values: readonly unknown[]): ReadonlySet<object> {
  const all = freezer.freezeDeeply(values)
  for (const value of all) copies.add(value)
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

function refuseChange(): never {
  const error = changedCopy('Cannot change a frozen Map, Set or Date')
  throw currentScope()?.supervisor?.mistake(error) ?? error
}

/** Turns the engine's error into a mistake with advice. An ordinary error would get the step retried [bug-is-no-outcome]. */
export const explainFrozen = (error: unknown): unknown =>
  isRefusedWrite(error) ? Object.assign(changedCopy(error.message), { cause: error }) : error

const changedCopy = (what: string): Error =>
  new MeshError(
    'BAD_STATE_CHANGE',
    `${what}. A workflow's arguments and results are frozen copies, and so is an object that it has put into the state: nothing would store the change. Reach it through this.state in a turn or update: this.state.jobs[at].done = true. For a value that you want to go on changing, take or store a snapshot(value)`,
  )
