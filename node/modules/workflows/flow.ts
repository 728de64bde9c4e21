// The `flow` that a workflow's method gets. This side decides nothing. It checks each request of the code, keeps the function
// that came with the request under a number, and tells the host (./run.ts), which runs the function by that number.

import { AsyncLocalStorage } from 'node:async_hooks'
import { inspect, types } from 'node:util'
import { decodeUser } from '../../../checkpoint/records/codec.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import type { StateCopy } from '../../../checkpoint/records/state-copies.ts'
import type { Duration } from '../../api/durations.ts'
import { MeshError } from '../../api/errors.ts'
import {
  checkNames,
  checkOptions,
  FLAG,
  millisecondsOf,
  type OptionRule,
  TIMEOUT,
} from '../../api/option-names.ts'
import { outside } from '../../api/running-call.ts'
import { checkNotInSeconds } from '../../api/times.ts'
import { checkLength } from '../../api/unfit-values.ts'
import type {
  RaceOptions,
  Step,
  StepLimit,
  StepOptions,
  TurnOptions,
  UntilOptions,
  Workflow,
} from '../../api/workflow-types.ts'
import { unlessAborted } from '../../kernel/call/cancellation.ts'
import { takeKey } from '../../kernel/call/outside-effects.ts'
import { type CallScope, currentScope } from '../../kernel/call/scope.ts'
import { Draft } from '../../kernel/draft/draft.ts'
import type { Extension, ExtensionInit, Invocation } from '../../kernel/execute/executor.ts'
import { type ErrorFrame, toFrame } from '../../kernel/messages/remote-error.ts'
import { type RetryPolicy, retryPolicyOf } from '../../kernel/type/retry-policy.ts'
import { MAX_AHEAD_MS, MAX_TIMEOUT_MS } from '../../ports/timing.ts'
import {
  type BranchId,
  type FlowRequest,
  type FlowScope,
  flowOf,
  type NameMarks,
  type NameOptions,
  type Site,
  STORE_UPDATES,
} from './flow-requests.ts'
import { FrozenCopies, storing } from './frozen-copies.ts'
import { Updates } from './updates.ts'

export const MAX_NAME_LENGTH = 256

type Closure = (...args: never[]) => unknown
/** Validates the arguments of a name, and returns its function and options. Throws if the arguments are wrong. */
type NameArgumentCheck = () => readonly [Closure, NameOptions]
type BranchFunctions = Readonly<Record<string, () => unknown>>

/** The branch whose code is running, also after an `await` and in the functions that it calls. */
const runningBranch = new AsyncLocalStorage<{ readonly of: Flow; readonly id: BranchId }>()

/** The executor's side of all workflows of one actor object. */
export class Flows implements Extension {
  readonly updates: Updates
  readonly retry: RetryPolicy
  readonly makeRef: MakeRef
  readonly closures = new Map<number, Closure>()
  #numbers = 0

  constructor(object: ExtensionInit) {
    this.retry = object.info.retry
    this.makeRef = object.makeRef
    this.updates = new Updates(object)
    this.closures.set(STORE_UPDATES, (wanted: ReadonlySet<string>) =>
      this.updates.store(currentScope()!.draft as Draft, wanted),
    )
  }

  nextNumber(): number {
    return ++this.#numbers
  }

  /** Each update has already preserved the state's unknown fields, so the draft that stores updates must not do so again. */
  draftFor({ closure, base }: Invocation): Draft | undefined {
    return closure === STORE_UPDATES ? new Draft(base.copy) : undefined
  }

  /** Runs the function with the number `closure`, if there is one. Without a number, runs the workflow's method. */
  call({ method, closure }: Invocation, args: readonly unknown[]): unknown {
    if (closure !== undefined) return this.closures.get(closure)?.(...(args as never[]))
    const [id, own] = args as [string, Uint8Array]
    const scope = currentScope()!
    const ending = new Flow(this, scope).run(id, own, Reflect.get(scope.owner, method).bind(scope.owner))
    return unlessAborted(scope.signal, ending, () => scope.signal.reason)
  }

  changed(copy: StateCopy): void {
    this.updates.changed(copy)
  }
}

/** One run of a workflow's method. */
class Flow {
  readonly #flows: Flows
  readonly #scope: CallScope
  readonly #copies = new FrozenCopies()
  /** The closure number of each name that this run has asked for. */
  readonly #names = new Map<string, number>()
  #batch: number | undefined

