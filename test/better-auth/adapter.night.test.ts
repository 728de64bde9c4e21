// What the suites of Better Auth do not try: costs, races, later releases, and the passing of time.

import { AsyncLocalStorage } from 'node:async_hooks'
import { type BetterAuthOptions, betterAuth } from 'better-auth'
import { admin, magicLink, organization, twoFactor, username } from 'better-auth/plugins'
import { expect, onTestFinished, test, vi } from 'vitest'
import { AuthUser, authActors } from '../../node/adapters/better-auth/index.ts'
import { Actor, type IndexQuery, type MeshNode } from '../../node/index.ts'
import { createTestMesh } from '../../testnet/in-process/index.ts'
import { authOn, byId, census, cookiesOf, inDays, optionsOn, password, person, signUp, times } from './app.ts'

vi.setConfig({ testTimeout: 180_000 }) // Some tests make hundreds of transactions.

class Byline extends Actor {
  static readonly options = { methods: { of: { read: true } } }
  async of(id: string): Promise<string> {
    const [user] = await this.context.states(AuthUser, [id])
    return user?.fields.name ?? 'nobody'
  }
}

async function start(peers = 3, actors = {}) {
  const mesh = await createTestMesh({ peers, actors: { ...authActors, Byline, ...actors } })
  onTestFinished(() => mesh.close())
  const auth = authOn(mesh.node)
  const { adapter, internalAdapter } = await auth.$context
  return { mesh, auth, adapter, internalAdapter }
}

test('a transaction of the app can read a user, and does not bring a deleted one back', async () => {
  const { mesh, auth, internalAdapter } = await start()
  const { id } = await signUp(auth, 'ada')
  const read = () => mesh.node.transaction((tx) => tx.actor(AuthUser, id).get())
  expect(await read()).toMatchObject({ name: 'ada' })
  await internalAdapter.deleteUser(id)
  expect(await read()).toBeUndefined()
  expect(await mesh.node.hasActor(AuthUser, id)).toBe(false)
})

/** A node with only what the adapter may use. It adds up the sizes of all ranges that are opened, however early a read stops. */
function metered(node: MeshNode, meter: { records: number }): MeshNode {
  return {
    actor: node.actor.bind(node),
    transaction: node.transaction.bind(node),
    states(type: string, names: string[]) {
      meter.records += names.length
      return node.states(type, names)
    },
    index(type: string, name: string) {
      const index = node.index(type, name)
      const count = async ({ limit, after, states, ...range }: IndexQuery & { states?: true }) => {
        const size = await index.count(range)
        meter.records += size
        return size
      }
      const page = (query: IndexQuery) => count(query).then(() => index.page(query))
      return { with: () => ({ count, page, counts: (query: IndexQuery) => index.counts(query) }) }
    },
  } as unknown as MeshNode
}

/** Counts the states that are really read. */
function reading(node: MeshNode, meter: { records: number }): MeshNode {
  return {
    ...metered(node, meter),
    index(type: string, name: string) {
      const index = node.index(type, name)
      async function page(query: IndexQuery) {
        const found = await index.page(query)
        meter.records += found.rows.length
        return found
      }
      return { with: () => ({ page, count: index.count.bind(index), counts: index.counts.bind(index) }) }
    },
  } as unknown as MeshNode
}

