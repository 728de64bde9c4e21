// A restore of some actors, beside transactions and other calls. restoring.slow.test.ts has the restore itself.

import { expect, onTestFinished, test } from 'vitest'
import type { RestoreActorsOptions } from '../../node/api/restoring.ts'
import { Actor, type Workflow } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

/** A payment waits for this between its two halves. */
let approval: Promise<void> | undefined

class Account extends Actor<{ cents: number }> {
  static readonly options = {
    idleMs: 1000,
    methods: { give: { transaction: true }, postInTransaction: { transaction: true }, cents: { read: true } },
  }
  override state = { cents: 0 }
  put(cents: number) {
    this.state.cents += cents
    return this.state.cents
  }
  async give(to: string, cents: number) {
    this.state.cents -= cents
    await this.context.actor(Account, to).put(cents)
  }
  post(to: string, cents: number) {
    this.state.cents -= cents
    void this.context.actor(Account, to).send.put(cents)
  }
  postInTransaction(to: string, cents: number) {
    this.post(to, cents)
  }
  postWithNote(to: string, cents: number) {
    Object.assign(this.state, { note: 'x'.repeat(300_000) })
    this.post(to, cents)
  }
  async pay(to: string, cents: number) {
    await this.context.actor(Account, to).put(cents)
    await approval
    this.state.cents -= cents
  }
  payInWorkflow(to: string, cents: number) {
    this.state.cents -= cents
    this.workflows.start('payment', this._payOut, to, cents)
  }
  async _payOut(flow: Workflow, to: string, cents: number) {
    await flow.step('pay', () => this.context.actor(Account, to).put(cents))
  }
  async copy(from: string) {
    this.state.cents = 1 + (await this.context.actor(Account, from).cents())
    await this.context.kv.put('copied/from.a', from)
  }
  cents() {
    return this.state.cents
  }
}

class Teller extends Actor {
  static readonly options = { methods: { move: { transaction: true } } }
  async move(from: string, to: string, cents: number) {
    await this.context.actor(Account, from).put(-cents)
    await this.context.actor(Account, to).put(cents)
  }
  post(to: string, cents: number) {
    void this.context.actor(Account, to).send.put(cents)
  }
}

class Relaxed extends Account {
  static override readonly options = { ...Account.options, durability: { everyMs: 5000 } }
}

const NAMES = ['a1', 'a2', 'b1', 'b2']

async function stage(peers: number, type: typeof Account = Account) {
  const mesh = await createTestMesh({ actors: { Account: type, Teller }, peers })
  onTestFinished(() => mesh.close())
  const account = (name: string) => mesh.actor('Account', name) as never as Account
  for (const name of NAMES) await account(name).put(100)
  await mesh.advance('2m')
  const at = mesh.now
  await mesh.advance('1m')
  return {
    mesh,
    account,
    at,
    restore: (options: RestoreActorsOptions) => mesh.node.admin.actors.restore('Account', options),
    cents: async () => Promise.all(NAMES.map((name) => account(name).put(0))),
  }
}

type Stage = Awaited<ReturnType<typeof stage>>

const TRANSFERS: Record<string, (it: Stage) => Promise<unknown>> = {
  'of a method': ({ account }) => account('a1').give('b1', 5),
  'of a third actor': ({ mesh }) => mesh.actor(Teller, 'main').move('a1', 'b1', 5),
  'of the app': ({ mesh }) =>
    mesh.node.transaction(async (tx) => {
      await tx.actor(Account, 'a1').put(-5)
      await tx.actor(Account, 'b1').put(5)
    }),
}

test.each(Object.keys(TRANSFERS).flatMap((kind) => [1, 3].map((peers) => [kind, peers] as const)))(
  '[no-half-transaction]: a transaction %s on %i peers is split only by force',
  async (kind, peers) => {
    const it = await stage(peers)
    const { mesh, account, at, restore, cents } = it
    const record = (await mesh.node.admin.actors.history('Account', 'b1')).records[0]!.record
    await TRANSFERS[kind]!(it)
    await account('a2').give('a1', 1)
    await account('b2').put(1)
    for (const isLater of [false, true]) {
      if (isLater) await mesh.deploy()
      if (isLater) await mesh.advance('1h')
      await expect(restore({ at, prefix: 'a' })).rejects.toThrow(/transactions with Account\/b1,.*force/)
      await expect(restore({ at, prefix: 'b' })).rejects.toThrow('transactions with Account/a1,')
      await expect(restore({ record, name: 'b1' })).rejects.toThrow('transactions with Account/a1,')
      expect(await restore({ at, name: 'a1', dryRun: true })).toMatchObject({
        splitFrom: { first: ['Account/a2', 'Account/b1'] },
        unchecked: { count: 0 },
      })
    }
    expect(await cents()).toEqual([96, 99, 105, 101])
    await restore({ at, name: 'b2' })
    await restore({ at, name: 'a2', force: true })
    expect(await cents()).toEqual([96, 100, 105, 100])
    await restore({ at })
    expect(await cents()).toEqual([100, 100, 100, 100])
  },
)

