// The `flow` that a workflow's method gets. It decides nothing: it checks what the code asks for, keeps its functions, and
// tells the host (../workflow/run.ts), which runs them by their numbers.

import { inspect, types } from 'node:util'
import { decodeUser } from '../../../checkpoint/records/codec.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import { BadInputError, StateError } from '../../api/errors.ts'
import { checkNames } from '../../api/option-names.ts'
import { outside } from '../../api/running-call.ts'
import type { Step, StepOptions, TurnOptions, UntilOptions, Workflow } from '../../api/workflow-types.ts'
import { MAX_AHEAD_MS, MAX_TIMEOUT_MS } from '../../ports/timing.ts'
import { type CallScope, currentScope } from '../call/scope.ts'
import { type NameMarks, type NameOptions, STORE_UPDATES } from '../messages/flow-requests.ts'
import { type ErrorFrame, toFrame } from '../messages/remote-error.ts'
import { type RetryPolicy, retryPolicyOf } from '../type/retry-policy.ts'
import type { Draft } from './draft.ts'
import { Copies, refuseRaces } from './flow-checks.ts'
import { limitOf } from './step-limit.ts'
import type { Updates } from './updates.ts'

/** Longer than a model takes for an answer. */
const STEP_MS = 10 * 60_000
const MAX_NAME_LENGTH = 256

type Closure = (...args: never[]) => unknown
/** Throws if the arguments of a name are wrong. */
type Check = () => readonly [Closure, NameOptions]

/** The flows of one object. */
export class Flows {
  readonly updates: Updates
  readonly #retry: RetryPolicy
  readonly #makeRef: MakeRef
  readonly #closures = new Map<number, Closure>()
  #numbers = 0

  constructor(retry: RetryPolicy, makeRef: MakeRef, updates: Updates) {
    this.#retry = retry
    this.#makeRef = makeRef
    this.updates = updates
    this.#closures.set(STORE_UPDATES, (wanted: ReadonlySet<string>) =>
      this.updates.store(currentScope()!.draft as Draft, wanted),
    )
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
      refuseRaces()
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
    const askFrom = async (inside: CallScope, name: string, check: Check): Promise<never> => {
      const closure = ++this.#numbers
      let checked: ReturnType<typeof check>
      try {
        checkName(name, closures, inside)
        checked = check()
        if (checked[1].kind === 'turn') copies.openTurns.add(name)
        copies.check()
      } catch (error) {
        ;(inside.flow ? inside : scope).mistake(error)
        return never()
      }
      if (!scope.open || scope.signal.aborted) return never()
      refuseRaces()
      closures.set(name, closure)
      this.#closures.set(closure, checked[0])
      try {
        const outcome = scope.flow!.ask({ name, closure, ...checked[1] })
        const result = decodeUser(await outcome, this.#makeRef)
        copies.gets(name, result)
        return result as never
      } finally {
        refuseRaces()
        copies.openTurns.delete(name)
        this.#closures.delete(closure)
      }
    }
    const ask = (name: string, check: Check): Promise<never> => {
      const inside = currentScope()?.owner === scope.owner ? currentScope()! : scope
      // In the workflow's scope, each promise costs a look at the stack (refuseRaces).
      return outside(() => askFrom(inside, name, check))
    }
    const inTurn = (name: string, kind: 'turn' | 'until', work: () => unknown): (() => unknown) => {
      const checked = atOnce(name, work)
      return () => copies.during(name, kind, checked)
    }
    return {
      id,
      step: (name, work, options = {}) =>
        ask(name, () => [
          attemptsOf(name, functionOf(name, work), copies, this.updates),
          stepOptions(name, options, this.#retry),
        ]),
      turn: (name, work, options = {}) =>
        ask(name, () => {
          checkNames(options, MARKS, 'options')
          return [inTurn(name, 'turn', work), { kind: 'turn', ms: undefined, ...marksOf(options) }]
        }),
      until: (name: string, look: () => unknown, options: UntilOptions = {}) =>
        ask(name, () => {
          checkNames(options, { ...MARKS, timeoutMs: true }, 'options')
          const ms = options.timeoutMs === undefined ? undefined : durationOf(name, options.timeoutMs)
          const looking = inTurn(name, 'until', look)
          return [() => unlessMissing(looking()), { kind: 'until', ms, ...marksOf(options) }]
        }),
      sleep: (name, ms, options = {}) =>
        ask(name, () => {
          checkNames(options, MARKS, 'options')
          return [() => {}, { kind: 'sleep', ms: durationOf(name, ms), ...marksOf(options) }]
        }),
    }
  }
}

/** A new promise each time, so that its waiters can be garbage-collected. */
const never = (): Promise<never> => new Promise(() => {})

const unlessMissing = (found: unknown): unknown => (found === false || found === null ? undefined : found)

const MARKS = { cancellable: true, added: true } as const
const marksOf = ({ cancellable, added }: TurnOptions): NameMarks => ({ cancellable, isAdded: added === true })

function attemptsOf(name: string, work: (step: Step) => unknown, copies: Copies, updates: Updates): Closure {
  return (key: string, attempt: number, id: string) => {
    const scope = currentScope()!
    const updater = { id, name, scope, copies, isOver: false }
    const update: Step['update'] = (change) => {
      const checked = atOnce('update', change)
      const inside = currentScope()
      if (inside?.flow?.place === 'update' && inside.owner === scope.owner) checked()
      else updates.add(updater, checked)
    }
    return work({ key, attempt, signal: scope.signal, update })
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
      `"${name}" is inside a ${flow?.place === 'update' ? 'step' : (flow?.place ?? 'call')}. Use flow only in the workflow's method itself, and update(() => …) to change the state from a step`,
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