/** Goes along all usual paths. If its people stay, they leave records of every model. */
async function visit(node: MeshNode, name: string, then: 'stay' | 'leave'): Promise<void> {
  let token = ''
  const auth = betterAuth({
    ...optionsOn(node),
    plugins: [
      organization({ teams: { enabled: true } }),
      twoFactor(),
      admin({ defaultRole: 'admin' }),
      magicLink({
        sendMagicLink(link) {
          token = link.token
        },
      }),
    ],
  })
  const { api } = auth
  const { internalAdapter } = await auth.$context
  const [{ id, headers }, guest] = [await signUp(auth, name), await signUp(auth, `${name}.guest`)]
  const signIn = () => api.signInEmail({ body: person(name), asResponse: true })
  await api.signOut({ headers: cookiesOf(await signIn()) })
  await api.revokeSession({ headers, body: { token: (await api.signInEmail({ body: person(name) })).token } })
  await signIn()
  expect(await api.listSessions({ headers })).toHaveLength(2)
  await api.revokeOtherSessions({ headers })
  expect((await api.getSession({ headers }))?.user.id).toBe(id)

  for (const user of [id, guest.id]) await internalAdapter.updateUser(user, { emailVerified: true })
  await api.signInMagicLink({ headers, body: { email: person(name).email } })
  await internalAdapter.findVerificationValue(token) // also looks for all expired ones
  expect((await api.magicLinkVerify({ headers, query: { token } })).user.id).toBe(id)
  const account = { providerId: 'github', accountId: name }
  await internalAdapter.linkAccount({ ...account, userId: id })
  expect(await internalAdapter.findAccountOwnerByKey(account)).toMatchObject({ user: { id } })

  const { id: organizationId } = await api.createOrganization({ headers, body: { name, slug: name } })
  const { id: teamId } = await api.createTeam({ headers, body: { name, organizationId } })
  const invite = (who: string) =>
    api.createInvitation({
      headers,
      body: { email: person(who).email, role: 'member', organizationId, teamId },
    })
  const { id: invitationId } = await invite(`${name}.guest`)
  await invite(`${name}.absent`)
  expect(await api.listUserInvitations({ headers: guest.headers })).toHaveLength(1)
  await api.acceptInvitation({ headers: guest.headers, body: { invitationId } })
  expect(await api.listOrganizations({ headers })).toHaveLength(1)
  expect((await api.getFullOrganization({ headers }))?.members).toHaveLength(2)
  await api.enableTwoFactor({ headers, body: { password } })
  await api.getTOTPURI({ headers, body: { password } })
  await api.setRole({ headers, body: { userId: guest.id, role: 'user' } })
  await api.listUserSessions({ headers, body: { userId: guest.id } })
  if (then === 'stay')
    return void (await api.signInMagicLink({ headers, body: { email: person(name).email } }))

  await api.deleteUser({ headers: guest.headers, body: { password } })
  expect((await api.listMembers({ headers })).total).toBe(1)
  await api.removeTeam({ headers, body: { teamId, organizationId } })
  await api.deleteOrganization({ headers, body: { organizationId } })
  await api.revokeSessions({ headers })
  await api.deleteUser({ headers: cookiesOf(await signIn()), body: { password } })
}

test('the usual paths read no record of other people, and deletions leave nothing behind', async () => {
  const { mesh } = await start()
  const [alone, amongOthers] = [{ records: 0 }, { records: 0 }]
  await visit(metered(mesh.node, alone), 'ada', 'leave')
  expect(await census(mesh.node)).toEqual({})
  await visit(mesh.node, 'bob', 'stay')
  expect(Object.keys(await census(mesh.node))).toHaveLength(10)
  await visit(metered(mesh.node, amongOthers), 'ada', 'leave')
  expect(alone.records).toBeGreaterThan(0)
  expect(amongOthers).toEqual(alone)
})

test('names and keys show no address and no token, and any text can be looked up', async () => {
  const { mesh, auth, adapter } = await start()
  const { id, token } = await signUp(auth, 'ada')
  const data = {
    id: 'secret-id',
    identifier: 'ada@example.com',
    value: 'x'.repeat(5000),
    expiresAt: inDays(1),
  }
  await adapter.create({ model: 'verification', data, forceAllowId: true })
  const pages = ['AuthUser', 'AuthRecord'].flatMap((type) =>
    ['fields', 'references', 'parents', 'unique'].map((name) => mesh.node.index(type, name).page()),
  )
  const shown = JSON.stringify(await Promise.all([mesh.node.admin.actors.list(), ...pages]))
  expect([id, token, 'example.com', data.id].filter((text) => shown.includes(text))).toEqual([id])
  for (const value of [
    '',
    'a/b',
    '$x',
    '#1',
    '..',
    '\0',
    '\ud800',
    'x'.repeat(128),
    data.value,
    undefined as never,
  ])
    for (const field of ['id', 'email', 'image'])
      expect(await adapter.findOne({ model: 'user', where: [{ field, value }] })).toBeNull()
})

