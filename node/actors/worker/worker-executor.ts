// An executor in a worker thread, one for each actor. An endless loop, a crash or a full heap stops only that actor.
// This is the side in the peer's thread, which also makes the calls of the methods, each in the scope of its run.

import { encodePieces } from '../../../checkpoint/records/pieces.ts'
import type { Clock } from '../../ports/ports.ts'
import { CallScope } from '../call/scope.ts'
import {
  ACTIVATE_MS,
  type Executor,
  type ExecutorInit,
  ExecutorLost,
  type Invocation,
  type Outcome,
  type Version,
} from '../execute/executor.ts'
import { UnfitState } from '../execute/migration.ts'
import { type ErrorFrame, fromFrame, plainError, textOf } from '../messages/remote-error.ts'
import type { Isolation } from '../type/isolation.ts'
import { type FromWorker, moved, own, type ToWorker } from './messages.ts'
import { type PeerCalls, WorkerRequests } from './requests.ts'
import type { StartThread, Thread, ThreadInit } from './thread.ts'

export interface WorkerExecutorSettings {
  readonly clock: Clock
  readonly startThread: StartThread
  /** Lets other work run between two pieces of a state. */
  readonly pause: () => Promise<void>
  readonly maxBytes: number
  readonly calls: PeerCalls
}

/** Rejects with the constructor's error, with the reason why the class cannot be loaded, or with ExecutorLost. */
export async function openWorkerExecutor(
  init: ExecutorInit,
  isolation: Isolation,
  settings: WorkerExecutorSettings,
): Promise<Executor> {
  const executor = new WorkerExecutor(init, isolation, settings)
  init.signal?.addEventListener('abort', () => executor.end(), { once: true })
  try {
    await executor.ready
    return executor
  } catch (error) {
    executor.end()
    throw error
  }
}

interface Running {
  readonly scope: CallScope
  readonly detach: Invocation['detach']
  readonly resolve: (outcome: Outcome) => void
  readonly reject: (error: ExecutorLost) => void
}

class WorkerExecutor implements Executor {
  readonly ready: Promise<void>
  readonly #init: ExecutorInit
  readonly #thread: Thread
  readonly #requests: WorkerRequests
  readonly #pause: () => Promise<void>
  readonly #clock: Clock
  readonly #runs = new Map<number, Running>()
  #initial: Uint8Array = new Uint8Array()
  /** Settles when the object was made, or has taken a state. */
  #taking: PromiseWithResolvers<void> | undefined
  #isOpen = false
  #next = 1
  #over: ExecutorLost | undefined

