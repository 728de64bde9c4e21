import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { once } from 'node:events'
import { stat } from 'node:fs/promises'
import { createServer, type IncomingHttpHeaders } from 'node:http'
import { type AddressInfo, createServer as createTcpServer } from 'node:net'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { createGateway } from 'actor-mesh/http'
import { createTestMesh, everyCrash, type TestMesh } from 'actor-mesh/test'
import { app } from './mesh'
import { ifMissing, Ticket, User } from './server/actors'
import { deleteAccount, signIn, signOut, signUp, userOf } from './server/login'
import { createWebhooks, type Event, type Webhook } from './server/webhooks'

const EMAIL = 'first@example.com'
const PASSWORD = 'correct horse battery'

let posts: { id: string; event: Event }[] = []
let failures = 0
const webhooks = {
  async post(_to: Webhook, id: string, event: Event) {
    posts.push({ id, event })
    if (failures-- > 0) throw new Error('The receiver is down.')
  },
}
const options = { ...app, services: { webhooks }, now: new Date('2130-05-01T12:00Z') }
test.beforeEach(() => {
  posts = []
  failures = 0
})

const headersOf = ({ name, value }: { name: string; value: string }) =>
  new Headers({ cookie: `${name}=${value}` })
const namesOf = async (mesh: TestMesh, type: typeof User | typeof Ticket) =>
  (await mesh.node.actors({ type })).actors.map(({ name }) => name)

test('an address has one account, also if its form is sent twice at once', async () => {
  await using mesh = await createTestMesh(options)
  const cookies = await Promise.all([1, 2].map(() => signUp(mesh.node, EMAIL, PASSWORD)))
  const [id, ...others] = await namesOf(mesh, User)
  assert.deepEqual(others, [])
  for (const cookie of cookies) assert.equal((await userOf(mesh.node, headersOf(cookie)))?.id, id)
  await assert.rejects(signUp(mesh.node, EMAIL, 'another password'), /has an account already/)

  const stored = JSON.stringify(await mesh.node.actorState(User, id), (_, x) =>
    x instanceof Map ? [...x] : x,
  )
  assert.ok(stored.includes(EMAIL))
  for (const secret of [PASSWORD, cookies[0].value.split('.')[1]]) assert.ok(!stored.includes(secret))
})

test('a session ends by signing out, or after 30 days', async () => {
  await using mesh = await createTestMesh(options)
  const gateway = createGateway(mesh.node, app.gateway)
  const laptop = headersOf(await signUp(mesh.node, EMAIL, PASSWORD))
  const phone = headersOf(await signIn(mesh.node, EMAIL, PASSWORD))
  await signOut({ node: mesh.node, gateway }, laptop)
  assert.equal(await userOf(mesh.node, laptop), undefined)
  assert.ok(await userOf(mesh.node, phone))
  await mesh.advance('31 days')
  assert.equal(await userOf(mesh.node, phone), undefined)
})

test('a logout can be repeated, and a made-up cookie causes no recheck', async () => {
  await using mesh = await createTestMesh(options)
  const cookie = await signUp(mesh.node, EMAIL, PASSWORD)
  const [id] = await namesOf(mesh, User)
  const rechecked: string[] = []
  const gateway = { recheck: async ({ user }: { user: string }) => void rechecked.push(user) }
  for (const value of [`${id}.${'a'.repeat(43)}`, cookie.value, cookie.value])
    await signOut({ node: mesh.node, gateway }, headersOf({ ...cookie, value }))
  assert.deepEqual(rechecked, [id, id])
})

test('a flood of sign-ups leaves threads for the disk', async () => {
  await using mesh = await createTestMesh(options)
  const flood = [1, 2, 3, 4, 5].map((n) => signUp(mesh.node, `${n}@example.com`, PASSWORD))
  await Promise.resolve()
  await stat('.')
  assert.deepEqual(await namesOf(mesh, User), [])
  await Promise.all(flood)
})

