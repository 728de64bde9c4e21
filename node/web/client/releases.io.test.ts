// [page-keeps-its-versions]: a page that counts euros stays open while its servers go over to cents.

import { createServer } from 'node:http'
import { describe, expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { createTestMesh } from '../../../testnet/in-process/index.ts'
import { Actor, index, type MeshNode, type StoredWork } from '../../index.ts'
import { createGateway } from '../http/index.ts'
import { type ClientOptions, createClient } from './index.ts'
import { listening } from './test-support/balancer.ts'

class Euros extends Actor {
  static readonly actorName = 'Account'
  static readonly options = { methods: { charged: { read: true } } }
  static readonly indexes = { all: index((state: { charged: number }) => ({ key: state.charged })) }
  override state = { charged: 0 }
  charge(amount: number): number {
    this.state.charged += amount
    return this.state.charged
  }
  charged(): number {
    return this.state.charged
  }
  protected override onMessage(_connection: unknown, amount: number): void {
    this.charge(amount)
  }
}

const release = (factor: number, entry: unknown): typeof Euros =>
  Object.assign(class extends Euros {}, {
    version: 1,
    migrate: ({ charged }: Euros['state']) => ({ charged: factor * charged }),
    migrateWork: { 0: entry },
  })
const Cents = release(100, (work: StoredWork) => ({
  ...work,
  args: work.args.map((arg) => 100 * Number(arg)),
}))
const Unchanged = release(1, 'unchanged')

const OUTDATED = { code: 'PAGE_OUTDATED', status: 409, message: expect.stringContaining('Reload') }

const gatewayOf = (node: MeshNode, Account: typeof Euros) =>
  createGateway(node, {
    user: () => ({ id: 'ada' }),
    actors: (expose) => ({
      Account: expose(Account, {
        allow: () => true,
        methods: { charge: [z.number()], charged: [] },
        connect: z.number(),
      }),
    }),
    lists: (exposeIndex) => ({ all: exposeIndex(Account, 'all', { range: () => ({ prefix: [] }) }) }),
  })

async function serve(node: MeshNode, Account: typeof Euros) {
  const gateway = gatewayOf(node, Account)
  const server = createServer()
  gateway.attach(server)
  onTestFinished(() => gateway.close())
  return { gateway, server, ...(await listening(server)) }
}

function pageAt(url: ClientOptions['url'], options?: Partial<ClientOptions>) {
  const client = createClient({ url, ...options })
  onTestFinished(client.close)
  return { account: client.actor('Account', 'ada'), list: client.list('all') }
}

async function meshWith(Account: typeof Euros, peers = 1) {
  const mesh = await createTestMesh({ actors: { Account }, peers })
  onTestFinished(() => mesh.close())
  return mesh
}

/** One address with a gateway that `replace` exchanges, as a deployment does. Each release has a mesh of its own. */
async function siteWith(Account: typeof Euros) {
  let mesh = await meshWith(Account)
  let { server } = await serve(mesh.node, Account)
  const front = createServer((...request) => server.emit('request', ...request))
  const { url, cut } = await listening(
    front.on('upgrade', (...request) => server.emit('upgrade', ...request)),
  )
  return {
    url,
    charged: () => mesh.node.call('Account', 'ada', 'charge', [0]),
    async replace(Next: typeof Euros): Promise<void> {
      mesh = await meshWith(Next)
      server = (await serve(mesh.node, Next)).server
      cut()
    },
  }
}

describe.each([
  ['a deployment', Euros, Cents],
  ['a rollback', Cents, Euros],
])('after %s', (_, Before, After) => {
  test('an open page is told to reload, and a new one is served', async () => {
    const site = await siteWith(Before)
    const { account, list } = pageAt(site.url)
    await account.charge!(20)
    const watch = account.watch.charged!()
    onTestFinished(watch.subscribe(() => {}))
    const connection = account.connect()
    await expect.poll(() => connection.status.live).toBe(true)

    await site.replace(After)
    expect(await connection.ended).toMatchObject({ code: 1008, error: OUTDATED })
    await expect(account.charge!(20)).rejects.toMatchObject({ ...OUTDATED, executed: 'no' })
    await expect(account.with({ idempotencyKey: 'k' }).charge!(20)).rejects.toMatchObject(OUTDATED)
    await expect(list.page()).rejects.toMatchObject(OUTDATED)
    await expect.poll(() => watch.state).toMatchObject({ hasValue: false, error: OUTDATED })
    expect(await site.charged()).toBe(0)

    expect(await pageAt(site.url).account.charge!(5)).toBe(5)
    const plain = await fetch(`${site.url}/Account/ada/charge`, { method: 'POST', body: '[5]' })
    expect(await plain.json()).toBe(10)
  })
})

test.each([
  ['a deployment', Euros, Unchanged],
  ['a rollback', Unchanged, Euros],
])("a page goes on after %s with 'unchanged'", async (_, Before, After) => {
  const site = await siteWith(Before)
  const { account } = pageAt(site.url, { transport: 'http' })
  await account.charge!(20)
  await site.replace(After)
  expect(await account.charge!(0)).toBeTypeOf('number')
})

test('a page that names its version is refused at its first call', async () => {
  const { url } = await siteWith(Cents)
  await expect(pageAt(url, { versions: { Account: 0 } }).account.charge!(20)).rejects.toMatchObject(OUTDATED)
  expect(await pageAt(url, { versions: { Account: 1 } }).account.charge!(2000)).toBe(2000)
  expect(() => pageAt(url, { versions: { Account: '1' as never } })).toThrow('{ Account: 1 }')
})

test('during a rollout, a page moves to a gateway of its version', async () => {
  const mesh = await meshWith(Euros, 2)
  const newer = await serve(mesh.peer(0), Cents)
  const older = await serve(mesh.peer(1), Euros)
  const { account } = pageAt([newer.url, older.url], { versions: { Account: 0 } })
  expect(await account.charge!(20)).toBe(20)
})

test('[calls-stay-in-their-version] a gateway of the former release passes nothing between a page and a newer host', async () => {
  const mesh = await meshWith(Cents)
  await mesh.node.call('Account', 'ada', 'charge', [2000])
  const { account } = pageAt((await serve(mesh.node, Euros)).url)
  const connection = account.connect()
  connection.send(20)
  const watch = account.watch.charged!()
  onTestFinished(watch.subscribe(() => {}))
  await expect(account.with({ timeoutMs: 1000 }).charge!(20)).rejects.toMatchObject({ code: 'UNAVAILABLE' })
  await expect.poll(() => watch.state).toMatchObject({ hasValue: false, error: { code: 'UNAVAILABLE' } })
  expect(connection.status).toMatchObject({ live: false, end: undefined })
  expect(await mesh.node.call('Account', 'ada', 'charged', [])).toBe(2000)
})
