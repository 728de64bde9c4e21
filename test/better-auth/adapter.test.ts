// What the suites of Better Auth do not try: costs, races, later releases, and the passing of time.

import { betterAuth } from 'better-auth'
import { magicLink, organization, username } from 'better-auth/plugins'
import { expect, onTestFinished, test } from 'vitest'
import { AuthUser, authActors } from '../../node/adapters/better-auth/index.ts'
import { Actor, type IndexQuery, type MeshNode } from '../../node/index.ts'
import { createTestMesh } from '../../testnet/in-process/index.ts'
import { authOn, census, cookiesOf, optionsOn, password, person, signUp } from './app.ts'

class Byline extends Actor {
  static readonly options = { readOnly: ['of'] } as const
  async of(id: string): Promise<string> {
    const [user] = await this.context.states(AuthUser, [id])
    return user?.fields.name ?? 'nobody'
  }
}

async function start() {
  const mesh = await createTestMesh({ peers: 3, actors: { ...authActors, Byline } })
  onTestFinished(() => mesh.close())
  const auth = authOn(mesh.node)
  const { adapter, internalAdapter } = await auth.$context
  return { mesh, auth, adapter, internalAdapter }
}

const times = <Result>(length: number, work: (n: number) => Promise<Result>): Promise<Result[]> =>
  Promise.all(Array.from({ length }, (_, n) => work(n)))
const byId = (value: string) => [{ field: 'id', value }]
const inDays = (days: number): Date => new Date(Date.now() + days * 24 * 3600_000)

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
      return { count, page: (query: IndexQuery) => count(query).then(() => index.page(query)) }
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
  expect(Object.keys(await census(mesh.node))).toHaveLength(9)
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
    ['fields', 'unique'].map((name) => mesh.node.index(type, name).page()),
  )
  const shown = JSON.stringify(await Promise.all([mesh.node.actors(), ...pages]))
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
  const { adapter } = await betterAuth({ ...optionsOn(mesh.node), rateLimit: { storage: 'database' } })
    .$context
  const { id } = await adapter.create<{ id: string; key: string; count: number }>({
    model: 'rateLimit',
    data: { key: 'k', count: 0 },
  })
  const upTo = (value: number) => ({
    model: 'rateLimit',
    where: [...byId(id), { field: 'count', operator: 'lt' as const, value }],
    increment: { count: 1 },
  })
  await times(4, () => adapter.transaction((inside) => times(2, () => inside.incrementOne(upTo(100)))))
  expect((await times(80, () => adapter.incrementOne(upTo(78)))).filter(Boolean)).toHaveLength(70)
})

test('[auth-no-orphans] no session outlasts its user, whichever of the two commits first', async () => {
  const { mesh, auth, adapter, internalAdapter } = await start()
  const [ada, bob] = [await signUp(auth, 'ada'), await signUp(auth, 'bob')]
  let runs = 0
  await adapter.transaction(async (inside) => {
    await inside.delete({ model: 'user', where: byId(ada.id) })
    if (++runs === 1) await internalAdapter.createSession(ada.id)
  })
  const late = adapter.transaction(async (inside) => {
    await inside.create({ model: 'session', data: { userId: bob.id, token: 't', expiresAt: inDays(1) } })
    await internalAdapter.deleteUser(bob.id)
  })
  await expect(late).rejects.toThrow('names no user')
  expect(await census(mesh.node)).toEqual({})
})

test.each(['lives', 'dies'])(
  'a user with 300 sessions is deleted if the caller %s after the commit',
  async (fate) => {
    const { mesh, auth, adapter } = await start()
    const { id } = await signUp(auth, 'ada')
    for (let batch = 0; batch < 6; batch++)
      await adapter.transaction((inside) =>
        times(50, (n) =>
          inside.create({
            model: 'session',
            data: { userId: id, token: `${batch}.${n}`, expiresAt: inDays(1) },
          }),
        ),
      )
    const dying: MeshNode = {
      ...metered(mesh.node, { records: 0 }),
      transaction: (work) => mesh.node.transaction(work).then(() => Promise.reject(new Error('died'))),
    }
    const deletion = (await authOn(fate === 'dies' ? dying : mesh.node).$context).internalAdapter.deleteUser(
      id,
    )
    if (fate === 'dies') {
      await expect(deletion).rejects.toThrow('died')
      await mesh.advance('1 minute')
    } else await deletion
    expect(await census(mesh.node)).toEqual({})
    await mesh.settle()
    expect([await census(mesh.node), await mesh.node.deadLetters()]).toEqual([{}, []])
  },
)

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
