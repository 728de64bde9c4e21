// The `flow` that a workflow's method gets. It decides nothing: it checks what the code asks for, keeps its functions, and
// tells the host (../workflow/run.ts), which runs them by their numbers.

import { inspect, types } from 'node:util'
import { decodeUser } from '../../../checkpoint/records/codec.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import { BadInputError, StateError } from '../../api/errors.ts'
import { checkNames } from '../../api/option-names.ts'
import type { Step, StepOptions, TurnOptions, UntilOptions, Workflow } from '../../api/workflow-types.ts'
import { MAX_AHEAD_MS, MAX_TIMEOUT_MS } from '../../timing.ts'
import { type CallScope, currentScope } from '../call/scope.ts'
import type { NameMarks, NameOptions } from '../messages/flow-requests.ts'
import { type RetryPolicy, retryPolicyOf } from '../type/retry-policy.ts'
import { limitOf } from './step-limit.ts'

/** Longer than a model takes for an answer. */
const STEP_MS = 10 * 60_000
const MAX_NAME_LENGTH = 256

type Closure = (...args: never[]) => unknown

/** The flows of one object. */
export class Flows {
  readonly #retry: RetryPolicy
  readonly #makeRef: MakeRef
  readonly #closures = new Map<number, Closure>()
  #numbers = 0

  constructor(retry: RetryPolicy, makeRef: MakeRef) {
    this.#retry = retry
    this.#makeRef = makeRef
  }

  run(closure: number, args: readonly unknown[]): unknown {
    return this.#closures.get(closure)?.(...(args as never[]))
  }

  /** For the method that runs in that scope. Its functions are kept until the scope's signal is aborted. */
  make(id: string, scope: CallScope): Workflow {
    const closures = new Map<string, number>()
    scope.signal.addEventListener('abort', () => {
      for (const closure of closures.values()) this.#closures.delete(closure)
    })
    const reach = async (name: string, check: () => readonly [Closure, NameOptions]): Promise<never> => {
      const closure = ++this.#numbers
      const inside = currentScope()?.owner === scope.owner ? currentScope()! : scope
      let checked: ReturnType<typeof check>
      try {
        checkName(name, closures, inside)
        checked = check()
      } catch (error) {
        ;(inside.flow ? inside : scope).mistake(error)
        return never()
      }
      if (!scope.open || scope.signal.aborted) return never()
      closures.set(name, closure)
      this.#closures.set(closure, checked[0])
      try {
        return decodeUser(await scope.flow!.ask({ name, closure, ...checked[1] }), this.#makeRef) as never
      } finally {
        this.#closures.delete(closure)
      }
    }
    return {
      id,
      step: (name, work, options = {}) =>
        reach(name, () => [attemptsOf(functionOf(name, work)), stepOptions(name, options, this.#retry)]),
      turn: (name, work, options = {}) =>
        reach(name, () => {
          checkNames(options, MARKS, 'options')
          return [atOnce(name, work), { kind: 'turn', ms: undefined, ...marksOf(options) }]
        }),
      until: (name: string, look: () => unknown, options: UntilOptions = {}) =>
        reach(name, () => {
          checkNames(options, { ...MARKS, timeoutMs: true }, 'options')
          const ms = options.timeoutMs === undefined ? undefined : durationOf(name, options.timeoutMs)
          const looking = atOnce(name, look)
          return [() => unlessMissing(looking()), { kind: 'until', ms, ...marksOf(options) }]
        }),
      sleep: (name, ms, options = {}) =>
        reach(name, () => {
          checkNames(options, MARKS, 'options')
          return [() => {}, { kind: 'sleep', ms: durationOf(name, ms), ...marksOf(options) }]
        }),
    }
  }
}

/** A new one each time, so that whatever waits for it can be collected. */
const never = (): Promise<never> => new Promise(() => {})

const unlessMissing = (found: unknown): unknown => (found === false || found === null ? undefined : found)

const MARKS = { cancellable: true } as const
const marksOf = ({ cancellable }: TurnOptions): NameMarks => ({ cancellable })

/** With a key and a number, the closure makes an attempt. Without, it runs the updates of the last one. */
function attemptsOf(work: (step: Step) => unknown): Closure {
  let waiting: (() => unknown)[] = []
  return (key?: string, attempt?: number) => {
    if (key === undefined || attempt === undefined) return void waiting.splice(0).map((change) => change())
    const scope = currentScope()!
    const { signal } = scope
    const own: typeof waiting = []
    waiting = own
    const update: Step['update'] = (change) => {
      if (scope.open && own.push(atOnce('update', change)) === 1) void scope.flow!.ask({ kind: 'update' })
    }
    return work({ key, attempt, signal, update })
  }
}

/** A turn that waited would keep the actor from its calls. */
function atOnce(name: string, work: () => unknown): () => unknown {
  if (types.isAsyncFunction(functionOf(name, work)))
    throw new StateError(
      `the function of "${name}" is asynchronous, but only that of a step may be. Remove async, and await things in flow.step. ref.send needs no await`,
    )
  return () => {
    const result = work()
    if (!types.isPromise(result)) return result
    result.catch(() => {}) // nobody waits for it
    throw new StateError(
      `the function of "${name}" returned a promise, but only that of a step may. Await things in flow.step. For a send, write () => void ref.send.method()`,
    )
  }
}

function functionOf<Work>(name: string, work: Work): Work {
  if (typeof work === 'function') return work
  throw new BadInputError(`"${name}" got no function. Put () => in front of its work`)
}

function checkName(name: string, used: ReadonlyMap<string, unknown>, { flow }: CallScope): void {
  if (typeof name !== 'string' || name === '' || name.length > MAX_NAME_LENGTH || !name.isWellFormed())
    throw new BadInputError(
      `${inspect(name, { maxStringLength: 40 })} can't be a name in a workflow. Begin with a text of 1 to ${MAX_NAME_LENGTH} characters: flow.step('pay', () => …)`,
    )
  if (flow?.place !== 'workflow')
    throw new BadInputError(
      `"${name}" is inside a ${flow?.place ?? 'call'}. Use flow only in the workflow's method itself, and update(() => …) to change the state from a step`,
    )
  if (used.has(name))
    throw new BadInputError(
      `the name "${name}" is used twice in one workflow. Give each a name of its own, in a loop with its number: \`${name} \${i}\``,
    )
}

function stepOptions(name: string, options: StepOptions, usual: RetryPolicy): NameOptions {
  checkNames(options, { ...usual, ...MARKS, timeoutMs: true, limit: true }, 'options')
  const { timeoutMs: ms = STEP_MS, cancellable: _, limit, ...retry } = options
  if (typeof ms !== 'number' || !(ms > 0))
    throw new BadInputError(`timeoutMs of "${name}" is ${inspect(ms)}: give a number of milliseconds above 0`)
  return {
    kind: 'step',
    ms: Math.min(ms, MAX_TIMEOUT_MS),
    retry: retryPolicyOf(`"${name}": options`, retry, usual),
    limit: limitOf(name, limit),
    ...marksOf(options),
  }
}

/** A time in the past is no mistake: `sleep(name, at - Date.now())` gives one in later runs. */
function durationOf(name: string, ms: number): number {
  if (typeof ms === 'number' && ms <= MAX_AHEAD_MS) return Math.max(0, ms)
  throw new BadInputError(`"${name}" can't wait for ${inspect(ms)}: give milliseconds, at most ten years`)
}
