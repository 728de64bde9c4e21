// What the field `executed` of an error says, for each way in which a call can have changed something before it fails.

import { expect, onTestFinished, test } from 'vitest'
import { Actor } from '../../node/api/actor.ts'
import type { ActorOptions } from '../../node/api/actor-options.ts'
import { type CodedError, PublicError } from '../../node/api/errors.ts'
import { outside, type Workflow } from '../../node/index.ts'
import { createTestMesh, type TestMesh } from './index.ts'

const world = { mesh: undefined as TestMesh | undefined, slowService: Promise.resolve() }

class Account extends Actor {
  override state = { cents: 0 }
  add(cents: number) {
    this.state.cents += cents
  }
  refuse(): void {
    throw new PublicError('NO_FUNDS')
  }
  async addAtBank() {
    await this.context.actor(Account, 'bank').with({ idempotencyKey: 'fee' }).add(1)
  }
  payByCard(): void {
    throw new Error(`the answer for ${this.context.idempotencyKey} is lost`)
  }
  async wait() {
    await world.slowService
  }
}

const WAYS = {
  nothing: 'no',
  'its own state': 'no',
  'a write that changes nothing': 'no',
  'a write that is refused': 'no',
  'a write': 'unknown',
  'an open write': 'unknown',
  'a keyed write': 'unknown',
  'a keyed write below a keyed write': 'unknown',
  'a write through the node': 'unknown',
  'a checkpoint': 'unknown',
  'its key': 'unknown',
  'a key below': 'unknown',
} as const
type Way = keyof typeof WAYS | 'a write in outside'

class Shop extends Actor {
  static readonly options: ActorOptions = { methods: { sellAtomically: { transaction: true } } }
  override state = { sales: 0, told: '' }

  async sell(way: Way, ending: 'own' | 'nested' | 'cycle'): Promise<void> {
    const account = this.context.actor(Account, this.context.name)
    if (way === 'its own state') this.state.sales++
    if (way === 'a write that changes nothing') await account.add(0)
    if (way === 'a write that is refused') await account.refuse().catch(() => {})
    if (way === 'a write') await account.add(1)
    if (way === 'an open write') {
      account.wait().catch(() => {})
      await this.context.actor(Account, 'other').add(0)
    }
    if (way === 'a keyed write') await account.with({ idempotencyKey: 'sale' }).add(1)
    if (way === 'a keyed write below a keyed write')
      await account.with({ idempotencyKey: 'sale' }).addAtBank()
    if (way === 'a write through the node') await world.mesh!.node.actor(Account, 'other').add(1)
    if (way === 'a write in outside') await outside(() => world.mesh!.node.actor(Account, 'other').add(1))
    if (way === 'a checkpoint') return this.checkpoint('nothing', ending)
    if (way === 'its key') this.state.told = this.context.idempotencyKey
    if (way === 'a key below') await account.payByCard().catch(() => {})
    if (ending === 'nested') await this.context.actor(Account, 'empty').refuse()
    if (ending === 'cycle') await this.context.actor(Shop, this.context.name).sell('nothing', 'own')
    throw new Error('the shop is closed')
  }

  async sellAtomically(way: Way) {
    await this.sell(way, 'nested')
  }

  async book() {
    await this.context.actor(Account, 'slow').with({ timeoutMs: 1000 }).wait()
    this.state.sales++
  }

  plan(what: 'book' | 'sell') {
    this.workflows.start('trip', this._trip, what)
  }

  async _trip(flow: Workflow, what: 'book' | 'sell') {
    const hotel = () => this.context.actor(Shop, 'hotel')
    const executedOf = ({ executed }: CodedError) => String(executed)
    const told =
      what === 'book'
        ? await flow.step('book', () => hotel().book().then(String, executedOf))
        : await flow.step('sell', () => this.sell('a write', 'nested')).then(String, executedOf)
    await flow.turn('note', () => {
      this.state.told = told
    })
  }

  told() {
    return this.state.told
  }
}

/** `Account.wait` waits until the test has ended. */
async function meshOf(): Promise<TestMesh> {
  const mesh = await createTestMesh({ actors: { Account, Shop }, patienceMs: 0, log() {} })
  const service = Promise.withResolvers<void>()
  world.mesh = mesh
  world.slowService = service.promise
  onTestFinished(() => {
    service.resolve()
    return mesh.close()
  })
  await mesh.actor(Account, 'other').add(0)
  return mesh
}

test.each([
  ['own', 'ACTOR_ERROR'],
  ['nested', 'NO_FUNDS'],
  ['cycle', 'REENTRANT_CALL'],
] as const)('[executed-is-about-own-call]: whatever came before an error (%s)', async (ending, code) => {
  const mesh = await meshOf()
  for (const [way, executed] of Object.entries(WAYS)) {
    if (way === 'an open write' && ending === 'cycle') continue // No call is refused while another one can still end.
    await mesh.actor(Account, way).add(0)
    const sale = mesh.actor(Shop, way).sell(way as Way, ending)
    await expect(sale, way).rejects.toMatchObject({ code, executed })
  }
})

test('a repeat gets the stored error of a keyed call with its executed', async () => {
  const shop = (await meshOf()).actor(Shop, 'one').with({ idempotencyKey: 'sale-1' })
  await expect(shop.sell('a write', 'nested')).rejects.toMatchObject({ executed: 'unknown' })
  await expect(shop.sell('a write', 'nested')).rejects.toMatchObject({ executed: 'unknown' })
})

test('a transaction that fails has changed nothing, unless it has written in `outside`', async () => {
  const mesh = await meshOf()
  const shop = mesh.actor(Shop, 'one')
  await expect(shop.sellAtomically('a write')).rejects.toMatchObject({ executed: 'no' })
  await expect(shop.sellAtomically('a write through the node')).rejects.toMatchObject({ executed: 'no' })
  await expect(shop.sellAtomically('a write in outside')).rejects.toMatchObject({ executed: 'unknown' })
  const sell = (way: Way) => mesh.node.transaction((tx) => tx.actor(Shop, 'two').sell(way, 'nested'))
  await expect(sell('a write')).rejects.toMatchObject({ code: 'NO_FUNDS', executed: 'no' })
  await expect(sell('a write in outside')).rejects.toMatchObject({ executed: 'unknown' })
})

test('a call that is refused before it leaves has not been executed', async () => {
  const { node } = await meshOf()
  const call = async () => node.call('Account', 'ada', 'add', [1], { timeoutMs: -1 })
  await expect(call()).rejects.toMatchObject({ code: 'BAD_INPUT', executed: 'no' })
})

test.each([
  ['a call that its actor will finish', 'book'],
  ['a step that has written', 'sell'],
] as const)('a workflow hears "unknown" of %s', async (_, what) => {
  const mesh = await meshOf()
  await mesh.actor(Shop, 'trip').plan(what)
  await mesh.advance('2 seconds')
  expect(await mesh.actor(Shop, 'trip').told()).toBe('unknown')
})