test('[auth-no-drafted-login] one of many sign-ups with an address wins, and the others get the usual answer', async () => {
  const { mesh } = await start()
  const allDrafted = Promise.withResolvers<void>()
  let [drafted, welcomed] = [0, 0]
  const responses = await times(6, (n) =>
    betterAuth({
      ...optionsOn(mesh.peer(n % 3)),
      session: { cookieCache: { enabled: true } },
      databaseHooks: {
        user: { create: { after: async () => void welcomed++ } },
        session: {
          create: { before: async () => (++drafted === 6 ? allDrafted.resolve() : allDrafted.promise) },
        },
      },
    }).api.signUpEmail({ body: person('ada'), asResponse: true }),
  )
  const answers = responses.map(({ status, headers }) => `${status} ${headers.has('set-cookie')}`)
  expect(answers.sort()).toEqual(['200 true', ...Array(5).fill('422 false')])
  expect([welcomed, await census(mesh.node)]).toEqual([1, { user: 1, account: 1, session: 1 }])
})

test('[write-beside-forbids-retry] a sign-up whose hook has written does not run again', async () => {
  const { mesh } = await start()
  const bothDrafted = Promise.withResolvers<void>()
  let drafted = 0
  const before = async (): Promise<void> => {
    await mesh.node.kv.put(`seat ${++drafted}`, true)
    if (drafted === 2) bothDrafted.resolve()
    await bothDrafted.promise
  }
  const auth = betterAuth({ ...optionsOn(mesh.node), databaseHooks: { session: { create: { before } } } })
  const outcomes = await times(2, () =>
    auth.api.signUpEmail({ body: person('ada') }).then(
      () => 'signed up',
      (error) => error.code,
    ),
  )
  expect([outcomes.sort(), drafted]).toEqual([['AMBIGUOUS_RERUN', 'signed up'], 2])
})

test('a changed address, a linked account, a reservation and a code each go to one request', async () => {
  const { auth, adapter, internalAdapter: store } = await start()
  const users = await times(4, (n) => signUp(auth, `user${n}`))
  const winners = async (work: (id: string) => Promise<unknown>) => {
    const lost = (error: unknown) => void expect(error).toMatchObject({ code: 'TAKEN' })
    return (await Promise.all(users.map(({ id }) => work(id).catch(lost)))).filter(Boolean).length
  }
  expect(await winners((id) => store.updateUser(id, { email: 'one@example.com' }))).toBe(1)
  expect(await winners((userId) => store.linkAccount({ userId, providerId: 'github', accountId: '7' }))).toBe(
    1,
  )
  expect(
    await winners((value) =>
      store.reserveVerificationValue({ identifier: 'code', value, expiresAt: inDays(1) }),
    ),
  ).toBe(1)
  expect(
    await winners(() =>
      adapter.consumeOne({ model: 'verification', where: [{ field: 'identifier', value: 'code' }] }),
    ),
  ).toBe(1)
})

