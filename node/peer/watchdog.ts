// Notices that the running code is about to end this process: it exits, hangs, or fills the memory (ADR 0060).
//
// A blocked event loop runs no timer. So a thread watches it, and interrupts it through the inspector, as a debugger does.
// No port is opened for that. All peers of a process share the thread, as they share the event loop.

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { getHeapStatistics, promiseHooks } from 'node:v8'
import { isMainThread, Worker } from 'node:worker_threads'
import { running } from '../api/running-call.ts'

const CHANNEL = 'actor-mesh:watchdog'
const BEAT_MS = 100
/** Memory that is taken without one turn of the event loop. A heap can be full long before a hang counts as one. */
const GROWTH_BYTES = 64 * 2 ** 20
/** Of the heap's limit, which includes room that only young objects can use. */
const CROWDED = 0.4
/** After a crowded heap has grown, its allocations are counted for this long. */
const COUNT_MS = 10_000
/** Between two interrupts, because the listener may find nothing to report at first. */
const AGAIN_MS = 1000
/** A process that exits resets its connections. The other ends can lose what they have not read by then. */
const LINGER_MS = 250

/** Runs in the middle of the dangerous code, in its asynchronous context. Returns whether it has sent something. */
type Listener = () => boolean

/** With the time after which a blocked event loop counts as hung. */
const listeners = new Map<Listener, number>()
const shared = {
  beats: new Int32Array(new SharedArrayBuffer(4)),
  hangMs: new Int32Array(new SharedArrayBuffer(4)),
}
let stop: (() => void) | undefined

/** Returns the function that ends the watch. `failed`: there is no thread, so only an exit is noticed. */
export function watchProcess(
  hangMs: number,
  listener: Listener,
  failed: (error: unknown) => void,
): () => void {
  listeners.set(listener, hangMs)
  Atomics.store(shared.hangMs, 0, Math.min(...listeners.values()))
  stop ??= start(failed)
  return () => {
    if (!listeners.delete(listener) || listeners.size > 0) return
    stop?.()
    stop = undefined
  }
}

const tell = (): boolean => [...listeners.keys()].map((listener) => listener()).includes(true)

function exiting(): void {
  if (tell()) Atomics.wait(shared.beats, 0, shared.beats[0]!, LINGER_MS)
}

/**
 * A call can also fill the heap between its waits, while the event loop turns. So while a crowded heap is reaching new sizes,
 * each promise callback's allocations count for its call. That slows down promises, but a heap that is level costs nothing.
 */
class HeapGrowth {
  readonly #allocated = new WeakMap<object, number>()
  #largest = 0
  #until = 0
  #before = 0
  #stopHooks: ReturnType<typeof promiseHooks.createHook> | undefined

  look(): void {
    const { total_heap_size: size, heap_size_limit: limit } = getHeapStatistics()
    if (size > Math.max(this.#largest, CROWDED * limit)) {
      this.#largest = size
      this.#until = performance.now() + COUNT_MS
      this.#stopHooks ??= promiseHooks.createHook({ before: this.#begin, after: this.#end })
    } else if (performance.now() > this.#until) this.stop()
    if (size < CROWDED * limit) this.#largest = 0
  }

  stop(): void {
    this.#stopHooks?.()
    this.#stopHooks = undefined
  }

  readonly #begin = (): void => {
    if (running.getStore()?.open) this.#before = getHeapStatistics().used_heap_size
  }

  readonly #end = (): void => {
    const call = running.getStore()
    if (!call?.open) return
    const known = this.#allocated.get(call) ?? 0
    const bytes = known + Math.max(0, getHeapStatistics().used_heap_size - this.#before)
    this.#allocated.set(call, bytes)
    if (known < GROWTH_BYTES && bytes >= GROWTH_BYTES) tell()
  }
}

function start(failed: (error: unknown) => void): () => void {
  const growth = new HeapGrowth()
  const timer = setInterval(() => {
    Atomics.add(shared.beats, 0, 1)
    growth.look()
  }, BEAT_MS).unref()
  process.prependListener('exit', exiting)
  subscribe(CHANNEL, tell)
  let thread: Worker | undefined
  try {
    if (!isMainThread) throw new Error('only the main thread can be interrupted')
    thread = new Worker(`(${watch})(require('node:worker_threads').workerData)`, {
      eval: true,
      execArgv: [], // The app's loaders and agents would only cost memory.
      env: {},
      workerData: { ...shared, CHANNEL, BEAT_MS, GROWTH_BYTES, AGAIN_MS } satisfies Watched,
    })
    thread.on('error', failed).unref()
  } catch (error) {
    failed(error)
  }
  return () => {
    clearInterval(timer)
    growth.stop()
    process.off('exit', exiting)
    unsubscribe(CHANNEL, tell)
    void thread?.terminate()
  }
}

type Watched = typeof shared & Record<'BEAT_MS' | 'GROWTH_BYTES' | 'AGAIN_MS', number> & { CHANNEL: string }

/** The program of the thread. It counts its own ticks, so that a pause of the whole process is no hang. */
function watch({ beats, hangMs, CHANNEL, BEAT_MS, GROWTH_BYTES, AGAIN_MS }: Watched): void {
  const { Session } = process.getBuiltinModule('node:inspector')
  const expression = `process.getBuiltinModule('node:diagnostics_channel').channel('${CHANNEL}').publish()`
  let block = { beat: -1, bytes: 0, ms: 0, quietUntilMs: 0 }
  setInterval(() => {
    const [beat, bytes] = [Atomics.load(beats, 0), process.memoryUsage.rss()]
    if (beat !== block.beat) block = { beat, bytes, ms: 0, quietUntilMs: 0 }
    else block.ms += BEAT_MS
    const isDangerous = block.ms >= Atomics.load(hangMs, 0) || bytes - block.bytes >= GROWTH_BYTES
    if (!isDangerous || block.ms < block.quietUntilMs) return
    block.quietUntilMs = block.ms + AGAIN_MS
    const session = new Session()
    session.connectToMainThread()
    session.post('Runtime.evaluate', { expression })
    session.disconnect()
  }, BEAT_MS)
}
