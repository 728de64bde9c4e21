// One attempt of a step, from its record to its outcome. It is the only part of a workflow that runs outside of turns, so
// it changes nothing itself: it tells its run when it has updates or an outcome.

import { hash } from 'node:crypto'
import { encode } from '../../../checkpoint/records/codec.ts'
import type { StepEntry, WorkflowHead } from '../../../checkpoint/records/workflows.ts'
import { actorCaller } from '../../../mesh/ids.ts'
import { StepTimeoutError } from '../../api/errors.ts'
import { type RunSpan, tracing } from '../../ports/tracing.ts'
import { Cancellation } from '../call/cancellation.ts'
import { typeOfFrame } from '../messages/error-type.ts'
import type { FlowRequest } from '../messages/flow-requests.ts'
import { type ErrorFrame, toFrame } from '../messages/remote-error.ts'
import type { Place } from '../task-queue/places.ts'
import { invoke, NOTED, type WorkflowParts } from './parts.ts'

/** Compensation waits this long for a function that goes on after its time limit. Most clients of HTTP give up within it. */
const OVERTIME_MS = 60_000

/** How code of a workflow has ended. The result is encoded. */
export type Ending =
  | { readonly result: Uint8Array }
  | { readonly error: ErrorFrame; readonly isMistake?: boolean }

export class Attempt {
  readonly #parts: WorkflowParts
  readonly #wake: () => void
  readonly #place: Place | undefined
  readonly #cancellation = new Cancellation()
  readonly #updated: () => void
  #timer: { cancel(): void } | undefined
  #span: RunSpan | undefined
  #isOver = false
  ending: Ending | undefined
  /** Its function has begun and not returned, and is still worth waiting for. */
  isAtWork = false
  /**
   * False once its function has ended in time, unless the mesh has failed its last call
   * [interrupted-step-keeps-number].
   */
  isInterrupted = true
  /** Unique among the attempts of this object. */
  id = ''
  /** The step has made updates that are not stored yet. */
  hasUpdates = false
  isAborted = false

  constructor(parts: WorkflowParts, wake: () => void, updated: () => void, place: Place | undefined) {
    this.#place = place
    this.#parts = parts
    this.#wake = wake
    this.#updated = updated
  }

  /** Call it in the turn that has recorded `step`. Rejects if the actor ends here. */
  async run(
    { id: workflow, key, method, trace }: WorkflowHead,
    step: StepEntry,
    closure: number,
    limitMs: number,
  ): Promise<void> {
    const { entry, info, log, taskQueue, services, waits } = this.#parts
    const { name, attempts: attempt } = step
    this.id = `${closure} ${attempt}`
    const { n, lowWaterMark } = taskQueue.numberOf(step)
    await log.whenDurable(log.sequence) // [attempt-after-commit]: the next host has to know of this attempt
    if (this.#isOver) return
    this.#span = tracing.tracer?.run({ type: info.name, method, step: name }, trace)
    this.#timer = services.clock.setTimer(limitMs, () =>
      this.fail({ error: toFrame(tooLong(name, limitMs)) }),
    )
    const args = encode([hash('sha256', `${key} ${name}`).slice(0, 32), attempt, this.id])
    const id = { caller: actorCaller(entry.key, entry.incarnation), n, path: '' }
    const keyed = { root: id, isInterrupted: false }
    this.isAtWork = true
    this.#place?.begun()
    const outcome = await invoke(
      this.#parts,
      { kind: 'step', method, workflow, closure, args },
      {
        id,
        keyed,
        ofStep: true,
        lowWaterMarks: { own: 0, all: lowWaterMark },
        cancellation: this.#cancellation,
        goesOn: () => !this.#isOver,
        isOver: () => this.#isOver,
        waits: waits(),
        span: this.#span,
        flow: { place: 'step', ask: (request) => this.#hear(request) },
      },
    ).finally(this.#place?.free)
    this.#stopWaiting()
    if (this.#isOver) return
    this.isInterrupted = keyed.isInterrupted
    this.#end(outcome)
  }

  /** Ends it with an error, whatever its function does or has returned. */
  fail(ending: Ending): void {
    this.#end(ending)
    this.abort()
    if (this.isAtWork)
      this.#timer = this.#parts.services.clock.setTimer(OVERTIME_MS, () => this.#stopWaiting())
  }

  /** Asks its function to stop. One that has not begun never does, and `error` is its outcome. */
  cancel(error: ErrorFrame): void {
    if (this.isAtWork) this.#cancellation.cancel()
    else if (!this.#isOver) this.fail({ error })
  }

  /** Discards the attempt's updates, and its outcome unless that has arrived. */
  abort(): void {
    this.#close('INTERRUPTED')
    if (this.isAtWork) this.#place?.freeWithin(OVERTIME_MS)
    else this.#place?.free()
    this.isAborted = true
    this.hasUpdates = false
    this.#cancellation.cancel()
  }

  #stopWaiting(): void {
    this.isAtWork = false
    this.#timer?.cancel()
    this.#wake()
  }

  #hear(request: FlowRequest): Promise<Uint8Array> {
    if (request.kind === 'update') {
      this.hasUpdates = !this.isAborted
      this.#updated() // Also if they are dropped, which the executor learns in that turn.
    } else if (request.kind === 'mistake' && !this.#isOver)
      this.fail({ error: request.error, isMistake: true })
    return NOTED
  }

  #end(ending: Ending): void {
    this.ending = ending
    this.#close('error' in ending ? typeOfFrame(ending.error) : undefined)
    this.#wake()
  }

  #close(error: string | undefined): void {
    if (!this.#isOver) this.#span?.end(error)
    this.#isOver = true
    this.#timer?.cancel()
  }
}

const tooLong = (name: string, limitMs: number): Error =>
  new StepTimeoutError(
    `the step "${name}" did not end within ${limitMs} ms. If it needs more time, give it a larger timeoutMs`,
  )