test('a password can be guessed ten times in ten minutes', async () => {
  await using mesh = await createTestMesh(options)
  await signUp(mesh.node, EMAIL, PASSWORD)
  await assert.rejects(signIn(mesh.node, EMAIL, 'a wrong guess'), { code: 'REFUSED' })
  const [id] = await namesOf(mesh, User)
  for (let n = 0; n < 9; n++) await mesh.actor(User, id).guess()
  await assert.rejects(signIn(mesh.node, EMAIL, PASSWORD), { code: 'LOCKED' })
  await mesh.advance('11 minutes')
  await signIn(mesh.node, EMAIL, PASSWORD)
})

test('users reach only what is theirs', async () => {
  await using mesh = await createTestMesh(options)
  const gateway = createGateway(mesh.node, app.gateway)
  const owner = headersOf(await signUp(mesh.node, EMAIL, PASSWORD))
  const [id] = await namesOf(mesh, User)
  const other = headersOf(await signUp(mesh.node, 'second@example.com', PASSWORD))
  const forged = headersOf({ name: 'session', value: `${id}.${'a'.repeat(43)}` })
  const call = (headers: Headers, path: string, ...args: unknown[]) =>
    gateway.fetch(
      new Request(`http://localhost/mesh/${path}`, { method: 'POST', headers, body: JSON.stringify(args) }),
    )

  for (const [path, ...args] of [
    [`Ticket/${id}_1/open`, 'Mine', 'low'],
    [`Ticket/${id}_1/open`, 'Mine', 'low'],
    [`Ticket/${id}_1/addNote`, 'A note'],
    [`Ticket/${id}_1/setStatus`, 'closed'],
    [`Ticket/${id}_1/view`],
    [`User/${id}/setWebhook`, 'https://example.com/hook'],
    [`User/${id}/profile`],
  ]) {
    assert.equal((await call(forged, path, ...args)).status, 401, path)
    assert.equal((await call(other, path, ...args)).status, 403, path)
    assert.ok((await call(owner, path, ...args)).ok, path)
  }
  assert.equal((await call(owner, `Ticket/${id}/open`, 'Not in the export', 'low')).status, 403)
  for (const method of ['guess', 'leave', 'startSession'])
    assert.equal((await call(owner, `User/${id}/${method}`)).status, 404)
  assert.equal(await (await call(owner, 'lists/tickets/count', 'closed')).json(), 1)
  assert.equal(await (await call(other, 'lists/tickets/count', 'closed')).json(), 0)
  await assert.rejects(deleteAccount({ node: mesh.node, gateway }, id, 'a wrong guess'), { code: 'REFUSED' })
})

test('a webhook is retried with one ID, and given up without a dead letter', async () => {
  await using mesh = await createTestMesh(options)
  await mesh.actor(User, 'u').register(EMAIL, '')
  await mesh.actor(User, 'u').setWebhook('https://example.com/hook')
  failures = 10
  await mesh.actor(Ticket, 'u_1').open('First', 'low')
  await mesh.advance('2 hours')
  await mesh.actor(Ticket, 'u_1').setStatus('closed')
  await mesh.advance('2 hours')
  const attempts = [...Map.groupBy(posts, ({ id }) => id).values()]
  assert.deepEqual(
    attempts.map((same) => `${same.length} × ${same[0].event.type}`),
    ['8 × ticket.opened', '3 × ticket.closed'],
  )
  assert.deepEqual(await mesh.node.deadLetters(), [])
})

