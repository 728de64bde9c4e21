// Has a user pay for a watch: the time of its method at the host, and the memory of its value and its inputs.

import { weigh } from '../../../checkpoint/records/pieces.ts'
import { isObject } from '../../actors/execute/diff.ts'
import { asRelay } from '../../actors/watch/reader.ts'
import type { Watch } from '../../api/watch.ts'
import type { Budget } from './budget.ts'

/** Weighing visits the whole value, which a patch does not. So it waits for a second, or for this much work at the host. */
const WEIGH = { afterMs: 1000, afterCostMs: 1 }

/** An input of a live query is at its own host, and both encoded and decoded at that of the query. */
const INPUT_COPIES = 3

/** Equal watches share their values. */
const weights = new WeakMap<object, number>()

function weightOf(value: unknown): number {
  if (!isObject(value)) return weigh(value, Infinity)
  if (!weights.has(value)) weights.set(value, weigh(value, Infinity))
  return weights.get(value)!
}

/** Begins the watch. `end` must close it. `onFirst` gets the size of its first value. */
export function meter(
  watch: Watch<unknown>,
  budget: Budget,
  end: (error: unknown) => void,
  onFirst: (bytes: number) => void,
): void {
  const holding = budget.hold(0)
  const forInputs = budget.hold(0)
  let heldForInputs = 0
  let newest: unknown
  let held: number | undefined
  let costMs = 0
  let timer: NodeJS.Timeout | undefined
  let hasEnded = false
  const orEnd = (check: () => void): void => {
    try {
      check()
    } catch (error) {
      if (!hasEnded) end(error)
    }
  }
  const update = (): void => {
    clearTimeout(timer)
    timer = undefined
    costMs = 0
    const before = held
    held = budget.watchMs.time(() => weightOf(newest))
    holding(held)
    if (before === undefined) onFirst(held)
    if (held > (before ?? 0)) orEnd(() => budget.checkRoom(before === undefined ? 'watch' : 'growth'))
  }
  asRelay(watch, (ms, inputBytes) => {
    if (inputBytes !== undefined && !hasEnded) {
      forInputs(INPUT_COPIES * inputBytes)
      if (inputBytes > heldForInputs) orEnd(() => budget.checkRoom(held === undefined ? 'watch' : 'growth'))
      heldForInputs = inputBytes
    }
    if (ms === 0) return
    budget.watchMs.payHost(ms)
    costMs += ms
    orEnd(() => budget.watchMs.check())
    if (!hasEnded && timer !== undefined && costMs >= WEIGH.afterCostMs) update()
  })
  watch.subscribe(({ value, isOver }) => {
    newest = value
    hasEnded = isOver
    if (isOver) {
      clearTimeout(timer)
      holding(0)
      forInputs(0)
    } else if (held === undefined) update()
    else timer ??= setTimeout(update, WEIGH.afterMs).unref()
  })
}
