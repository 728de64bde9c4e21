// Actors that wait or have put work off, as people see them from a peer that does not run them.

import { expect, onTestFinished, test } from 'vitest'
import { Actor } from '../../node/api/actor.ts'
import { createTestMesh, type TestMesh } from './index.ts'

class Cart extends Actor {
  static readonly options = {
    methods: { merge: { transaction: true }, total: { read: true, transaction: true } },
  }
  add(): void {}
  total(): void {}
  ship(): Promise<void> {
    return new Promise(() => {})
  }
  async plan(): Promise<void> {
    for (let day = 22; day > 0; day--)
      this.schedule.with({ id: `${day}` }).at(Date.UTC(2031, 0, day), this.add)
    for (const _ of ['tea', 'cups']) await this.context.actor(Cart, 'ada').send.ship()
  }
  async merge(first: string, second: string): Promise<void> {
    await this.context.actor(Cart, first).add()
    await this.context.actor(Cart, second).ship()
  }
  async ask(other: string): Promise<void> {
    await this.context.actor(Cart, other).add()
  }
}

/** Changes stay in memory for as long as possible. */
class Lazy extends Actor<{ count: number }> {
  static readonly options = { durability: { everyMs: 600_000 } }
  override state = { count: 0 }
  increment(): number {
    return ++this.state.count
  }
}

class Curious extends Actor<object> {
  override state = {}
  override async onActivate(): Promise<void> {
    await this.context.actor(Cart, 'ada').total()
  }
  ping(): void {}
}

async function start(): Promise<TestMesh> {
  const actors = { Cart, Lazy, Curious }
  const mesh = await createTestMesh({
    peers: 1,
    actors,
    now: Date.UTC(2030, 0),
    patienceMs: 0,
    log: () => {},
  })
  onTestFinished(() => mesh.close())
  return mesh
}

/** Cart/ada ships for ever, and the call waits for it. */
async function behindShipping(mesh: TestMesh, call: () => Promise<void>): Promise<void> {
  for (const make of [mesh.actor(Cart, 'ada').ship, call]) {
    make().catch(() => {}) // it ends with the mesh
    await mesh.advance('2s')
  }
}

test('changes that a relaxed policy has deferred are in the state', async () => {
  const { node } = await start()
  for (const count of [1, 2, 3]) expect(await node.actor(Lazy, 'x').increment()).toBe(count)
  expect(await node.admin.actors.state('Lazy', 'x')).toMatchObject({ state: { count: 3 }, notes: [] })
})

test('a state comes with the next alarms, and the sends that are not delivered yet', async () => {
  const { node } = await start()
  await node.actor(Cart, 'bob').plan()
  const { taskQueue } = await node.admin.actors.state('Cart', 'bob')
  expect(taskQueue[0]).toBe('The alarm "1" runs add at 2031-01-01T00:00:00.000Z.')
  expect(taskQueue.slice(20)).toEqual([
    'It has 2 later alarms.',
    'It still has to deliver 2 sends of ship to Cart/ada.',
  ])
})

test('explains what a busy actor waits for, and names the call to end', async () => {
  const mesh = await start()
  await mesh.node.createActor(Cart, 'bob')
  await behindShipping(mesh, () => mesh.actor(Cart, 'bob').ask('ada'))
  const { answers, sentences, advice, calls } = await mesh.node.admin.actors.explain('Cart', 'bob')
  expect(answers).toBe(false)
  expect(calls?.running[0]).toMatchObject({ method: 'ask', by: 'test', waitsFor: ['Cart/ada'] })
  expect(sentences[0]).toMatch(
    /^Cart\/bob is busy: ask has been running for \d s, called by test\. It waits for an answer from Cart\/ada\.$/,
  )
  expect(sentences[1]).toMatch(/^Cart\/ada is busy: ship has been running for \d s/)
  expect(advice[0]).toContain('mesh actors restart --force Cart/ada')

  await mesh.node.deleteActor('Cart', 'ada', { force: true, keepName: true })
  await mesh.settle()
  const after = await mesh.node.admin.actors.explain('Cart', 'bob')
  expect([after.answers, after.sentences[0]]).toEqual([true, 'Cart/bob answers calls.'])
})

test('explains which transaction holds an actor', async () => {
  const mesh = await start()
  for (const name of ['ada', 'bob', 'cid', 'eve']) await mesh.node.createActor(Cart, name)
  const hanging = mesh.node.transaction((tx) =>
    tx
      .actor(Cart, 'eve')
      .add()
      .then(() => new Promise(() => {})),
  )
  for (const work of [hanging, mesh.actor(Cart, 'ada').merge('bob', 'cid')]) work.catch(() => {})
  await mesh.advance('2s')
  const about = async (name: string) =>
    (await mesh.node.admin.actors.explain('Cart', name)).sentences.map((each) =>
      each.replace(/[\d.]+ s\b/, 'some time'),
    )
  expect((await about('ada')).slice(0, 2)).toEqual([
    'Cart/ada has been locked for some time by the transaction Cart/ada.merge. merge is running, and waits for an answer from Cart/cid.',
    'Cart/cid has been locked for some time by the transaction Cart/ada.merge. ship is running.',
  ])
  expect((await about('bob'))[0]).toBe(
    'Cart/bob has been locked for some time by the transaction Cart/ada.merge.',
  )
  expect((await about('eve'))[0]).toBe(
    'Cart/eve has been locked for some time by a transaction of the app on test.',
  )
  expect((await mesh.node.admin.actors.state('Cart', 'bob')).notes[0]).toContain(
    'A transaction has held its lock',
  )
})

test('an actor that waits for another one in onActivate names it', async () => {
  const mesh = await start()
  await behindShipping(mesh, () => mesh.actor(Curious, 'x').ping())
  const { sentences } = await mesh.node.admin.actors.explain('Curious', 'x')
  expect(sentences[0]).toContain('onActivate has been running')
  expect(sentences[1]).toContain('Cart/ada is busy: ship')
  expect(sentences).toContain('It does not exist until a first call has succeeded.')
})

test('the advice for a first call that hangs works', async () => {
  const mesh = await start()
  await behindShipping(mesh, () => mesh.actor(Cart, 'bob').ask('ada'))
  await expect(mesh.node.admin.actors.restart(Cart, 'bob', { force: true })).resolves.toBeUndefined()
})