  constructor(flows: Flows, scope: CallScope) {
    this.#flows = flows
    this.#scope = scope
    scope.signal.addEventListener('abort', () => {
      for (const closure of this.#names.values()) flows.closures.delete(closure)
    })
  }

  /**
   * Runs the workflow's method. After the method has returned, its scope must stay open for the branches that still run, until
   * the host aborts the scope's signal. So the promise settles only if the method throws.
   */
  async run(id: string, args: Uint8Array, method: (...args: unknown[]) => unknown): Promise<never> {
    let error: ErrorFrame | undefined
    try {
      await method(this.#api(id), ...this.#decode<unknown[]>(args))
    } catch (thrown) {
      error = toFrame(thrown)
      if (error.code !== 'WORKFLOW_CANCELLED') throw thrown
    }
    this.#copies.checkBinaries()
    void this.#tell({ kind: 'end', error })
    return never()
  }

  #api(id: string): Workflow {
    const { updates, retry } = this.#flows
    return {
      id,
      step: (name, work, options = {}) =>
        this.#name(name, () => [
          attemptsOf(name, functionOf(name, work), updates),
          stepOptions(name, options, retry),
        ]),
      turn: (name, work, options = {}) =>
        this.#name(name, () => {
          checkOptions(options, MARKS, 'options')
          return [this.#inTurn(name, work, () => true), { kind: 'turn', ms: undefined, ...marksOf(options) }]
        }),
      until: (name: string, look: () => unknown, options: UntilOptions = {}) =>
        this.#name(name, () => {
          checkOptions(options, { ...MARKS, timeoutMs: true }, 'options')
          const ms = options.timeoutMs === undefined ? undefined : durationOf(name, options.timeoutMs)
          return [
            this.#inTurn(name, unambiguous(name, look), isFound),
            { kind: 'until', ms, ...marksOf(options) },
          ]
        }),
      sleep: (name, ms, options = {}) =>
        this.#name(name, () => {
          checkOptions(options, MARKS, 'options')
          return [() => {}, { kind: 'sleep', ms: durationOf(name, ms), ...marksOf(options) }]
        }),
      race: (name, branches, options = {}) => this.#race(name, branches, options) as Promise<never>,
      all: (branches) => this.#all(branches) as Promise<never>,
    }
  }

  async #name(name: string, check: NameArgumentCheck): Promise<never> {
    const asked = this.#ask(name, check)
    return asked === undefined ? never() : this.#decode<never>(await asked.outcome)
  }

  async #race(name: string, branches: BranchFunctions, options: RaceOptions): Promise<unknown> {
    const asked = this.#ask(name, () => {
      checkOptions(options, { cancellable: FLAG }, 'options')
      return [() => {}, { kind: 'race', ms: undefined, keys: keysOf(name, branches), ...marksOf(options) }]
    })
    if (asked === undefined) return never()
    const results = new Map(
      Object.entries(branches).map(([key, work]) => [key, this.#branch({ fork: asked.closure, key }, work)]),
    )
    const errors: unknown[] = []
    for (const result of results.values()) result.catch((error: unknown) => errors.push(error))
    const winner = this.#decode<string>(await asked.outcome)
    // A loser that could not undo its work must not go unnoticed.
    for (const error of errors) if (toFrame(error).code !== 'WORKFLOW_CANCELLED') throw error
    return { winner, value: await results.get(winner) }
  }

  async #all(branches: readonly (() => unknown)[]): Promise<unknown> {
    const keys = this.#checked('flow.all', () => {
      if (Array.isArray(branches) && branches.every(isFunction)) return Object.keys(branches)
      throw new MeshError(
        'BAD_INPUT',
        'flow.all needs a list of functions: flow.all([() => flow.until(…), () => …])',
      )
    })
    if (keys === undefined) return never()
    const fork = this.#flows.nextNumber()
    if (keys.length > 0) void this.#tell({ kind: 'all', fork, keys, site: this.#site() })
    return Promise.all(branches.map((work, at) => this.#branch({ fork, key: `${at}` }, work)))
  }

  #branch(id: BranchId, work: () => unknown): Promise<unknown> {
    const result = runningBranch.run({ of: this, id }, async () => work())
    result.then(
      () => void this.#tell({ kind: 'settled', branch: id, error: undefined }),
      (error: unknown) => void this.#tell({ kind: 'settled', branch: id, error: toFrame(error) }),
    )
    return result
  }

  /** Asks the host for the outcome of a name. Undefined if the run is over or the request is wrong: the code must then hang. */
  #ask(
    name: string,
    check: NameArgumentCheck,
  ): { closure: number; outcome: Promise<Uint8Array> } | undefined {
    const checked = this.#checked(name, () => {
      checkName(name, this.#names)
      this.#copies.checkBinaries()
      return check()
    })
    if (checked === undefined) return undefined
    const [work, options] = checked
    const closure = this.#flows.nextNumber()
    this.#names.set(name, closure)
    this.#flows.closures.set(closure, work)
    const outcome = this.#tell({ name, closure, site: this.#site(), ...options })
    // Keep the condition of an `until`: the host may run it again to see what it reads [only-awaited-waits-take].
    if (options.kind === 'until') return { closure, outcome }
    return { closure, outcome: outcome.finally(() => this.#flows.closures.delete(closure)) }
  }

  /** Runs `check`. Undefined if the run is over, or if `check` throws, which fails the workflow [bug-is-no-outcome]. */
  #checked<Result>(name: string, check: () => Result): Result | undefined {
    const [scope, current] = [this.#scope, currentScope()]
    const inside = flowOf(current?.owner === scope.owner ? current : scope)
    try {
      checkPlace(name, inside)
      return scope.open && !scope.signal.aborted ? check() : undefined
    } catch (error) {
      return void (inside ?? flowOf(scope))!.mistake(error)
    }
  }

  #site(): Site {
    // The batch ends in a microtask, which runs before any code that awaits this name can resume.
    if (this.#batch === undefined) void Promise.resolve().then(() => (this.#batch = undefined))
    this.#batch ??= this.#flows.nextNumber()
    const running = runningBranch.getStore()
    return { branch: running?.of === this ? running.id : undefined, batch: this.#batch }
  }

  #inTurn(name: string, work: () => unknown, isKept: (result: unknown) => boolean): Closure {
    const checked = atOnce(name, work)
    return () => {
      const result = storing(currentScope()!.draft as Draft, checked, isKept)
      if (!isKept(result)) return undefined
      this.#copies.checkBinaries()
      return result
    }
  }

  #decode<Value>(bytes: Uint8Array): Value {
    return this.#copies.add(decodeUser(bytes, this.#flows.makeRef) as Value)
  }

  #tell(request: FlowRequest): Promise<Uint8Array> {
    return outside(() => flowOf(this.#scope)!.ask(request))
  }
}

