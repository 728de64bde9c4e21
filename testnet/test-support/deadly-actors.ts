// An actor that ends the process of its host, in several ways and from several places.

import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { Actor, type Workflow } from '../../node/index.ts'

function block(ms: number): void {
  for (const until = performance.now() + ms; performance.now() < until;);
}

export const WAYS = {
  exit: () => process.exit(7),
  loop: () => block(Number.POSITIVE_INFINITY),
  backtrack: () => /^(a+)+$/.test(`${'a'.repeat(60)}b`),
}

export type Way = keyof typeof WAYS

export class Deadly extends Actor {
  static readonly options = { methods: { read: { read: true } } }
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
  /** Opens a connection whose end makes the process exit, as a pool does that this call is the first to use. */
  async query(port: number, ms: number): Promise<number> {
    const socket = connect(port, '127.0.0.1', () => socket.on('close', WAYS.exit))
    socket.on('error', () => {}).resume()
    await sleep(ms)
    return this.add()
  }
  leaveTimer(): number {
    if (this.state.count === 1) setTimeout(WAYS.exit, 500)
    return this.add()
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
