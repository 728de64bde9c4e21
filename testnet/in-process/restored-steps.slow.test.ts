// An order pays in a step, is deleted, and is brought back from before that step [step-calls-outlast-restore].

import { expect, onTestFinished, test } from 'vitest'
import { Actor, type ActorContext, type Workflow } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

let pay: (context: ActorContext, run: number) => Promise<unknown>
let runs = 0

class Account extends Actor {
  static readonly options = { methods: { cents: { read: true } } }
  override state = { cents: 100 }
  cents(): number {
    return this.state.cents
  }
  debit(cents: number, _note?: unknown): number {
    this.state.cents -= cents
    return this.state.cents
  }
  debitFor(name: string, cents: number): Promise<number> {
    return this.context.actor(Account, name).debit(cents)
  }
  debitWithReceipt(cents: number): string {
    return String(this.debit(cents)).padEnd(10_000)
  }
}

class Order extends Actor {
  override state = { paid: undefined as unknown }
  place(graceMs: number): void {
    this.workflows.start('order', this._run, graceMs)
  }
  placeLater(ms: number): void {
    this.schedule.after(ms, this.place, 0)
  }
  paid(): unknown {
    return this.state.paid
  }
  async _run(flow: Workflow, graceMs: number): Promise<void> {
    await flow.sleep('grace', graceMs)
    const paid = await flow.step('pay', () => pay(this.context, ++runs))
    await flow.turn('note', () => {
      this.state.paid = paid
    })
  }
}

const MINUTE = 60_000
const debit: typeof pay = ({ actor }) => actor(Account, 'ada').debit(30)

/** Resolves when the order has been deleted, `later` than it was placed. */
async function stage(
  code: typeof pay,
  { peers = 1, later = 10 * MINUTE, method = 'place' as 'place' | 'placeLater', waitMs = 5 * MINUTE } = {},
) {
  const mesh = await createTestMesh({ actors: { Account, Order }, peers, log() {} })
  onTestFinished(() => mesh.close())
  pay = code
  runs = 0
  await mesh.actor(Account, 'ada').debit(0)
  await mesh.actor(Order, 'one')[method](waitMs)
  await mesh.advance(2 * MINUTE)
  const at = mesh.now
  await mesh.advance(later)
  await mesh.node.deleteActor(Order, 'one')
  const outcome = async (ms = MINUTE) => {
    await mesh.advance(ms)
    return {
      cents: await mesh.actor(Account, 'ada').cents(),
      paid: await mesh.actor(Order, 'one').paid(),
      errors: (await mesh.node.admin.deadLetters.list()).map(({ code }) => code),
    }
  }
  const restore = (type: 'Order' | 'Account') => mesh.node.admin.actors.restore(type, { at })
  const retry = async () =>
    mesh.node.admin.deadLetters.retry((await mesh.node.admin.deadLetters.list()).map(({ id }) => id))
  return { mesh, outcome, restore, retry }
}

const ONCE = { cents: 70, paid: 70, errors: [] }
const IN_DOUBT = { cents: 70, paid: undefined, errors: ['AMBIGUOUS_RERUN'] }

test.each([1, 3])('on %i peers, the step gets its first result, also after a deployment', async (peers) => {
  const { mesh, outcome, restore } = await stage(({ actor }) => actor(Account, 'bank').debitFor('ada', 30), {
    peers,
  })
  await mesh.deploy({})
  await restore('Order')
  expect([await outcome(), runs]).toEqual([ONCE, 2])
})

test('so does the step of a workflow that a restored alarm starts again', async () => {
  const { outcome, restore } = await stage(debit, { method: 'placeLater' })
  await restore('Order')
  expect([await outcome(), runs]).toEqual([ONCE, 2])
})

const down = () => Promise.reject(new Error('down'))

test.each<[string, typeof pay]>([
  ['passes other arguments', ({ actor }, run) => actor(Account, 'ada').debit(30, run)],
  ['had paid only after a throw', (context, run) => (run === 1 ? down() : debit(context, run))],
  ['now throws before it pays', (context, run) => (run === 2 ? down() : debit(context, run))],
  ['had a result that was too large to keep', ({ actor }) => actor(Account, 'ada').debitWithReceipt(30)],
])('the step fails if it %s', async (_, code) => {
  const { outcome, restore } = await stage(code)
  await restore('Order')
  expect(await outcome()).toEqual(IN_DOUBT)
})

test('the step fails if the account has gone back too, and its retry pays', async () => {
  const { outcome, restore, retry } = await stage(debit)
  await restore('Account')
  await restore('Order')
  expect(await outcome()).toEqual({ ...IN_DOUBT, cents: 100 })
  await retry()
  expect(await outcome()).toEqual(ONCE)
})

test('the step fails if its key has expired, and its retry pays again', async () => {
  const { mesh, outcome, restore, retry } = await stage(debit, { later: 25 * 60 * MINUTE })
  await mesh.actor(Account, 'ada').debit(1) // A write removes expired keys.
  await mesh.actor(Account, 'ada').debit(-1)
  await restore('Order')
  expect(await outcome()).toEqual(IN_DOUBT)
  await retry()
  expect(await outcome()).toEqual({ cents: 40, paid: 40, errors: [] })
})

test('a workflow that has slept ever since goes on, however long ago that was', async () => {
  const { outcome, restore } = await stage(debit, { later: 25 * 60 * MINUTE, waitMs: 26 * 60 * MINUTE })
  await restore('Order')
  expect([await outcome(60 * MINUTE), runs]).toEqual([ONCE, 1])
})