/** A new promise each time, so that its waiters can be garbage-collected. */
const never = (): Promise<never> => new Promise(() => {})

const isFound = (found: unknown): boolean => found !== undefined && found !== null && found !== false
const isFunction = (work: unknown): boolean => typeof work === 'function'

const MARKS = { cancellable: FLAG, added: FLAG }
const marksOf = ({ cancellable, added }: TurnOptions): NameMarks => ({ cancellable, isAdded: added === true })

function attemptsOf(name: string, work: (step: Step) => unknown, updates: Updates): Closure {
  return (key: string, attempt: number, id: string) => {
    const scope = currentScope()!
    const updater = { id, name, scope, isOver: false }
    const update: Step['update'] = (change) => {
      scope.checkNotInWork('use update')
      const checked = atOnce('update', change)
      const inside = currentScope()
      if (inside?.owner === scope.owner && flowOf(inside)?.place === 'update') checked()
      else updates.add(updater, checked)
    }
    return work({
      get key(): string {
        const refusal = takeKey(scope)
        if (refusal) throw refusal
        return key
      },
      attempt,
      signal: scope.signal,
      update,
    })
  }
}

/**
 * The condition of a wait, which fails the workflow where the result could mean both "wait" and "go on". With
 * `() => this.state.approvedBy`, an empty text would pass for an approval. With `() => this.state.votes.shift()`, a vote of
 * `false` would go back into the list, and hold up all later ones.
 */
function unambiguous(name: string, look: () => unknown): () => unknown {
  const checked = atOnce(name, look)
  return () => {
    const result = checked()
    const scope = currentScope()!
    if (result || result === undefined || isFound(result) === (scope.draft as Draft).isChanged) return result
    throw flowOf(scope)!.mistake(
      new MeshError(
        'BAD_STATE_CHANGE',
        isFound(result)
          ? `the condition of "${name}" gave ${inspect(result)}, which could mean both to wait and to go on. To wait, return false, as in () => this.state.count > 0. To go on with that value, return it in an object: { value }`
          : `the condition of "${name}" changed the state and gave ${result}, which means to wait, so the change would be dropped. To take such a value, return it in an object: () => list.length > 0 && { value: list.shift() }`,
      ),
    )
  }
}

/** Wraps `work` so that it throws if it is asynchronous. A turn that awaited anything would block the actor's calls. */
function atOnce(name: string, work: () => unknown): () => unknown {
  if (types.isAsyncFunction(functionOf(name, work)))
    throw new MeshError(
      'BAD_STATE_CHANGE',
      `the function of "${name}" is asynchronous, but only that of a step may be. Remove async, and await things in flow.step. ref.send needs no await`,
    )
  return () => {
    const result = work()
    if (!types.isPromise(result)) return result
    result.catch(() => {}) // nobody waits for it
    throw new MeshError(
      'BAD_STATE_CHANGE',
      `the function of "${name}" returned a promise, but only that of a step may. Await things in flow.step. For a send, write () => void ref.send.method()`,
    )
  }
}

