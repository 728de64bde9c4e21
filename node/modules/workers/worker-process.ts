// Starts, watches and ends the child process behind a worker executor.
//
// - [worker-ends-in-order] A worker is told to end by the closing of its `line`. It then aborts its signals, closes its services,
//   and has a moment for the listeners. It is killed only if it does not return to its event loop, or takes too long.
// - [worker-ends-with-peer] A worker leads a process group. The peer kills that group when the worker has ended, and a guard in the
//   worker kills it when the peer has ended (own-process.ts). So the programs that a worker has started end, too.

import type { ChildProcess } from 'node:child_process'
import type { Socket } from 'node:net'
import type { ActorClass } from '../../api/actor.ts'
import { MeshError } from '../../api/errors.ts'
import { CLOSE_SERVICES_MS } from '../../api/services.ts'
import { toFrame } from '../../kernel/messages/remote-error.ts'
import type { Isolation } from '../../kernel/type/isolation.ts'
import { frameworkAliases } from '../../loader/framework.ts'
import { type KnownCode, learn } from '../../loader/known-code.ts'
import type { Clock } from '../../ports/ports.ts'
import { ChildUsage } from '../../ports/process-usage.ts'
import { within } from '../../ports/timing.ts'
import {
  type AnswerTo,
  FD,
  type FromWorker,
  LAST_MOMENT_MS,
  type Ping,
  type ProcessNews,
  type ToWorker,
  type WorkerRequest,
  type WorkerStart,
} from './messages.ts'
import { codeOf, workerProgram } from './peers-code.ts'
import { listen, write, writeInBatch } from './wire.ts'
import { workerCommand } from './worker-command.ts'
import { relayOutput } from './worker-output.ts'
import { BusyTime, sampleWorker, setWorkerTimer } from './worker-time.ts'

/** The part of `WorkerStart` that `WorkerSide` needs, in a real worker or a simulated one. */
export type WorkerSideStart = Omit<WorkerStart, 'module' | 'code' | 'aliases' | 'beatMs'>

export interface WorkerInit {
  readonly isolation: Isolation
  readonly actorClass: ActorClass
  readonly start: WorkerSideStart
  readonly hear: (message: FromWorker) => void
  readonly answer: (syncRequest: WorkerRequest) => AnswerTo
  /** The worker has ended, or hangs. Can be called more than once. */
  readonly lost: (cause: string) => void
  /** Called after `end`, when the worker's memory is free. */
  readonly ended: () => void
}

export interface WorkerProcess {
  /** The byte arrays of `message` are not copied, and must stay as they are until `written` is called. That always happens. */
  post(message: ToWorker, written?: () => void): void
  /** The total time in which the worker's event loop was busy. This works also while the worker is blocked. */
  busyMs(): number
  memoryBytes(): number
  /** Like a timer of the clock, but counts only the worker's own time [starved-is-not-stuck]. */
  setTimer(ms: number, expired: () => void): { cancel(): void }
  /** After this call, no message of the worker arrives [worker-ends-in-order]. */
  end(): void
}

export type StartWorker = (init: WorkerInit) => WorkerProcess

const IS_WINDOWS = process.platform === 'win32'

/** A worker that has not noticed its end after this much of its own time computes without a break. */
const NOTICE_MS = 500
/** A killed process may still wait for a disk or a GPU. Nobody waits for that process for longer than this. */
const KILL_MS = 2000
/** The pipes of a worker close with it, unless it has passed them to a daemon. */
const LAST_WORDS_MS = 500
/** A worker beats this often within its `unresponsiveMs`, so that each step of its timer finds a new beat. */
const BEATS = 16
/** What Node.js or V8 prints before it aborts a process with a full heap. The signal is that of any other abort. */
const FULL_HEAP = /JavaScript (heap )?out of memory|Fatal JavaScript invalid size error/
/** That message is followed by a native stack, which is shorter than this. */
const LAST_ERROR_CHARACTERS = 32 * 1024

/** The workers that were told to end, and still run. */
const ending = new Set<Promise<unknown>>()

/** A peer that stops waits for this promise, because its process may exit next. */
export const workersEnded = (): Promise<unknown> => Promise.all(ending)