test('[auth-commit-checks] no increment is lost or passes its limit, in transactions or outside', async () => {
  const { mesh } = await start()
  const quotas = { id: 'quotas', schema: { quota: { fields: { count: { type: 'number' } } } } } as const
  const { adapter } = await betterAuth({ ...optionsOn(mesh.node), plugins: [quotas] }).$context
  const { id } = await adapter.create<{ id: string; count: number }>({ model: 'quota', data: { count: 0 } })
  const upTo = (value: number) => ({
    model: 'quota',
    where: [...byId(id), { field: 'count', operator: 'lt' as const, value }],
    increment: { count: 1 },
  })
  await times(4, () => adapter.transaction((inside) => times(2, () => inside.incrementOne(upTo(100)))))
  expect((await times(80, () => adapter.incrementOne(upTo(78)))).filter(Boolean)).toHaveLength(70)
})

/** Runs `work` like another request, outside of the running transaction's asynchronous context. */
const asStranger = AsyncLocalStorage.snapshot()

test('[auth-no-orphans] no session outlasts its user, whichever of the two commits first', async () => {
  const { mesh, auth, adapter, internalAdapter } = await start()
  const [ada, bob] = [await signUp(auth, 'ada'), await signUp(auth, 'bob')]
  let runs = 0
  await adapter.transaction(async (inside) => {
    await inside.delete({ model: 'user', where: byId(ada.id) })
    if (++runs === 1) await asStranger(() => internalAdapter.createSession(ada.id))
  })
  const late = adapter.transaction(async (inside) => {
    await inside.create({ model: 'session', data: { userId: bob.id, token: 't', expiresAt: inDays(1) } })
    await asStranger(() => internalAdapter.deleteUser(bob.id))
  })
  await expect(late).rejects.toThrow('names no user')
  expect(await census(mesh.node)).toEqual({})
})

test('a slow transaction runs once, and a write after its end is not lost', async () => {
  const { mesh, adapter } = await start()
  let runs = 0
  const ended = await adapter.transaction(async (inside) => {
    runs++
    await inside.create({ model: 'user', data: person('ada') })
    const { id } = await inside.create<{ id: string }>({ model: 'user', data: person('eve') })
    await inside.delete({ model: 'user', where: byId(id) })
    await mesh.advance('1 minute')
    return inside
  })
  await ended.create({ model: 'user', data: person('bob') })
  expect([runs, await census(mesh.node)]).toEqual([1, { user: 2 }])
})

test('a later release adds plugins, a field and a unique constraint over old records', async () => {
  const { mesh } = await start()
  const old = betterAuth({
    ...optionsOn(mesh.node),
    user: { additionalFields: { badge: { type: 'string', required: false } } },
  })
  const [ada, bob] = [await signUp(old, 'ada'), await signUp(old, 'bob')]
  await old.api.updateUser({ headers: ada.headers, body: { badge: 'gold' } })
  await mesh.deploy()
  const { api, $context } = betterAuth({
    ...optionsOn(mesh.node),
    plugins: [username(), organization()],
    user: {
      modelName: 'people',
      fields: { name: 'full_name' },
      additionalFields: {
        badge: { type: 'string', required: false, unique: true },
        plan: { type: 'string', defaultValue: 'free' },
      },
    },
  })
  const { headers } = ada
  expect((await api.getSession({ headers }))?.user).toMatchObject({
    name: 'ada',
    plan: 'free',
    username: null,
  })
  expect(
    await (await $context).adapter.count({ model: 'user', where: [{ field: 'plan', value: 'free' }] }),
  ).toBe(2)
  await expect(api.updateUser({ headers: bob.headers, body: { badge: 'gold' } })).rejects.toMatchObject({
    code: 'TAKEN',
  })
  await api.updateUser({ headers, body: { username: 'countess' } })
  await api.createOrganization({ headers, body: { name: 'Engines', slug: 'engines' } })
  await old.api.updateUser({ headers, body: { name: 'Ada' } }) // keeps the fields that it does not know
  expect((await api.signInUsername({ body: { username: 'countess', password } })).user.name).toBe('Ada')
})

