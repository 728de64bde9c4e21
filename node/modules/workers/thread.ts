// Starts, watches and ends the worker thread behind a worker executor.
//
// - [thread-ends-in-order] A thread is told to end by the closing of its `line`. It then aborts its signals, closes its services,
//   and has a moment for the listeners. `terminate` runs no listener, so a child process of the thread would live on.
//   It is only for a thread that does not return to its event loop, or takes too long.

import { fileURLToPath } from 'node:url'
import { inspect } from 'node:util'
import { isError } from '../../../checkpoint/realms.ts'
import type { ActorClass } from '../../api/actor.ts'
import { CLOSE_SERVICES_MS } from '../../api/services.ts'
import { entryUrl } from '../../entries.ts'
import { UnfitState } from '../../kernel/execute/migration.ts'
import { textOf } from '../../kernel/messages/remote-error.ts'
import { moduleOf } from '../../kernel/type/class-origins.ts'
import type { Isolation } from '../../kernel/type/isolation.ts'
import { checkUnchanged, codeByUrl, codeOfClass, learn } from '../../loader/known-code.ts'
import type { Clock } from '../../ports/ports.ts'
import { within } from '../../ports/timing.ts'
import {
  type AnswerTo,
  type FromWorker,
  LAST_MOMENT_MS,
  LOCK,
  SIGNS,
  type ToWorker,
  type WorkerRequest,
  type WorkerStart,
} from './messages.ts'
import { sampleThread, setThreadTimer, type TimedThread } from './thread-time.ts'

/** The part of `WorkerStart` that `WorkerSide` needs, in a real thread or a simulated one. */
export type WorkerSideStart = Omit<
  WorkerStart,
  'signs' | 'code' | 'beatMs' | 'line' | 'syncRequests' | 'module'
>

export interface ThreadInit {
  readonly isolation: Isolation
  readonly actorClass: ActorClass
  readonly start: WorkerSideStart
  readonly hear: (message: FromWorker) => void
  readonly answer: (syncRequest: WorkerRequest) => AnswerTo
  /** The thread has ended, or hangs. Can be called more than once. */
  readonly lost: (cause: string) => void
  /** Called after `end`, when the thread's memory is free. */
  readonly ended: () => void
}

export interface Thread {
  post(message: ToWorker, buffers: ArrayBuffer[]): void
  /** The total time in which the thread's event loop was busy. This works also while the thread is blocked. */
  busyMs(): number
  /** Like a timer of the clock, but counts only the thread's own time [starved-is-not-stuck]. */
  setTimer(ms: number, expired: () => void): { cancel(): void }
  /** After this call, no message of the thread arrives [thread-ends-in-order]. */
  end(): void
}

export type StartThread = (init: ThreadInit) => Thread

const MAIN = new URL(entryUrl('worker'))
const LOADED_AT = Date.now()

/**
 * Size of the young generation in MB. When a worker reaches its memory limit, Node.js gives it 16 MB more until it is
 * stopped. If a garbage collection has to keep more young objects than that, the whole process aborts. With the default
 * size, 4 of 24 workers that filled their heaps did that; with 16 MB and less, none of 72.
 */
const YOUNG_MB = 8

/** A thread that has not noticed its end after this much of its own time computes without a break. */
const NOTICE_MS = 500
/** `terminate` cannot interrupt native code, such as `execSync`. Nobody waits for such a thread for longer than this. */
const TERMINATE_MS = 2000
/** A worker beats this often within its `unresponsiveMs`, so that each step of its timer finds a new beat. */
const BEATS = 16

/** The threads that were told to end, and still run. */
const ending = new Set<Promise<unknown>>()

/** A peer that stops waits for this promise, because its process may exit next. */
export const threadsEnded = (): Promise<unknown> => Promise.all(ending)

