// Actors in workers, for tests with real workers and for tests that compare both kinds of executor.

import { setTimeout as sleep } from 'node:timers/promises'
import type { ActorRef, OwnState } from '../../../api/actor.ts'
import type { ActorOptions } from '../../../api/actor-options.ts'
import { Actor, type Step, type Workflow } from '../../../index.ts'

const isolation = { worker: import.meta.url, unresponsiveMs: 500, memoryMb: 64 }

interface Kept {
  count: number
  bytes: Uint8Array
  at: Date
  friend: ActorRef<Plain> | undefined
  starts: number
}

/** Runs in the peer. */
export class Plain extends Actor<{ count: number }> {
  static readonly options = { methods: { get: { read: true } } }
  override state = { count: 0 }
  get(): number {
    return this.state.count
  }
  add(by: number): number {
    this.state.count += by
    return this.state.count
  }
  async slowly(ms: number): Promise<string> {
    const { signal } = this.context
    await sleep(ms, undefined, { signal }).catch(() => {})
    return signal.aborted ? 'cancelled' : 'done'
  }
}

export class Isolated extends Actor<Kept> {
  static readonly options: ActorOptions = {
    isolation,
    methods: {
      get: { read: true },
      sneak: { read: true },
      thread: { read: true },
      spin: { read: true },
      hold: { read: true },
    },
  }
  override state: Kept = { count: 0, bytes: new Uint8Array(4), at: new Date(0), friend: undefined, starts: 0 }
  constructor(start = 0) {
    super()
    this.state.count = start
  }
  protected override onActivate(): void {
    this.state.starts++
  }
  protected override async onDeactivate(): Promise<void> {
    await this.context.actor(Plain, 'ends').send.add(1)
  }
  add(by = 1): number {
    this.state.count += by
    return this.state.count
  }
  get(): number {
    return this.state.count
  }
  starts(): number {
    return this.state.starts
  }
  addAndFail(by: number): void {
    this.state.count += by
    throw Object.assign(new RangeError(`no ${by}`), { code: 'NOPE', limit: { most: 3 } })
  }
  sneak(): void {
    this.state.count++
  }
  scribble(): number {
    return ++this.state.bytes[0]!
  }
  putFunction(): void {
    Object.assign(this.state, { friend: () => {} })
  }
  where(): { key: string; restored: boolean; epoch: number; callId: string } {
    const { key, restored, epoch, callId } = this.context
    return { key, restored, epoch, callId }
  }
  pid(): number {
    return process.pid
  }
  async thread(): Promise<boolean> {
    const { isMainThread } = await import('node:worker_threads')
    return isMainThread
  }

  async forward(name: string, by: number): Promise<number> {
    this.state.count = await this.context.actor(Plain, name).add(by)
    return this.state.count
  }
  async keep(friend: ActorRef<Plain>): Promise<ActorRef<Plain>> {
    this.state.friend = friend
    await friend.add(1)
    return friend
  }
  async callFriend(): Promise<number> {
    return this.state.friend!.add(1)
  }
  async loop(): Promise<void> {
    await this.context.actor(this.context.type, this.context.name).add!(1)
  }
  /** Watches until the count is at least that. */
  async until(name: string, least: number): Promise<number> {
    const watch = this.context.actor(Plain, name).watch.get()
    for await (const count of watch) {
      await watch.fresh()
      if (count >= least) return count
    }
    return -1
  }
  async first(name: string): Promise<string> {
    const one = this.context.actor(Plain, `${name}-1`).slowly(0)
    const other = this.context.actor(Plain, `${name}-2`).slowly(2000)
    return Promise.race([one, other])
  }
  async giveUp(name: string): Promise<string> {
    const controller = new AbortController()
    const call = this.context.actor(Plain, name).with({ signal: controller.signal }).slowly(5000)
    controller.abort(new Error('enough'))
    return call.catch((error: { code: string; cause: Error }) => `${error.code}: ${error.cause.message}`)
  }
  async hold(): Promise<string> {
    const { signal } = this.context
    await new Promise((resolve) => signal.addEventListener('abort', resolve))
    return 'held'
  }
  async sendTo(name: string, by: number, thenFail = false): Promise<void> {
    await this.context.actor(Plain, name).send.add(by)
    if (thenFail) throw new Error('after the send')
  }
  plan(ms: number): readonly string[] {
    this.schedule.with({ id: 'soon' }).after(ms, this.add, 10)
    this.schedule.after(60_000, 'add', 1)
    this.schedule.cancel('#none')
    return this.schedule.list().map(({ method, args }) => `${method} ${args.join()}`)
  }
  badPlan(): void {
    this.schedule.every(1, this.add)
  }

  /** Uses a synced call and the key-value store from inside an actor. */
  async reach(name: string, value?: number): Promise<readonly unknown[]> {
    const { kv } = this.context
    const plain = this.context.actor(Plain, name).with({ durability: 'synced' })
    if (value === undefined) return this.checkpoint(name, await plain.add(7))
    await kv.put(name, { value })
    const swapped = await kv.compareAndSet(name, 99, 'late')
    return [value, swapped, await kv.keys(name)]
  }

