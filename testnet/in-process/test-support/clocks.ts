// Virtual time for tests that begin some work and then let time pass.

import { setImmediate as nextTurn } from 'node:timers/promises'
import { PeerClock, VirtualClock } from '../clock.ts'

/** Before time passes, all work that needs no time is done. So a test knows to the millisecond when its call began. */
export class ExactClock extends VirtualClock {
  #isRunning = false

  override async run(ms: number, done: () => boolean = () => false): Promise<boolean> {
    if (this.#isRunning) throw new Error('time is passing already: await the earlier wait before this one')
    this.#isRunning = true
    try {
      await nextTurn()
      return done() || (await super.run(ms, done))
    } finally {
      this.#isRunning = false
    }
  }
}

/** The clock of a part that is tested without a mesh. */
export class TestClock extends PeerClock {
  readonly #time: VirtualClock

  constructor() {
    const time = new ExactClock()
    super(time, (run) => run(), 1_700_000_000_000)
    this.#time = time
  }

  async run(ms: number): Promise<void> {
    await this.#time.run(ms)
  }

  /** Resolves with the promise's result while virtual time passes. */
  async await<Result>(promise: Promise<Result>, ms = 120_000): Promise<Result> {
    let isSettled = false
    void Promise.allSettled([promise]).then(() => {
      isSettled = true
    })
    if (await this.#time.run(ms, () => isSettled)) return promise
    throw new Error(`nothing settles within ${ms} ms of virtual time`)
  }
}
