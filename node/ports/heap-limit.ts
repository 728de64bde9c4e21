// The limit of V8's old generation. A process ends when its live objects pass that limit.
//
// - [heap-limit-is-asked] V8 tells only the sum of both generations, and sizes each by the memory of the container, in ways that
//   change with its releases. So the split comes from the flags of this process, or else from V8 itself: it tells a thread how large
//   its young generation is, and gives each thread the same by default.

import { getHeapStatistics } from 'node:v8'
import { isMainThread, resourceLimits, Worker } from 'node:worker_threads'
import { givenHeapMiB } from './heap-flags.ts'

const MIB = 2 ** 20
/** The young generation has two semi-spaces, and as much as a third for large objects. */
const SEMI_SPACES = 3
/** What is set aside for the young generation if V8 does not tell its size: more than V8 takes of a heap that it splits itself. */
const UNTOLD_YOUNG_SHARE = 1 / 4
/** A thread gets its limits in about a millisecond, before it runs any code. */
const THREAD_START_MS = 2000

/** Read at once, because an app may change NODE_OPTIONS for its children. */
const GIVEN = {
  oldSpace: givenHeapMiB('max-old-space-size', process.execArgv),
  semiSpace: givenHeapMiB('max-semi-space-size', process.execArgv),
  heap: givenHeapMiB('max-heap-size', process.execArgv),
}

let limit: number | undefined

/** In bytes [heap-limit-is-asked]. */
export function heapLimit(): number {
  limit ??= Math.floor(oldMiBOf(getHeapStatistics().heap_size_limit / MIB) * MIB)
  return limit
}

function oldMiBOf(bothMiB: number): number {
  const { oldSpace, semiSpace, heap } = GIVEN
  // The flag is in force only if it leaves a young generation. `--max-old-space-size-percentage`, for example, overrides it.
  if (oldSpace && oldSpace < bothMiB && rounded(bothMiB - oldSpace) === bothMiB - oldSpace) return oldSpace
  // With `--max-heap-size`, V8 ignores the sizes that it tells.
  const youngMiB = semiSpace ? SEMI_SPACES * semiSpace : heap ? undefined : toldYoungMiB()
  const oldMiB = youngMiB === undefined ? 0 : bothMiB - rounded(youngMiB)
  return oldMiB > 0 ? oldMiB : (1 - UNTOLD_YOUNG_SHARE) * bothMiB
}

/** The young generation that V8 makes for a wanted size: it rounds each semi-space up to a power of two. */
const rounded = (youngMiB: number): number => SEMI_SPACES * 2 ** Math.ceil(Math.log2(youngMiB / SEMI_SPACES))

/** Undefined if this process may start no thread. */
function toldYoungMiB(): number | undefined {
  if (!isMainThread) return resourceLimits.maxYoungGenerationSizeMb
  let thread: Worker
  try {
    // Without the app's flags and environment, the thread loads none of the app's code.
    thread = new Worker('', { eval: true, execArgv: [], env: {}, stdout: true, stderr: true })
  } catch {
    return undefined
  }
  thread.on('error', () => {}).unref()
  const told = (): number => thread.resourceLimits?.maxYoungGenerationSizeMb ?? 0
  const unchanging = new Int32Array(new SharedArrayBuffer(4))
  for (let ms = 0; ms < THREAD_START_MS && told() <= 0; ms++) Atomics.wait(unchanging, 0, 0, 1)
  const youngMiB = told()
  void thread.terminate()
  return youngMiB > 0 ? youngMiB : undefined
}
