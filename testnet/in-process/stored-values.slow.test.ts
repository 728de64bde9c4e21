// The answers of `once` and the data of connections that one release stores, and another one meets. An order costs 20 euros.
// sim/cells/ has the plain cases of a raised version and a rollback.

import { describe, expect, onTestFinished, test } from 'vitest'
import { Actor, type ActorClass, type Connection, type StoredWork, type Workflow } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

const HOUR = 3_600_000

type Seat = { user: undefined; data: number }

/** The bank hangs or throws until the test opens it. `unit`: the amount for one euro. */
function release(world: { isOpen: boolean; works: number }, unit: number, statics: object): ActorClass {
  class Account extends Actor<{ charged: number[] }, Seat> {
    static readonly options = { retry: { attempts: 3, delayMs: HOUR, factor: 1, maxDelayMs: HOUR } }
    override state = { charged: [] as number[] }
    _quote() {
      return this.context.once('quote', () => {
        world.works++
        return 20 * unit
      })
    }
    async hang() {
      const amount = await this._quote()
      if (!world.isOpen) await new Promise(() => {})
      this.state.charged.push(amount)
    }
    async fail() {
      this._charge(await this._quote())
    }
    async mail() {
      await this.context.once('mail', () => void world.works++)
      this._charge(20 * unit)
    }
    async hangInWork() {
      this._charge(
        await this.context.once('quote', () => (world.isOpen ? 20 * unit : new Promise<never>(() => {}))),
      )
    }
    start() {
      this.workflows.start('pay', this._pay)
    }
    async _pay(flow: Workflow) {
      const amount = await flow.step('quote', async () => {
        const amount = await this._quote()
        if (!world.isOpen) await new Promise(() => {})
        return amount
      })
      await flow.turn('charge', () => this._charge(amount))
    }
    _charge(amount: number) {
      if (!world.isOpen) throw new Error('503')
      this.state.charged.push(amount)
    }
    protected override onConnect(connection: Connection<Seat>) {
      connection.setData(20 * unit)
    }
    protected override onResume() {}
    protected override onDisconnect({ data }: Connection<Seat>) {
      this.state.charged.push(data!)
    }
    charged() {
      return this.state.charged
    }
  }
  return Object.assign(Account, statics)
}

const times = (factor: number) => (work: StoredWork) =>
  work.method === 'setData' ? { ...work, args: [work.args[0] * factor] } : work
const same = (state: object) => state
const raised = (entry: unknown) => ({
  version: 1,
  migrate: same,
  downgrade: same,
  ...(entry !== undefined && { migrateWork: { 0: entry } }),
})
const CENTS = raised(times(100))

async function stage(unit = 1, statics: object = {}) {
  const world = { isOpen: false, works: 0 }
  const mesh = await createTestMesh({ actors: { Account: release(world, unit, statics) }, patienceMs: 10 })
  onTestFinished(() => mesh.close())
  const ada = () => mesh.node.actor('Account', 'ada')
  await ada()['charged']!()
  return {
    mesh,
    world,
    ada,
    deploy: (unit: number, statics: object) =>
      mesh.deploy({ actors: { Account: release(world, unit, statics) } }),
    async send(method: string) {
      await ada().send[method]!()
      await mesh.advance('1 second')
    },
    async connect() {
      const socket = ada().connect()
      await socket.opened
      return socket
    },
    async chargedInTheEnd() {
      world.isOpen = true
      await mesh.advance('2 hours')
      return ada()['charged']!()
    },
  }
}

describe.each([
  ['an interrupted send', 'hang'],
  ['a send that has thrown', 'fail'],
  ['an interrupted step', 'start'],
])('[outdated-answer-fails-rerun]: %s', (_, method) => {
  test("goes on if the version is 'unchanged'", async () => {
    const { world, send, deploy, chargedInTheEnd } = await stage()
    await send(method)
    await deploy(1, raised('unchanged'))
    world.isOpen = true
    await deploy(1, raised('unchanged'))
    expect([await chargedInTheEnd(), world.works]).toEqual([[20], 1])
  })
})

test('a dead letter keeps the version of its answers, and a retry anew forgets them', async () => {
  const { mesh, send, deploy, chargedInTheEnd } = await stage()
  await send('fail')
  await mesh.advance('3 hours')
  await deploy(100, CENTS)
  const [letter] = await mesh.node.admin.deadLetters.list()
  await chargedInTheEnd()
  await mesh.node.admin.deadLetters.retry([letter!.id], { anew: true })
  expect(await chargedInTheEnd()).toEqual([2000])
})

test('the repeat of a keyed call gets no answer of another version', async () => {
  const { world, ada, deploy } = await stage()
  const fail = () => ada().with({ idempotencyKey: 'order' })['fail']!()
  await expect(fail()).rejects.toThrow('503')
  await deploy(100, CENTS)
  world.isOpen = true
  await expect(fail()).rejects.toThrow('once is from version 0 of Account')
})