export const startWorkers =
  (clock: Clock): StartWorker =>
  (init) => {
    const { file, flags, env } = workerCommand(init.isolation.memoryMb)
    const { spawn } = process.getBuiltinModule('node:child_process') // on demand: most peers start no worker
    // The type is for `ps`. Every user of the machine can read it there, so the actor's name, which may be a secret, is left out.
    const child = spawn(file, [...flags, workerProgram(), init.start.type], {
      env,
      argv0: process.execPath,
      stdio: ['ignore', 'pipe', 'pipe', 'pipe', 'pipe', 'pipe'],
      // [worker-ends-with-peer] Windows has no groups. There, libuv ends a child with its parent, unless the child is detached.
      detached: !IS_WINDOWS,
      windowsHide: true,
    })
    child.on('error', (error) => init.lost(`its worker could not be started: ${error.message}`))
    if (child.pid !== undefined) return new ChildWorker(child, child.pid, init, clock)
    // The system has refused the process, and the event `error` will say why.
    return {
      post: (_, written) => written?.(),
      busyMs: () => 0,
      memoryBytes: () => 0,
      setTimer: clock.setTimer,
      end: init.ended,
    }
  }

class ChildWorker implements WorkerProcess {
  readonly #child: ChildProcess
  readonly #pid: number
  readonly #init: WorkerInit
  readonly #clock: Clock
  readonly #code: KnownCode
  readonly #pipes: readonly Socket[]
  readonly #line: Socket
  readonly #up: Socket
  readonly #usage: ChildUsage
  readonly #busyTime: BusyTime
  readonly #watchdog: { cancel(): void } | undefined
  /** Resolves when the process has exited, and its last messages and output are read. */
  readonly #gone: Promise<unknown>
  /** How far the worker has come, by its own messages. */
  #phase: 'starting' | 'running' | 'closing' | 'exiting' = 'starting'
  #beats = 0
  #isEnded = false
  /** The end of what the worker has printed to stderr. */
  #lastErrors = ''