function functionOf<Work>(name: string, work: Work): Work {
  if (isFunction(work)) return work
  throw new MeshError('BAD_INPUT', `"${name}" got no function. Put () => in front of its work`)
}

function keysOf(name: string, branches: BranchFunctions): readonly string[] {
  const works = Object.values(branches ?? {})
  if (works.length > 0 && works.every(isFunction)) return Object.keys(branches)
  throw new MeshError(
    'BAD_INPUT',
    `the race "${name}" needs a function for each branch: flow.race('${name}', { reply: () => flow.until(…), timeout: () => flow.sleep(…) })`,
  )
}

function checkPlace(name: string, flow: FlowScope | undefined): void {
  if (flow?.place !== 'workflow')
    throw new MeshError(
      'BAD_INPUT',
      `"${name}" is inside a ${flow?.place === 'update' ? 'step' : (flow?.place ?? 'call')}. Use flow only in the workflow's method itself, and update(() => …) to change the state from a step`,
    )
}

const isName = (name: unknown): boolean =>
  typeof name === 'string' && name !== '' && name.length <= MAX_NAME_LENGTH && name.isWellFormed()

function checkName(name: string, used: ReadonlyMap<string, unknown>): void {
  checkLength('a name in a workflow', name, MAX_NAME_LENGTH)
  if (!isName(name))
    throw new MeshError(
      'BAD_INPUT',
      `${inspect(name, { maxStringLength: 40 })} can't be a name in a workflow. Begin with a string of 1 to ${MAX_NAME_LENGTH} characters: flow.step('pay', () => …)`,
    )
  if (used.has(name))
    throw new MeshError(
      'BAD_INPUT',
      `the name "${name}" is used twice in one workflow. Give each a name of its own, in a loop with its number: \`${name} \${i}\``,
    )
}

const STEP_OPTIONS: Readonly<Record<keyof StepOptions, OptionRule | true>> = {
  ...MARKS,
  attempts: true,
  delayMs: true,
  factor: true,
  maxDelayMs: true,
  timeoutMs: TIMEOUT,
  limit: true,
}

function stepOptions(name: string, options: StepOptions, usual: RetryPolicy): NameOptions {
  checkOptions(options, STEP_OPTIONS, `"${name}": options`)
  const { timeoutMs, cancellable: _, added: __, limit, ...retry } = options
  const ms = millisecondsOf(timeoutMs, 'timeoutMs')
  return {
    kind: 'step',
    ms: ms && Math.min(ms, MAX_TIMEOUT_MS),
    retry: retryPolicyOf(`"${name}": options`, retry, usual),
    limit: limitOf(name, limit),
    ...marksOf(options),
  }
}

/** Checks the option `limit` of a step, and returns a copy. Throws BAD_INPUT. */
function limitOf(step: string, limit: StepLimit | undefined): StepLimit | undefined {
  if (limit === undefined) return undefined
  const wrong = (wanted: string): Error =>
    new MeshError(
      'BAD_INPUT',
      `the limit of "${step}" is ${inspect(limit)}: give ${wanted}, as in { name: 'mail', concurrency: 10, perSecond: 50 }`,
    )
  if (typeof limit !== 'object' || limit === null) throw wrong('an object')
  checkNames(limit, { name: true, concurrency: true, perSecond: true }, 'options.limit')
  const { name, concurrency, perSecond } = limit
  if (!isName(name)) throw wrong(`a name of 1 to ${MAX_NAME_LENGTH} characters`)
  if (concurrency === undefined && perSecond === undefined) throw wrong('concurrency, perSecond or both')
  if (concurrency !== undefined && !(Number.isInteger(concurrency) && concurrency > 0))
    throw wrong('a whole number above 0 for concurrency')
  if (perSecond !== undefined && !(Number.isFinite(perSecond) && perSecond > 0))
    throw wrong('a number above 0 for perSecond')
  return { name, concurrency, perSecond }
}

/** A negative duration counts as 0, because `sleep(name, at - Date.now())` gives one in a replay. */
function durationOf(name: string, given: Duration): number {
  const ms = millisecondsOf(given, `the time for which "${name}" waits`)
  if (typeof ms !== 'number' || !(ms <= MAX_AHEAD_MS))
    throw new MeshError(
      'BAD_INPUT',
      `"${name}" can't wait for ${inspect(ms)}: give milliseconds or a Duration, at most ten years`,
    )
  // The workflow has subtracted `Date.now()`, so only that clock gives its `at` back.
  if (ms < 0) checkNotInSeconds(`the time until which "${name}" waits`, Date.now() + ms, Date.now())
  return Math.max(0, ms)
}