test('a webhook is signed, and reaches a private address only if that is allowed', async () => {
  const got: { headers: IncomingHttpHeaders; body: string }[] = []
  await using server = createServer(async (request, response) => {
    got.push({ headers: request.headers, body: await text(request) })
    response.writeHead(request.url === '/moved' ? 307 : 204, { location: '/' }).end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const event = { type: 'report', timestamp: new Date(), data: {} }
  const post = (allowPrivate: boolean, url: string) =>
    createWebhooks({ allowPrivate }).post({ url, secret: `whsec_${btoa('key')}` }, 'id', event)

  for (const host of [
    '127.0.0.1',
    'localhost',
    '2130706433',
    '0.0.0.0',
    '[::1]',
    '[::ffff:127.0.0.1]',
    '169.254.169.254',
  ])
    await assert.rejects(post(false, `http://${host}:${port}`), /is not allowed/, host)
  await assert.rejects(post(true, `http://127.0.0.1:${port}/moved`), /307/)
  await post(true, `http://127.0.0.1:${port}`)
  assert.equal(got.length, 2)
  const { headers, body } = got[1]
  const signature = createHmac('sha256', 'key').update(`id.${headers['webhook-timestamp']}.${body}`)
  assert.equal(headers['webhook-signature'], `v1,${signature.digest('base64')}`)
})

test('a receiver that breaks the protocol after its status does no harm', async () => {
  const answer = 'HTTP/1.1 500 No\r\ntransfer-encoding: chunked\r\n\r\nno chunk\r\n'
  await using server = createTcpServer((socket) => socket.once('data', () => socket.end(answer)))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const event = { type: 'report', timestamp: new Date(), data: {} }
  await assert.rejects(createWebhooks({ allowPrivate: true }).post({ url, secret: '' }, 'id', event), /500/)
})

test('each night, each user gets a report', async () => {
  await using mesh = await createTestMesh(options)
  const users = Array.from({ length: 120 }, (_, n) => mesh.actor(User, `u${n}`))
  await Promise.all(users.map((user, n) => user.register(`${n}@example.com`, '')))
  for (const n of [1, 2, 3]) await mesh.actor(Ticket, `u0_${n}`).open('Work', 'normal')
  await mesh.actor(Ticket, 'u0_1').setStatus('closed')
  await mesh.settle()
  await users[0].setWebhook('https://example.com/hook')
  await mesh.advance('2 days')
  assert.deepEqual(
    posts.map(({ event }) => event.data),
    [
      { open: 2, closed: 1 },
      { open: 2, closed: 0 },
    ],
  )
  for (const user of users)
    assert.deepEqual((await user.profile())?.report?.at, new Date('2130-05-03T03:00Z'))
})

test('a user who leaves takes more than a page of tickets along, and can open no more', async () => {
  await using mesh = await createTestMesh(options)
  for (const name of ['u', 'u2']) await mesh.actor(User, name).register(`${name}@example.com`, '')
  await mesh.actor(Ticket, 'u2_1').open('Stays', 'low')
  await Promise.all(Array.from({ length: 120 }, (_, n) => mesh.actor(Ticket, `u_${n}`).open('Goes', 'low')))
  await mesh.settle()
  const racing = mesh.actor(Ticket, 'u_racing').open('Goes, or is refused', 'low')
  await Promise.all([racing.catch(() => {}), mesh.actor(User, 'u').leave()])
  await assert.rejects(mesh.actor(Ticket, 'u_late').open('Is refused', 'low'))
  await mesh.advance('1 minute')
  assert.deepEqual([await namesOf(mesh, User), await namesOf(mesh, Ticket)], [['u2'], ['u2_1']])
})

test('at every crash, leaving deletes everything and frees the address', async (t) => {
  const crashes = await everyCrash(
    { ...options, only: (crash) => /^(before|after) \d+$/.test(crash) },
    async (mesh) => {
      await mesh.actor(User, 'u').register(EMAIL, '')
      await mesh.actor(Ticket, 'u_1').open('Goes', 'low')
      await mesh.advance('1 minute')
      await mesh.actor(User, 'u').leave()
      await mesh.actor(User, 'next').register(EMAIL, '')
      await mesh.advance('1 minute')
      assert.equal(await mesh.actor(User, 'u').profile().catch(ifMissing), undefined)
      assert.deepEqual([await namesOf(mesh, User), await namesOf(mesh, Ticket)], [['next'], []])
      assert.deepEqual(await mesh.node.deadLetters(), [])
    },
  )
  t.diagnostic(`${crashes.length} crashes`)
})
