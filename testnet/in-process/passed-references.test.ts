// A reference with options is refused wherever it would become a value.

import { afterAll, beforeAll, expect, test } from 'vitest'
import { Actor, type ActorRef, type CallOptions, type Workflow } from '../../node/index.ts'
import { createTestMesh, type TestMesh } from './index.ts'

class Card extends Actor<{ charges: number }> {
  override state = { charges: 0 }
  charge() {
    return ++this.state.charges
  }
}

type CardRef = ActorRef<Card>

const WAYS = {
  result: (_: Shop, card: CardRef) => ({ cards: [card] }),
  state: (shop: Shop, card: CardRef) => shop.keep(card),
  'state that has the plain reference': (shop: Shop, card: CardRef) => shop.open(card),
  'key of a Map': (shop: Shop, card: CardRef) => void shop.state.limits.set(card, 1),
  send: (shop: Shop, card: CardRef) => shop.other().send.keep(card),
  alarm: (shop: Shop, card: CardRef) => shop.later(card),
  workflow: (shop: Shop, card: CardRef) => shop.begin(card),
  checkpoint: (shop: Shop, card: CardRef) => shop.goOn(card),
  once: (shop: Shop, card: CardRef) => shop.remember(card),
}

class Shop extends Actor {
  static options = { methods: { peek: { read: true }, keyed: { read: true } } }
  override state = {
    cards: [] as CardRef[],
    limits: new Map<CardRef, number>(),
    usual: null as CardRef | null,
  }
  open(card: CardRef) {
    this.state.usual = card
  }
  keep(card: CardRef) {
    this.state.cards.push(card)
  }
  peek(_card: CardRef) {}
  keyed() {
    return this.context.actor(Card, 'ada').with({ idempotencyKey: 'order 7' })
  }
  use(way: keyof typeof WAYS): unknown {
    return WAYS[way](this, this.keyed())
  }
  pass() {
    return this.other().keep(this.keyed())
  }
  other(): ActorRef<Shop> {
    return this.context.actor(Shop, 'other')
  }
  later(card: CardRef) {
    this.schedule.after(1000, this.keep, card)
  }
  begin(card: CardRef) {
    this.workflows.start('order', this._order, card)
  }
  async _order(flow: Workflow, _card: CardRef) {
    await flow.step('choose', () => this.keyed())
  }
  goOn(card: CardRef): void {
    return this.checkpoint(this.keep, card)
  }
  async remember(card: CardRef) {
    await this.context.once('card', () => card)
  }
  blame(): never {
    throw Object.assign(new Error('declined'), { about: { card: this.keyed(), amount: 5 } })
  }
}

let mesh: TestMesh
beforeAll(async () => {
  mesh = await createTestMesh({ peers: 1, actors: { Card, Shop }, log() {} })
  await shop().open(card())
})
afterAll(() => mesh.close())

const shop = () => mesh.actor(Shop, 'a')
const card = () => mesh.actor(Card, 'ada')
const keyed = () => card().with({ idempotencyKey: 'order 7' })
const refusal = (option = 'idempotencyKey') => ({
  code: 'UNSERIALISABLE_STATE',
  message: expect.stringContaining(
    `a reference to Card/ada with ${option}, and options are neither sent nor stored`,
  ),
})

const OPTIONS: Required<CallOptions> = {
  timeoutMs: 5000,
  maxRetries: 0,
  signal: new AbortController().signal,
  durability: 'synced',
  idempotencyKey: 'order 7',
  keyOwner: 'ada',
  mustExist: true,
}

const { timeoutMs, signal, ...OF_CALLS } = OPTIONS

test('an argument leaves its timeoutMs and its signal behind', async () => {
  await expect(shop().keep(card().with({ timeoutMs, signal }))).resolves.toBeUndefined()
})

test.each(Object.entries(OF_CALLS))(
  '[options-never-travel]: an argument with %s is refused',
  async (name, value) => {
    await expect(shop().keep(card().with({ [name]: value }))).rejects.toMatchObject({
      ...refusal(name),
      executed: 'no',
    })
  },
)

test.each(Object.keys(WAYS) as (keyof typeof WAYS)[])('a method cannot put it into a %s', async (way) => {
  await expect(shop().use(way)).rejects.toMatchObject(refusal())
})

test.each<[string, () => unknown]>([
  ['a send', () => shop().send.keep(keyed())],
  ['a constructor', () => mesh.node.actor('Shop', 'b', keyed())['keyed']!()],
  ['the key-value store', () => mesh.node.kv.put('card', keyed())],
  ['a transaction', () => mesh.node.transaction((tx) => tx.actor(Shop, 'a').keep(keyed()))],
  ['the arguments of a watch', () => shop().watch.peek(keyed())],
  ['the value of a watch', () => Array.fromAsync(shop().watch.keyed())],
])('nor can the app pass it through %s', async (_, request) => {
  await expect(async () => request()).rejects.toMatchObject(refusal())
})

test('a nested call with it is refused', async () => {
  await expect(shop().pass()).rejects.toMatchObject({ cause: refusal() })
})

test('a step that returns it fails its workflow', async () => {
  const errors: unknown[] = []
  mesh.on('workflow:failed', ({ error }) => errors.push(error))
  await shop().begin(card())
  await mesh.advance(100_000)
  expect(errors).toMatchObject([refusal()])
})

test('an error carries a text in its place', async () => {
  await expect(shop().blame()).rejects.toMatchObject({
    data: { about: { card: '[not serialisable: [actor Card/ada]]', amount: 5 } },
  })
})
