// A second worker, which answers reads and watches while the actor's own worker computes.
//
// `train()` has been computing for a second, and `progress()` arrives. The reader starts, and gets the state of the last
// record, and from then on every patch. It ends some time after the computation.
//
// - [reader-has-same-state] A read runs on the state with which it was issued, because its answer waits only for the record of
//   that state. So a read that has had to wait for the reader, or that changes workers, is issued again (`RunAgain`).
// - [reader-never-guesses] The reader has no services, and no fields of the actor's object. A read that uses any runs again in
//   the actor's own worker.
// - [reader-sends-once] A read may have to run again, so its messages to connections wait until it has returned. An `async` read
//   that sends may stream for long, and so runs in the actor's own worker instead.
// - [reader-fails-alone] The loss of the reader ends only the reads that run there.

import { type Bytes, isRope, lend } from '../../../checkpoint/records/rope.ts'
import type { Cancellation } from '../../kernel/call/cancellation.ts'
import {
  type Executor,
  type Invocation,
  type MethodOutcome,
  RunAgain,
  type StateVersion,
} from '../../kernel/execute/executor.ts'
import type { TypeInfo } from '../../kernel/type/type-info.ts'

export interface ReaderWorkerInit {
  /** `lost`: the worker has ended by itself. */
  readonly open: (signal: AbortSignal, lost: () => void) => Promise<Executor>
  /** The reader could not start, so reads wait for the actor's own worker. */
  readonly failed: (error: unknown) => void
}

/** The rejection of a run that has needed more than the state [reader-never-guesses]. */
export class NeedsObject extends RunAgain {}

/** The runs that have needed more than the state. A run keeps its `Cancellation` when it is issued again. */
const declined = new WeakSet<Cancellation>()

/** Whether the run could be answered from the state alone. */
export const mayUseReader = (info: TypeInfo, { kind, method, closure, scope }: Invocation): boolean =>
  (kind === 'read' || kind === 'tracked') &&
  closure === undefined &&
  !info.volatile.has(method) &&
  !declined.has(scope.cancellation)

export class ReaderWorker {
  readonly #ended = new AbortController()
  readonly #started: Promise<void>
  /** The changes that were made while the reader started. Undefined after the start. */
  #missed: Parameters<Executor['changed']>[] | undefined = []
  #executor: Executor | undefined
  #running = 0
  hasFailed = false

  /** `version` must be the actor's newest state. */
  constructor({ open, failed }: ReaderWorkerInit, version: StateVersion) {
    version.copy.hold()
    this.#started = this.#start(open, version)
      .catch((error: unknown) => {
        this.hasFailed = true
        if (!this.isOver) failed(error)
      })
      .finally(() => {
        version.copy.letGo()
        this.#missed = undefined
      })
  }

  get isOver(): boolean {
    return this.#ended.signal.aborted
  }
  get isIdle(): boolean {
    return this.#running === 0 && this.#missed === undefined
  }

  async run(work: Invocation): Promise<MethodOutcome> {
    if (this.#executor === undefined) {
      await this.#started
      throw new RunAgain() // [reader-has-same-state]
    }
    this.#running++
    try {
      return await this.#executor.run(work)
    } catch (error) {
      if (error instanceof NeedsObject) declined.add(work.scope.cancellation)
      throw error
    } finally {
      this.#running--
    }
  }

  changed(version: StateVersion, patches: Bytes): void {
    if (this.#executor !== undefined) return this.#executor.changed(version, patches)
    if (isRope(patches)) lend(patches) // [lent-bytes-stay]
    this.#missed?.push([version, patches])
  }

  end(): void {
    this.#ended.abort()
  }

  async #start(open: ReaderWorkerInit['open'], version: StateVersion): Promise<void> {
    let isServing = false
    const executor = await open(this.#ended.signal, () => isServing && this.end())
    try {
      await executor.begin(version, false)
      executor.check()
    } catch (error) {
      executor.end()
      throw error
    }
    for (const change of this.#missed!) executor.changed(...change)
    this.#executor = executor
    isServing = true
  }
}
