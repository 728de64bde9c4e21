// More records than one transaction of the mesh can call, and requests that make up their keys.

import { AsyncLocalStorage } from 'node:async_hooks'
import { type BetterAuthOptions, betterAuth } from 'better-auth'
import { deviceAuthorization } from 'better-auth/plugins'
import { expect, onTestFinished, test, vi } from 'vitest'
import { AuthRecord } from '../../node/adapters/better-auth/actors.ts'
import { AuthCounters } from '../../node/adapters/better-auth/counters.ts'
import { authActors, strictSignOut } from '../../node/adapters/better-auth/index.ts'
import { AuthSweep, noWork } from '../../node/adapters/better-auth/sweep.ts'
import { MeshError, type MeshNode } from '../../node/index.ts'
import { createTestMesh } from '../../testnet/in-process/index.ts'
import { byId, census, inDays, optionsOn, signUp, times } from './app.ts'

vi.setConfig({ testTimeout: 180_000 })

const MANY = 260

const reference = (model: string, onDelete: 'cascade' | 'set null' | 'restrict' = 'cascade') =>
  ({ type: 'string', required: false, references: { model, field: 'id', onDelete } }) as const

/** Tokens as an OAuth provider has them. */
const tokens = {
  id: 'tokens',
  schema: {
    token: {
      fields: {
        userId: reference('user'),
        sessionId: reference('session', 'set null'),
        issuerId: reference('user', 'set null'),
        uses: { type: 'number', defaultValue: 0 },
      },
    },
    grant: { fields: { tokenId: reference('token') } },
    seat: { fields: { tokenId: reference('token'), code: { type: 'string', unique: true } } },
    hold: { fields: { tokenId: reference('token', 'restrict') } },
  },
} satisfies NonNullable<BetterAuthOptions['plugins']>[number]

const serverOn = (node: MeshNode) => betterAuth({ ...optionsOn(node), plugins: [tokens, strictSignOut()] })

/** The node, with other methods in place of some. */
const altered = (node: MeshNode, methods: object): MeshNode =>
  ({
    actor: node.actor.bind(node),
    index: node.index.bind(node),
    states: node.states.bind(node),
    transaction: node.transaction.bind(node),
    ...methods,
  }) as MeshNode

const actorsOf = async (node: MeshNode, type: string) =>
  (await node.admin.actors.list({ type })).actors.length

async function start(peers = 1) {
  const mesh = await createTestMesh({ peers, actors: authActors })
  onTestFinished(() => mesh.close())
  const auth = serverOn(mesh.node)
  const { adapter, internalAdapter } = await auth.$context
  async function add(length: number, model: string, data: (n: number) => Record<string, unknown>) {
    const ids: string[] = []
    while (ids.length < length) {
      const batch = await adapter.transaction((inside) =>
        times(Math.min(50, length - ids.length), (n) => inside.create({ model, data: data(ids.length + n) })),
      )
      ids.push(...batch.map(({ id }) => id))
    }
    return ids
  }
  const ada = await signUp(auth, 'ada')
  const sessionId = (await auth.api.getSession({ headers: ada.headers }))!.session.id
  return { mesh, auth, adapter, internalAdapter, add, ada, sessionId }
}

test('a sign-out ends a session with many tokens, and leaves them without it', async () => {
  const { auth, adapter, add, ada, sessionId } = await start()
  await add(MANY, 'token', () => ({ userId: ada.id, sessionId }))
  await auth.api.signOut(ada)
  expect(await auth.api.getSession(ada)).toBeNull()
  const where = [{ field: 'sessionId', value: null }]
  expect(await adapter.findMany({ model: 'token', where })).toHaveLength(MANY)
})

test('a deletion that 0.4 has left to a send is finished', async () => {
  const { mesh, add, ada } = await start()
  await add(2, 'token', () => ({ userId: ada.id }))
  const records: [string, string][] = []
  for await (const { name, state } of mesh.node.changes(AuthRecord, { follow: false }))
    if (state?.model === 'token') records.push([name, state.incarnation])
  await mesh.node.actor(AuthRecord, 'sweep-1').send.sweep('AuthRecord', records, [])
  await mesh.settle()
  expect(await census(mesh.node)).toEqual({ user: 1, account: 1, session: 1 })
})

