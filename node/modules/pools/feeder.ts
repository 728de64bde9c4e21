// Reads the inputs of a job from an iterator, in the submitter's process, and adds them to the job.
//
// Two loops share a buffer. One reads the iterator as far as the job wants inputs. The other sends whatever is in the buffer, so a
// slow iterator's input leaves at once, and a quick one's inputs travel in chunks.

import { setImmediate } from 'node:timers/promises'
import type { RefOf } from '../../api/actor.ts'
import type { Inputs } from './held-inputs.ts'
import { type JobActor, type JobView, wasCancelled } from './job.ts'
import { FIRST_INPUT } from './job-state.ts'
import { CHUNK, reaches } from './limits.ts'
import { encodeInput } from './values.ts'

export class Feeder {
  /** Resolves when the job is known to have these inputs so far, and no others [same-name-same-inputs]. Never rejects. */
  readonly verified: Promise<void>
  /** Resolves when the last input is stored. Rejects like the iterator, like `JobActor.add`, or after the abort of `signal`. */
  readonly done: Promise<void>
  readonly #job: RefOf<typeof JobActor>
  readonly #opened: JobView
  readonly #verified = Promise.withResolvers<void>()
  #buffer: Uint8Array[] = []
  #bufferBytes = 0
  #inputsWanted: number
  #hasReadAll = false
  #isOver = false
  /** Resolves, and is replaced, whenever one loop has changed something for which the other may wait. */
  #change = Promise.withResolvers<void>()

  constructor(job: RefOf<typeof JobActor>, opened: JobView, inputs: Inputs, signal?: AbortSignal) {
    const failed = new AbortController()
    const ended = signal ? AbortSignal.any([signal, failed.signal]) : failed.signal
    this.#job = job.with({ signal: ended })
    this.#opened = opened
    this.#inputsWanted = opened.inputsWanted
    this.verified = this.#verified.promise
    ended.addEventListener('abort', () => {
      this.#isOver = true
      this.#changed()
    })
    const reading = this.#read(inputs)
    const sending = this.#send(ended)
    // The iterator may never give its next input, so only its error is awaited.
    this.done = Promise.race([sending, reading.then(() => sending)]).finally(() => failed.abort())
  }

  #changed(): void {
    this.#change.resolve()
    this.#change = Promise.withResolvers()
  }

  async #read(inputs: Inputs): Promise<void> {
    let count = 0
    for await (const input of inputs) {
      const encoded = encodeInput(input, count++)
      this.#bufferBytes += encoded.length
      if (this.#buffer.push(encoded) === 1) this.#changed()
      while (!this.#isOver && (count >= this.#inputsWanted || this.#isBufferFull)) await this.#change.promise
      if (this.#isOver) return
    }
    this.#hasReadAll = true
    this.#changed()
  }

  get #isBufferFull(): boolean {
    return reaches({ count: this.#buffer.length, bytes: this.#bufferBytes }, CHUNK)
  }

  async #send(ended: AbortSignal): Promise<void> {
    const { id, progress } = this.#opened
    let position = FIRST_INPUT
    for (;;) {
      if (position.count >= progress.total && !progress.hasAllInputs) this.#verified.resolve()
      while (this.#buffer.length === 0 && !this.#hasReadAll && !this.#isOver) await this.#change.promise
      await setImmediate() // Lets the iterator give all that it has ready.
      ended.throwIfAborted()
      const inputs = this.#buffer
      const isLast = this.#hasReadAll
      const end = position.count + inputs.length
      this.#buffer = []
      this.#bufferBytes = 0
      this.#changed()
      let added = await this.#job.add(id, position, inputs, isLast)
      while (added.position.count < end) {
        await this.#untilJob(({ progress }) => progress.done + progress.failed > finishedIn(added.view))
        added = await this.#job.add(id, position, inputs, isLast)
      }
      if (isLast) return this.#verified.resolve()
      position = added.position
      if (position.count >= progress.total && !progress.hasAllInputs) this.#verified.resolve()
      const wantsMore = (view: JobView): boolean =>
        view.progress.total >= added.view.progress.total && view.inputsWanted > end
      this.#inputsWanted = (wantsMore(added.view) ? added.view : await this.#untilJob(wantsMore)).inputsWanted
      this.#changed()
    }
  }

  /** Throws CALL_CANCELLED if the job is cancelled first. */
  async #untilJob(condition: (view: JobView) => boolean): Promise<JobView> {
    for await (const view of this.#job.watch.view()) {
      if (view.id !== this.#opened.id || view.progress.status === 'cancelled') break
      if (condition(view)) return view
    }
    throw wasCancelled(this.#opened.progress.name)
  }
}

const finishedIn = ({ progress }: JobView): number => progress.done + progress.failed
