// Logins that end or change while pages are open, in an app that has no code for that.

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { type BetterAuthOptions, betterAuth } from 'better-auth'
import { toNodeHandler } from 'better-auth/node'
import { admin } from 'better-auth/plugins'
import { chromium } from 'playwright-core'
import { build } from 'rolldown'
import { expect, onTestFinished, test } from 'vitest'
import { authActors } from '../../node/adapters/better-auth/index.ts'
import { Actor, type MeshNode } from '../../node/index.ts'
import { CHROMIUM } from '../../node/test-support/chromium.ts'
import { createGateway, type GatewayUser, USER } from '../../node/web/http/index.ts'
import { createTestMesh } from '../../testnet/in-process/index.ts'
import { cookiesOf, optionsOn, person, signUp, times } from './app.ts'

class Desk extends Actor<{ visitors: string[] }> {
  static readonly options = { methods: { whoAmI: { read: true } } }
  override state = { visitors: [] as string[] }
  whoAmI({ id }: GatewayUser) {
    return id
  }
  visit({ id }: GatewayUser) {
    this.state.visitors.push(id)
    return id
  }
}

async function start(more: Pick<BetterAuthOptions, 'advanced' | 'trustedOrigins'> = {}) {
  const mesh = await createTestMesh({ peers: 3, actors: { ...authActors, Desk } })
  onTestFinished(() => mesh.close())
  const authOn = (node: MeshNode) =>
    betterAuth({
      ...optionsOn(node),
      session: { cookieCache: { enabled: true } },
      plugins: [admin()],
      ...more,
    })
  const [auth, atGateway] = [authOn(mesh.peer(0)), authOn(mesh.peer(1))]
  const gatewayFor = (origins: string[]) =>
    createGateway(mesh.peer(1), {
      origins,
      // Neither Better Auth's ID, nor a word about its cookie cache.
      async user({ headers }) {
        const found = await atGateway.api.getSession({ headers })
        return found && !found.user.banned ? { id: found.user.name } : undefined
      },
      actors: (expose) => ({
        Desk: expose(Desk, { allow: () => true, methods: { whoAmI: [USER], visit: [USER] } }),
      }),
    })
  await mesh.actor(Desk, 'front').visit({ id: 'nobody' })
  return { mesh, auth, gatewayFor, context: await auth.$context }
}

type App = Awaited<ReturnType<typeof start>>
type Login = Awaited<ReturnType<typeof signUp>>

test.each<[string, (app: App, login: Login) => Promise<unknown>]>([
  ['a sign-out', ({ auth }, { headers }) => auth.api.signOut({ headers })],
  ['a revocation', ({ auth }, { headers }) => auth.api.revokeSessions({ headers })],
  ['a ban', ({ context }, { id }) => context.internalAdapter.updateUser(id, { banned: true })],
  ['a deletion', ({ auth }, { headers }) => auth.api.deleteUser({ headers, body: {} })],
])('[auth-logout-is-announced] %s ends the watches of that user at another peer', async (_, end) => {
  const app = await start()
  const gateway = app.gatewayFor([])
  const ended: string[] = []
  async function watchAs(name: string) {
    const login = await signUp(app.auth, name)
    const headers = new Headers([...login.headers, ['accept', 'text/event-stream']])
    const response = await gateway.fetch(new Request('http://localhost/mesh/Desk/front/whoAmI', { headers }))
    expect(response.status).toBe(200)
    void response.text().then((events) => ended.push(`${name} ${/UNAUTHENTICATED/.exec(events)}`))
    return login
  }
  await watchAs('bob')
  await end(app, await watchAs('ada'))
  await expect.poll(() => ended, { timeout: 5000 }).toEqual(['ada UNAUTHENTICATED'])
})

test('defaultFindManyLimit sizes the pages of users, and spares no session from a revocation', async () => {
  const { auth, context } = await start({ advanced: { database: { defaultFindManyLimit: 2 } } })
  const ada = await signUp(auth, 'ada')
  await times(5, () => auth.api.signInEmail({ body: person('ada') }))
  await auth.api.revokeOtherSessions({ headers: ada.headers })
  expect(await context.adapter.count({ model: 'session' })).toBe(1)
  await times(3, (n) => signUp(auth, `user${n}`))
  expect(await context.internalAdapter.listUsers()).toHaveLength(2)
})

