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
import { type ErrorFrame, toFrame } from '../messages/remote-error.ts'
import { type RetryPolicy, retryPolicyOf } from '../type/retry-policy.ts'
import { Copies, unraced } from './flow-checks.ts'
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

  /**
   * Runs the method in its scope. That stays open for its other branches, and keeps their functions, until its signal is
   * aborted. So this settles only if the method fails.
   */
  async start(id: string, scope: CallScope, method: (flow: Workflow) => unknown): Promise<never> {
    const copies = new Copies()
    let error: ErrorFrame | undefined
    try {
      await method(this.#make(id, scope, copies))
    } catch (thrown) {
      error = toFrame(thrown)
      if (error.code !== 'WORKFLOW_CANCELLED') throw thrown
    }
    copies.check()
    void scope.flow!.ask({ kind: 'end', error })
    return never()
  }

  #make(id: string, scope: CallScope, copies: Copies): Workflow {
    const closures = new Map<string, number>()
    scope.signal.addEventListener('abort', () => {
      for (const closure of closures.values()) this.#closures.delete(closure)
    })
    const ask = async (name: string, check: () => readonly [Closure, NameOptions]): Promise<never> => {
      const closure = ++this.#numbers
      const inside = currentScope()?.owner === scope.owner ? currentScope()! : scope
      let checked: ReturnType<typeof check>
      try {
        checkName(name, closures, inside)
        checked = check()
        // A turn may store the changed copy.
        if (checked[1].kind !== 'turn') copies.check()
      } catch (error) {
        ;(inside.flow ? inside : scope).mistake(error)
        return never()
      }
      if (!scope.open || scope.signal.aborted) return never()
      closures.set(name, closure)
      this.#closures.set(closure, checked[0])
      try {
        const result = decodeUser(await scope.flow!.ask({ name, closure, ...checked[1] }), this.#makeRef)
        copies.gets(name, result)
        return result as never
      } finally {
        this.#closures.delete(closure)
      }
    }
    const reach: typeof ask = (name, check) => unraced(ask(name, check))
    const inTurn = (name: string, kind: 'turn' | 'until', work: () => unknown): (() => unknown) => {
      const checked = atOnce(name, work)
      return () => copies.during(name, kind, checked)
    }
    return {
      id,
      step: (name, work, options = {}) =>
        reach(name, () => [
          attemptsOf(name, functionOf(name, work), copies),
          stepOptions(name, options, this.#retry),
        ]),
      turn: (name, work, options = {}) =>
        reach(name, () => {
          checkNames(options, MARKS, 'options')
          return [inTurn(name, 'turn', work), { kind: 'turn', ms: undefined, ...marksOf(options) }]
        }),
      until: (name: string, look: () => unknown, options: UntilOptions = {}) =>
        reach(name, () => {
          checkNames(options, { ...MARKS, timeoutMs: true }, 'options')
          const ms = options.timeoutMs === undefined ? undefined : durationOf(name, options.timeoutMs)
          const looking = inTurn(name, 'until', look)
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

const MARKS = { cancellable: true, added: true } as const
const marksOf = ({ cancellable, added }: TurnOptions): NameMarks => ({ cancellable, isAdded: added === true })

/** With a key and a number, the closure makes an attempt. Without, it runs the updates of the last one, and counts them. */
function attemptsOf(name: string, work: (step: Step) => unknown, copies: Copies): Closure {
  let waiting: (() => unknown)[] = []
  return (key?: string, attempt?: number) => {
    if (key === undefined || attempt === undefined)
      return copies.during(name, 'update', () => waiting.splice(0).map((change) => change()).length)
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
  const { timeoutMs: ms = STEP_MS, cancellable: _, added: __, limit, ...retry } = options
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