  constructor(child: ChildProcess, pid: number, init: WorkerInit, clock: Clock) {
    const { actorClass, isolation } = init
    const { module, unresponsiveMs } = isolation
    this.#child = child
    this.#pid = pid
    this.#init = init
    this.#clock = clock
    this.#code = codeOf(actorClass, isolation)
    const stdio = child.stdio as readonly unknown[] as readonly Socket[]
    this.#pipes = stdio.slice(1)
    for (const pipe of this.#pipes) pipe.on('error', () => {}) // The exit says more.
    this.#line = stdio[FD.line]!
    this.#up = stdio[FD.up]!
    this.#usage = new ChildUsage(pid)
    this.#busyTime = new BusyTime(clock, () => writeInBatch(this.#line, { t: 'ping' } satisfies Ping))
    this.#gone = this.#follow(stdio[1]!, stdio[2]!)
    void this.#gone.then(() => init.lost(this.#causeOfExit()))
    const hangs = (): void =>
      init.lost(
        `its worker did not answer for ${unresponsiveMs} ms. Its code never awaits anything, or needs a larger unresponsiveMs, or none`,
      )
    this.#watchdog =
      unresponsiveMs === undefined ? undefined : this.setTimer(unresponsiveMs, hangs, () => this.#beats)
    write(this.#up, {
      ...init.start,
      module: module!,
      code: this.#code,
      aliases: frameworkAliases(),
      beatMs: unresponsiveMs && unresponsiveMs / BEATS,
    } satisfies WorkerStart)
  }

  post(message: ToWorker, written?: () => void): void {
    writeInBatch(this.#line, message, written)
  }

  busyMs(): number {
    return this.#busyTime.read()
  }

  memoryBytes(): number {
    return this.#usage.read().bytes
  }

  setTimer(ms: number, expired: () => void, progress?: () => number): { cancel(): void } {
    let traffic = this.#traffic()
    const isExcused = (): boolean => {
      // While bytes move through its pipes, a sleeping worker may be waiting for a busy peer to write, to read or to answer.
      const before = traffic
      traffic = this.#traffic()
      return traffic !== before || this.#phase === 'starting'
    }
    const sample = () => sampleWorker(this.#pid)
    return setWorkerTimer(this.#clock, { sample, isExcused }, ms, expired, progress)
  }

  end(): void {
    this.#isEnded = true
    this.#watchdog?.cancel()
    this.#line.destroy()
    const over = this.#awaitEnd().then(() => {
      ending.delete(over)
      this.#init.ended()
    })
    ending.add(over)
  }

  /** Changes when the worker writes, or reads a part of a long write. The stream itself counts only whole writes. */
  #traffic(): string {
    return `${this.#up.bytesRead} ${Reflect.get(this.#line, '_handle')?.writeQueueSize}`
  }

  /** Reads all that the worker says. See `#gone`. */
  async #follow(stdout: Socket, stderr: Socket): Promise<void> {
    relayOutput(stdout, process.stdout)
    relayOutput(stderr, process.stderr)
    stderr.on('data', (text: Buffer) => {
      this.#lastErrors = (this.#lastErrors + text.toString('latin1')).slice(-LAST_ERROR_CHARACTERS)
    })
    const allRead = Promise.all([
      listen<FromWorker | ProcessNews>(this.#up, (message) => this.#hear(message)),
      new Promise((resolve) => this.#child.once('close', resolve)),
    ])
    await new Promise((resolve) => this.#child.once('exit', resolve))
    this.#usage.exited()
    this.#killGroup() // [worker-ends-with-peer]
    await within(this.#clock, allRead, LAST_WORDS_MS, undefined)
  }

  #hear(message: FromWorker | ProcessNews): void {
    switch (message.t) {
      case 'beat':
        if (this.#beats++ === 0) this.#phase = 'running'
        return
      case 'pong':
        this.#usage.reported(message.usage)
        return this.#busyTime.answered(message.busyMs)
      case 'closing':
        this.#phase = 'closing'
        return
      case 'exiting':
        this.#phase = 'exiting'
        return this.#usage.reported(message.usage)
      case 'learned':
        return learn(this.#code, message.code)
      case 'ask':
        return write(this.#up, this.#answer(message.syncRequest))
      default:
        if (!this.#isEnded) this.#init.hear(message)
    }
  }

  #answer(syncRequest: WorkerRequest): AnswerTo {
    if (!this.#isEnded) return this.#init.answer(syncRequest)
    const text = `the worker of ${this.#init.start.context.key} is ending. End the method`
    return { error: toFrame(new MeshError('BAD_STATE_CHANGE', text)) }
  }

  /** [worker-ends-in-order] */
  async #awaitEnd(): Promise<void> {
    const isOverdue = Promise.withResolvers<void>()
    const timers = [
      this.setTimer(NOTICE_MS, () => this.#phase === 'running' && isOverdue.resolve()),
      this.setTimer(CLOSE_SERVICES_MS + LAST_MOMENT_MS, isOverdue.resolve),
    ]
    // A worker that is still starting has run no code of the app.
    if (this.#phase !== 'starting') await Promise.race([this.#gone, isOverdue.promise])
    for (const timer of timers) timer.cancel()
    if (this.#child.exitCode === null && this.#child.signalCode === null) {
      this.#usage.read() // A killed worker does not report its last processor time.
      if (IS_WINDOWS) this.#child.kill('SIGKILL')
      else this.#killGroup()
    }
    await within(this.#clock, this.#gone, KILL_MS, undefined)
    // What is still open must not keep the peer's process alive. Its output is read on [output-is-never-lost].
    for (const each of [this.#child, ...this.#pipes]) each.unref()
  }

  #killGroup(): void {
    try {
      if (!IS_WINDOWS) process.kill(-this.#pid, 'SIGKILL')
    } catch {
      // The group is empty.
    }
  }

  #causeOfExit(): string {
    const { exitCode, signalCode } = this.#child
    const { memoryMb } = this.#init.isolation
    const how = signalCode ?? `exit code ${exitCode}`
    if (this.#phase === 'exiting') return `its worker ended with ${how}, because its code called process.exit`
    if (signalCode === 'SIGKILL')
      return 'its worker was killed with SIGKILL, as the system does when the machine or the container runs out of memory'
    if (FULL_HEAP.test(this.#lastErrors))
      return `its worker ran out of memory${memoryMb === undefined ? '' : ` (${memoryMb} MB of heap)`}: give it a larger memoryMb, or keep less`
    const what = this.#phase === 'starting' ? 'could not start Node.js, which ended' : 'crashed'
    return `its worker ${what} with ${how}. The peer's stderr may say why`
  }
}
