// Has a user pay for a watch: the time of its method at the host, and the memory of its value and its inputs.
//
// - [costly-watch-rests] Other users cause the costs of a watch, so a lack of time never ends one. The watch rests instead:
//   it keeps its last value, is not live, and holds nothing at the hosts. When the debt is paid, it opens again.
// - [large-watch-rests] Other users also make a value grow, so a lack of memory never ends a watch either. The gateway passes
//   the value on, drops it, and lets the watch rest. So the client gets whole values, one at a time, until they fit again.

import { weigh } from '../../../checkpoint/records/pieces.ts'
import { hasCode, MeshError } from '../../api/errors.ts'
import { wasTakenBack } from '../../api/lineage.ts'
import type { Watch, WatchState } from '../../api/watch.ts'
import { isObject } from '../../kernel/draft/diff.ts'
import { isStandIn } from '../../kernel/type/actor-entry.ts'
import { asRelay } from '../../modules/watches/reader.ts'
import { NOT_BEGUN } from '../../modules/watches/subscription.ts'
import { type Budget, BYTES_OF } from './budget.ts'
import { isPassing, problemOf } from './problems.ts'

type State = WatchState<unknown>

/** Weighing visits the whole value, which a patch does not. So it waits for a second, or for this much work at the host. */
const WEIGH = { afterMs: 1000, afterCostMs: 1 }

/** An input of a live query is at its own host, and both encoded and decoded at that of the query. */
const INPUT_COPIES = 3

/** The shortest rest, and how long the user's other resting watches wait for the value of one that opens. */
const REST_MS = 250
/** Each opening fetches a whole value. So the rests of a watch that stays too large double, up to this length. */
const LONGEST_REST_MS = 4000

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
  /** Gets each state, never at once. The last one has `isOver`. At one without `hasValue`, let go of all earlier values. */
  readonly hear: (state: State) => void
  /** Whether the client has read what it was sent. A rest lasts until then. */
  readonly isReady: () => boolean
  /** Gets the size of the first value. */
  readonly onFirst: (bytes: number) => void
  /** Gets the error with which a host has made the watch rest. The client sees only that it is not live. */
  readonly report: (error: unknown) => void
}

export class MeteredWatch {
  readonly #init: MeteredWatchInit
  readonly #forValue
  readonly #forInputs
  /** Undefined during a rest, until it opens again. */
  #watch: Watch<unknown> | undefined
  #state: State = NOT_BEGUN
  /** From the beginning of a rest until the next value. */
  #rest: PromiseWithResolvers<void> | undefined
  #valueBytes: number | undefined
  #inputBytes = 0
  /** The bytes of the value and the inputs at the last `#checkRoom`. */
  #checkedBytes = 0
  #stopGivingWay: (() => void) | undefined
  #lastDrop = { at: -Infinity, restMs: 0 }
  #unweighedMs = 0
  #timer: NodeJS.Timeout | undefined

  /** Begins the watch. Throws like `open`. */
  constructor(init: MeteredWatchInit) {
    this.#init = init
    this.#forValue = init.budget.hold(0)
    this.#forInputs = init.budget.hold(0)
    this.#open()
  }

  get live(): boolean {
    return this.#state.live
  }

