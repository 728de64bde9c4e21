// Starts, watches and ends the worker thread behind a worker executor.

import { inspect } from 'node:util'
import { isError } from '../../../checkpoint/realms.ts'
import { CLOSE_SERVICES_MS } from '../../api/services.ts'
import { entryUrl } from '../../entries.ts'
import type { Isolation } from '../../kernel/type/isolation.ts'
import type { Clock } from '../../ports/ports.ts'
import { within } from '../../ports/timing.ts'
import type { AnswerTo, FromWorker, SyncChannel, ToWorker, WorkerRequest, WorkerStart } from './messages.ts'

/** The part of `WorkerStart` that `WorkerSide` needs, in a real thread or a simulated one. */
export type WorkerSideStart = Omit<WorkerStart, 'beats' | 'beatMs' | 'line' | 'syncRequests' | 'module'>

export interface ThreadInit {
  readonly isolation: Isolation
  readonly start: WorkerSideStart
  readonly hear: (message: FromWorker) => void
  readonly answer: (syncRequest: WorkerRequest) => AnswerTo
  /** The thread has ended, or hangs. Can be called more than once. */
  readonly lost: (cause: string) => void
}

export interface Thread {
  post(message: ToWorker, buffers: ArrayBuffer[]): void
  /** The total time in which the thread's event loop was busy. This works also while the thread is blocked. */
  busyMs(): number
  /** After this call, no message of the thread arrives. It is terminated at once, unless it has said `mustClose`. */
  end(): void
}

export type StartThread = (init: ThreadInit) => Thread

const MAIN = new URL(entryUrl('worker'))

/**
 * Size of the young generation in MB. When a worker reaches its memory limit, Node.js gives it 16 MB more until it is
 * stopped. If a garbage collection has to keep more young objects than that, the whole process aborts. With the default
 * size, 4 of 24 workers that filled their heaps did that; with 16 MB and less, none of 72.
 */
const YOUNG_MB = 8

/** The threads that are closing their services. */
const ending = new Set<Promise<unknown>>()

/** A peer that stops waits for this promise, because its process may exit next. */
export const threadsEnded = (): Promise<unknown> => Promise.all(ending)

export const startWorkers =
  (clock: Clock): StartThread =>
  ({ isolation, start, hear, answer, lost }) => {
    const { module, unresponsiveMs, memoryMb } = isolation
    // A separate channel, because the user's code and some libraries post to the worker's ordinary port.
    const line = new MessageChannel()
    const asked = new MessageChannel()
    const syncRequests = { lock: new Int32Array(new SharedArrayBuffer(4)), answers: asked.port2 }
    const beats = new Int32Array(new SharedArrayBuffer(4))
    const workerData: WorkerStart = {
      ...start,
      module: module!,
      beats,
      beatMs: unresponsiveMs && beatEveryMs(unresponsiveMs),
      line: line.port2,
      syncRequests,
    }
    const { Worker } = process.getBuiltinModule('node:worker_threads') // on demand: most peers start no thread
    const worker = new Worker(MAIN, {
      workerData,
      transferList: [line.port2, asked.port2],
      name: start.context.key,
      ...(process.execArgv.some((argument) => PROGRAM.test(argument)) && { execArgv: [] }),
      resourceLimits: {
        maxYoungGenerationSizeMb: YOUNG_MB,
        ...(memoryMb === undefined ? {} : { maxOldGenerationSizeMb: memoryMb }),
      },
    })
    const exited = new Promise((resolve) => worker.once('exit', resolve))
    let mustClose = false
    const hangs = (): void => {
      mustClose = false
      lost(
        `its worker did not answer for ${unresponsiveMs} ms. Its code never awaits anything, or needs a larger unresponsiveMs, or none`,
      )
    }
    const watchdog =
      unresponsiveMs === undefined ? undefined : startWatchdog({ clock, beats, unresponsiveMs, hangs })
    line.port1.on('message', (message: FromWorker) => {
      if (message.t === 'mustClose') mustClose = true
      else if (message.t === 'ask')
        give({ ...syncRequests, answers: asked.port1 }, answer(message.syncRequest))
      else hear(message)
    })
    worker.on('error', (error) => lost(causeOf(error, memoryMb)))
    worker.on('exit', (code) =>
      lost(`its worker ended with exit code ${code}, because its code called process.exit`),
    )
    return {
      post: (message, buffers) => line.port1.postMessage(message, buffers),
      busyMs: () => worker.performance.eventLoopUtilization().active,
      end: () => {
        watchdog?.stop()
        line.port1.close()
        asked.port1.close()
        if (!mustClose) return void worker.terminate()
        const ended = within(clock, exited, CLOSE_SERVICES_MS, undefined).then(() => {
          ending.delete(ended)
          void worker.terminate()
        })
        ending.add(ended)
      },
    }
  }

/** Options of Node.js that contain a program. A worker that inherits them runs it instead of its own. */
const PROGRAM = /^(-e|-p|-pe|--eval|--print|--input-type)(=|$)/

/** Wakes the worker, which is waiting synchronously, with its answer. */
function give({ lock, answers }: SyncChannel, answer: AnswerTo): void {
  answers.postMessage(answer)
  Atomics.store(lock, 0, 1)
  Atomics.notify(lock, 0)
}

function causeOf(error: unknown, memoryMb: number | undefined): string {
  // Any value can have been thrown.
  const known = isError(error) ? error : undefined
  if (known && 'code' in known && known.code === 'ERR_WORKER_OUT_OF_MEMORY')
    return `its worker ran out of memory${memoryMb === undefined ? '' : ` (${memoryMb} MB of heap)`}: give it a larger memoryMb, or keep less`
  const text = known ? `${known.name}: ${known.message}` : inspect(error)
  return `its worker ended by an error: ${text}`
}

/** After this many checks without a beat, the worker is ended. */
const CHECKS = 8

/** How often a worker has to beat so that every check finds a new beat. */
const beatEveryMs = (unresponsiveMs: number): number => unresponsiveMs / CHECKS / 2

/**
 * Calls `hangs` when the worker has not incremented `beats` for about `unresponsiveMs`. It counts checks instead of time, so that
 * a pause of the peer's own thread is not blamed on the worker.
 */
function startWatchdog({
  clock,
  beats,
  unresponsiveMs,
  hangs,
}: {
  clock: Clock
  beats: Int32Array
  unresponsiveMs: number
  hangs: () => void
}) {
  let [seen, misses] = [0, 0]
  const check = (): void => {
    const count = Atomics.load(beats, 0)
    // Before the first beat, the thread itself is starting, which has its own time limit.
    misses = count === seen && count > 0 ? misses + 1 : 0
    seen = count
    if (misses < CHECKS) timer = clock.setTimer(unresponsiveMs / CHECKS, check)
    else hangs()
  }
  let timer = clock.setTimer(unresponsiveMs / CHECKS, check)
  return { stop: () => timer.cancel() }
}