test.each(['post', 'postInTransaction', 'postWithNote', 'pay', 'payInWorkflow'] as const)(
  '[no-half-exchange]: one side of `%s` goes back only by force',
  async (method) => {
    const { mesh, account, at, restore, cents } = await stage(method === 'pay' ? 3 : 1)
    const record = (await mesh.node.admin.actors.history('Account', 'a1')).records[0]!.record
    await account('a1')[method]('b1', 30)
    await mesh.advance('1s')
    for (const isLater of [false, true]) {
      if (isLater) await mesh.deploy()
      if (isLater) await mesh.advance('1h')
      await expect(restore({ at, prefix: 'a' })).rejects.toThrow(
        /sends or transactions with Account\/b1,.*force/,
      )
      await expect(restore({ record, name: 'a1' })).rejects.toThrow('with Account/b1,')
      expect(await restore({ at, name: 'b1', dryRun: true })).toMatchObject({
        splitFrom: { first: ['Account/a1'] },
        unchecked: { count: 0 },
      })
    }
    const { undoAt } = await restore({ at })
    expect(await cents()).toEqual([100, 100, 100, 100])
    await restore({ at: undoAt })
    await restore({ at, name: 'a1', force: true })
    expect(await cents()).toEqual([100, 100, 130, 100])
  },
)

test('[no-half-exchange]: a call that was half done at that time counts, and so does a sender of another type', async () => {
  const { mesh, account, restore } = await stage(1)
  const approved = Promise.withResolvers<void>()
  approval = approved.promise
  const paying = account('a1').pay('b1', 30)
  await mesh.advance('2s')
  const at = mesh.now
  await mesh.advance('2s')
  approved.resolve()
  await paying
  await mesh.actor(Teller, 'main').post('b2', 1)
  await mesh.advance('1s')
  await expect(restore({ at, name: 'a1' })).rejects.toThrow('with Account/b1,')
  await expect(restore({ at, name: 'b2' })).rejects.toThrow('with Teller/main,')
})

test("[no-half-exchange]: earlier payments, reads, the key-value store and the app's sends need no force", async () => {
  const { mesh, account, restore, cents } = await stage(1)
  await account('a1').post('b1', 1)
  await account('a1').pay('b2', 1)
  await mesh.advance('1m')
  const at = mesh.now
  await mesh.advance('1m')
  await account('a1').copy('b1')
  for (const name of ['b1', 'b2']) await mesh.actor(Account, name).send.put(5)
  await mesh.advance('1s')
  await mesh.deploy()
  for (const name of NAMES) await restore({ at, name })
  expect(await cents()).toEqual([98, 100, 101, 101])
})

test('a transaction is found after a failover, among relaxed changes', async () => {
  const { mesh, account, at, restore } = await stage(3, Relaxed)
  const putOften = (name: string) => Promise.all(Array.from({ length: 300 }, () => account(name).put(1)))
  await Promise.all(NAMES.map(putOften))
  await account('a1').give('b1', 5)
  await Promise.all(NAMES.map(putOften))
  const lost = mesh.hostOf(account('a1') as never)
  await mesh.crash(lost)
  await mesh.advance('1m')
  await mesh.restart(lost)
  await Promise.all(NAMES.map(putOften))
  for (const [name, other] of [
    ['a1', 'b1'],
    ['b1', 'a1'],
  ] as const)
    expect(await restore({ at, name, dryRun: true })).toMatchObject({
      splitFrom: { first: [`Account/${other}`] },
      unchecked: { count: 0 },
    })
  await restore({ at, name: 'a2' })
  await restore({ at })
})

test('an actor that a transaction has created has to go too', async () => {
  const { account, at, restore } = await stage(1)
  await account('a1').give('new', 5)
  await expect(restore({ at })).rejects.toThrow(/Account\/new,.*--delete-created/)
  expect(await restore({ at, deleteCreated: true })).toMatchObject({ changed: { first: ['a1'] } })
})

test.each(['give', 'post'] as const)(
  'money that `%s` has passed through an actor which was created and deleted since is followed',
  async (method) => {
    const { mesh, account, at, restore, cents } = await stage(1)
    await account('a1')[method]('a-escrow', 5)
    await mesh.advance('1s')
    await account('a-escrow')[method]('b1', 5)
    await mesh.advance('1s')
    await mesh.node.deleteActor('Account', 'a-escrow')
    await expect(restore({ at, prefix: 'a' })).rejects.toThrow('transactions with Account/b1,')
    await restore({ at })
    expect(await cents()).toEqual([100, 100, 100, 100])
  },
)

test('an actor that was deleted after its transaction does not come back alone', async () => {
  const { mesh, account, at, restore } = await stage(1)
  await account('a1').give('b1', 5)
  await mesh.node.deleteActor('Account', 'a1')
  await mesh.node.deleteActor('Account', 'a2')
  await expect(restore({ at, name: 'a1' })).rejects.toThrow('transactions with Account/b1,')
  await restore({ at, name: 'a2' })
  await restore({ at })
})

test.each([1, 3])(
  '[writes-wait-for-restore]: no call, send or transaction is overwritten, on %i peers',
  async (peers) => {
    const { mesh, account, at, restore, cents } = await stage(peers)
    for (const name of NAMES) await account(name).put(1000)
    let writes: Promise<unknown> | undefined
    const onProgress = (): void => {
      writes ??= Promise.all([
        account('a1').put(1),
        mesh.actor(Teller, 'post').post('a2', 2),
        mesh.actor(Teller, 'move').move('b1', 'b2', 3),
      ])
    }
    await restore({ at, onProgress })
    await writes
    await mesh.advance('10s')
    expect(await cents()).toEqual([101, 102, 97, 103])
  },
)

test('[hold-is-a-lease]: writes go on when the restoring peer has died', async () => {
  const { mesh, account, at } = await stage(3)
  for (const name of NAMES) await account(name).put(1)
  const compared = Promise.withResolvers<void>()
  const onProgress = () => compared.resolve(mesh.crash(2))
  mesh
    .peer(2)
    .admin.actors.restore('Account', { at, onProgress })
    .catch(() => {})
  await compared.promise
  const begun = mesh.now
  await Promise.all(NAMES.map((name) => account(name).put(1)))
  expect(mesh.now - begun).toBeLessThan(20_000)
})