  constructor(init: ExecutorInit, isolation: Isolation, settings: WorkerExecutorSettings) {
    this.#init = init
    const { info, context } = init
    const { maxBytes, calls, startThread, pause, clock } = settings
    this.#clock = clock
    this.#pause = pause
    const { meshId, key, peer, boot, restarts, restored, epoch } = context
    this.#requests = new WorkerRequests({
      calls,
      present: () => context.present,
      scope: (run) => this.#runs.get(run)?.scope,
      post: (message, buffers) => this.#post(message, buffers),
    })
    this.#thread = started(startThread, {
      isolation,
      start: {
        type: info.name,
        context: { meshId, key, peer, boot, restarts, restored, epoch },
        init: own(init.init),
        maxBytes,
      },
      hear: (message) => this.#hear(message),
      answer: (syncRequest) => this.#requests.answer(syncRequest),
      lost: (cause) => this.#lost(cause),
    })
    this.ready = this.#take()
  }

  get initial(): Uint8Array {
    return this.#initial
  }

  async begin({ copy, fields }: Version, isInitial: boolean): Promise<void> {
    const pieces = isInitial ? undefined : encodePieces(copy.state)
    copy.hold()
    for (let piece = pieces?.next(); piece !== undefined && piece.done !== true; ) {
      const bytes = own(piece.value)
      this.#post({ t: 'piece', bytes }, moved(bytes))
      piece = pieces?.next()
      if (piece?.done !== true) await this.#pause()
    }
    copy.letGo()
    this.check()
    const taken = this.#take()
    this.#post({ t: 'begin', isInitial, fields })
    await taken
  }

  async renew(): Promise<void> {
    this.check()
    const taken = this.#take()
    this.#post({ t: 'renew' })
    await taken
  }

  run(work: Invocation): Promise<Outcome> {
    if (this.#over !== undefined) return Promise.reject(this.#over)
    const run = this.#next++
    return new Promise((resolve, reject) => {
      // The scope of the calls that the run makes. The worker has the method's own scope and its state.
      this.#runs.set(run, { scope: new CallScope(work.scope, this), detach: work.detach, resolve, reject })
      this.#begin(run, work)
    })
  }

  changed({ bytes }: Version, encoded: Uint8Array): void {
    const patches = own(encoded)
    this.#post({ t: 'changed', bytes, patches }, moved(patches))
  }

  /** Users' classes are not notified. */
  notify(): void {}

  check(): void {
    if (this.#over !== undefined) throw this.#over
  }

  end(): void {
    if (this.#over === undefined) this.#close(new ExecutorLost('its object is over'))
  }

  #begin(run: number, { kind, method, args: values, scope, closure }: Invocation): void {
    const args = own(values)
    const { chain, taskQueue, cancellation } = scope
    const hasTaskQueue = taskQueue !== undefined
    this.#post(
      {
        t: 'run',
        run,
        seed: scope.seed?.(),
        chain,
        hasTaskQueue,
        kind,
        method,
        args,
        closure,
        place: scope.flow?.place,
      },
      moved(args),
    )
    cancellation.listen(() => this.#post({ t: 'cancel', run }))
  }

  #post(message: ToWorker, buffers: ArrayBuffer[] = []): void {
    if (this.#over === undefined) this.#thread.post(message, buffers)
  }

  #hear(message: FromWorker): void {
    if (this.#over !== undefined) return // [uncommitted-work-is-void]: what a lost thread still says is discarded
    switch (message.t) {
      case 'ready':
        this.#initial = message.initial
        this.#isOpen = true
        return this.#taking?.resolve()
      case 'begun':
        return this.#taking?.resolve()
      case 'broken':
        return this.#taking?.reject(thrownBy(message.error))
      case 'strayed':
        return this.#init.strayed(plainError(message.error))
      case 'detach':
        return this.#runs.get(message.run)?.detach?.()
      case 'done':
        return this.#done(message.run, message.outcome)
      default:
        this.#requests.hear(message)
    }
  }

  #done(run: number, outcome: Outcome): void {
    const running = this.#runs.get(run)
    this.#runs.delete(run)
    if (running === undefined) return
    running.scope.open = false
    running.resolve('error' in outcome ? outcome : { ...outcome, left: running.scope.left })
  }

  /** Only methods may take as long as they like. A module, a constructor or `loadState` that hangs ends the thread. */
  #take(): Promise<void> {
    this.#taking = Promise.withResolvers()
    const timer = this.#clock.setTimer(ACTIVATE_MS, () =>
      this.#lost(`its worker was not ready within ${ACTIVATE_MS} ms`),
    )
    return this.#taking.promise.finally(() => timer.cancel())
  }

  /** Reports the loss, once [executor-fails-alone]. */
  #lost(cause: string): void {
    if (this.#over !== undefined) return
    const error = new ExecutorLost(cause)
    this.#over = error
    if (this.#isOpen) this.#init.lost(this, cause)
    this.#close(error)
  }

  #close(error: ExecutorLost): void {
    this.#over = error
    this.#requests.end()
    this.#taking?.reject(error)
    for (const { scope, reject } of this.#runs.values()) {
      scope.open = false
      reject(error)
    }
    this.#runs.clear()
    this.#thread.end()
  }
}

/** A host without room for another thread is not the fault of the class. */
function started(startThread: StartThread, init: ThreadInit): Thread {
  try {
    return startThread(init)
  } catch (error) {
    throw new ExecutorLost(`its worker could not be started: ${textOf(error)}`)
  }
}

/** Rebuilds an error of the class in this thread. */
function thrownBy(frame: ErrorFrame): Error {
  if (frame.name === UNFIT) return new UnfitState(frame.message)
  return frame.kind === 'mesh' ? fromFrame(frame, () => undefined) : plainError(frame)
}

const { name: UNFIT } = new UnfitState('')