test('all other sessions are revoked, also beyond the first hundred', async () => {
  const { mesh, auth, add, ada } = await start()
  await add(110, 'session', (n) => ({ userId: ada.id, token: `${n}`, expiresAt: inDays(1) }))
  await auth.api.revokeOtherSessions(ada)
  expect(await census(mesh.node)).toEqual({ user: 1, account: 1, session: 1 })
})

test.each(['index', 'transaction'])(
  '[auth-no-false-sign-out] a sign-out does not answer with success if node.%s fails',
  async (method) => {
    const { mesh, auth, add, ada, sessionId } = await start()
    await add(1, 'token', () => ({ sessionId }))
    const fail = () => {
      throw new Error('out of reach')
    }
    const { api } = serverOn(altered(mesh.node, { [method]: fail }))
    expect((await api.signOut({ headers: ada.headers, asResponse: true })).status).toBe(503)
    await expect(api.signOut({ headers: ada.headers })).rejects.toMatchObject({ statusCode: 503 })
    const withoutPlugin = betterAuth({
      ...optionsOn(altered(mesh.node, { [method]: fail })),
      plugins: [tokens],
    })
    await expect(withoutPlugin.api.signOut({ headers: ada.headers })).rejects.toMatchObject({
      statusCode: 503,
    })
    expect((await auth.api.signOut({ headers: ada.headers, asResponse: true })).status).toBe(200)
  },
)

test.each(['lives', 'dies with its peer'])(
  'a user with many descendants is deleted if the caller %s after the commit',
  async (fate) => {
    const { mesh, auth, adapter, add, ada, sessionId } = await start(fate === 'lives' ? 1 : 3)
    const bob = await signUp(auth, 'bob')
    await add(70, 'session', (n) => ({ userId: ada.id, token: `${n}`, expiresAt: inDays(1) }))
    const ids = await add(130, 'token', () => ({ userId: ada.id, sessionId }))
    await add(70, 'grant', (n) => ({ tokenId: ids[n] }))
    await add(2, 'token', () => ({ userId: bob.id, issuerId: ada.id, sessionId }))
    if (fate === 'lives') await auth.api.deleteUser({ headers: ada.headers, body: {} })
    else {
      const node = mesh.peer(2)
      const transaction: MeshNode['transaction'] = (work) =>
        node.transaction(work).then(() => Promise.reject(new Error('died')))
      const { internalAdapter } = await serverOn(altered(node, { transaction })).$context
      await expect(internalAdapter.deleteUser(ada.id)).rejects.toThrow('died')
      await mesh.crash(2)
      expect(await auth.api.getSession(ada)).toBeNull()
      await mesh.advance('1 minute')
    }
    expect(await census(mesh.node)).toEqual({ user: 1, account: 1, session: 1, token: 2 })
    const spared = { userId: bob.id, issuerId: null, sessionId: null }
    expect(await adapter.findMany({ model: 'token' })).toMatchObject([spared, spared])
    expect([await actorsOf(mesh.node, 'AuthSweep'), await mesh.node.admin.deadLetters.list()]).toEqual([
      0,
      [],
    ])
  },
)

test('a transaction changes and deletes many records, or none if it throws', async () => {
  const { mesh, adapter, add } = await start()
  const ids = await add(MANY, 'token', () => ({}))
  const where = [{ field: 'id', operator: 'in' as const, value: ids }]
  const change = (then: () => void) =>
    adapter.transaction(async (inside) => {
      await inside.updateMany({ model: 'token', where, update: { uses: 5 } })
      for (const id of ids)
        await inside.incrementOne({ model: 'token', where: byId(id), increment: { uses: 1 } })
      then()
    })
  const withUses = (value: number) => adapter.count({ model: 'token', where: [{ field: 'uses', value }] })
  await expect(change(() => expect.fail('thrown'))).rejects.toThrow('thrown')
  expect(await withUses(0)).toBe(MANY)
  await change(() => {})
  expect(await withUses(6)).toBe(MANY)
  expect(await adapter.transaction((inside) => inside.deleteMany({ model: 'token', where }))).toBe(MANY)
  expect(await census(mesh.node)).toEqual({ user: 1, account: 1, session: 1 })
})

type Adapter = Awaited<ReturnType<typeof start>>['adapter']

