// A host of the day, with the actors for alarms, workflows, watches and deletions. No state grows with time.

import { Actor, type Workflow } from '../../node/index.ts'
import { type HostOptions, start as startWith } from '../day/host.ts'

export { backup, invite, leave, sample } from '../day/host.ts'

/** Short, so that most alarms and workflows find their actor asleep. */
const options = { idleMs: 2000, methods: { read: { read: true } } } as const

export class Tally extends Actor {
  static readonly options = options
  override state = { count: 0 }

  add(): number {
    return ++this.state.count
  }
  read(): number {
    return this.state.count
  }
}

export class Reminder extends Actor {
  static readonly options = options
  override state = { count: 0, rungAt: 0, hasSlept: false }
  #wasSetHere = false

  set(at: number): void {
    this.#wasSetHere = true
    this.schedule.at(at, this.ring)
  }
  ring(): void {
    this.state.count++
    this.state.rungAt = Date.now()
    this.state.hasSlept = !this.#wasSetHere
  }
  read() {
    return this.state
  }
}

/** What each workflow adds to the tally with the name of its order. */
export const EFFECTS = 3

export class Order extends Actor {
  static readonly options = options
  override state = { count: 0 }

  /** False if the last workflow has not ended. */
  place(sleepMs: number): boolean {
    return this.workflows.start('order', this._fulfil, sleepMs)
  }
  read(): number {
    return this.state.count
  }
  async _fulfil(flow: Workflow, sleepMs: number): Promise<void> {
    const tally = () => this.context.actor(Tally, this.context.name)
    await flow.step('reserve', ({ key }) => tally().with({ idempotencyKey: key }).add())
    await flow.sleep('wait', sleepMs)
    await flow.step('charge', ({ key }) => tally().with({ idempotencyKey: key }).add())
    await flow.turn('end', () => {
      this.state.count++
      void tally().send.add()
    })
  }
}

export const start = (host: HostOptions) => startWith(host, { Tally, Reminder, Order })
