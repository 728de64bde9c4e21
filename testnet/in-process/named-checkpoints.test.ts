// `return this.checkpoint(this.train, steps)`, and the refusal of a checkpoint that needs that form.

import { expect, onTestFinished, test, vi } from 'vitest'
import { Actor, type ActorClass, type StoredWork } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

/** Stands for the work of one step. */
let compute: (step: number) => unknown = () => {}

class Model extends Actor {
  static readonly options = {
    methods: { all: { read: true }, atomic: { transaction: true } },
  }
  override state = { step: 0, credits: 10 }
  all() {
    return this.state
  }
  atomic(): void {}
  protected override onActivate(): void {}
  train(steps: number): number {
    return this.state.step < steps ? this.#step() : this.state.step
  }
  #step(): never {
    this.state.step++
    return this.checkpoint()
  }
}

class Trainer extends Model {
  buy(steps: number) {
    this.state.credits--
    return this._run(steps, 'bought')
  }
  buyLater(steps: number): void {
    this.schedule.after(0, this.buy, steps)
  }
  async _run(steps: number, label: string) {
    await compute(this.state.step)
    if (this.state.step >= steps) return `${label} ${this.state.step}`
    this.state.step++
    return this.checkpoint(this._run, steps, label)
  }
  /** Hands over to a method whose checkpoints name none. */
  buyFirst(steps: number): number {
    this.state.credits--
    return this.checkpoint(this.train, steps)
  }
  withoutArguments(label = 'none'): string {
    return this.state.step++ === 0 ? this.checkpoint(this.withoutArguments) : label
  }