test('a retry goes on after a release that was taken back in time', async () => {
  const { mesh, world, send, deploy, chargedInTheEnd } = await stage()
  await send('fail')
  await deploy(100, CENTS)
  await mesh.node.admin.actors.migrate('Account')
  await mesh.node.admin.actors.migrate('Account', { to: 0 })
  await deploy(1, {})
  expect([await chargedInTheEnd(), world.works]).toEqual([[20], 1])
})

test.each(['mail', 'hangInWork'])(
  '%s has no value of once, and goes on in the next version',
  async (method) => {
    const { world, send, deploy, chargedInTheEnd } = await stage()
    await send(method)
    await deploy(100, CENTS)
    world.isOpen = true
    await deploy(100, CENTS)
    expect([await chargedInTheEnd(), world.works]).toEqual([[2000], method === 'mail' ? 1 : 0])
  },
)

describe("[unmarked-value-follows-state]: a connection's data", () => {
  test('is converted once', async () => {
    const { connect, deploy, ada, chargedInTheEnd } = await stage()
    const socket = await connect()
    await deploy(100, CENTS)
    await ada()['charged']!()
    await deploy(100, CENTS)
    socket.close()
    expect(await chargedInTheEnd()).toEqual([2000])
  })

  describe('[ignored-value-is-not-converted]', () => {
    const IGNORING = raised((work: StoredWork) => work)

    test('closes the connection, and its onDisconnect can be retried', async () => {
      const { mesh, connect, deploy, chargedInTheEnd } = await stage()
      const socket = await connect()
      const { deadLetters } = mesh.node.admin
      const retryAll = async () => deadLetters.retry((await deadLetters.list()).map(({ id }) => id))
      await deploy(100, IGNORING)
      expect(await socket.ended).toMatchObject({ code: 1012 })
      for (let round = 0; round < 2; round++) {
        if (round > 0) await retryAll()
        expect(await chargedInTheEnd()).toEqual([])
        expect(await deadLetters.list()).toMatchObject([
          { name: 'ada', method: '#onDisconnect', cause: expect.stringContaining("return 'unchanged'") },
        ])
      }
      await deploy(100, CENTS)
      await retryAll()
      expect([await chargedInTheEnd(), await deadLetters.list()]).toEqual([[2000], []])
    })

    test.each([
      ['says so', (work: StoredWork) => (work.method === 'setData' ? 'unchanged' : work), 20],
      ['reads it', (work: StoredWork) => (work.args[0] > 100 ? times(100)(work) : work), 20],
      ['replaces it', (work: StoredWork) => ({ ...work, args: [7] }), 7],
      ['assigns it', (work: StoredWork) => Object.assign(work.args, [7]) && work, 7],
    ])('the connection stays if the function %s', async (_, entry, data) => {
      const { mesh, connect, deploy, chargedInTheEnd } = await stage()
      const socket = await connect()
      await deploy(100, raised(entry))
      expect(await chargedInTheEnd()).toEqual([])
      socket.close()
      expect([await chargedInTheEnd(), await mesh.node.admin.deadLetters.list()]).toEqual([[data], []])
    })
  })

  test('holds its actor until the class has the entry', async () => {
    const { mesh, connect, deploy, chargedInTheEnd } = await stage()
    const socket = await connect()
    await deploy(100, raised(undefined))
    socket.close()
    await mesh.advance('1 minute')
    expect(mesh.node.admin.actors.status('Account', 'ada')?.cause).toMatch(
      /data of a connection.*migrateWork/,
    )
    await deploy(100, CENTS)
    expect(await chargedInTheEnd()).toEqual([2000])
  })

  test('needs the way back after a rollback', async () => {
    const { mesh, connect, deploy, chargedInTheEnd } = await stage(100, CENTS)
    const socket = await connect()
    await mesh.node.admin.actors.migrate('Account', { to: 0 })
    await deploy(1, {})
    socket.close()
    await mesh.advance('1 minute')
    expect(mesh.node.admin.actors.status('Account', 'ada')?.cause).toContain('migrateWork = { 1:')
    await deploy(1, { migrateWork: { 1: times(1 / 100) } })
    expect(await chargedInTheEnd()).toEqual([20])
  })

  test("needs nothing after a rollback if it is 'unchanged'", async () => {
    const { mesh, connect, deploy, chargedInTheEnd } = await stage(1, raised('unchanged'))
    const socket = await connect()
    await mesh.node.admin.actors.migrate('Account', { to: 0 })
    await deploy(1, {})
    socket.close()
    expect(await chargedInTheEnd()).toEqual([20])
  })

  test('is converted when a restore brings it back', async () => {
    const { mesh, connect, deploy, chargedInTheEnd } = await stage()
    const socket = await connect()
    await mesh.advance('1 second')
    const at = new Date(mesh.now)
    await mesh.advance('1 second')
    socket.close()
    await mesh.advance('1 second')
    await deploy(100, CENTS)
    await mesh.node.admin.actors.restore('Account', { at })
    expect(await chargedInTheEnd()).toEqual([2000])
  })
})
