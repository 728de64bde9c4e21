// V8's heap of this process: how full it is, and whether something large still fits.
//
// - [full-heap-admits-nothing-large] States, answers, watches and requests each have a bound, but those bounds together are more
//   than a small heap, and the app's own objects come on top. So whoever is about to make many objects asks `hasHeapFor` first.
// - [huge-garbage-goes-at-once] V8 leaves gigabytes of dead typed arrays in memory before it hurries: five old versions of a large
//   model. Nobody may free those by hand, because a read or a backup may still use one. So whoever has replaced a huge array
//   calls `collectIfHuge`.

import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { heapLimit } from './heap-limit.ts'

/** Large things may fill this share of the heap. The rest is for small calls, and for the errors of estimates. */
const FULL = 0.8
/** Less always fits, so that a full heap stops only heavy users. */
const SMALL_BYTES = 2 ** 20
/** After a collection that has freed too little, the next one waits this many times as long as that one took. */
const PAUSE_PER_COLLECTION = 10
/** Less garbage is left to V8. */
export const HUGE_BYTES = 32 * 2 ** 20
/** A collection holds calls up for a time that grows with the heap. So it has to free this many times the heap's size. */
const GARBAGE_PER_HEAP = 2

let collector: NodeJS.GCFunction | undefined
let lastCollection = { liveBytes: 0, pausesUntil: 0 }

/** The share of the heap that is in use, with its garbage. */
export const realHeapUsed = (): number => getHeapStatistics().used_heap_size / heapLimit()

/**
 * [full-heap-admits-nothing-large]. `weigh` gives a closer figure than `mostBytes`, and runs only if that matters.
 * Garbage is no reason to refuse, so a heap that seems full is collected first.
 */
export function hasHeapFor(mostBytes: number, weigh?: () => number): boolean {
  if (mostBytes < SMALL_BYTES) return true
  const used = getHeapStatistics().used_heap_size
  const room = FULL * heapLimit()
  if (used + mostBytes <= room) return true
  const bytes = weigh?.() ?? mostBytes
  if (bytes < SMALL_BYTES || used + bytes <= room) return true
  const since = performance.now()
  if (lastCollection.liveBytes + bytes > room && since < lastCollection.pausesUntil) return false
  collectGarbage()
  const now = performance.now()
  const liveBytes = getHeapStatistics().used_heap_size
  lastCollection = { liveBytes, pausesUntil: now + PAUSE_PER_COLLECTION * (now - since) }
  return liveBytes + bytes <= room
}

/** [huge-garbage-goes-at-once]. `garbageBytes`: about the size of what has just become garbage. */
export function collectIfHuge(garbageBytes: number): void {
  if (garbageBytes < HUGE_BYTES) return
  if (garbageBytes >= GARBAGE_PER_HEAP * getHeapStatistics().used_heap_size) collectGarbage()
}

export function collectGarbage(type: 'major' | 'minor' = 'major'): void {
  collector ??= globalThis.gc ?? hiddenCollector()
  if (type === 'minor') collector({ type })
  else collector()
}

/** V8 gives `gc` to each context that is made while the flag is set. The app's own context stays as it is. */
function hiddenCollector(): NodeJS.GCFunction {
  setFlagsFromString('--expose-gc')
  const hidden: NodeJS.GCFunction = runInNewContext('gc')
  setFlagsFromString('--no-expose-gc')
  return hidden
}
