// Finds out what has blocked the event loop. No monitor can run while it is blocked, so methods leave a mark before and
// after they run, and so does a timer. If the timer is late, the longest stretch between two marks is the cause.
//
// All peers of a process share the marks, as they share the event loop.

import { performance } from 'node:perf_hooks'
import { type ActorKey, typeOfActor } from '../../mesh/ids.ts'

/** Other peers begin to suspect this one after about this time. */
const BLOCKED_MS = 1000
const LOOK_MS = 100
/** While the event loop is idle for this share of the time, the timer is slower, because each wake-up costs processor time. */
const REST = { idleShare: 0.9, lookMs: 500 } as const

export interface LoopBlock {
  readonly ms: number
  /** The longest stretch of it between two marks. */
  readonly longest: Stretch
}

export interface Stretch {
  readonly ms: number
  /** `type.method`, if the stretch ended with one. */
  readonly method?: string
  /** The method had awaited something, so other code may have run in that stretch, too. */
  readonly hadAwaited?: boolean
  /** The stretch was this work of the mesh itself, such as `compaction`. */
  readonly ownWork?: string
}

/** Hears that the event loop has turned, when the next look is due, and of the block that has just ended, if any. */
type LookListener = (nextInMs: number, block?: LoopBlock) => void

const listeners = new Set<LookListener>()
let timer: NodeJS.Timeout | undefined
let lookMs = LOOK_MS
let lookedAt = 0
/** For how long the event loop had been idle in all, at `lookedAt`. */
let idleBeforeMs = 0
let markedAt = 0
let longest: Stretch = { ms: 0 }

/** Ends a stretch: of that method, or of other code. */
export function mark(actor?: ActorKey, method?: string, hadAwaited = false): void {
  if (timer === undefined) return
  const now = performance.now()
  const ms = now - markedAt
  markedAt = now
  if (ms <= longest.ms) return
  longest = actor === undefined ? { ms } : { ms, method: `${typeOfActor(actor)}.${method}`, hadAwaited }
}

/** Ends a stretch of the mesh's own work. */
export function markOwn(ownWork: string): void {
  const before = longest
  mark()
  if (longest !== before) longest = { ...longest, ownWork }
}

function look(): void {
  mark()
  const passedMs = markedAt - lookedAt
  const idleMs = performance.nodeTiming.idleTime - idleBeforeMs
  // The longer sleep at rest is no block. Further idle time is one: a pause of the whole process.
  const block = { ms: passedMs - Math.min(idleMs, lookMs - LOOK_MS), longest }
  lookIn(idleMs >= REST.idleShare * passedMs ? REST.lookMs : LOOK_MS)
  for (const listener of listeners) listener(lookMs, block.ms >= BLOCKED_MS + LOOK_MS ? block : undefined)
}

function lookIn(ms: number): void {
  lookMs = ms
  lookedAt = markedAt = performance.now()
  idleBeforeMs = performance.nodeTiming.idleTime
  longest = { ms: 0 }
  timer = setTimeout(look, ms).unref()
}

/** Calls the listener now, and at each look. Returns the function that ends this. */
export function onLook(listener: LookListener): () => void {
  if (timer === undefined) lookIn(LOOK_MS)
  listeners.add(listener)
  listener(lookMs)
  return () => {
    listeners.delete(listener)
    if (listeners.size > 0) return
    clearTimeout(timer)
    timer = undefined
  }
}
