// A closed loop: a fixed number of calls is open at any time. A slow system therefore gets fewer calls. Latencies with
// the same number of open calls can be compared between systems, but say nothing about other loads.
// Only `paced` is an open loop.

import { setTimeout as sleep } from 'node:timers/promises'
import { type Measured, measured } from './statistics.ts'

export interface Plan {
  readonly inFlight: number
  readonly forMs: number
  /** Size of the payload in each call and in its answer. */
  readonly bytes: number
}

/** Share of the time that is not counted, because the first calls run uncompiled code with empty caches. */
const WARM_UP_SHARE = 0.2

/** `call(n)` makes the n-th call. If it rejects, the measurement ends with its error. */
export async function drive(call: (n: number) => Promise<unknown>, plan: Plan): Promise<Measured> {
  const times: number[] = []
  const start = performance.now()
  const countFrom = start + plan.forMs * WARM_UP_SHARE
  const until = start + plan.forMs
  let issued = 0
  const lane = async (): Promise<void> => {
    for (let at = performance.now(); at < until;) {
      await call(issued++)
      const ended = performance.now()
      if (ended >= countFrom) times.push(ended - at)
      at = ended
    }
  }
  await Promise.all(Array.from({ length: plan.inFlight }, lane))
  return measured(times, performance.now() - countFrom)
}

/** Makes each of `count` calls once, with a limited number at a time. */
export async function each(
  count: number,
  inFlight: number,
  call: (n: number) => Promise<unknown>,
): Promise<Measured> {
  const times: number[] = []
  const start = performance.now()
  let issued = 0
  const lane = async (): Promise<void> => {
    while (issued < count) {
      const at = performance.now()
      await call(issued++)
      times.push(performance.now() - at)
    }
  }
  await Promise.all(Array.from({ length: Math.min(inFlight, count) }, lane))
  return measured(times, performance.now() - start)
}

/** One call: when it was due, from the start of the measurement, and how long after that it ended. */
export interface Timed {
  readonly dueMs: number
  readonly tookMs: number
}

/**
 * Calls at a fixed rate until `event` is over. A call is timed from when it was due, so a pause counts for everybody who
 * waited. `call` must not reject.
 */
export async function paced(
  call: (n: number) => Promise<unknown>,
  perSecond: number,
  event: Promise<unknown>,
): Promise<Measured & { readonly timeline: readonly Timed[] }> {
  const start = performance.now()
  const elapsed = (): number => performance.now() - start
  const calls: Promise<Timed>[] = []
  const timed = (dueMs: number) => call(calls.length).then(() => ({ dueMs, tookMs: elapsed() - dueMs }))
  let isOver = false
  void Promise.allSettled([event]).then(() => {
    isOver = true
  })
  for (let dueMs = 0; !isOver;) {
    await sleep(1)
    for (const now = elapsed(); dueMs <= now; dueMs += 1000 / perSecond) calls.push(timed(dueMs))
  }
  const timeline = await Promise.all(calls)
  await event
  return {
    ...measured(
      timeline.map(({ tookMs }) => tookMs),
      elapsed(),
    ),
    timeline,
  }
}

/** A closed loop, or a fixed rate. */
export type Load = Plan | (Omit<Plan, 'inFlight'> & { readonly perSecond: number })

export const offer = (call: (n: number) => Promise<unknown>, load: Load): Promise<Measured> =>
  'perSecond' in load ? paced(call, load.perSecond, sleep(load.forMs)) : drive(call, load)

/** Bytes that repeat only after 251, so that they compress badly and a shift is noticed. */
export const payload = (bytes: number): Uint8Array => Uint8Array.from({ length: bytes }, (_, n) => n % 251)
