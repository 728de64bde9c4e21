// A method gets a copy of its large arguments, and often makes a large result. We cannot free those arrays, because the method may
// keep them. They take next to no room in V8's heap, so no collection of the young generation comes by itself. V8 would instead visit
// the worker's whole heap after every dozen such calls, which takes as long as all else that the worker does for them.
//
// So a worker asks for collections of the young generation, which visit only the few new objects that are still alive.

import { collectGarbage } from '../../ports/heap.ts'

/** Well below the amount at which V8 begins a full collection of a small heap. */
const COLLECTED_BYTES = 4 * 1024 * 1024

let garbageBytes = 0

/** Counts the large arrays that a method has probably left behind. Call it when the method has ended. */
export function noteGarbage(bytes: number): void {
  garbageBytes += bytes
  if (garbageBytes < COLLECTED_BYTES) return
  garbageBytes = 0
  collectGarbage('minor')
}
