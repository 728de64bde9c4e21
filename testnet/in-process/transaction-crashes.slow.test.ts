// Transactions with a crash at each record: the prepared entries, the decision and the commits.

import { expect, test } from 'vitest'
import { z } from 'zod'
import { Actor, type Transaction, type Workflow } from '../../node/index.ts'
import { createGateway, defineGateway } from '../../node/web/http/index.ts'
import { sweep } from '../../test/sweep.ts'
import { everyCrash, type TestMesh } from './index.ts'

class Account extends Actor {
  static readonly options = {
    methods: { cents: { read: true }, transfer: { transaction: true }, openChild: { transaction: true } },
  }
  override state = { cents: 100 }
  cents(): number {
    return this.state.cents
  }
  add(cents: number, _at?: Date): number {
    this.state.cents += cents
    return this.state.cents
  }
  async transfer(to: string): Promise<number> {
    await this.context.actor(Account, to).add(30)
    return this.add(-30)
  }
  async openChild(): Promise<void> {
    await this.transfer(crypto.randomUUID())
    await this.context.actor(Account, 'shop').add(Math.random(), new Date())
  }
}

class Order extends Actor {
  pay(): void {
    this.workflows.start('pay', this._pay)
  }
  async _pay(flow: Workflow): Promise<void> {
    await flow.step('pay', () => this.context.actor(Account, 'ada').transfer('shop'))
  }
}

const options = { actors: { Account, Order } }
const [BEFORE, AFTER] = ['100,100', '70,130']

async function balances(mesh: TestMesh): Promise<string> {
  await mesh.advance('1 minute')
  // These are writes, which would wait for a lock that was left behind.
  return `${await mesh.actor(Account, 'ada').add(0)},${await mesh.actor(Account, 'shop').add(0)}`
}

const ofApp = async (tx: Transaction) => {
  await tx.actor(Account, 'shop').add(30)
  return tx.actor(Account, 'ada').add(-30)
}

sweep([
  ['a method', (mesh: TestMesh) => mesh.actor(Account, 'ada').transfer('shop')],
  ['a function', (mesh: TestMesh) => mesh.node.transaction(ofApp)],
])('%s takes effect once, and wholly or not at all if its caller is lost', async (_, transfer) => {
  const withoutCaller = new Set<string>()
  const crashes = await everyCrash(options, async (mesh) => {
    const answer = await transfer(mesh).catch((error) => error.code)
    if (answer === 'MESH_UNAVAILABLE') withoutCaller.add(await balances(mesh))
    else expect([answer, await balances(mesh)]).toEqual([70, AFTER])
  })
  expect(withoutCaller).toEqual(new Set([BEFORE, AFTER]))
  expect(crashes).toContainEqual(expect.stringMatching(/before record . \(transaction prepare\)/))
  // The caller crashes too only if all actors are on its peer, where they commit in one block.
  expect(crashes).toContainEqual(
    expect.stringMatching(/the caller and .* before record 2 \(transaction add\)/),
  )
})

test('a function with a key takes effect once, although its lost caller repeats it', async () => {
  const only = (crash: string) => crash.endsWith('with caller')
  const crashes = await everyCrash({ ...options, only }, async (mesh) => {
    const transfer = () => mesh.node.transaction(ofApp, { idempotencyKey: 'k', name: 'pay', args: [] })
    expect([await transfer().catch(transfer), await balances(mesh)]).toEqual([70, AFTER])
  })
  expect(crashes).toContainEqual(expect.stringContaining('the host of mesh:receipts'))
})

test('random names and values are harmless, and a lost call is not half done', {
  tags: 'night',
}, async () => {
  const only = (crash: string) => crash.startsWith('before')
  const crashes = await everyCrash({ ...options, only }, async (mesh) => {
    await mesh.actor(Account, 'ada').openChild()
    await mesh.advance('1 minute')
    expect((await mesh.node.admin.actors.list({ type: Account })).actors).toHaveLength(3)
  })
  expect(crashes.join()).not.toContain('rerun')
})

test('below a step, it takes effect once', { tags: 'night' }, async () => {
  await everyCrash(options, async (mesh) => {
    await mesh.actor(Order, 'o').pay()
    expect(await balances(mesh)).toBe(AFTER)
  })
})

test('through the gateway, an idempotency key covers all of it', async () => {
  const definition = defineGateway({
    user: () => ({ id: 'ada' }),
    actors: (expose) => ({
      Account: expose(Account, { allow: () => true, methods: { transfer: [z.string()] } }),
    }),
  })
  const only = (crash: string) => /^(before|after) \d+( together with caller)?$/.test(crash)
  await everyCrash({ ...options, only }, async (mesh) => {
    const gateway = createGateway(mesh.node, definition)
    const init = {
      method: 'POST',
      headers: { 'idempotency-key': '"payment-0123456789abcdef"' },
      body: '["shop"]',
    }
    const post = () => gateway.fetch(new Request('http://localhost/mesh/Account/ada/transfer', init))
    await post()
    expect([await (await post()).json(), await balances(mesh)]).toEqual([70, AFTER])
    await gateway.close()
  })
})
