// The measured actors.

import { Actor, type ActorOptions, type Workflow } from '../../node/index.ts'

/** Answers a remote call without a change. */
export class Echo extends Actor {
  static readonly options: ActorOptions = { methods: { echo: { read: true } } }
  echo(data: Uint8Array): Uint8Array {
    return data
  }
}

/** Replaces its state by the argument. */
export class Cell extends Actor<{ count: number; data: Uint8Array<ArrayBufferLike> }> {
  override state: { count: number; data: Uint8Array<ArrayBufferLike> } = { count: 0, data: new Uint8Array() }
  set(data: Uint8Array): number {
    this.state.data = data
    this.state.count += 1
    return this.state.count
  }
}

const CART_LINES = 20

/** A nested state, as most apps have. A call changes one of its lines, and reads all of them for the total. */
export class Cart extends Actor {
  override state = {
    customer: { name: 'Ada', address: { city: 'London', street: 'St James Square' } },
    lines: Array.from({ length: CART_LINES }, (_, n) => ({ sku: `sku-${n}`, cents: 100 + n, quantity: 1 })),
    totals: { added: 0, cents: 0 },
  }
  add(): number {
    const { lines, totals } = this.state
    lines[totals.added++ % CART_LINES]!.quantity += 1
    totals.cents = lines.reduce((sum, { cents, quantity }) => sum + cents * quantity, 0)
    return totals.cents
  }
}

/** Reads the same state, and answers as `Echo` does. */
export class ReadCart extends Cart {
  static readonly options: ActorOptions = { methods: { total: { read: true } } }
  total(): number {
    return this.state.lines.reduce((sum, { cents, quantity }) => sum + cents * quantity, 0)
  }
}

/** Lives on the first host. */
export class FirstHostsCell extends Cell {
  static readonly options: ActorOptions = { labels: { seat: '0' } }
}

/** Is passivated soon after each call. */
export class Sleeper extends Cell {
  static readonly options: ActorOptions = { idleMs: 1000 }
}

export class Counter extends Actor<{ count: number }> {
  override state = { count: 0 }
  increment(): number {
    return ++this.state.count
  }
}

/** Runs workflows whose steps do nothing. */
export class Stepper extends Actor {
  static readonly options: ActorOptions = { methods: { isDone: { read: true } } }
  start(steps: number): void {
    this.workflows.start('steps', this._steps, steps)
  }
  isDone(): boolean {
    return this.workflows.list().length === 0
  }
  async _steps(flow: Workflow, steps: number): Promise<void> {
    for (let n = 0; n < steps; n++) await flow.step(`step ${n}`, () => n)
  }
}

/** Shows its last 50 posts. */
export class Wall extends Actor {
  static readonly options: ActorOptions = { methods: { view: { read: true } }, labels: { seat: '0' } }
  override state = { count: 0, posts: [] as { text: string }[] }
  post(bytes: number): void {
    const text = ''.padEnd(bytes, `${++this.state.count} `)
    if (this.state.posts.push({ text }) > 50) this.state.posts.shift()
  }
  view() {
    return this.state.posts
  }
}
