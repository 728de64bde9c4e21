// A dead letter says which writes its retry would repeat, whatever kind of work it stands for.

import { expect, onTestFinished, test } from 'vitest'
import type { ActorOptions } from '../../node/api/actor-options.ts'
import { Actor, type Workflow } from '../../node/index.ts'
import { createTestMesh, type TestMesh } from './index.ts'

/** What the methods see of the world outside the mesh. */
const world = {
  node: undefined as TestMesh['node'] | undefined,
  isDown: true,
  failsEarly: false,
  halfway: async (): Promise<void> => {},
}

class Account extends Actor {
  static readonly options: ActorOptions = { methods: { debits: { read: true } } }
  override state = { debits: 0 }
  debit() {
    this.state.debits++
  }
  debits() {
    return this.state.debits
  }
}

class Till extends Actor {
  async charge() {
    await this.context.actor(Account, 'ada').debit()
  }
}

type Plan = 'step' | 'call' | 'handled' | 'parallel' | 'late'

class Order extends Actor {
  static readonly options: ActorOptions = { retry: { attempts: 1 } }

  async pay() {
    if (world.failsEarly) throw new Error('the shop is closed')
    await this.context.actor(Account, 'ada').debit()
    await world.halfway()
    this.mail()
  }
  async payAtTill() {
    await this.context.actor(Till, 'one').charge()
    this.mail()
  }
  async payOnce() {
    await this.context.actor(Account, 'ada').with({ idempotencyKey: this.context.idempotencyKey }).debit()
    this.mail()
  }
  async lookAndPay() {
    await world.node!.hasActor(Account, 'ada')
    await this.pay()
  }
  async payAndAsk() {
    await this.context.actor(Account, 'ada').debit()
    await this.context.actor(Order, 'slow').with({ timeoutMs: 1000 }).ask()
  }
  async ask() {
    await world.halfway()
  }
  mail() {
    if (world.isDown) throw new Error('the mail server is down')
  }
  remind() {
    this.schedule.after(1, this.pay)
  }
  begin(plan: Plan) {
    this.workflows.start('order', this._order, plan)
  }
  async _order(flow: Workflow, plan: Plan) {
    const once = { attempts: 1 }
    const pay = () => flow.step('pay', () => this.pay())
    const payElsewhere = () => this.context.actor(Order, 'other').with({ timeoutMs: 1000 }).pay()
    if (plan === 'step') await pay()
    if (plan === 'call') await flow.step('pay', payElsewhere, once)
    if (plan === 'handled') await pay().catch(() => flow.step('mail', () => this.mail(), once))
    if (plan === 'parallel')
      await flow.all([pay, () => flow.sleep('a', 1).then(() => flow.step('b', () => {}))])
    if (plan === 'late') await Promise.all([pay(), flow.step('slow', () => world.halfway())])
  }
}

async function meshOf() {
  Object.assign(world, { isDown: true, failsEarly: false, halfway: async () => {} })
  const jobs = { billing: { cron: '0 0 1 1 *', timeZone: 'UTC', actor: 'Order', name: 'one', method: 'pay' } }
  const mesh = await createTestMesh({ actors: { Account, Till, Order }, jobs, patienceMs: 0, log() {} })
  world.node = mesh.node
  onTestFinished(() => mesh.close())
  const letters = async () => {
    await mesh.advance('20 seconds')
    return mesh.node.admin.deadLetters.list()
  }
  const retry = async (force: boolean) => {
    const { deadLetters } = mesh.node.admin
    return deadLetters.retry(
      (await deadLetters.list()).map(({ id }) => id),
      { force },
    )
  }
  return {
    mesh,
    order: mesh.actor(Order, 'one'),
    letters,
    retry,
    debits: () => mesh.actor(Account, 'ada').debits(),
  }
}

/** Makes `world.halfway` wait until `release` is called. */
function hold(): { readonly reached: Promise<void>; readonly release: () => void } {
  const reached = Promise.withResolvers<void>()
  const released = Promise.withResolvers<void>()
  world.halfway = () => {
    reached.resolve()
    return released.promise
  }
  onTestFinished(() => released.resolve())
  return { reached: reached.promise, release: released.resolve }
}

async function callAndCrash(mesh: TestMesh): Promise<void> {
  const { reached, release } = hold()
  mesh
    .peer(0)
    .actor(Order, 'one')
    .pay()
    .catch(() => {})
  await reached
  await mesh.crash(0)
  release()
}

const DEBIT = ['Account/ada.debit']

test.each<[string, (mesh: TestMesh) => Promise<unknown>]>([
  ['send', (mesh) => mesh.actor(Order, 'one').send.pay()],
  ['alarm', (mesh) => mesh.actor(Order, 'one').remind()],
  ['job', (mesh) => mesh.node.admin.jobs.run('billing')],
  ['workflow', (mesh) => mesh.actor(Order, 'one').begin('step')],
  ['call', callAndCrash],
])('[repeat-needs-force]: the letter of a %s', async (kind, begin) => {
  const { mesh, letters, retry, debits } = await meshOf()
  await begin(mesh)
  const listed = await letters()
  expect(listed).toMatchObject([
    { kind, repeats: DEBIT, cause: expect.stringContaining('repeats Account/ada') },
  ])
  expect(await mesh.node.admin.deadLetters.groups()).toMatchObject([{ repeats: DEBIT }])
  world.isDown = false
  const why = expect.stringMatching(/would repeat Account\/ada\.debit.*--force/)
  expect(await retry(false)).toEqual({ retried: [], refused: [{ id: listed[0]!.id, why }] })
  expect([await letters(), await debits()]).toEqual([listed, 1])
  expect(await retry(true)).toEqual({ retried: [listed[0]!.id], refused: [] })
  expect([await letters(), await debits()]).toEqual([[], 2])
})

