// An actor in a worker that writes down which of its signals have fired.

import { appendFileSync } from 'node:fs'
import { appendFile } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { Actor } from '../../../index.ts'

export class Job extends Actor {
  static readonly options = { isolation: { worker: import.meta.url } }

  /** Never returns. The listener of `signal` needs a moment. */
  async run(file: string, then: 'wait' | 'exit'): Promise<void> {
    const { signal, lifetime } = this.context
    signal.addEventListener('abort', () => {
      appendFileSync(file, ' signal')
      void sleep(20).then(() => appendFile(file, ' later'))
    })
    lifetime.addEventListener('abort', () => appendFileSync(file, ' lifetime'))
    appendFileSync(file, 'begun')
    if (then === 'exit') process.exit()
    await new Promise(() => {})
  }
}
