// Finds out what has blocked the event loop. No monitor can run while it is blocked, so methods leave a mark before and
// after they run, and so does a timer. If the timer is late, the longest stretch between two marks is the cause.
//
// All peers of a process share the marks, as they share the event loop.

import { type ActorKey, typeOfActor } from '../../mesh/ids.ts'

/** Other peers begin to suspect this one after about this time. */
const BLOCKED_MS = 1000
const LOOK_MS = 100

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

const listeners = new Set<(block: LoopBlock) => void>()
let timer: NodeJS.Timeout | undefined
let lookedAt = 0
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
  const block = { ms: markedAt - lookedAt, longest }
  lookedAt = markedAt
  longest = { ms: 0 }
  if (block.ms >= BLOCKED_MS + LOOK_MS) for (const listener of listeners) listener(block)
}

/** Calls the listener after each block. Returns the function that ends this. */
export function onBlock(listener: (block: LoopBlock) => void): () => void {
  if (timer === undefined) {
    lookedAt = markedAt = performance.now()
    timer = setInterval(look, LOOK_MS).unref()
  }
  listeners.add(listener)
  return () => {
    listeners.delete(listener)
    if (listeners.size > 0) return
    clearInterval(timer)
    timer = undefined
  }
}