/** More seats than a commit with one phase takes. */
const SEATS = 130
const byCode = (value: string) => [{ field: 'code', value }]
const addSeats = (adapter: Adapter, tokenId?: string) =>
  adapter.transaction((inside) =>
    times(SEATS, (n) =>
      inside.create<{ id: string }>({ model: 'seat', data: { tokenId, code: `${n}` } as never }),
    ),
  )

/** An adapter that calls `between` after each of its transactions of the mesh, with their number so far. */
async function interrupted(node: MeshNode, between: (count: number) => Promise<unknown>): Promise<Adapter> {
  let count = 0
  const transaction: MeshNode['transaction'] = async (work) => {
    const result = await node.transaction(work)
    await between(++count)
    return result
  }
  return (await serverOn(altered(node, { transaction })).$context).adapter
}

async function expectNoLeftovers(node: MeshNode, records: Record<string, number>): Promise<void> {
  expect(await census(node)).toEqual({ user: 1, account: 1, session: 1, ...records })
  expect([await actorsOf(node, 'AuthSweep'), await node.admin.deadLetters.list()]).toEqual([0, []])
}

test('a transaction creates many records, and another gives each a parent of its own', async () => {
  const { mesh, adapter } = await start()
  const users = await adapter.transaction((inside) =>
    times(SEATS, async (n) => {
      await inside.create({ model: 'token', data: { uses: n } })
      return inside.create({ model: 'user', data: { name: 'Eve', email: `${n}@example.com` } })
    }),
  )
  await adapter.transaction(async (inside) => {
    for (const [value, user] of users.entries())
      await inside.update({
        model: 'token',
        where: [{ field: 'uses', value }],
        update: { userId: user['id'] },
      })
  })
  await adapter.delete({ model: 'user', where: byId(users.at(-1)!['id']) })
  await expectNoLeftovers(mesh.node, { user: SEATS, token: SEATS - 1 })
})

test('many unique values pass from record to record in one transaction', async () => {
  const { mesh, adapter } = await start()
  const seats = await addSeats(adapter)
  await adapter.transaction(async (inside) => {
    await inside.updateMany({ model: 'seat', where: [], update: { code: null } })
    for (const [n, { id }] of seats.entries())
      await inside.update({ model: 'seat', where: byId(id), update: { code: `${(n + 1) % SEATS}` } })
  })
  expect(await adapter.findOne({ model: 'seat', where: byCode('0') })).toMatchObject({ id: seats.at(-1)!.id })
  await adapter.transaction(async (inside) => {
    await inside.deleteMany({ model: 'seat', where: [] })
    await inside.create({ model: 'seat', data: { code: '7' } })
  })
  await expectNoLeftovers(mesh.node, { seat: 1 })
})

test('a large transaction that loses its last unique value to another request leaves nothing', async () => {
  const { mesh, adapter } = await start()
  const slow = await interrupted(mesh.node, async (count) => {
    expect(await adapter.count({ model: 'seat' })).toBe(count === 1 ? 0 : 1)
    if (count === 1) await adapter.create({ model: 'seat', data: { code: `${SEATS - 1}` } })
  })
  await expect(addSeats(slow)).rejects.toMatchObject({ code: 'TAKEN' })
  await adapter.create({ model: 'seat', data: { code: '0' } })
  await expectNoLeftovers(mesh.node, { seat: 2 })
})

test('[auth-reserved-cannot-fail] a reserved value goes to nobody else, and a deleted parent takes reserved children along', async () => {
  const { mesh, adapter, add } = await start()
  const [tokenId] = await add(1, 'token', () => ({}))
  let rival: Promise<unknown> | undefined
  let deletion: Promise<unknown> | undefined
  const slow = await interrupted(mesh.node, async (count) => {
    if (count === 1) {
      const state = { model: 'seat', fields: { id: 'r', code: '0' }, unique: [['code']], references: [] }
      const next = { ...state, expires: false, incarnation: 'r', revision: 0 }
      rival = mesh.node.actor(AuthRecord, 'rival').replace({ incarnation: '' }, next)
      await rival.catch(() => {})
    }
    if (count !== 4) return // three transactions reserve, and the fourth checks the parent
    deletion = adapter.delete({ model: 'token', where: byId(tokenId!) })
    await expect.poll(() => adapter.count({ model: 'token' }), { timeout: 30_000 }).toBe(0)
  })
  await addSeats(slow, tokenId)
  await expect(rival).rejects.toMatchObject({ code: 'TAKEN' })
  await deletion
  await expectNoLeftovers(mesh.node, {})
})