  misuse(how: keyof ReturnType<Trainer['_ways']>) {
    this.state.credits--
    return this._ways()[how]()
  }
  _ways() {
    return {
      directly: () => this.train(3),
      'through super': () => super.train(3),
      'through a third method': () => this._passOn(),
      'after an await': () => this._slowly(),
      'in a promise chain': () => this._chained(),
      'in a recursion': () => this._walk(2, true),
      'after other calls of it': async () => {
        for (let round = 0; round < 5; round++) await this._walk(0, false)
        return this._walk(0, true)
      },
      'a read': () => this.checkpoint(this.all),
      'a transaction': () => this.checkpoint(this.atomic),
      'a hook': () => this.checkpoint(this.onActivate),
      'a private method': () => this.checkpoint(this.#hidden),
      'a foreign function': () => this.checkpoint(function train() {}),
    }
  }
  #hidden(): void {}
  async _passOn(): Promise<number> {
    return await this._slowly()
  }
  async _slowly(): Promise<number> {
    await compute(0)
    return this.checkpoint()
  }
  _chained(): Promise<number> {
    return Promise.resolve().then(() => this.checkpoint())
  }
  async _walk(depth: number, isRoot: boolean): Promise<void> {
    await Promise.resolve(depth > 0 && this._walk(depth - 1, false))
    if (depth > 0) await this._walk(depth - 1, false)
    if (isRoot) return this.checkpoint()
  }

  /** Uses other methods, but takes its checkpoints itself. */
  async withHelpers(steps: number): Promise<number> {
    if (this.state.step >= steps) return this.all().step
    await this._walk(1, false)
    void this._never()
    this.state.step++
    return this.checkpoint()
  }
  _never(): Promise<void> {
    return new Promise(() => {})
  }

  _types<Value>(value: Value, values: unknown[], anything: unknown): void {
    this.checkpoint(value, 1)
    this.checkpoint(anything)
    this.checkpoint(...values)
    // @ts-expect-error an argument of another type
    this.checkpoint(this.train, 'many')
    // @ts-expect-error a missing argument
    this.checkpoint(this.train)
  }
}

async function stage(type: ActorClass = Trainer, peers = 3) {
  const mesh = await createTestMesh({ peers, actors: { Trainer: type }, patienceMs: 1, log: () => {} })
  onTestFinished(() => mesh.close())
  const planned = new Map<number, () => unknown>()
  compute = (step) => {
    const work = planned.get(step)
    planned.delete(step)
    return work?.()
  }
  /** Resolves when that step first runs, and holds that run for ever. */
  const reach = (step: number) =>
    new Promise<void>((reached) => planned.set(step, () => new Promise(() => reached())))
  const trainer = mesh.actor(type as typeof Trainer, 'one')
  /** Crashes the only peer, and starts it with another class. */
  const replaceBy = async (next: ActorClass): Promise<void> => {
    await mesh.crash(0)
    await mesh.restart(0, { actors: { Trainer: next } })
    await mesh.advance('1 minute')
  }
  return { mesh, trainer, planned, reach, replaceBy }
}

function diverge(): never {
  throw new Error('diverged')
}

test('[checkpoint-repeats-no-caller]: a checkpoint of a second method fails the call, and stores nothing', async () => {
  const { trainer } = await stage()
  for (const [how, inner] of [
    ['directly', 'train'],
    ['through super', 'train'],
    ['through a third method', '_slowly'],
    ['after an await', '_slowly'],
    ['in a promise chain', '_chained'],
    ['in a recursion', '_walk'],
    ['after other calls of it', '_walk'],
  ] as const)
    await expect(trainer.with({ timeoutMs: 100 }).misuse(how), how).rejects.toMatchObject({
      code: 'BAD_STATE_CHANGE',
      message: expect.stringContaining(`return this.checkpoint(this.${inner}, …)`),
    })
  expect(await trainer.all()).toEqual({ step: 0, credits: 10 })
})

test('a private helper, an override and helpers that return something else are no second method', async () => {
  class Subclass extends Trainer {
    override train(steps: number): number {
      return super.train(steps)
    }
    protected override checkpoint(...args: unknown[]): never {
      return super.checkpoint(...args)
    }
  }
  const { trainer } = await stage(Subclass)
  expect(await trainer.train(2)).toBe(2)
  expect(await trainer.withHelpers(4)).toBe(4)
})

test('a checkpoint can name only an ordinary method', async () => {
  const { trainer } = await stage()
  for (const how of ['a read', 'a transaction', 'a hook'] as const)
    await expect(trainer.misuse(how)).rejects.toThrow(`which is ${how}`)
  for (const how of ['a private method', 'a foreign function'] as const)
    await expect(trainer.misuse(how)).rejects.toThrow('cannot find by its name')
  expect(await trainer.all()).toEqual({ step: 0, credits: 10 })
})

test('the named method gets exactly the given arguments, and its own checkpoints need no name', async () => {
  const { trainer } = await stage()
  expect(await trainer.withoutArguments('first')).toBe('none')
  expect(await trainer.buyFirst(5)).toBe(5)
  expect(await trainer.all()).toEqual({ step: 5, credits: 9 })
})

test('the named method goes on at the next host', async () => {
  const { mesh, trainer, reach } = await stage()
  const reached = reach(2)
  const answer = trainer.buy(4)
  await reached
  await mesh.crash(mesh.hostOf(trainer))
  expect(await answer).toBe('bought 4')
  expect(await trainer.all()).toEqual({ step: 4, credits: 9 })
})

test.each(['send', 'alarm'])('the retry of the %s goes on with the named method', async (how) => {
  const { mesh, trainer, planned } = await stage()
  planned.set(2, diverge)
  await (how === 'send' ? trainer.send.buy(4) : trainer.buyLater(4))
  await mesh.advance('1 minute')
  expect(await trainer.all()).toEqual({ step: 4, credits: 9 })
})

test('the dead letter of a call goes on with the named method', async () => {
  const { mesh, planned, reach, replaceBy, trainer } = await stage(Trainer, 1)
  const reached = reach(1)
  planned.set(2, diverge)
  const own = mesh.peer(0).actor(Trainer, 'one')
  own.buy(4).catch(() => {})
  await reached
  await replaceBy(Trainer)
  const letters = await mesh.node.admin.deadLetters.list()
  expect(letters).toMatchObject([{ method: '_run', args: [4, 'bought'] }])
  await mesh.node.admin.deadLetters.retry(letters.map(({ id }) => id))
  await mesh.advance('1 minute')
  expect(await trainer.all()).toEqual({ step: 4, credits: 9 })
})

test('a call waits for a release that has the named method, which converts its arguments', async () => {
  class Lacking extends Model {
    buy(): void {
      this.state.credits--
    }
  }
  class Doubled extends Trainer {
    static readonly version = 1
    static readonly migrate = (state: object) => state
    static readonly migrateWork = {
      0: (work: StoredWork) => (work.method === '_run' ? { ...work, args: [work.args[0] * 2, ''] } : work),
    }
  }
  const { mesh, trainer, reach, replaceBy } = await stage(Trainer, 1)
  const reached = reach(2)
  await trainer.send.buy(3)
  await Promise.all([reached, mesh.advance('1 second')])
  await replaceBy(Lacking)
  expect(await mesh.actor(Lacking, 'one').all()).toEqual({ step: 2, credits: 9 })
  expect(await mesh.node.admin.deadLetters.list()).toEqual([])
  await replaceBy(Doubled)
  expect(await mesh.actor(Doubled, 'one').all()).toEqual({ step: 6, credits: 9 })
})

test('[wrapper-changes-nothing]: prototypes, spies, promises and stack traces stay as they are', async () => {
  const shared = Promise.resolve()
  class Plain extends Actor {
    async look() {
      const order: string[] = []
      const first = this._helper(1, 2).then(() => order.push('helper'))
      await Promise.all([first, shared.then(() => order.push('other'))])
      return {
        order,
        isOwnPrototype: Object.getPrototypeOf(this) === Plain.prototype && this.constructor === Plain,
        isSamePromise: this._shared() === shared,
        signature: [this._helper.name, this._helper.length, String(this._helper).includes('a + b')],
      }
    }
    async _helper(a: number, b: number): Promise<number> {
      return a + b
    }
    _shared(): Promise<void> {
      return shared
    }
    async stack(): Promise<string | undefined> {
      return await this._stack()
    }
    async _stack(): Promise<string | undefined> {
      await shared
      return new Error().stack
    }
  }
  const spy = vi.spyOn(Plain.prototype, '_shared')
  onTestFinished(() => spy.mockRestore())
  const { mesh } = await stage(Plain)
  const plain = mesh.actor(Plain, 'one')
  expect(await plain.look()).toEqual({
    order: ['helper', 'other'],
    isOwnPrototype: true,
    isSamePromise: true,
    signature: ['_helper', 2, true],
  })
  expect(Plain.prototype._shared).toHaveBeenCalledOnce()
  expect(await plain.stack()).toMatch(/Plain\._stack .*\n +at (async )?Plain\.stack /)
})