test('expired sessions and codes go without any request, and a refreshed session stays', async () => {
  const { mesh, auth, internalAdapter } = await start()
  const { id, token } = await signUp(auth, 'ada')
  await internalAdapter.createSession(id)
  await internalAdapter.createVerificationValue({ identifier: 'code', value: '1', expiresAt: inDays(1) })
  await internalAdapter.updateSession(token, { expiresAt: inDays(10) })
  await mesh.advance('8 days')
  expect(await census(mesh.node)).toEqual({ user: 1, account: 1, session: 1 })
  await mesh.advance('3 days')
  expect(await census(mesh.node)).toEqual({ user: 1, account: 1 })
})

test('a live query follows the name of a user', async () => {
  const { mesh, auth } = await start()
  const { id, headers } = await signUp(auth, 'ada')
  const names: string[] = []
  for await (const name of mesh.actor(Byline, 'all').watch.of(id)) {
    names.push(name)
    if (name === 'ada') await auth.api.updateUser({ headers, body: { name: 'Countess' } })
    else if (name === 'Countess') await auth.api.deleteUser({ headers, body: { password } })
    else break
  }
  expect(names).toEqual(['ada', 'Countess', 'nobody'])
})

test.each([1, 3])(
  'a link, a reset and a backup code work once, and a ban holds at once, on %i peers',
  async (peers) => {
    const { mesh, auth, internalAdapter } = await start(peers)
    const [ada, boss] = [await signUp(auth, 'ada'), await signUp(auth, 'boss')] // from before the plugins
    await internalAdapter.updateUser(ada.id, { emailVerified: true })
    let token = ''
    const mail = async (sent: { token: string }) => {
      token = sent.token
    }
    const server = (n: number) => {
      const options = optionsOn(mesh.peer(n % peers))
      return betterAuth({
        ...options,
        emailAndPassword: { ...options.emailAndPassword, sendResetPassword: mail },
        plugins: [
          magicLink({ sendMagicLink: mail }),
          twoFactor({ skipVerificationOnEnable: true }),
          admin({ adminUserIds: [boss.id] }),
        ],
      }).api
    }
    const api = server(0)
    async function winner(request: (at: typeof api) => Promise<Response>): Promise<Headers> {
      const responses = await times(3, (n) => request(server(n)))
      expect(responses.map(({ ok, status }) => (status < 500 ? ok : status)).sort()).toEqual([
        false,
        false,
        true,
      ])
      return cookiesOf(responses.find(({ ok }) => ok)!)
    }
    const [{ email }, asResponse] = [person('ada'), true as const]
    await api.signInMagicLink({ headers: {}, body: { email } })
    await winner((at) => at.magicLinkVerify({ headers: {}, query: { token }, asResponse }))
    await api.requestPasswordReset({ body: { email } })
    await winner((at) => at.resetPassword({ body: { token, newPassword: password }, asResponse }))
    const enabled = await api.enableTwoFactor({ headers: ada.headers, body: { password } })
    const [code = ''] = 'backupCodes' in enabled ? enabled.backupCodes : []
    const headers = await winner(async (at) => {
      const headers = cookiesOf(await at.signInEmail({ body: person('ada'), asResponse }))
      return at.verifyBackupCode({ headers, body: { code }, asResponse })
    })

    const users = () => times(3, async (n) => (await server(n).getSession({ headers }))?.user.id)
    expect(await users()).toEqual(Array(3).fill(ada.id))
    await api.banUser({ headers: boss.headers, body: { userId: ada.id } })
    expect(await users()).toEqual(Array(3).fill(undefined))
    await api.removeUser({ headers: boss.headers, body: { userId: ada.id } })
    await mesh.advance('2 days')
    expect(await census(mesh.node)).toEqual({ user: 1, account: 1, session: 1 })
  },
)