test.each([
  ['before', 3, {}],
  ['after', 4, { seat: SEATS }],
])('a large transaction is all or nothing if its peer dies just %s the commit', async (_, last, records) => {
  const { mesh } = await start(3)
  const dying = await interrupted(mesh.peer(2), async (count) => count === last && expect.fail('died'))
  await expect(addSeats(dying)).rejects.toThrow('died')
  await mesh.crash(2)
  await mesh.advance('1 minute')
  await expectNoLeftovers(mesh.node, records)
})

test('a reserved record is read as it was and refuses a write, and is free again after an abort', async () => {
  const { mesh, adapter, add } = await start()
  const where = byId((await add(1, 'token', () => ({})))[0]!)
  const { rows } = await mesh.node.index(AuthRecord, 'fields').page({ prefix: ['token', 'id'], states: true })
  const [record, expected] = [mesh.node.actor(AuthRecord, rows[0]!.name), rows[0]!.state]
  await mesh.node.actor(AuthSweep, 'large').open()
  await record.reserve(expected, { sweep: 'large', position: 0, next: undefined, keys: [], awaited: [] })
  await expect(record.patch(expected, { set: { uses: 9 } })).rejects.toMatchObject({ code: 'AUTH_CONFLICT' })
  await adapter.transaction(async (inside) => {
    await inside.update({ model: 'token', where, update: { uses: 1 } })
    await mesh.advance('1 minute')
  })
  expect(await adapter.incrementOne({ model: 'token', where, increment: { uses: 1 } })).toMatchObject({
    uses: 2,
  })
})

test('a process that was too slow cannot commit what has been aborted, and runs again', async () => {
  const { mesh } = await start()
  await addSeats(await interrupted(mesh.node, async (count) => count === 3 && mesh.advance('1 minute')))
  await expectNoLeftovers(mesh.node, { seat: SEATS })
})

test.each([true, false])(
  'the further parts of a sweep are made only after a commit: %s',
  async (isCommitted) => {
    const { mesh, add } = await start()
    const ids = await add(3, 'token', () => ({}))
    const { rows } = await mesh.node
      .index(AuthRecord, 'fields')
      .page({ prefix: ['token', 'id'], states: true })
    const sweep = mesh.node.actor(AuthSweep, 'large')
    await sweep.open()
    for (const { name, state } of rows) {
      const write = { isUser: false, name, expected: { incarnation: state.incarnation }, patches: undefined }
      await sweep.addPart({ ...noWork(), writes: [write] })
    }
    if (isCommitted) await sweep.start(noWork())
    await mesh.advance('1 minute')
    await expectNoLeftovers(mesh.node, isCommitted ? {} : { token: ids.length })
  },
)

test('[auth-no-orphans] children that keep coming do not hold up a deletion, unless they restrict it', async () => {
  const { mesh, adapter, add, ada } = await start()
  const [tokenId] = await add(1, 'token', () => ({ userId: ada.id }))
  const asAnotherRequest = AsyncLocalStorage.snapshot()
  const deleteBeside = (model: string) =>
    adapter.transaction(async (inside) => {
      await inside.delete({ model: 'user', where: byId(ada.id) })
      await asAnotherRequest(() => adapter.create({ model, data: { tokenId } }))
    })
  await expect(deleteBeside('hold')).rejects.toThrow('still refers to this token')
  await adapter.deleteMany({ model: 'hold', where: [] })
  await deleteBeside('grant')
  expect(await census(mesh.node)).toEqual({})
})

test('a sweep spares the children of a new record with the same ID', async () => {
  const { mesh, adapter, add, ada } = await start()
  await add(70, 'token', () => ({ userId: ada.id }))
  await adapter.transaction(async (inside) => {
    await inside.delete({ model: 'user', where: byId(ada.id) })
    await inside.create({
      model: 'user',
      data: { id: ada.id, name: 'Eve', email: 'e@x.y' },
      forceAllowId: true,
    })
    await inside.create({ model: 'token', data: { userId: ada.id } })
  })
  expect(await census(mesh.node)).toEqual({ user: 1, token: 1 })
})

