import { expect, test } from 'vitest'
import { Actor, type Workflow } from '../../node/index.ts'
import { createTestMesh, everyCrash } from './index.ts'

class Shop extends Actor {
  override state = { orders: [] as string[][] }
  order(items: string[]) {
    this.state.orders.push(items)
  }
  async renew(name: string) {
    const cart = this.context.actor(Cart, name)
    await cart.checkOut()
    void cart.send.add('voucher')
  }
  orders() {
    return this.state.orders
  }
}

const later = Promise.withResolvers<void>()

class Cart extends Actor {
  static readonly options = { methods: { peek: { read: true }, size: { read: true } } }
  override state = { items: [] as string[] }
  add(item: string) {
    return this.state.items.push(item)
  }
  checkOut() {
    this.context.deleteSelf()
    if (this.state.items.includes('gold')) throw new Error('too dear')
    void this.context.actor(Shop, 'main').send.order(this.state.items)
    return 'thanks'
  }
  size() {
    return this.state.items.length
  }
  addLast() {
    this.add('receipt')
    this.context.deleteSelf()
  }
  peek() {
    this.context.deleteSelf()
  }
  byAlarm() {
    this.schedule.after(60_000, this.checkOut)
  }
  byWorkflow() {
    this.workflows.start('end', this._end)
  }
  async _end(flow: Workflow) {
    await flow.sleep('a minute', 60_000)
    await flow.turn('check out', () => this.checkOut())
  }
  async checkOutLater() {
    await later.promise
    return this.checkOut()
  }
  async askAndCheckOut() {
    await this.context.actor(Shop, 'main').orders()
    return this.checkOut()
  }
  hang() {
    return new Promise(() => {})
  }
}

const options = { peers: 3, actors: { Cart, Shop } }

test('the caller gets its answer, and its next call reaches a new actor', async () => {
  await using mesh = await createTestMesh(options)
  for (const through of [mesh.node, ...mesh.peers.map((peer) => mesh.peer(peer))]) {
    const cart = through.actor(Cart, 'ada')
    expect(await cart.add('tea')).toBe(1)
    expect(await cart.checkOut()).toBe('thanks')
    expect(await cart.with({ durability: 'synced', idempotencyKey: 'k' }).checkOut()).toBe('thanks')
  }
})

test.each(['checkOut', 'askAndCheckOut'] as const)(
  'a call that waits behind the deletion reaches the next actor: %s',
  async (how) => {
    await using mesh = await createTestMesh(options)
    const cart = mesh.actor(Cart, 'ada')
    await cart.add('tea')
    const [, added] = await Promise.allSettled([cart[how](), cart.add('milk')])
    expect(added).toMatchObject({ value: 1 })
    expect(await cart.add('jam')).toBe(2)
  },
)

test('a send after the answer reaches a new actor', async () => {
  await using mesh = await createTestMesh(options)
  for (const name of 'abcdef') {
    await mesh.actor(Shop, 'main').renew(name)
    await mesh.advance('10 seconds')
    expect(await mesh.actor(Cart, name).add('tea')).toBe(2)
  }
  expect(await mesh.node.admin.deadLetters.list()).toEqual([])
})

test('watchers get the last change before the end', async () => {
  await using mesh = await createTestMesh(options)
  const cart = mesh.actor(Cart, 'ada')
  await cart.add('tea')
  const watches = [mesh.node, ...mesh.peers.map((peer) => mesh.peer(peer))].map((node) =>
    node.actor(Cart, 'ada').watch.size(),
  )
  const last = watches.map(async (watch) => {
    let size = 0
    await expect(async () => {
      for await (size of watch);
    }).rejects.toMatchObject({ code: 'ACTOR_DIED' })
    return size
  })
  await Promise.all(watches.map((watch) => watch.fresh()))
  await cart.add('milk')
  await cart.addLast()
  expect(await Promise.all(last)).toEqual([3, 3, 3, 3])
})

test('a method that throws or only reads deletes nothing', async () => {
  await using mesh = await createTestMesh(options)
  const cart = mesh.actor(Cart, 'ada')
  await cart.add('gold')
  await expect(cart.checkOut()).rejects.toThrow('too dear')
  await expect(cart.peek()).rejects.toThrow('read-only')
  await mesh.advance('1 minute')
  expect(await cart.add('tea')).toBe(2)
})

test.each(['checkOut', 'byAlarm', 'byWorkflow'] as const)(
  'wherever its host crashes, %s deletes the actor and delivers its send once',
  { tags: 'night' },
  async (how) => {
    await everyCrash(options, async (mesh) => {
      const cart = mesh.actor(Cart, 'ada')
      await cart.add('tea')
      await cart[how]().catch((error) => error.code === 'ACTOR_DIED' || Promise.reject(error))
      for (const _ of ['its time', 'a recovery']) await mesh.advance('2 minutes')
      expect(await mesh.actor(Shop, 'main').orders()).toEqual([['tea']])
      expect(await mesh.node.hasActor(Cart, 'ada')).toBe(false)
      expect(await mesh.node.admin.deadLetters.list()).toEqual([])
    })
  },
)

test('an actor is not deleted while its replicas are away', async () => {
  const [hosting, keeping] = [{ labels: { job: 'host' } }, { labels: { job: 'keep' } }]
  class FarCart extends Cart {
    static override readonly options = { ...Cart.options, ...hosting, replicas: { count: 1, ...keeping } }
  }
  await using mesh = await createTestMesh({
    actors: { FarCart, Shop },
    peers: [hosting, {}, {}, {}, keeping],
  })
  const cart = mesh.actor(FarCart, 'ada')
  await cart.add('tea')
  await mesh.crash(4)
  await expect(cart.with({ timeoutMs: 3000 }).checkOut()).rejects.toThrow()
  await expect(mesh.node.hasActor(FarCart, 'ada')).rejects.toMatchObject({ code: 'MESH_UNAVAILABLE' })
  expect(await mesh.actor(Shop, 'main').orders()).toEqual([])
})

test.each([false, true])('force deletes an actor that hangs; another deletion waits: %s', async (waits) => {
  await using mesh = await createTestMesh({ ...options, patienceMs: 10 })
  const cart = mesh.actor(Cart, 'ada')
  await cart.add('tea')
  const hanging = cart.hang().catch((error) => error.code)
  const waiting = waits && mesh.node.deleteActor(Cart, 'ada')
  await mesh.actor(Shop, 'main').orders()
  await Promise.all([waiting, mesh.node.deleteActor(Cart, 'ada', { force: true })])
  expect(await hanging).toBe('ACTOR_DIED')
  expect(await cart.add('milk')).toBe(1)
})

test('keepName keeps the name, although the call that it waits for deletes the actor', async () => {
  await using mesh = await createTestMesh({ ...options, patienceMs: 10 })
  const cart = mesh.actor(Cart, 'ada')
  await cart.add('tea')
  const both = Promise.all([cart.checkOutLater(), mesh.node.deleteActor(Cart, 'ada', { keepName: true })])
  await mesh.advance(1000)
  later.resolve()
  expect(await both).toEqual(['thanks', undefined])
  await expect(cart.add('milk')).rejects.toMatchObject({ code: 'ACTOR_DIED' })
  expect(await mesh.actor(Shop, 'main').orders()).toEqual([['tea']])
})
