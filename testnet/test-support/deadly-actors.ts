// An actor that ends the process of its host, in several ways and from several places.

import { setTimeout as sleep } from 'node:timers/promises'
import { Actor, type Workflow } from '../../node/index.ts'

function block(ms: number): void {
  for (const until = performance.now() + ms; performance.now() < until; );
}

const WAYS = {
  exit: () => process.exit(7),
  loop: () => block(Number.POSITIVE_INFINITY),
  backtrack: () => /^(a+)+$/.test(`${'a'.repeat(60)}b`),
  /** As when the system ends a process for its memory. It does not block for long enough to count as hung. */
  memory() {
    const held = Buffer.alloc(200 * 2 ** 20, 1)
    block(700)
    process.kill(process.pid, 'SIGKILL')
    return held
  },
}

export type Way = keyof typeof WAYS

export class Deadly extends Actor {
  static readonly options = { readOnly: ['read'] }
  override state = { count: 0 }

  constructor() {
    super()
    if (this.context.name === 'stillborn') WAYS.exit()
  }
  add(): number {
    return ++this.state.count
  }
  slow(ms: number): number {
    block(ms)
    return this.add()
  }
  read(way: Way): void {
    WAYS[way]()
  }
  async later(way: Way): Promise<void> {
    await new Promise(setImmediate)
    WAYS[way]()
  }
  async hoard(): Promise<void> {
    for (const pages: number[][] = []; ; await sleep(10)) pages.push(Array<number>(100_000).fill(0.5))
  }
  remind(way: Way): void {
    this.schedule.after(500, this.later, way)
  }
  begin(way: Way): void {
    this.workflows.start('only', this._work, way)
  }
  async _work(flow: Workflow, way: Way): Promise<void> {
    await flow.sleep('a while', 500)
    await flow.step('end', () => void WAYS[way]())
  }
}