test('a retry of many runs those that repeat nothing, and a letter names the writes deeper down', async () => {
  const { mesh, order, letters, retry, debits } = await meshOf()
  await order.send.payAtTill()
  await order.send.payOnce()
  await order.send.mail()
  const listed = await letters()
  expect(listed.map(({ repeats }) => repeats)).toEqual([['Till/one.charge', ...DEBIT], undefined, undefined])
  world.isDown = false
  expect(await retry(false)).toMatchObject({ retried: [2, 3], refused: [{ id: 1 }] })
  await mesh.settle()
  expect([await letters(), await debits()]).toEqual([listed.slice(0, 1), 2])
})

test.each(['send', 'step'])(
  'a forced retry of a %s that fails before its write still lists it',
  async (kind) => {
    const { order, letters, retry } = await meshOf()
    await (kind === 'send' ? order.send.pay() : order.begin('step'))
    await letters()
    world.failsEarly = true
    await retry(true)
    expect(await letters()).toMatchObject([{ repeats: DEBIT, cause: expect.stringContaining('closed') }])
  },
)

test('a retry that resumes a paused call needs no force, unless the trail is gone', {
  tags: 'night',
}, async () => {
  const { mesh, order, letters, retry, debits } = await meshOf()
  const { release } = hold()
  await order.send.payAndAsk()
  expect((await letters()).map(({ repeats }) => repeats)).toEqual([undefined])
  release()
  await retry(false)
  expect([await letters(), await debits()]).toEqual([[], 1])

  // An actor keeps the trails of only 100 such calls for more than a day.
  world.isDown = false
  hold()
  await Promise.all(Array.from({ length: 102 }, () => order.send.payAndAsk()))
  await mesh.advance('25 hours')
  await order.send.mail() // Its record ends the oldest calls.
  const [oldest] = await letters()
  expect(await mesh.node.admin.deadLetters.retry([oldest!.id])).toMatchObject({ refused: [] })
  expect((await letters()).at(-1)).toMatchObject({
    code: 'AMBIGUOUS_RERUN',
    repeats: expect.arrayContaining(DEBIT),
  })
})

test.each([
  ['handled', undefined],
  ['parallel', DEBIT],
] as const)('a workflow lists only the steps that its retry may run again: %s', async (plan, repeats) => {
  const { order, letters, retry, debits } = await meshOf()
  await order.begin(plan)
  expect((await letters()).map((letter) => letter.repeats)).toEqual([repeats])
  world.isDown = false
  await retry(false)
  await letters()
  expect(await debits()).toBe(1)
})

test('a step keeps its writes for a letter that only the next host makes', async () => {
  const { mesh, order, letters } = await meshOf()
  const { reached, release } = hold()
  const slow = world.halfway
  let calls = 0
  world.halfway = async () => (calls++ === 0 ? slow() : undefined)
  await order.begin('late')
  await reached
  expect(await letters()).toEqual([])
  await mesh.crash(mesh.hostOf(order))
  release()
  expect(await letters()).toMatchObject([{ repeats: DEBIT }])
})

test('a letter needs force if its trail has ended before its writes', async () => {
  const { mesh, order, letters } = await meshOf()
  const { reached, release } = hold()
  await order.send.lookAndPay()
  await reached
  await mesh.crash(mesh.hostOf(order))
  release()
  expect(await letters()).toMatchObject([
    { code: 'AMBIGUOUS_RERUN', repeats: ['any writes that were not stored'] },
  ])
})

test('[step-and-call-share-letter]', async () => {
  const { order, letters, retry, debits } = await meshOf()
  const { release } = hold()
  await order.begin('call')
  expect(await letters()).toMatchObject([{ kind: 'workflow' }])
  release()
  await letters()
  const cause = expect.stringMatching(/Its call of Order\/other\.pay has failed too.*mail server/)
  expect(await letters()).toMatchObject([{ kind: 'workflow', cause }])
  world.isDown = false
  await retry(false) // The step hears the error of its call.
  expect(await letters()).toMatchObject([{ kind: 'workflow', repeats: ['Order/other.pay', ...DEBIT] }])
  expect(await debits()).toBe(1)
})

test('a send whose actor is killed and deleted in its midst', async () => {
  await using mesh = await createTestMesh({ actors: { Account, Order }, patienceMs: 0, log() {} })
  world.failsEarly = false
  world.halfway = () => new Promise(() => {})
  await mesh.actor(Order, 'one').send.pay()
  await mesh.advance('1 s')
  await mesh.node.deleteActor(Order, 'one', { force: true })
  await mesh.advance('1 minute')
  expect(await mesh.node.admin.deadLetters.list()).toMatchObject([
    { code: 'ACTOR_DIED', repeats: ['Account/ada.debit'] },
  ])
})
