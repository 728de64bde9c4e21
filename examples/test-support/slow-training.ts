// The actors of worker-controller.ts, with workers that take their time, and note their work in a file.

import { appendFileSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Worker as FastWorker } from '../worker-controller.ts'

export { Controller } from '../worker-controller.ts'

export class Worker extends FastWorker {
  /** Blocks the thread as a larger model would, but leaves the processor to the peers. */
  protected override checkpoint(firstBatch: number): never {
    const dir = process.env['TRAINING_DIR']!
    appendFileSync(join(dir, this.context.name), `${firstBatch} ${this.state.step}\n`)
    const pauseMs = Number(readFileSync(join(dir, 'pause-ms'), 'utf8'))
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, pauseMs)
    return super.checkpoint(firstBatch)
  }
}
