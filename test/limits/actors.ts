// The actors of the limits' test. `Probe` runs a scene inside a method, so that each interface can reach its limit with one call.

import { setTimeout as sleep } from 'node:timers/promises'
import { Actor, index, PoolWorker, type Workflow } from '../../node/index.ts'

export type Work = (probe: Probe) => unknown

/** The work of each scene by its title. The peer fills it. */
export const WORKS = new Map<string, Work>()

/** Memory that the mesh knows nothing about. A full heap puts idle actors to sleep, so a field of an actor would be freed. */
const BALLAST: number[][] = []

const READ = { read: true } as const

export class Probe extends Actor<{ value: unknown; entries: { key: string | number; value?: unknown }[] }> {
  static readonly options = {
    retry: { attempts: 1 },
    methods: {
      look: READ,
      read: READ,
      count: READ,
      rows: READ,
      failure: READ,
      through: READ,
      transact: { transaction: true },
    },
  }
  static readonly indexes = { all: index((state: Probe['state']) => state.entries) }
  override state = { value: undefined as unknown, entries: [] as { key: string | number; value?: unknown }[] }

  run(title: string): unknown {
    return WORKS.get(title)!(this)
  }
  transact(title: string): unknown {
    return WORKS.get(title)!(this)
  }
  async look(title: string): Promise<unknown> {
    return WORKS.get(title)!(this)
  }
  take(..._values: unknown[]): void {}
  forward(count: number): Promise<void> {
    return this.other('taker').take(...Array(count).fill(0))
  }
  read(_value?: unknown): void {}
  count(): number {
    return this.state.entries.length
  }
  store(value: unknown): void {
    this.state.value = value
  }
  answer(bytes: number): Uint8Array {
    return new Uint8Array(bytes)
  }
  rows(count: number): object[] {
    return Array(count).fill({})
  }
  keepInApp(mib: number): void {
    BALLAST.length = 0
    while (BALLAST.length < mib) BALLAST.push(Array(2 ** 17).fill(0.5))
  }
  refuse(_value: unknown): never {
    throw new Error('refused')
  }
  throwDeep(): never {
    let cause: unknown
    for (let n = 0; n < 100_000; n++) cause = n % 1000 === 999 ? new Error('one more', { cause }) : { cause }
    throw Object.assign(new Error('the last one', { cause }), { data: cause })
  }
  hang(): Promise<void> {
    return new Promise(() => {})
  }
  wait(ms: number): Promise<void> {
    return sleep(ms)
  }
  /** Reads itself through so many other actors. */
  async through(actors: number): Promise<void> {
    if (actors > 0) await this.other(`link ${actors}`).through(actors - 1)
  }
  override onConnect(): void {}

  async _flow(flow: Workflow, steps: number, nameLength: number, bytes: number): Promise<void> {
    for (let n = 0; n < steps; n++) await flow.step(String(n).padEnd(nameLength), () => new Uint8Array(bytes))
  }
  async _idle(flow: Workflow, _value?: unknown): Promise<void> {
    await flow.sleep('an hour', 3_600_000)
  }
  begin(steps: number, nameLength: number, bytes: number): void {
    this.workflows.start('flow', this._flow, steps, nameLength, bytes)
  }
  failure(): string | undefined {
    return this.workflows.list().find(({ status }) => status === 'failed')?.error
  }

  other(name: string) {
    return this.context.actor(Probe, name)
  }
  /** What is protected in an actor, for the scenes. */
  parts() {
    return {
      context: this.context,
      schedule: this.schedule,
      workflows: this.workflows,
      connections: this.connections,
    }
  }
}

export class Idler extends PoolWorker {
  work(_input: unknown): void {}
}