test('an admin’s page of the newest or the unbanned users reads only that page, and misses no older user', async () => {
  const { mesh, auth } = await start(1)
  const meter = { records: 0 }
  const { adapter, internalAdapter: store } = await betterAuth({
    ...optionsOn(reading(mesh.node, meter)),
    plugins: [admin()],
  }).$context
  await times(20, (n) =>
    adapter.create({ model: 'user', data: { ...person(`${n}`), createdAt: new Date(n), banned: n > 2 } }),
  )
  const names = async (...query: Parameters<typeof store.listUsers>) =>
    (await store.listUsers(...query)).map(({ name }) => name)
  const unbanned = [{ field: 'banned', value: false }]
  meter.records = 0
  expect(await names(2, 1, { field: 'createdAt', direction: 'desc' })).toEqual(['18', '17'])
  expect(await names(9, 0, { field: 'name', direction: 'asc' }, unbanned)).toEqual(['0', '1', '2'])
  expect([await store.countTotalUsers(unbanned), meter.records]).toEqual([3, 6])

  await signUp(auth, 'old')
  expect(await store.countTotalUsers(unbanned)).toBe(4)
  expect(await names(9, 0, undefined, unbanned)).toContain('old')
  expect(await names(4, 0, { field: 'banned', direction: 'asc' })).toContain('old')
})

const below = (model: string) =>
  ({ fields: { parent: { type: 'string', references: { model, field: 'id' } } } }) as const
const files = {
  plugins: [{ id: 'files', schema: { folder: below('user'), file: below('folder') } }],
} satisfies BetterAuthOptions

async function withFiles(node: MeshNode) {
  const { adapter } = await betterAuth({ ...optionsOn(node), ...files }).$context
  const add = async (model: string, parent: string) =>
    (await adapter.create<{ id: string; parent: string }>({ model, data: { parent } })).id
  return { adapter, add }
}

test('[auth-no-orphans] a server without a plugin deletes its records with their user, also late ones', async () => {
  const { mesh, auth, adapter } = await start()
  const { id } = await signUp(auth, 'ada')
  const { add } = await withFiles(mesh.peer(1))
  let runs = 0
  await adapter.transaction(async (inside) => {
    await inside.delete({ model: 'user', where: byId(id) })
    if (++runs === 1) await add('file', await add('folder', id))
  })
  expect(await census(mesh.node)).toEqual({})
})

test('[auth-no-orphans] a record that a large cascade has yet to delete gets no child', async () => {
  const { mesh, auth } = await start()
  const { id } = await signUp(auth, 'ada')
  const { adapter, add } = await withFiles(mesh.node)
  const parent = await add('folder', id)
  const late = adapter.transaction(async (inside) => {
    await inside.create({ model: 'file', data: { parent } })
    await asStranger(() => mesh.node.deleteActor(AuthUser, id)) // as between the commit of a deletion and its sends
  })
  await expect(late).rejects.toThrow('names no user')
})

test('a large cascade spares the records that have got another parent before its commit', async () => {
  const { mesh, auth } = await start(1)
  const [ada, bob] = [await signUp(auth, 'ada'), await signUp(auth, 'bob')]
  const { adapter, add } = await withFiles(mesh.node)
  await times(70, () => add('folder', ada.id))
  const folders = await adapter.findMany<{ id: string }>({
    model: 'folder',
    where: [{ field: 'parent', value: ada.id }],
  })
  await adapter.transaction(async (inside) => {
    await inside.delete({ model: 'user', where: byId(ada.id) })
    await adapter.update({ model: 'folder', where: byId(folders.at(-1)!.id), update: { parent: bob.id } })
  })
  await mesh.settle()
  expect(await census(mesh.node)).toEqual({ user: 1, account: 1, session: 1, folder: 1 })
})

test('a method can call Better Auth, and a transaction of the mesh cannot', async () => {
  class Desk extends Actor {
    async enrol(name: string): Promise<string> {
      return (await signUp(auth, name)).id
    }
  }
  const { mesh, auth, internalAdapter } = await start(3, { Desk })
  const id = await mesh.node.actor(Desk, 'a').enrol('ada')
  expect(await internalAdapter.findUserById(id)).toMatchObject({ name: 'ada' })
})

