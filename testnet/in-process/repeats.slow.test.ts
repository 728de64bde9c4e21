// The rule for repeats (ADR 0108).

import { expect, onTestFinished, test } from 'vitest'
import { Actor } from '../../node/api/actor.ts'
import type { StepOptions, Workflow } from '../../node/api/workflow-types.ts'
import { createTestMesh, everyCrash } from './index.ts'

let work: (self: Account) => unknown
let afterCredit: ((signal: AbortSignal) => unknown) | undefined

class Account extends Actor<{ cents: number }> {
  static readonly options = { methods: { failures: { read: true } } }
  override state = { cents: 0 }
  failures(): number[] {
    return this.schedule.list().map(({ failures }) => failures)
  }
  add(cents: number): number {
    this.state.cents += cents
    return this.state.cents
  }
  async transfer(): Promise<void> {
    this.state.cents -= 30
    await this.context.actor(Account, 'shop').add(30)
    const once = afterCredit
    afterCredit = undefined
    await once?.(this.context.signal)
  }
  async begin(by: string, options: StepOptions = {}): Promise<void> {
    if (by === 'step') this.workflows.start('work', this._run, options)
    else if (by === 'alarm') this.schedule.with({ id: 'work' }).after(0, this.work)
    else await this.context.actor(Account, 'worker').send.work()
  }
  async work(): Promise<void> {
    await work(this)
  }
  async _run(flow: Workflow, options: StepOptions): Promise<void> {
    await flow.step('work', () => this.work(), options)
  }
}

const options = { actors: { Account }, log() {} }
const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms))
const transfer = ({ context }: Account) => context.actor(Account, 'ada').transfer()

async function start(more: { patienceMs?: number } = {}) {
  const mesh = await createTestMesh({ ...options, ...more })
  onTestFinished(() => mesh.close())
  return mesh
}

async function balances(mesh: Awaited<ReturnType<typeof start>>): Promise<number[]> {
  await mesh.advance('2 minutes')
  return Promise.all(['ada', 'shop'].map((name) => mesh.actor(Account, name).add(0)))
}

test('after a crash, the calls below a step keep their IDs', { tags: 'night' }, async () => {
  work = transfer
  await everyCrash(options, async (mesh) => {
    await mesh.actor(Account, 'ada').begin('step')
    expect(await balances(mesh)).toEqual([-30, 30])
  })
})

test.each([{}, { timeoutMs: 29_900 }])('after a time limit, they keep them too: %o', async (limit) => {
  const mesh = await start({ patienceMs: 10 })
  work = transfer
  afterCredit = (signal) => new Promise((_, reject) => signal.addEventListener('abort', reject))
  await mesh.actor(Account, 'order').begin('step', limit)
  expect(await balances(mesh)).toEqual([-30, 30])
})

test.each(['step', 'alarm', 'send'])(
  '[throw-after-effect-is-final]: after a throw, only a person retries a %s, and its calls are new ones',
  async (by) => {
    const mesh = await start()
    let attempts = 0
    work = async (self) => {
      await transfer(self)
      if (++attempts === 1) throw new Error('503')
    }
    await mesh.actor(Account, 'order').begin(by)
    expect(await balances(mesh)).toEqual([-30, 30])
    await mesh.node.admin.deadLetters.retry(
      (await mesh.node.admin.deadLetters.list()).map(({ id }) => id),
      { force: true },
    )
    expect(await balances(mesh)).toEqual([-60, 60])
  },
)

test.each(['alarm', 'send', 'app'])('all attempts and the dead letter share a key: %s', async (by) => {
  const mesh = await start()
  const keys: string[] = []
  work = async ({ context }) => {
    const { idempotencyKey } = context
    await context.actor(Account, 'ada').with({ idempotencyKey }).transfer()
    if (keys.push(idempotencyKey) <= 5) throw new Error('503')
  }
  const order = mesh.actor(Account, 'order')
  const begin = () => (by === 'app' ? order.send.work() : order.begin(by))
  await begin()
  await mesh.advance('2 minutes')
  await mesh.node.admin.deadLetters.retry((await mesh.node.admin.deadLetters.list()).map(({ id }) => id))
  expect(await balances(mesh)).toEqual([-30, 30])
  expect(keys).toEqual(Array(6).fill(keys[0]))
  await begin()
  expect(await balances(mesh)).toEqual([-60, 60])
})

test('a read lists the alarms, and a watch follows them', async () => {
  const mesh = await start()
  work = () => Promise.reject(new Error('503'))
  const order = mesh.actor(Account, 'order')
  await order.begin('alarm')
  await mesh.advance('10s')
  expect(await order.failures()).toEqual([3])
  const views = order.watch.failures()[Symbol.asyncIterator]()
  await views.next()
  await mesh.advance('20s')
  expect((await views.next()).value).toEqual([4])
})

test.each(['ada', 'order'])('a call that %s does not await arrives', async (name) => {
  const mesh = await start()
  work = (self) => void transfer(self)
  await mesh.actor(Account, name).work()
  expect(await balances(mesh)).toEqual([-30, 30])
})

test('a call through a node outlasts the cancellation of the method that has made it', async () => {
  const mesh = await start()
  const abort = new AbortController()
  work = () => mesh.node.actor(Account, 'ada').transfer()
  afterCredit = async (signal) => {
    abort.abort()
    await pause(100)
    signal.throwIfAborted()
  }
  await expect(mesh.actor(Account, 'order').with({ signal: abort.signal }).work()).rejects.toThrow()
  expect(await balances(mesh)).toEqual([-30, 30])
})
