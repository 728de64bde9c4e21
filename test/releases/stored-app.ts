// An app that leaves one of everything on a disk, and finds it again.

import assert from 'node:assert/strict'
import { Actor, type MeshNode, type Workflow } from '../../node/index.ts'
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
    throw new Error('sold out')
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

/** Small journals, so that some become cold segments. */
const plain = { name: 'first', actors: { Order, Sleeper }, settings: { shards: 2, journalMaxBytes: 16_384 } }
export const MESHES = { plain, encrypted: { ...plain, encryption: { key: new Uint8Array(32) } } }

export async function fill(node: MeshNode): Promise<void> {
  const order = node.actor(Order, 'one')
  await order.add(VALUE)
  await order.plan()
  await node.actor(Order, 'deleted').add(1)
  await node.deleteActor(Order, 'deleted')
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
  await order.add('paid')
  for await (const values of order.watch.values())
    if (values.length > 3) return assert.equal(values[3], 'shipped')
}