test('[auth-login-is-marked] the readable cookie changes and ends with the session, and signs nobody in', async () => {
  const { auth } = await start()
  const markIn = ({ headers }: Response) =>
    headers.getSetCookie().find((each) => each.startsWith('mesh-login='))!
  const first = await auth.api.signUpEmail({ body: person('ada'), asResponse: true })
  const second = await auth.api.signInEmail({
    body: { ...person('ada'), rememberMe: false },
    asResponse: true,
  })
  expect(first.headers.getSetCookie()[0]).toMatch(/^better-auth.session_token=/)
  expect(markIn(first)).toMatch(/^mesh-login=[\w-]{22}; Max-Age=604800; Path=\/; SameSite=Lax$/)
  expect(markIn(second)).toMatch(/^mesh-login=[\w-]{22}; Path=\/; SameSite=Lax$/)
  expect(markIn(second).split(';')[0]).not.toBe(markIn(first).split(';')[0])
  expect(await auth.api.getSession({ headers: { cookie: markIn(first).split(';')[0]! } })).toBeNull()
  expect(markIn(await auth.api.signOut({ headers: cookiesOf(first), asResponse: true }))).toContain(
    'Max-Age=0',
  )
})

/** Chromium takes each of these names for loopback, and all for one site. */
const HOSTS = { same: 'api.app.localhost', other: 'www.app.localhost' }

test.skipIf(CHROMIUM === undefined).each(['same', 'other'] as const)(
  'after another login, no call of a page on the %s host runs as the former user',
  async (where) => {
    const input = new URL('../../node/web/client/index.ts', import.meta.url).pathname
    const { output } = await build({ input, platform: 'browser', write: false })
    const server = createServer().listen(0, '127.0.0.1')
    onTestFinished(() => void server.close().closeAllConnections())
    await once(server, 'listening')
    const { port } = server.address() as AddressInfo
    const [api, site] = [HOSTS.same, HOSTS[where]].map((host) => `http://${host}:${port}`) as [string, string]
    const { mesh, auth, gatewayFor } = await start({ trustedOrigins: [site] })
    for (const name of ['ada', 'bob']) await signUp(auth, name)
    server.on('request', (request, response) => {
      response.setHeader('access-control-allow-origin', site)
      response.setHeader('access-control-allow-credentials', 'true')
      response.setHeader('access-control-allow-headers', 'content-type')
      if (request.method === 'POST') return void toNodeHandler(auth)(request, response)
      const isScript = request.url === '/client.js'
      response.setHeader('content-type', isScript ? 'text/javascript' : 'text/html')
      response.end(isScript ? output[0].code : '')
    })
    gatewayFor([site]).attach(server)

    const browser = await chromium.launch({ executablePath: CHROMIUM! })
    onTestFinished(() => browser.close())
    const page = await browser.newPage()
    await page.goto(site)
    const answers = await page.evaluate(`(async () => {
      const signIn = (body) => fetch('${api}/api/auth/sign-in/email', {
        method: 'POST', credentials: 'include', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body),
      })
      const desk = (await import('/client.js')).createClient({ url: '${api}/mesh' }).actor('Desk', 'front')
      const visit = () => desk.visit().catch(({ code }) => code)
      await signIn(${JSON.stringify(person('ada'))})
      globalThis.watch = desk.watch.whoAmI()
      watch.subscribe(() => {})
      const first = await visit()
      await signIn(${JSON.stringify(person('bob'))})
      return [first, await visit(), await visit()]
    })()`)
    expect(answers).toEqual([
      'ada',
      where === 'same' ? 'bob' : expect.stringMatching(/bob|USER_CHANGED/),
      'bob',
    ])
    await expect.poll(() => page.evaluate('watch.state.value'), { timeout: 10_000 }).toBe('bob')
    const [state] = await mesh.node.states(Desk, ['front'])
    expect(state!.visitors.filter((id) => id === 'ada')).toHaveLength(1)
  },
)