  /** As {@link Watch.fresh}, but it waits for the end of a rest. `twin`: an equal watch that asks in its place. */
  async fresh(twin?: Watch<unknown>): Promise<void> {
    if (this.#rest) await this.#rest.promise
    const watch = this.#watch
    try {
      if (watch !== undefined) await (twin ?? watch).fresh()
    } catch (error) {
      if (this.#state.isOver) throw this.#state.error ?? error
      if (this.#rest === undefined && watch === this.#watch) throw error
    }
    if (this.#rest) await this.#rest.promise
    if (this.#state.error) throw this.#state.error
  }

  /** [large-watch-rests] */
  readonly dropValue = (): void => {
    if (this.#state.isOver) return
    const at = performance.now()
    const isAgain = at - this.#lastDrop.at < 2 * LONGEST_REST_MS
    this.#lastDrop = { at, restMs: isAgain ? Math.min(2 * this.#lastDrop.restMs, LONGEST_REST_MS) : REST_MS }
    this.#state = { ...this.#state, value: undefined, hasValue: false }
    this.#release()
    if (this.#watch === undefined) this.#init.hear(this.#state)
    else this.#beginRest(this.#lastDrop.restMs)
  }

  close(error?: unknown): void {
    if (this.#state.isOver) return
    this.#state = { ...NOT_BEGUN, isOver: true, error: error as Error | undefined }
    this.#watch?.close()
    this.#watch = undefined
    this.#release()
    this.#rest?.resolve()
    this.#init.hear(this.#state)
  }

  #release(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#stopGivingWay?.()
    this.#valueBytes &&= 0
    this.#inputBytes = 0
    this.#checkedBytes = 0
    this.#forValue(0)
    this.#forInputs(0)
  }

  #open(): void {
    const { budget, open } = this.#init
    const watch = open()
    this.#watch = watch
    const isAskedFor = this.#valueBytes === undefined
    let isOpening = true
    let restartsBefore: number | undefined
    // A rest begins once the watch has run up as much debt as opening it costs. So a cheap watch stays open beside a costly one.
    let [openingMs, owedMs] = [0, 0]
    asRelay(watch, (ms, inputBytes) => {
      if (inputBytes !== undefined && watch === this.#watch) this.#holdInputs(inputBytes)
      if (ms === 0) return
      budget.payForWatch(ms, isOpening && isAskedFor)
      if (isOpening) openingMs += ms
      else owedMs = budget.watchMs.lacking() ? owedMs + ms : 0
      this.#unweighedMs += ms
      if (this.#timer !== undefined && this.#unweighedMs >= WEIGH.afterCostMs) this.#weigh()
      if (watch === this.#watch && !isOpening && owedMs > openingMs) this.#beginRest()
    })
    watch.subscribe((state) => {
      if (watch !== this.#watch) return
      if (state.isOver) return this.#endedBy(state.error)
      if (restartsBefore === undefined) {
        const change = changeBetween(this.#state, state)
        if (change === 'replaced') return this.close(wasDeleted())
        restartsBefore = this.#state.restarts + Number(change === 'went back')
        queueMicrotask(() => {
          isOpening = false // The cost of this value has arrived meanwhile.
        })
      }
      this.#show(restartsBefore === 0 ? state : { ...state, restarts: restartsBefore + state.restarts })
    })
  }

  #endedBy(error: unknown): void {
    const isTooLarge = hasCode(error, 'TOO_LARGE') || hasCode(error, 'OVERLOADED')
    if (isTooLarge && this.#valueBytes !== undefined) {
      if (this.#state.hasValue) this.#init.report(error)
      this.dropValue()
    } else if (this.#rest && isPassing(problemOf(error, 'no').status)) this.#beginRest()
    else this.close(error)
  }

  #show(state: State): void {
    const rest = this.#rest
    const isFirstOfOpening = rest !== undefined || !this.#state.hasValue
    this.#state = state
    this.#rest = undefined
    rest?.resolve()
    if (isFirstOfOpening) this.#weigh(true)
    else this.#timer ??= setTimeout(() => this.#weigh(), WEIGH.afterMs).unref()
    if (this.#state === state) this.#init.hear(state)
  }

  /** [costly-watch-rests] */
  #beginRest(restMs = REST_MS): void {
    if (this.#state.isOver) return
    const watch = this.#watch
    this.#watch = undefined
    this.#rest ??= Promise.withResolvers()
    watch?.close()
    this.#holdInputs(0)
    this.#wakeAfter(restMs)
    this.#state = { ...this.#state, live: false }
    this.#init.hear(this.#state)
  }

  #wakeAfter(restMs: number): void {
    const { budget, allow, isReady } = this.#init
    const wake = async (): Promise<void> => {
      if (this.#state.isOver) return
      if (!isReady()) return this.#wakeAfter(REST_MS)
      await budget.watchMs.time(allow)
      if (!this.#state.isOver) this.#open()
      await this.#rest?.promise
    }
    const inTurn = (): Promise<void> =>
      new Promise((next) => {
        setTimeout(next, REST_MS).unref()
        wake().then(next, (error) => this.close(error))
      })
    setTimeout(() => void budget.afterWatchDebt(inTurn), restMs).unref()
  }

  #holdInputs(bytes: number): void {
    this.#inputBytes = INPUT_COPIES * bytes
    this.#forInputs(this.#inputBytes)
    // While a watch opens, `#weigh` checks instead. Otherwise the client would never get the value.
    if (this.#rest === undefined && this.#state.hasValue && !this.#checkRoom()) this.dropValue()
  }

  /** `isUnheard`: `hear` has not yet got the value. */
  #weigh(isUnheard = false): void {
    const { budget, onFirst, hear } = this.#init
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#unweighedMs = 0
    const bytes = budget.watchMs.time(() => weightOf(this.#state.value))
    if (this.#valueBytes === undefined) onFirst(bytes)
    this.#valueBytes = bytes
    this.#forValue(bytes)
    if (this.#checkRoom()) return
    this.#release() // The value must not take the room that its own text needs.
    if (isUnheard) hear({ ...this.#state, live: false })
    if (this.#state.hasValue) this.dropValue()
  }

  /** False if the value and the inputs have grown, and there is no room for that. */
  #checkRoom(): boolean {
    const { holdings } = this.#init.budget
    const [before, bytes] = [this.#checkedBytes, (this.#valueBytes ?? 0) + this.#inputBytes]
    this.#checkedBytes = bytes
    this.#stopGivingWay?.()
    if (bytes > before && holdings.refusalOf('growth')) return false
    if (bytes > BYTES_OF.watch) this.#stopGivingWay = holdings.onValueEviction(this.dropValue)
    return true
  }
}

/** What has become of the actor during a rest, by {@link WatchState.position}. That of a list has no record. */
function changeBetween(before: State, after: State): 'replaced' | 'went back' | undefined {
  const [was, is] = [before, after].map(({ position }) => position?.split('.').map(Number) ?? [])
  const [incarnation, , record] = was!
  const hasRecord = record !== undefined && !isStandIn({ incarnation: incarnation! })
  if (hasRecord && is![0] !== incarnation) return 'replaced' // [watch-targets-incarnation]
  const isOlder = (hasRecord && is![2]! < record) || wasTakenBack(before.lineage, after.lineage)
  return isOlder ? 'went back' : undefined // [values-never-go-back]
}

const wasDeleted = (): MeshError<'ACTOR_DIED'> =>
  new MeshError('ACTOR_DIED', 'the actor was stopped or deleted while its watch rested', { executed: 'no' })
