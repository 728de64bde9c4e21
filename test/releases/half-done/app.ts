// An app whose work stands still at a chosen point, for each release since 0.4, and for the present code. Each piece of work has a name, such
// as `alarm deep`, and its own actors under that name:
//
//     Root      before · Log.add · pays · between · Middle.forward · after · Log.add · ends
//     Middle    Log.add · pays · deep · Log.add

import type * as Library from '../../../node/index.ts'
import type { Workflow } from '../../../node/index.ts'

export const POINTS = ['before', 'between', 'deep', 'after'] as const
export type Point = (typeof POINTS)[number]
export type Code = '0.4' | '0.5' | '0.6' | '0.7' | 'present'

/** The world outside of the mesh. */
export interface Outside {
  /** Never resolves if the work is to stand still there. */
  reach(name: string, point: Point): Promise<void>
  /** Throws the first time. */
  failOnce(name: string): void
  /** Whether the work reads before its first write. Work from before 0.6 then becomes a dead letter. */
  readsFirst(name: string): boolean
  pay(purpose: string, idempotencyKey: string): void
}

/** Only the kill of its process ends a call. */
export const PATIENT = { timeoutMs: 600_000 }
export const SIDES = ['left', 'right']
export const QUEUED = ['first', 'second', 'third']

/** Has each kind of value that 0.4 has put into the ID of a call. */
const DETAILS = {
  at: new Date(5),
  tags: ['a', null, 1n],
  sizes: new Map([['s', 1]]),
  note: 'long '.repeat(30),
}