export const startWorkers =
  (clock: Clock): StartThread =>
  ({ isolation, actorClass, start, hear, answer, lost, ended }) => {
    const { module, unresponsiveMs, memoryMb } = isolation
    checkOwnProgram()
    const code = codeByUrl.get(moduleOf(actorClass)) ?? codeByUrl.get(module) ?? codeOfClass(actorClass)
    // A separate channel, because the user's code and some libraries post to the worker's ordinary port.
    const line = new MessageChannel()
    const asked = new MessageChannel()
    const lock = new Int32Array(new SharedArrayBuffer(4))
    const signs = new Int32Array(new SharedArrayBuffer(4 * Object.keys(SIGNS).length))
    const workerData: WorkerStart = {
      ...start,
      module: module!,
      code,
      signs,
      beatMs: unresponsiveMs && unresponsiveMs / BEATS,
      line: line.port2,
      syncRequests: { lock, answers: asked.port2 },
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
    const beats = (): number => Atomics.load(signs, SIGNS.beats)
    const timed: TimedThread = {
      sample: () => sampleThread(Atomics.load(signs, SIGNS.threadId)),
      isExcused: () => beats() === 0 || Atomics.load(lock, 0) === LOCK.asking,
    }
    const setTimer: Thread['setTimer'] = (ms, expired) => setThreadTimer(clock, timed, ms, expired)
    const hangs = (): void =>
      lost(
        `its worker did not answer for ${unresponsiveMs} ms. Its code never awaits anything, or needs a larger unresponsiveMs, or none`,
      )
    const watchdog =
      unresponsiveMs === undefined ? undefined : setThreadTimer(clock, timed, unresponsiveMs, hangs, beats)
    /** Wakes the worker if it waits for an answer. */
    const unlock = (value: number): void => {
      if (Atomics.load(lock, 0) !== LOCK.closed) Atomics.store(lock, 0, value)
      Atomics.notify(lock, 0)
    }
    line.port1.on('message', (message: FromWorker) => {
      if (message.t === 'learned') return learn(code, message.code)
      if (message.t !== 'ask') return hear(message)
      asked.port1.postMessage(answer(message.syncRequest))
      unlock(LOCK.free)
    })
    /** [thread-ends-in-order] */
    const waitForEnd = async (): Promise<void> => {
      const isOverdue = Promise.withResolvers<void>()
      const timers = [
        setTimer(NOTICE_MS, () => Atomics.load(signs, SIGNS.isClosing) === 0 && isOverdue.resolve()),
        setTimer(CLOSE_SERVICES_MS + LAST_MOMENT_MS, isOverdue.resolve),
      ]
      if (beats() > 0) await Promise.race([exited, isOverdue.promise]) // Before that, no code of the app has run.
      for (const timer of timers) timer.cancel()
      await within(clock, worker.terminate(), TERMINATE_MS, undefined)
    }
    worker.on('error', (error) => lost(causeOf(error, memoryMb)))
    worker.on('exit', (code) =>
      lost(`its worker ended with exit code ${code}, because its code called process.exit`),
    )
    return {
      post: (message, buffers) => line.port1.postMessage(message, buffers),
      busyMs: () => worker.performance.eventLoopUtilization().active,
      setTimer,
      end: () => {
        watchdog?.cancel()
        line.port1.close()
        asked.port1.close()
        unlock(LOCK.closed)
        const over = waitForEnd().then(() => {
          ending.delete(over)
          ended()
        })
        ending.add(over)
      },
    }
  }

/** An update of this package would give the thread another program than its peer has [thread-runs-peers-code]. */
function checkOwnProgram(): void {
  try {
    checkUnchanged(fileURLToPath(MAIN), LOADED_AT)
  } catch (error) {
    throw new UnfitState(`its worker cannot start: ${textOf(error)}`)
  }
}

/** Options of Node.js that contain a program. A worker that inherits them runs it instead of its own. */
const PROGRAM = /^(-e|-p|-pe|--eval|--print|--input-type)(=|$)/

function causeOf(error: unknown, memoryMb: number | undefined): string {
  // Any value can have been thrown.
  const known = isError(error) ? error : undefined
  if (known && 'code' in known && known.code === 'ERR_WORKER_OUT_OF_MEMORY')
    return `its worker ran out of memory${memoryMb === undefined ? '' : ` (${memoryMb} MB of heap)`}: give it a larger memoryMb, or keep less`
  const text = known ? `${known.name}: ${known.message}` : inspect(error)
  return `its worker ended by an error: ${text}`
}
