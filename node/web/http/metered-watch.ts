// Has a user pay for a watch: the time of its method at the host, and the memory of its value and its inputs.
//
// - [costly-watch-rests] Other users cause the costs of a watch, so a lack of time never ends one. The watch rests instead:
//   it keeps its last value, is not live, and holds nothing at the hosts. When the debt is paid, it opens again.

import { weigh } from '../../../checkpoint/records/pieces.ts'
import { ActorDiedError } from '../../api/errors.ts'
import type { Watch, WatchState } from '../../api/watch.ts'
import { isObject } from '../../kernel/draft/diff.ts'
import { isStandIn } from '../../kernel/type/actor-entry.ts'
import { asRelay } from '../../modules/watches/reader.ts'
import { NOT_BEGUN } from '../../modules/watches/subscription.ts'
import type { Budget } from './budget.ts'
import { isPassing, problemOf } from './problems.ts'

type State = WatchState<unknown>

/** Weighing visits the whole value, which a patch does not. So it waits for a second, or for this much work at the host. */
const WEIGH = { afterMs: 1000, afterCostMs: 1 }

/** An input of a live query is at its own host, and both encoded and decoded at that of the query. */
const INPUT_COPIES = 3

/** The shortest rest, and how long the user's other resting watches wait for the value of one that opens. */
const REST_MS = 250

/** Equal watches share their values. */
const weights = new WeakMap<object, number>()

function weightOf(value: unknown): number {
  if (!isObject(value)) return weigh(value, Infinity)
  if (!weights.has(value)) weights.set(value, weigh(value, Infinity))
  return weights.get(value)!
}

export interface MeteredWatchInit {
  readonly budget: Budget
  /** Makes a watch that has not begun. */
  readonly open: () => Watch<unknown>
  /** Rejects if the user may not open the watch any more. */
  readonly allow: () => Promise<void>
  /** Gets each state, never at once. The last one has `isOver`. */
  readonly hear: (state: State) => void
  /** Gets the size of the first value. */
  readonly onFirst: (bytes: number) => void
}

export class MeteredWatch {
  readonly #init: MeteredWatchInit
  readonly #forValue
  readonly #forInputs
  /** Closed during a rest. */
  #watch: Watch<unknown>
  #state: State = NOT_BEGUN
  /** From the beginning of a rest until the next value. */
  #rest: PromiseWithResolvers<void> | undefined
  #valueBytes: number | undefined
  #inputBytes = 0
  #unweighedMs = 0
  #timer: NodeJS.Timeout | undefined

  /** Begins the watch. Throws like `open`. */
  constructor(init: MeteredWatchInit) {
    this.#init = init
    this.#forValue = init.budget.hold(0)
    this.#forInputs = init.budget.hold(0)
    this.#watch = this.#open()
  }

  get live(): boolean {
    return this.#state.live
  }

