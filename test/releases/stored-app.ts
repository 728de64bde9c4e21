// An app that leaves one of everything on a disk, and finds it again.

import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { AIMessage } from '@langchain/core/messages'
import { MessagesAnnotation, START, StateGraph } from '@langchain/langgraph'
import { betterAuth } from 'better-auth'
import { authActors, meshAdapter } from '../../node/adapters/better-auth/index.ts'
import { langGraphActors, MeshSaver } from '../../node/adapters/langgraph/index.ts'
import {
  Actor,
  defineMesh,
  index,
  type MeshNode,
  pair,
  Relation,
  unique,
  type Workflow,
} from '../../node/index.ts'
import { VALUE } from './app.ts'

const SLEEPERS = Array.from({ length: 60 }, (_, n) => `sleeper-${n}`)

class Order extends Actor {
  static readonly options = { retry: { attempts: 1 }, readOnly: ['values'] }
  override state = { values: [] as unknown[] }
  add(value: unknown) {
    return this.state.values.push(value)
  }
  values() {
    return this.state.values
  }
  fail() {
    throw Object.assign(new Error('sold out'), { stack: '' }) // It would store paths of this machine.
  }
  plan() {
    this.schedule.with({ id: 'yearly' }).cron('0 0 1 1 *', this.alarms)
    this.workflows.start('ship', this._ship)
    return this.context.actor(Order, 'other').send.fail()
  }
  alarms() {
    return this.schedule.list().map(({ id }) => id)
  }
  async _ship(flow: Workflow) {
    const { context } = this
    const wasRestored = await flow.step('pack', () => context.restored)
    await flow.until('paid', () => this.state.values.includes('paid'))
    await flow.turn('ship', () => this.add(wasRestored ? 'packed twice' : 'shipped'))
  }
}

class Sleeper extends Actor {
  static readonly options = { idleMs: 1 }
  override state = { calls: 0, text: 'z'.repeat(500) }
  count() {
    return ++this.state.calls
  }
}

type AccountState = { email: string; coins: number }

class Account extends Actor<AccountState> {
  static readonly version = 1
  static migrate(): never {
    throw new Error('the stored version was lost')
  }
  static readonly options = { transactions: ['give'] } as const
  static readonly indexes = {
    email: unique(({ email }: AccountState) => email),
    byCoins: index(({ coins, email }: AccountState) => ({ key: coins, value: email })),
  }
  override state = { email: '', coins: 10 }
  open(email: string) {
    this.state.email = email
  }
  add(coins: number) {
    this.state.coins += coins
  }
  async give(to: string, coins: number) {
    this.add(-coins)
    await this.context.actor(Account, to).add(coins)
  }
}

class Follows extends Relation {}

/** So many that a state with them is stored in parts. */
const LINES = Array.from({ length: 300 }, (_, n) => `${n}`.padEnd(1000, '.'))

const app = defineMesh({
  actors: { Order, Sleeper, Account, Follows, ...authActors, ...langGraphActors },
  consumers: {
    audit: {
      actor: 'Account',
      reset() {},
      handle(changes) {
        for (const { name } of changes) consumed.emit(name)
      },
    },
  },
})
const consumed = new EventEmitter()

/** Resolves once the consumer has seen the new account. */
const openAccount = (node: MeshNode, name: string) =>
  Promise.all([once(consumed, name), node.actor(Account, name).open(`${name}@example.com`)])

const LOGIN = { name: 'Ada', email: 'ada@example.com', password: '0'.repeat(8) }

const authOf = (node: MeshNode) =>
  betterAuth({
    baseURL: 'http://localhost',
    secret: '0'.repeat(32),
    logger: { level: 'error' },
    database: meshAdapter(node),
    emailAndPassword: { enabled: true },
  }).api

/** Resolves with the whole conversation. */
async function chat(node: MeshNode, text: string): Promise<string[]> {
  const { messages } = await new StateGraph(MessagesAnnotation)
    .addNode('answer', () => ({ messages: [new AIMessage('yes')] }))
    .addEdge(START, 'answer')
    .compile({ checkpointer: new MeshSaver(node) })
    .invoke({ messages: [text] }, { configurable: { thread_id: 'chat' } })
  return messages.map((message) => message.text)
}

/** Small journals, so that some become cold segments. */
const plain = { ...app, name: 'first', settings: { shards: 2, journalMaxBytes: 16_384 } }
export const MESHES = { plain, encrypted: { ...plain, encryption: { key: new Uint8Array(32) } } }

export async function fill(node: MeshNode): Promise<void> {
  const order = node.actor(Order, 'one')
  await order.add(VALUE)
  await order.plan()
  await node.actor(Order, 'deleted').add(1)
  await node.deleteActor(Order, 'deleted')
  for (const value of [LINES, 'more']) await node.actor(Order, 'large').add(value)
  for (const name of ['ada', 'bob']) await openAccount(node, name)
  await node.actor(Account, 'ada').give('bob', 4)
  await node.actor(Follows, pair('ada', 'bob')).add()
  await authOf(node).signUpEmail({ body: LOGIN })
  await chat(node, 'first')
  for (const name of SLEEPERS) await node.actor(Sleeper, name).count()
  await node.kv.put('key', VALUE)
  await order.with({ idempotencyKey: 'once' }).add('last')
}

/** Throws if something is missing. */
export async function check(node: MeshNode): Promise<void> {
  const order = node.actor(Order, 'one')
  assert.deepEqual(await order.values(), [VALUE, 'last'])
  assert.deepEqual(await order.alarms(), ['yearly'])
  assert.deepEqual((await node.kv.get('key'))?.value, VALUE)
  assert.match((await node.deadLetters())[0]!.cause, /sold out/)
  assert.equal(await node.hasActor(Order, 'deleted'), false)
  for (const name of SLEEPERS) assert.equal(await node.actor(Sleeper, name).count(), 2)
  assert.deepEqual(await node.actor(Order, 'large').values(), [LINES, 'more'])
  await checkAccounts(node)
  assert.equal((await authOf(node).signInEmail({ body: LOGIN })).user.name, LOGIN.name)
  assert.deepEqual(await chat(node, 'second'), ['first', 'yes', 'second', 'yes'])
  await order.add('paid')
  for await (const values of order.watch.values())
    if (values.length > 3) return assert.equal(values[3], 'shipped')
}

async function checkAccounts(node: MeshNode): Promise<void> {
  await node.actor(Account, 'bob').give('ada', 1)
  assert.deepEqual((await node.index(Account, 'byCoins').page()).rows, [
    { name: 'ada', key: 7, value: 'ada@example.com' },
    { name: 'bob', key: 13, value: 'bob@example.com' },
  ])
  await assert.rejects(node.actor(Account, 'eve').open('ada@example.com'), { code: 'TAKEN' })
  assert.equal(await node.actor(Follows, pair('ada', 'bob')).has(), true)
  assert.equal(await node.index(Follows, 'byTo').count({ prefix: ['bob'] }), 1)
  await openAccount(node, 'eve')
}
