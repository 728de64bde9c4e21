// Actors that compute in their workers until a test lets them go on, which it does with a file.

import { existsSync, writeFileSync } from 'node:fs'
import { threadId } from 'node:worker_threads'
import type { OwnState } from '../../../api/actor.ts'
import type { ActorOptions } from '../../../api/actor-options.ts'
import { Actor, type CloseReason, type Connection, type Workflow } from '../../../index.ts'

const isolation = { worker: import.meta.url }

/** Creates `<file>.begun`, and awaits nothing until `file` exists. */
function computeUntil(file: string): void {
  writeFileSync(`${file}.begun`, '')
  const never = new Int32Array(new SharedArrayBuffer(4))
  while (!existsSync(file)) Atomics.wait(never, 0, 0, 10)
}

export class Trainer extends Actor<{ step: number }> {
  static readonly options: ActorOptions = {
    isolation,
    maxRestarts: 0,
    methods: {
      step: { read: true },
      thread: { read: true },
      label: { read: true },
      secret: { read: true },
      cautious: { read: true },
      refuse: { read: true },
      spin: { read: true },
      exit: { read: true },
      stepOf: { read: true },
    },
  }
  override state = { step: 0 }
  protected name = 'from the constructor'
  #secret = 'from the constructor'

  protected override onActivate(): void {
    this.name = 'from onActivate'
    this.#secret = 'from onActivate'
  }
  /** One step and one checkpoint for each file. */
  train([file, ...rest]: readonly string[]): number {
    if (file === undefined) return this.state.step
    this.state.step++
    computeUntil(file)
    return this.checkpoint(rest)
  }
  add(): number {
    return ++this.state.step
  }
  begin(file: string): void {
    this.workflows.start('work', this._work, file)
  }
  async _work(flow: Workflow, file: string): Promise<void> {
    await flow.step('compute', () => computeUntil(file), { timeoutMs: 500, attempts: 1 }).catch(() => {})
    await flow.turn('count', () => this.state.step++)
  }

  step(): number {
    return this.state.step
  }
  async stepOf(other: string): Promise<number> {
    return this.state.step + (await this.context.actor(Trainer, other).step())
  }
  thread(): number {
    return threadId
  }
  label(): string {
    return this.name
  }
  secret(): string {
    return this.#secret
  }
  cautious(): string {
    try {
      return this.name
    } catch {
      return 'unknown'
    }
  }
  refuse(): never {
    throw new RangeError('not yet')
  }
  spin(file: string): void {
    computeUntil(file)
  }
  exit(): void {
    process.exit(1)
  }
}

/** Streams its progress to its connections. */
export class Streamer extends Actor<{ left: unknown[] }> {
  static readonly options: ActorOptions = {
    isolation,
    methods: {
      who: { read: true },
      left: { read: true },
      tell: { read: true },
      tellName: { read: true },
      tellLater: { read: true },
      mark: { read: true },
      _tick: { everyMs: 50 },
    },
  }
  override state = { left: [] as unknown[] }
  protected name = 'a field'
  readonly #awaitingTick = new Set<Connection>()

  protected override onConnect(connection: Connection): void {
    connection.setData(this.connections.size)
    connection.send(threadId > 0)
  }
  protected override onMessage(connection: Connection, message: unknown): void {
    if (message === 'tick') this.#awaitingTick.add(connection)
    else if (message === 'kick') connection.close(4000)
    else this.connections.broadcast(message, { except: connection })
    if (message === 'throw') throw new RangeError('bad input')
  }
  protected override onDisconnect({ user, data }: Connection, { code }: CloseReason): void {
    this.state.left.push([user, data, code])
  }
  _tick(): void {
    for (const each of this.connections) if (this.#awaitingTick.delete(each)) each.send('ticked')
  }
  begin(file: string): void {
    this.workflows.start('work', this._work, file)
  }
  async _work(flow: Workflow, file: string): Promise<void> {
    await flow.step('compute', () => {
      this.connections.broadcast('computing')
      computeUntil(file)
    })
  }

  who(): unknown[] {
    return Array.from(this.connections, ({ user, data }) => [user, data])
  }
  left(): unknown[] {
    return this.state.left
  }
  mark(): void {
    for (const each of this.connections) each.setData(0)
  }
  tell(): void {
    this.connections.broadcast('told')
  }
  tellName(): string {
    this.connections.broadcast('named')
    return this.name
  }
  async tellLater(): Promise<void> {
    await null
    this.connections.broadcast('later')
  }
}

/** Sends from timers, and while a method runs. */
export class Timed extends Actor<{ count: number }> {
  static readonly options: ActorOptions = { isolation }
  override state = { count: 0 }

  protected override async onMessage(connection: Connection, message: unknown): Promise<void> {
    if (message === 'later') {
      setTimeout(() => {
        connection.send([connection.readyState, this.connections.size])
        connection.close(4000)
        connection.send('too late')
      }, 20)
      return
    }
    connection.send('unchanged')
    await new Promise((resolve) => setTimeout(resolve, 200))
    connection.send(++this.state.count)
    await new Promise((resolve) => setTimeout(resolve, 200))
    throw new Error('as planned')
  }
}

/** Stores its document from a timer, as a library does. */
export class Saver extends Actor<{ saved: string[] }> {
  static readonly options: ActorOptions = { isolation }
  override state = { saved: [] as string[] }

  protected override onActivate(): void {
    const self = this.context.actor(Saver, this.context.name)
    const timer = setInterval(() => {
      if (this.#file === undefined) return
      clearInterval(timer)
      self.save('old').catch(() => {})
      setTimeout(() => writeFileSync(`${this.#file}.begun`, ''), 200)
    }, 10)
  }

  #file: string | undefined

  /** Never returns. Creates `<file>.begun` once the timer's call waits. */
  hang(file: string): Promise<void> {
    this.#file = file
    return new Promise(() => {})
  }

  save(document: string): string[] {
    this.state.saved.push(document)
    return this.state.saved
  }
}

/** Keeps its state in its own fields. */
export class FieldsTrainer extends Actor implements OwnState<{ step: number }> {
  static readonly options: ActorOptions = {
    isolation,
    methods: { step: { read: true }, refuse: { read: true } },
  }
  #step = 0

  getState(): { step: number } {
    return { step: this.#step }
  }
  loadState({ step }: { step: number }): void {
    this.#step = step
  }
  train([file, ...rest]: readonly string[]): number {
    if (file === undefined) return this.#step
    this.#step++
    computeUntil(file)
    return this.checkpoint(rest)
  }
  add(): number {
    return ++this.#step
  }
  step(): number {
    return this.#step
  }
  refuse(): never {
    this.#step = -1
    throw new RangeError('not yet')
  }
}