test('a large cascade also deletes the records of release 0.4, which lack the incarnation of their parent', async () => {
  const { mesh, adapter, add, ada } = await start()
  await add(70, 'token', () => ({ userId: ada.id }))
  const { rows } = await mesh.node.index(AuthRecord, 'fields').page({ prefix: ['token', 'id'], states: true })
  for (const { name, state } of rows) {
    const references = state.references.map(({ incarnation, ...rest }) => rest)
    await mesh.node
      .actor(AuthRecord, name)
      .replace({ incarnation: state.incarnation }, { ...state, references })
  }
  await adapter.delete({ model: 'user', where: byId(ada.id) })
  expect(await census(mesh.node)).toEqual({})
})

test('records that are too large for one read are read in several', async () => {
  const { mesh, add } = await start()
  const ids = await add(5, 'token', () => ({}))
  const upToTwo = <Result>(size: number, read: () => Result) =>
    size > 2 ? Promise.reject(new MeshError('TOO_LARGE', 'Read fewer at a time')) : read()
  const index = mesh.node.index(AuthRecord, 'fields')
  const node = altered(mesh.node, {
    states: (type: string, names: string[]) => upToTwo(names.length, () => mesh.node.states(type, names)),
    index: () => ({
      with: () => ({ page: (query: { limit: number }) => upToTwo(query.limit, () => index.page(query)) }),
    }),
  })
  const { adapter } = await serverOn(node).$context
  for (const where of [[], [{ field: 'id', operator: 'in' as const, value: ids }]])
    expect(await adapter.findMany({ model: 'token', where })).toHaveLength(5)
})

test('the servers share a rate limit, and made-up paths and addresses make no actors of their own', async () => {
  const { mesh } = await start(3)
  const rateLimit = { enabled: true, storage: 'database', window: 3600, max: 4 } as const
  const servers = [0, 1, 2].map((n) => betterAuth({ ...optionsOn(mesh.peer(n)), rateLimit }))
  const ask = async (n: number, path: string, address = '192.0.2.1') => {
    const headers = { 'x-forwarded-for': address }
    return (await servers[n % 3]!.handler(new Request(`http://localhost:3000/api/auth/${path}`, { headers })))
      .status
  }
  expect((await times(9, (n) => ask(n, 'ok'))).sort()).toEqual([...Array(4).fill(200), ...Array(5).fill(429)])
  await times(150, (n) => ask(n, `${'x'.repeat(5000)}${n}`, `198.51.100.${n}`))
  expect(await ask(0, 'ok')).toBe(429)
  const { adapter } = await servers[0]!.$context
  expect(await adapter.count({ model: 'rateLimit' })).toBe(151)
  expect(await actorsOf(mesh.node, 'AuthCounters')).toBeLessThanOrEqual(64)
  expect(await census(mesh.node)).toEqual({ user: 1, account: 1, session: 1 })

  const ended = [{ field: 'lastRequest', operator: 'lt' as const, value: Date.now() + 1 }]
  expect(await adapter.deleteMany({ model: 'rateLimit', where: ended })).toBe(151)
  expect(await ask(0, 'ok')).toBe(200)
  expect(await adapter.count({ model: 'rateLimit' })).toBe(1)
  await mesh.advance('26 hours')
  expect(await actorsOf(mesh.node, 'AuthCounters')).toBe(0)
})

test('a full actor of counters forgets the least recently used', async () => {
  const { mesh } = await start()
  const counters = mesh.node.actor(AuthCounters, 'A')
  await times(520, (n) => counters.create({ key: `${n}`, lastRequest: n === 0 ? 999 : n }, 60_000))
  const keys = (await counters.find([])).map(({ key }) => key)
  expect([keys.length, keys.includes('0'), keys.includes('1')]).toEqual([512, true, false])
})

test('a device code that nobody asks for again goes by itself', async () => {
  const { mesh } = await start()
  const { api } = betterAuth({ ...optionsOn(mesh.node), plugins: [deviceAuthorization()] })
  await api.deviceCode({ body: { client_id: 'tv' } })
  expect(await census(mesh.node)).toMatchObject({ deviceCode: 1 })
  await mesh.advance('2 hours')
  expect(await census(mesh.node)).toEqual({ user: 1, account: 1, session: 1 })
})