export function actorsFor(
  { Actor }: typeof Library,
  code: Code,
  outside: Outside,
  node: () => Library.MeshNode,
) {
  const isOld = code !== 'present'
  const isBefore06 = code === '0.4' || code === '0.5'
  const optionsOfLog: object = isBefore06 ? { readOnly: ['all'] } : { methods: { all: { read: true } } }
  const optionsOfRoot: object = isBefore06
    ? { readOnly: ['all'], transactions: ['transact', 'copyAtOnce'] }
    : { methods: { all: { read: true }, transact: { transaction: true }, copyAtOnce: { transaction: true } } }
  /** How often each method has been tried in this process. */
  const tries = new Map<string, number>()
  const isFirstTry = (name: string): boolean => tries.set(name, (tries.get(name) ?? 0) + 1).get(name) === 1

  class Log extends Actor {
    static readonly options = optionsOfLog
    override state = { entries: [] as string[] }
    add(entry: string, _details?: unknown): number {
      return this.state.entries.push(entry)
    }
    all(): string[] {
      return this.state.entries
    }
  }

  class Middle extends Actor {
    async forward(): Promise<void> {
      const { name, idempotencyKey } = this.context
      const log = this.context.actor(Log, name)
      if (!isOld && name === 'throws in the middle') outside.failOnce(name)
      await log.add('in the middle', [DETAILS, log])
      outside.pay(`${name}, nested`, idempotencyKey)
      await outside.reach(name, 'deep')
      await log.add('in the middle')
    }
  }

  class Root extends Actor {
    static readonly version = 3
    static readonly options = { ...optionsOfRoot, retry: { attempts: 2, delayMs: 10 } }
    override state = { ends: [] as string[], checkpoints: 0 }

    all(): string[] {
      return this.state.ends
    }
    async #calls(key: string, options = {}): Promise<void> {
      const { name } = this.context
      const log = this.context.actor(Log, name)
      await outside.reach(name, 'before')
      if (!isOld && name.endsWith('throws at first')) outside.failOnce(name)
      if (outside.readsFirst(name)) await log.all()
      const length = await log.add('first', DETAILS)
      outside.pay(name, key)
      await outside.reach(name, 'between')
      await this.context
        .actor(Middle, name)
        .with({ ...PATIENT, ...options })
        .forward()
      await outside.reach(name, 'after')
      await log.add(`last, and the first was number ${length}`)
    }
    async run(options = {}): Promise<string> {
      await this.#calls(this.context.idempotencyKey, options)
      this.state.ends.push('ended')
      return this.context.name
    }
    /** In the old release, its call of `Middle` times out, which interrupts it. */
    impatient(): Promise<string> {
      return this.run(isOld ? { timeoutMs: 500 } : {})
    }
    async transact(): Promise<void> {
      await this.run()
    }
    async throwOnce(): Promise<void> {
      if (isOld && isFirstTry(this.context.name)) throw new Error('once')
      await this.run()
    }
    /** The old release makes a dead letter of it, and then retries that. */
    async fail(): Promise<void> {
      if (isOld && (isFirstTry(`${this.context.name} 1`) || isFirstTry(`${this.context.name} 2`)))
        throw new Error('twice')
      await this.run()
    }
    async compute(): Promise<unknown> {
      if (this.state.checkpoints > 0) return this.run()
      this.state.checkpoints++
      await this.context.actor(Log, `${this.context.name}, early`).add('before the checkpoint')
      if (!isBefore06) return this.checkpoint()
      await this.checkpoint()
      return this.run()
    }
    /** Only 0.6 takes a checkpoint that a second method has returned. */
    async computeWithin(): Promise<unknown> {
      return this.compute()
    }
    /** Goes on after its rerun, with the same calls once more. */
    async computeTwice(): Promise<unknown> {
      await this.compute()
      return ++this.state.checkpoints === 2 ? this.checkpoint() : undefined
    }
    setAlarm(method: 'run' | 'compute' | 'throwOnce'): void {
      this.schedule.with({ id: 'alarm' }).after(0, this[method])
    }
    protected override onActivate(): void {
      if (!isOld && this.context.name === 'cancelled alarm') this.schedule.cancel('alarm')
    }
    startWorkflow(): void {
      this.workflows.start('flow', this._flow, 'ended')
    }
    async _flow(flow: Workflow, end: string): Promise<void> {
      await flow.step('calls', ({ key }) => this.#calls(key))
      await flow.turn('end', () => void this.state.ends.push(end))
    }

    /** Adds the entry to its own state, and to two logs, which may be on other peers. */
    async copy(entry: string): Promise<void> {
      for (const side of SIDES) await this.context.actor(Log, `${this.context.name} ${side}`).add(entry)
      this.state.ends.push(entry)
    }
    copyAtOnce(entry: string): Promise<void> {
      return this.copy(entry)
    }
    async delegate(): Promise<void> {
      await this.context.actor(Middle, this.context.name).with(PATIENT).forward()
    }
    async queued(entry: string): Promise<void> {
      const { name } = this.context
      await this.context.actor(Log, name).add(entry)
      await outside.reach(name, 'between')
    }
    /** Writes to a spare log if its own is taken. So a rerun after the write would write to both. */
    async branch(entry: string): Promise<void> {
      const { name } = this.context
      const isTaken = (await this.context.actor(Log, name).all()).includes(entry)
      await this.context.actor(Log, isTaken ? `${name}, spare` : name).add(entry)
      await outside.reach(name, 'between')
    }
    /** The present code makes the two writes in the other order. */
    async reordered(): Promise<void> {
      const { name } = this.context
      for (const entry of isOld ? ['a', 'b'] : ['b', 'a']) await this.context.actor(Log, name).add(entry)
      await outside.reach(name, 'between')
      this.state.ends.push('ended')
    }
    /** The present code writes something else, and tries again if that fails. */
    async changed(): Promise<void> {
      const { name } = this.context
      const write = () => this.context.actor(Log, name).add(`written by ${code}`)
      await write().catch(write)
      await outside.reach(name, 'between')
      this.state.ends.push('ended')
    }
    async throughNode(): Promise<void> {
      const { name } = this.context
      await node().actor(Log, name).add('through the node')
      await outside.reach(name, 'between')
      this.state.ends.push('ended')
    }
  }

  /** Makes the sends, which the app of an old release kept only in memory. */
  class Sender extends Actor {
    async post(method: string, ...args: unknown[]): Promise<void> {
      await this.context.actor('Root', this.context.name).send[method]!(...args)
    }
    async postEach(method: string, entries: readonly string[]): Promise<void> {
      for (const entry of entries) await this.post(method, entry)
    }
    async write(entry: string): Promise<void> {
      await this.context.actor(Log, this.context.name).add(entry)
    }
  }

  return { Log, Middle, Root, Sender }
}