test('[node-write-is-refused] a read or a transaction signs nobody up, but may renew a session', async () => {
  class Desk extends Actor {
    static readonly options = { methods: { look: { read: true }, book: { transaction: true } } }
    look(): Promise<unknown> {
      return work()
    }
    book(): Promise<unknown> {
      return work()
    }
  }
  let work = (): Promise<unknown> => signUp(auth, 'bob').catch(() => {})
  const { mesh, auth, adapter } = await start(1, { Desk })
  const { headers, token } = await signUp(auth, 'ada')
  const desk = mesh.actor(Desk, 'a')
  const places = [() => desk.look(), () => desk.book(), () => mesh.node.transaction((_) => work())]
  for (const place of places) await expect(place()).rejects.toThrow('a write of Better Auth was refused')
  expect(await census(mesh.node)).toEqual({ user: 1, account: 1, session: 1 })

  const where = [{ field: 'token', value: token }]
  await adapter.update({ model: 'session', where, update: { expiresAt: inDays(1) } })
  work = async () => (await auth.api.getSession({ headers }))?.session.expiresAt
  expect(Number(await desk.look())).toBeGreaterThan(Number(inDays(6)))
})

test('after a crash, a method that has written through Better Auth fails, and one that has only read goes on', async () => {
  let reached: PromiseWithResolvers<void> | undefined
  class Desk extends Actor {
    async serve(name: string, enrols: boolean): Promise<string> {
      await (enrols ? signUp(auth, name) : internalAdapter.findUserByEmail(person(name).email))
      if (reached === undefined) return name
      reached.resolve()
      reached = undefined
      return new Promise(() => {})
    }
  }
  const { mesh, auth, internalAdapter } = await start(5, { Desk })
  const desk = mesh.actor(Desk, 'a')
  await desk.serve('ada', true)
  async function crashing(name: string, enrols: boolean) {
    const host = mesh.hostOf(desk)
    reached = Promise.withResolvers()
    const crashed = reached.promise.then(() => mesh.crash(host)).then(() => mesh.restart(host))
    return (await Promise.all([desk.serve(name, enrols).catch((error) => error.code), crashed]))[0]
  }
  expect(await crashing('ada', false)).toBe('ada')
  expect(await crashing('bob', true)).toBe('AMBIGUOUS_RERUN')
})

// Earlier releases have stored such actors. If this test fails, the change needs a migration and a mesh version.
test('names and unique keys are those of release 0.4, and states have all that they had', async () => {
  const { mesh, adapter } = await start(1)
  const [createdAt, updatedAt, expiresAt] = [new Date(1), new Date(2), new Date('9999-01-01')]
  const fields = { id: 's4', userId: 'u7', token: 't', createdAt, updatedAt, expiresAt }
  await adapter.create({ model: 'user', data: { ...person('ada'), id: 'u7' }, forceAllowId: true })
  await adapter.create({ model: 'session', data: fields, forceAllowId: true })
  const { rows } = await mesh.node.index('AuthRecord', 'unique').page({ states: true })
  const references = [
    { field: 'userId', parent: 'user', target: 'id', onDelete: 'cascade', incarnation: expect.any(String) },
  ]
  const state = { model: 'session', fields, unique: [['token']], references, expires: true, revision: 1 }
  expect(rows).toEqual([
    {
      name: 'session:W4QBV-foau87P9D8JPOt00',
      key: 'GGnlJb-dwfDd-PzFJcbsSx',
      state: { ...state, incarnation: expect.any(String) },
    },
  ])
  expect(
    await mesh.node.index('AuthUser', 'fields').get(['user', 'name', '_e5DDUC9V9', '_e5DDUC9V97qwYbNl5ADPQ']),
  ).toMatchObject({ name: 'u7' })
})
