// What `admin.actors.import` does to one actor. cli/import.io.test.ts has files of many.

import { expect, onTestFinished, test } from 'vitest'
import { Actor, type ActorClasses, unique } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

class Wallet extends Actor {
  override state = { cents: 0, notes: [] as string[] }
  readonly #currency: string
  constructor(currency = 'EUR') {
    super()
    this.#currency = currency
  }
  add(cents: number): string {
    this.state.cents += cents
    return `${this.state.cents} ${this.#currency}`
  }
  addLater(cents: number): void {
    this.schedule.after(60_000, this.add, cents)
  }
}

class Next extends Wallet {
  static readonly version = 1
  static migrate(state: object, _from: number, args: string[]) {
    if (args[0] === 'francs') args[0] = 'CHF'
    return state
  }
}

async function stage(actors: ActorClasses = { Wallet }) {
  const mesh = await createTestMesh({ peers: 3, actors, log() {} })
  onTestFinished(() => mesh.close())
  const add = (cents: number) => mesh.node.call('Wallet', 'ada', 'add', [cents])
  const put = (cents: number, more = {}, replace = false, peer = 0) =>
    mesh
      .peer(peer)
      .admin.actors.import('Wallet', { name: 'ada', version: 0, state: { cents }, ...more }, { replace })
  return { mesh, add, put }
}

test('of imports that race for a name, one creates the actor, which gets the fields that it lacks', async () => {
  const { mesh, add, put } = await stage()
  const done = await Promise.all([0, 1, 2].map((peer) => put(peer, {}, false, peer)))
  expect(done.filter(Boolean)).toHaveLength(1)
  expect(await add(10)).toBe(`${10 + done.indexOf(true)} EUR`)
  expect((await mesh.node.admin.actors.state('Wallet', 'ada')).state).toMatchObject({ notes: [] })
})

test('a running actor gets the state and the migrated arguments, and keeps its alarms, also after a crash', async () => {
  const { mesh, add, put } = await stage({ Wallet: Next })
  await mesh.node.call('Wallet', 'ada', 'addLater', [5])
  expect(await put(100, { args: ['francs'] }, true)).toBe(true)
  expect(await add(1)).toBe('101 CHF')
  const { fields } = await mesh.node.admin.actors.state('Wallet', 'ada')
  expect(await put(200, { version: 1, args: ['USD'], fields }, true)).toBe(true)
  await mesh.crash(...mesh.peers)
  await mesh.deploy()
  await mesh.advance('2 minutes')
  expect(await add(0)).toBe('205 USD')
  await expect(put(1, { version: 2 }, true)).rejects.toThrow('version 2')
})

test('a stopped name and a living actor are left alone, unless they are to be replaced', async () => {
  const { mesh, add, put } = await stage()
  await add(1)
  expect([await put(0, { state: undefined }), await add(0)]).toEqual([false, '1 EUR'])
  await mesh.node.deleteActor('Wallet', 'ada', { keepName: true })
  expect([await put(5), await put(7, {}, true), await add(0)]).toEqual([false, true, '7 EUR'])
  expect([await put(0, { state: undefined }, true), await put(0, { state: undefined }, true)]).toEqual([
    true,
    false,
  ])
  expect([await put(9), await add(0)]).toEqual([true, '9 EUR'])
})

test('an actor whose constructor throws for its stored arguments gets others', async () => {
  class Strict extends Wallet {
    static readonly indexes = { cents: unique((s: Wallet['state']) => s.cents) }
    constructor(currency = 'EUR') {
      if (currency.length !== 3) throw new Error('no such currency')
      super(currency)
    }
  }
  const { mesh, add, put } = await stage()
  await mesh.actor(Wallet, 'ada', 'francs').add(3)
  await mesh.deploy({ actors: { Wallet: Strict } })
  await expect(add(1)).rejects.toThrow('no such currency')
  expect(await mesh.node.admin.actors.state('Wallet', 'ada')).toMatchObject({
    args: ['francs'],
    state: { cents: 3 },
  })
  await put(3, { args: ['CHF'] }, true)
  expect(await add(1)).toBe('4 CHF')
})

test('the changes of a feed can be imported elsewhere, also those of actors that have slept through a release', async () => {
  const [from, to] = [await stage(), await stage({ Wallet: Next })]
  await from.mesh.actor(Wallet, 'ada', 'francs').add(3)
  await from.mesh.deploy({ actors: { Wallet: Next } })
  for await (const change of from.mesh.node.changes('Wallet', { follow: false }))
    await to.mesh.node.admin.actors.import('Wallet', change, { replace: true })
  expect(await to.add(1)).toBe('4 CHF')
})

test('a state that is newer than every class can be read', async () => {
  const { mesh, add } = await stage({ Wallet: Next })
  await add(3)
  await mesh.crash(...mesh.peers)
  await mesh.deploy({ actors: { Wallet } })
  expect(await mesh.node.admin.actors.state('Wallet', 'ada')).toMatchObject({
    version: 1,
    state: { cents: 3 },
  })
})