  spin(): void {
    for (;;);
  }
  async crash(how: 'exit' | 'memory'): Promise<void> {
    this.state.count += 1000
    await this.context.actor(Plain, 'crashes').add(1)
    if (how === 'exit') process.exit(3)
    const hoard: unknown[] = []
    while (how === 'memory') {
      // Large ones: small ones can reach the limit while garbage is collected, where Node.js ends the whole process.
      hoard.push(new Array(2 ** 21).fill(0))
      await sleep(0) // lets the event loop run, so only the memory is at fault
    }
    await sleep(60_000)
  }
  /** The first run kills the worker after its nested call. The second run gets that call's first result. */
  async crashOnce(name: string): Promise<number> {
    const count = await this.context.actor(Plain, name).add(1)
    const marker = await this.context.actor(Plain, `${name}-runs`).with({ timeoutMs: 20_000 }).add(1)
    this.state.count += 1
    if (this.state.starts < 2) process.exit(0)
    return count * 100 + marker
  }
  crashLater(): void {
    setTimeout(() => process.exit(1), 20)
  }
}

/** The same class in the peer. */
export class Here extends Isolated {
  static override readonly options: ActorOptions = { isolation: undefined }
}

/** Ends its worker at every start. */
export class Doomed extends Actor<{ n: number }> {
  static readonly options: ActorOptions = { isolation, maxRestarts: 2 }
  override state = { n: 0 }
  protected override onActivate(): void {
    process.exit(7)
  }
  get(): number {
    return this.state.n
  }
}

/** The class that the module exports under this name is another one, and workers find classes by name. */
export class Hollow extends Actor {
  static readonly options: ActorOptions = {
    isolation: { worker: new URL('../../../kernel/test-support/types.ts', import.meta.url) },
  }
  get(): number {
    return 1
  }
}

interface Saved {
  readonly total: number
  readonly seen: Map<string, number>
}

/** Keeps its state in its own fields. */
export class Fields extends Actor implements OwnState<Saved> {
  static readonly options: ActorOptions = { isolation, methods: { look: { read: true } } }
  #total = 0
  #seen = new Map<string, number>()
  #starts: boolean[] = []

  protected override onActivate(restored: boolean): void {
    this.#starts.push(restored && this.context.restored)
  }
  getState(): Saved {
    return { total: this.#total, seen: this.#seen }
  }
  loadState({ total, seen }: Saved): void {
    if (total === 13) throw new RangeError('not with thirteen')
    this.#total = total
    this.#seen = seen
  }
  add(name: string, by: number): number {
    this.#total += by
    this.#seen.set(name, (this.#seen.get(name) ?? 0) + by)
    return this.#total
  }
  addAndFail(name: string, by: number): void {
    this.add(name, by)
    throw new RangeError('after that')
  }
  look(): { total: number; seen: readonly (readonly [string, number])[]; starts: readonly boolean[] } {
    return { total: this.#total, seen: [...this.#seen], starts: this.#starts }
  }
  exit(): void {
    process.exit(1)
  }
}

/** The same class in the peer, which it cannot end alone. */
export class FieldsHere extends Fields {
  static override readonly options: ActorOptions = { isolation: undefined }
}

/** Its steps stream through buffers, two at a time. */
export class Streaming extends Actor<{ texts: string[]; most: number }> {
  static readonly options: ActorOptions = {
    isolation: { worker: import.meta.url },
    methods: { look: { read: true } },
  }
  override state = { texts: ['', '', ''], most: 0 }
  begin(races: boolean): void {
    this.workflows.start('work', this._work, races)
  }
  look() {
    return { ...this.state, open: this.workflows.list().map(({ error }) => error) }
  }
  async _work(flow: Workflow, races: boolean): Promise<void> {
    let running = 0
    const stream = async (n: number, { update }: Step): Promise<void> => {
      running++
      update(() => (this.state.most = Math.max(this.state.most, running)))
      for (let left = 200; left > 0; left--) {
        let buffer = 'x'
        update(() => (this.state.texts[n] += buffer))
        buffer = ''
        await new Promise((resolve) => setTimeout(resolve, 1))
      }
      running--
    }
    const limit = { name: 'streams', concurrency: 2 }
    const all = () =>
      flow.all([0, 1, 2].map((n) => () => flow.step(`${n}`, (step) => stream(n, step), { limit })))
    await (races ? flow.race('race', { all, never: () => flow.until('never', () => false) }) : all())
  }
}

/** Its workflow is cancelled from the start, and then has a step that ends its worker once. */
export class Working extends Actor<{ notes: string[] }> {
  static readonly options: ActorOptions = {
    isolation: { worker: import.meta.url },
    methods: { notes: { read: true } },
  }
  override state = { notes: [] as string[] }
  begin(): void {
    this.workflows.start('work', this._work)
    this.workflows.cancel('work')
  }
  notes(): string[] {
    return this.state.notes
  }
  async _work(flow: Workflow): Promise<void> {
    await Promise.allSettled(['a', 'b', 'c'].map((name) => flow.until(name, () => false)))
    await flow.step(
      'exit',
      ({ attempt, update }) => {
        if (attempt === 1) process.exit(1)
        update(() => this.state.notes.push(`attempt ${attempt}`))
      },
      { cancellable: false },
    )
    await flow.turn('end', () => this.state.notes.push('end'), { cancellable: false })
  }
}

/** Makes each mistake by which a change would miss the stored state. */
export class Keeping extends Actor {
  static readonly options = { isolation }
  override state = { weights: new Float64Array(100_000), players: [{ lives: 3 }] }
  readonly #firstPlayers = this.state.players
  #weights: Float64Array | undefined
  learn(): number {
    this.#weights ??= this.state.weights
    return ++this.#weights[0]!
  }
  join(): void {
    this.#firstPlayers.push({ lives: 3 })
  }
  joinTwice(): void {
    this.state.players.push(this.state.players[0]!)
  }
}