  /** As {@link Watch.fresh}, but it waits for the end of a rest. `twin`: an equal watch that asks in its place. */
  async fresh(twin?: Watch<unknown>): Promise<void> {
    if (this.#rest) await this.#rest.promise
    const watch = this.#watch
    try {
      await (twin ?? watch).fresh()
    } catch (error) {
      if (this.#state.isOver) throw this.#state.error ?? error
      if (this.#rest === undefined && watch === this.#watch) throw error
    }
    if (this.#rest) await this.#rest.promise
  }

  close(error?: unknown): void {
    if (this.#state.isOver) return
    this.#state = { ...NOT_BEGUN, isOver: true, error: error as Error | undefined }
    clearTimeout(this.#timer)
    this.#watch.close()
    this.#forValue(0)
    this.#forInputs(0)
    this.#rest?.resolve()
    this.#init.hear(this.#state)
  }

  #open(): Watch<unknown> {
    const { budget, open } = this.#init
    const watch = open()
    const isAskedFor = !this.#state.hasValue
    let phase: 'opening' | 'open' | 'left' = 'opening'
    let restartsBefore: number | undefined
    // A rest begins once the watch has run up as much debt as opening it costs. So a cheap watch stays open beside a costly one.
    let [openingMs, owedMs] = [0, 0]
    const leave = (): void => {
      phase = 'left'
      this.#beginRest()
    }
    asRelay(watch, (ms, inputBytes) => {
      if (inputBytes !== undefined && phase !== 'left') this.#holdInputs(inputBytes)
      if (ms === 0) return
      budget.payForWatch(ms, phase === 'opening' && isAskedFor)
      if (phase === 'opening') openingMs += ms
      else owedMs = budget.watchMs.lacking() ? owedMs + ms : 0
      this.#unweighedMs += ms
      if (this.#timer !== undefined && this.#unweighedMs >= WEIGH.afterCostMs) this.#weigh()
      if (phase === 'open' && owedMs > openingMs) leave()
    })
    watch.subscribe((state) => {
      if (phase === 'left' || this.#state.isOver) return
      if (state.isOver)
        return this.#rest && isPassing(problemOf(state.error, 'no').status)
          ? leave()
          : this.close(state.error)
      if (restartsBefore === undefined) {
        const change = changeBetween(this.#state, state)
        if (change === 'replaced') return this.close(wasDeleted())
        restartsBefore = this.#state.restarts + Number(change === 'went back')
        queueMicrotask(() => {
          if (phase === 'opening') phase = 'open' // The cost of this value has arrived meanwhile.
        })
      }
      this.#show(restartsBefore === 0 ? state : { ...state, restarts: restartsBefore + state.restarts })
    })
    return watch
  }

  #show(state: State): void {
    this.#state = state
    this.#rest?.resolve()
    this.#rest = undefined
    if (this.#valueBytes === undefined) this.#weigh()
    else this.#timer ??= setTimeout(() => this.#weigh(), WEIGH.afterMs).unref()
    if (!this.#state.isOver) this.#init.hear(state)
  }

  /** [costly-watch-rests] */
  #beginRest(): void {
    if (this.#state.isOver) return
    const { budget, allow, hear } = this.#init
    this.#rest ??= Promise.withResolvers()
    const { promise } = this.#rest
    this.#watch.close()
    this.#holdInputs(0)
    const wake = async (): Promise<void> => {
      if (!this.#state.isOver) await budget.watchMs.time(allow)
      if (!this.#state.isOver) this.#watch = this.#open()
      await promise
    }
    const inTurn = (): Promise<void> =>
      new Promise((next) => {
        setTimeout(next, REST_MS).unref()
        wake().then(next, (error) => this.close(error))
      })
    setTimeout(() => void budget.afterWatchDebt(inTurn), REST_MS).unref()
    this.#state = { ...this.#state, live: false }
    hear(this.#state)
  }

  #holdInputs(bytes: number): void {
    if (this.#state.isOver) return
    const hasGrown = bytes > this.#inputBytes
    this.#inputBytes = bytes
    this.#forInputs(INPUT_COPIES * bytes)
    if (hasGrown) this.#checkRoom(this.#valueBytes === undefined)
  }

  #weigh(): void {
    if (this.#state.isOver) return
    const { budget, onFirst } = this.#init
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#unweighedMs = 0
    const before = this.#valueBytes
    const bytes = budget.watchMs.time(() => weightOf(this.#state.value))
    this.#valueBytes = bytes
    this.#forValue(bytes)
    if (before === undefined) onFirst(bytes)
    if (bytes > (before ?? 0)) this.#checkRoom(before === undefined)
  }

  #checkRoom(isFirst: boolean): void {
    try {
      this.#init.budget.checkRoom(isFirst ? 'watch' : 'growth')
    } catch (error) {
      this.close(error)
    }
  }
}

/** What has become of the actor during a rest, by {@link WatchState.position}. That of a list has no record. */
function changeBetween(before: State, after: State): 'replaced' | 'went back' | undefined {
  const [was, is] = [before, after].map(({ position }) => position?.split('.').map(Number) ?? [])
  const [incarnation, , record] = was!
  if (record === undefined || isStandIn({ incarnation: incarnation! })) return undefined
  if (is![0] !== incarnation) return 'replaced' // [watch-targets-incarnation]
  return is![2]! < record ? 'went back' : undefined // [values-never-go-back]
}

const wasDeleted = (): ActorDiedError =>
  new ActorDiedError('the actor was stopped or deleted while its watch rested', { executed: 'no' })
