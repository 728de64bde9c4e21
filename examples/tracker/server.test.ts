import assert from 'node:assert/strict'
import { createHmac, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { stat } from 'node:fs/promises'
import { createServer, type IncomingHttpHeaders } from 'node:http'
import { type AddressInfo, createServer as createTcpServer } from 'node:net'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { createGateway } from 'actor-mesh/http'
import { createTestMesh, everyCrash, type TestMesh } from 'actor-mesh/test'
import { app } from './mesh'
import { createAuth } from './server/auth'
import { exportOf } from './server/export'
import { pair, type User } from './server/members'
import { DeletedUsers, Person } from './server/people'
import { Team, Ticket } from './server/teams'
import { createWebhooks, type Event, type Webhook } from './server/webhooks'

const SITE = 'http://localhost:3000'
const HOOK = 'https://example.com/hook'
const password = 'correct horse battery'
process.env.BETTER_AUTH_URL = SITE
process.env.BETTER_AUTH_SECRET = randomBytes(32).toString('hex')

let posts: { id: string; event: Event }[] = []
let failures = 0
const webhooks = {
  async post(_to: Webhook, id: string, event: Event) {
    posts.push({ id, event })
    if (failures-- > 0) throw new Error('The receiver is down.')
  },
}
let node: TestMesh['node']
const auth = createAuth(async () => node)
const { internalAdapter: accounts, password: hasher } = await auth.$context
const options = { ...app, peers: 3, services: { auth, webhooks } }

/** Points the services at this mesh, and gives the requests of a browser. */
function serve(mesh: TestMesh) {
  const gateway = createGateway(mesh.node, app.gateway)
  node = mesh.node
  posts = []
  failures = 0
  type Browser = { cookie: string }
  return {
    call: ({ cookie }: Browser, path: string, ...args: unknown[]) =>
      gateway.fetch(
        new Request(`${SITE}/mesh/${path}`, {
          method: 'POST',
          headers: { cookie },
          body: JSON.stringify(args),
        }),
      ),
    async watch({ cookie }: Browser, path: string) {
      const headers = { cookie, accept: 'text/event-stream' }
      const response = await gateway.fetch(new Request(`${SITE}/mesh/${path}`, { headers }))
      assert.equal(response.status, 200)
      return { ended: response.text() }
    },
  }
}

let lastAddress = 0
function askAuth(path: string, body: object, { cookie = '', ip = `192.0.2.${++lastAddress}` } = {}) {
  const headers = { cookie, origin: SITE, 'content-type': 'application/json', 'x-forwarded-for': ip }
  return auth.handler(
    new Request(`${SITE}/api/auth/${path}`, { method: 'POST', headers, body: JSON.stringify(body) }),
  )
}

async function enter(how: 'sign-up' | 'sign-in', name: string) {
  const response = await askAuth(`${how}/email`, { name, email: `${name}@example.com`, password })
  assert.equal(response.status, 200)
  return {
    id: (await response.json()).user.id as string,
    cookie: response.headers.getSetCookie()[0].split(';')[0],
  }
}

/** Users without passwords, whose hashes would take most of the time. */
const usersNamed = (...names: string[]): Promise<User[]> =>
  Promise.all(
    names.map((name) =>
      accounts.createUser({ id: name, name, email: `${name}@example.com` }, { method: 'test' }),
    ),
  )

async function teamOf(mesh: TestMesh, owner: User, ...members: User[]) {
  const id = await mesh.actor(Person, owner.id).createTeam('Red')
  const team = mesh.actor(Team, id)
  const { invitation = '' } = await team.view(owner)
  const join = (user: User) => mesh.actor(Person, user.id).join(id, invitation)
  const open = async (user: User, title = 'Work') =>
    mesh.actor(Ticket, await team.openTicket(user, title, 'low'))
  for (const member of members) await join(member)
  return { id, team, join, open }
}

const namesOf = async (mesh: TestMesh, type: string) =>
  (await mesh.node.admin.actors.list({ type, limit: 1000 })).actors.map(({ name }) => name)

/** Waits for calls that race. Each may fail only with one of these codes. */
const race = (codes: string[], calls: Promise<unknown>[]) =>
  Promise.all(calls.map((call) => call.catch((error) => codes.includes(error.code) || Promise.reject(error))))

test('ten wrong guesses stop the guesser, and do not lock the victim out', async () => {
  await using mesh = await createTestMesh(options)
  serve(mesh)
  await enter('sign-up', 'ada')
  const guess = async (ip?: string) =>
    (await askAuth('sign-in/email', { email: 'ada@example.com', password: 'a wrong guess' }, { ip })).status
  for (let n = 0; n < 10; n++) assert.equal(await guess(), 401)
  const fromOneAddress = await Promise.all(Array.from({ length: 10 }, () => guess('203.0.113.1')))
  assert.ok(fromOneAddress.includes(429))
  await enter('sign-in', 'ada')
})

test('an address has one account, also if its form is sent twice at once', async () => {
  await using mesh = await createTestMesh(options)
  serve(mesh)
  await Promise.allSettled([enter('sign-up', 'ada'), enter('sign-up', 'ada')])
  assert.deepEqual(await namesOf(mesh, 'AuthUser'), [(await enter('sign-in', 'ada')).id])
})

test('a name that would break the lists of others is refused', async () => {
  await using mesh = await createTestMesh(options)
  serve(mesh)
  const ada = await enter('sign-up', 'ada')
  for (const name of ['x'.repeat(61), ' ', { no: 'text' }]) {
    assert.equal((await askAuth('update-user', { name }, ada)).status, 400)
    assert.equal((await askAuth('sign-up/email', { name, email: 'bob@example.com', password })).status, 400)
  }
  assert.equal((await askAuth('update-user', { name: 'Countess' }, ada)).status, 200)
})

test('a flood of logins leaves threads for the disk', async () => {
  let hashed = 0
  const flood = Array.from({ length: 12 }, () => hasher.hash(password).then(() => hashed++))
  await Promise.resolve()
  await stat('.')
  assert.ok(hashed < 8)
  await Promise.all(flood)
})

test('signing out ends the open pages of one device, and deleting the account those of all', async () => {
  await using mesh = await createTestMesh(options)
  const { call, watch } = serve(mesh)
  const [laptop, phone] = [await enter('sign-up', 'ada'), await enter('sign-in', 'ada')]
  const home = `Person/${laptop.id}/view`
  const pages = [await watch(laptop, home), await watch(phone, home)]
  await askAuth('sign-out', {}, laptop)
  assert.match(await pages[0].ended, /UNAUTHENTICATED/)
  await askAuth('delete-user', { password: 'a wrong guess' }, phone)
  assert.deepEqual([(await call(laptop, home)).status, (await call(phone, home)).status], [401, 200])
  await askAuth('delete-user', { password }, phone)
  assert.match(await pages[1].ended, /UNAUTHENTICATED|DELETED/)
})

test('only members reach a team, and only its owner manages it', async () => {
  await using mesh = await createTestMesh(options)
  const { call } = serve(mesh)
  const [ada, bob, eve] = await Promise.all(['ada', 'bob', 'eve'].map((name) => enter('sign-up', name)))
  const { id, team } = await teamOf(mesh, ada, bob)
  await team.setWebhook(ada, HOOK)
  assert.deepEqual(Object.keys(await team.view(bob)), ['name', 'owner', 'report', 'members'])
  assert.equal((await (await call(eve, `Person/${eve.id}/join`, id, 'a-guess')).json()).code, 'EXPIRED')
  assert.equal(
    (await (await call(eve, `Person/${eve.id}/join`, 'no-team', 'a-guess')).json()).code,
    'EXPIRED',
  )
  for (const path of [
    `Team/${id}/setQuota`,
    `Team/${id}/webhook`,
    `Member/${pair(eve.id, id)}/add`,
    'Team/new/delete',
  ])
    assert.equal((await call(eve, path)).status, 404, path)

  for (const [allowed, refused, path, ...args] of [
    [bob, eve, `Team/${id}/openTicket`, 'Work', 'low'],
    [bob, eve, `Team/${id}/view`],
    [bob, eve, `Team/${id}/tickets`, 'open'],
    [bob, eve, `Ticket/${id}_1/view`],
    [bob, eve, `Ticket/${id}_1/rename`, 'Play'],
    [bob, eve, `Ticket/${id}_1/comment`, 'Hello'],
    [bob, eve, `Ticket/${id}_1/setStatus`, 'closed'],
    [bob, eve, `Ticket/${id}_1/delete`],
    [ada, bob, `Person/${ada.id}/view`],
    [ada, bob, `Team/${id}/rename`, 'Blue'],
    [ada, bob, `Team/${id}/setWebhook`, null],
    [ada, bob, `Team/${id}/removeMember`, ada.id],
    [bob, ada, `Team/${id}/delete`],
  ] as const) {
    assert.equal((await call({ cookie: 'better-auth.session_token=a.b' }, path, ...args)).status, 401, path)
    assert.equal((await call(refused, path, ...args)).status, 403, path)
    assert.ok((await call(allowed, path, ...args)).ok, path)
  }
})

test('a removed member loses the open watches, also through a crash, and cannot return', async () => {
  await using mesh = await createTestMesh(options)
  const { watch } = serve(mesh)
  const [ada, bob] = [await enter('sign-up', 'ada'), await enter('sign-up', 'bob')]
  const { id, team, join, open } = await teamOf(mesh, ada, bob)
  const ticket = await open(bob)
  await ticket.comment(bob, 'Mine')
  const paths = [`Team/${id}/view`, `Team/${id}/tickets?args=["open"]`, `Ticket/${id}_1/view`]
  const pages = await Promise.all(paths.map((path) => watch(bob, path)))

  await Promise.all([team.removeMember(ada, bob.id), mesh.crash(mesh.hostOf(team))])
  await Promise.all([team.rename(ada, 'Secret'), ticket.rename(ada, 'Secret'), ticket.comment(ada, 'Secret')])
  await mesh.advance('1 minute')
  for (const { ended } of pages) {
    assert.match(await ended, /"bob".*NO_MEMBER/s)
    assert.doesNotMatch(await ended, /Secret/)
  }
  await assert.rejects(join(bob), { code: 'EXPIRED' })
  const [, ...exported] = await Array.fromAsync(exportOf(mesh.node, bob))
  assert.deepEqual(
    exported.map(({ comment }) => comment?.text),
    ['Mine'],
  )
})

test('open lists have the present names after renames, deletions and a crash at once', async () => {
  await using mesh = await createTestMesh(options)
  serve(mesh)
  const [ada, bob, cid] = await usersNamed('ada', 'bob', 'cid')
  const { team, open } = await teamOf(mesh, ada, bob, cid)
  const [first, , third] = [await open(bob, 'First'), await open(cid, 'Second'), await open(bob, 'Third')]
  for (const user of [bob, cid]) await first.comment(user, 'Hello')
  const shown: Record<string, unknown> = {}
  team.watch.tickets(ada, 'open').subscribe(({ value }) => {
    shown.tickets = value?.tickets.map(({ title, userName }) => `${title}: ${userName}`).sort()
  })
  team.watch.view(ada).subscribe(({ value }) => {
    shown.members = value?.members.map(({ userName }) => userName).sort()
  })
  first.watch.view(ada).subscribe(({ value }) => {
    shown.comments = value?.comments.map(({ userName }) => userName)
  })
  mesh
    .actor(Person, 'bob')
    .watch.view()
    .subscribe(({ value }) => {
      shown.teams = value?.teams.map(({ name }) => name)
    })
  await mesh.settle()
  assert.deepEqual(shown.members, ['ada', 'bob', 'cid'])

  await race(
    ['NOT_FOUND'],
    [
      accounts.updateUser('bob', { name: 'Robert' }),
      accounts.deleteUser('cid'),
      accounts.updateUser('cid', { name: 'Too late' }),
      team.rename(ada, 'Blue'),
      first.rename(ada, 'Renamed'),
      third.delete(ada),
      third.rename(bob, 'Too late'),
      mesh.crash(mesh.hostOf(team)),
    ],
  )
  await mesh.advance('2 minutes')
  assert.deepEqual(shown, {
    tickets: ['Renamed: Robert', 'Second: A former member'],
    members: ['Robert', 'ada'],
    comments: ['Robert'],
    teams: ['Blue'],
  })
})

test('an owner who goes leaves the team to its oldest member, without the webhook', async () => {
  await using mesh = await createTestMesh(options)
  serve(mesh)
  const [ada, zoe, bob] = await usersNamed('ada', 'zoe', 'bob')
  const { team, join } = await teamOf(mesh, ada, zoe)
  await mesh.advance('1 minute')
  await join(bob)
  await team.setWebhook(ada, HOOK)
  await team.removeMember(ada, 'ada')
  assert.deepEqual([(await team.view(bob)).owner, await team.webhook()], ['zoe', undefined])
})

test('a user who leaves takes more than a page of comments along, and a team its tickets', async () => {
  await using mesh = await createTestMesh(options)
  serve(mesh)
  const [ada, bob] = await usersNamed('ada', 'bob')
  const [{ team, open, join }, other] = [await teamOf(mesh, ada, bob), await teamOf(mesh, ada)]
  await other.open(ada, 'Stays')
  for (let n = 0; n < 105; n++) await (await open(ada)).comment(bob, 'Goes')
  assert.equal((await Array.fromAsync(exportOf(mesh.node, bob))).length, 1 + 105 + 105)
  await accounts.deleteUser('bob')
  await mesh.advance('2 minutes')
  assert.equal(await mesh.node.index(Ticket, 'byCommenter').count({ prefix: ['bob'] }), 0)
  await assert.rejects(join(bob), { code: 'DELETED' })
  await team.delete(ada)
  await mesh.advance('1 minute')
  assert.deepEqual(await namesOf(mesh, 'Ticket'), [`${other.id}_1`])
})

test('deletions are finished, both from before the first cursor and from after it', async () => {
  await using mesh = await createTestMesh(options)
  serve(mesh)
  for (const user of await usersNamed('ada', 'bob', 'cid')) await teamOf(mesh, user)
  await accounts.deleteUser('bob')
  await mesh.advance('2 minutes')
  assert.deepEqual(await namesOf(mesh, 'Person'), ['ada', 'cid'])
  await accounts.deleteUser('cid')
  await mesh.advance('2 minutes')
  assert.deepEqual([await namesOf(mesh, 'Person'), (await namesOf(mesh, 'Team')).length], [['ada'], 1])
})

test('a webhook is retried with one ID, and given up without a dead letter', async () => {
  await using mesh = await createTestMesh({ ...options, jobs: {} })
  serve(mesh)
  const [ada] = await usersNamed('ada')
  const { team, open } = await teamOf(mesh, ada)
  await team.setWebhook(ada, HOOK)
  failures = 10
  const ticket = await open(ada)
  await mesh.advance('2 hours')
  await ticket.setStatus(ada, 'closed')
  await mesh.advance('2 hours')
  const attempts = [...Map.groupBy(posts, ({ id }) => id).values()]
  assert.deepEqual(
    attempts.map((same) => `${same.length} × ${same[0].event.type}`),
    ['8 × ticket.opened', '3 × ticket.closed'],
  )
  assert.deepEqual(await mesh.node.admin.deadLetters.list(), [])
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

test('each night, each team gets a report', async () => {
  await using mesh = await createTestMesh({
    ...options,
    jobs: { report: app.jobs!.report },
    now: new Date('2130-05-01T12:00Z'),
  })
  serve(mesh)
  const ada = { id: 'ada' }
  const teams = Array.from({ length: 105 }, (_, n) => mesh.actor(Team, `t${n}`))
  await Promise.all(teams.map((team) => team.create('ada', 'Red')))
  for (let n = 0; n < 3; n++) await teams[0].openTicket(ada, 'Work', 'normal')
  await mesh.actor(Ticket, 't0_1').setStatus(ada, 'closed')
  await mesh.settle()
  await teams[0].setWebhook(ada, HOOK)
  await mesh.advance('2 days')
  assert.deepEqual(
    posts.map(({ event }) => event.data),
    [
      { open: 2, closed: 1 },
      { open: 2, closed: 0 },
    ],
  )
  for (const team of teams) assert.deepEqual((await team.view(ada)).report?.at, new Date('2130-05-03T03:00Z'))
})

/** `CRASHES=all npm test` takes minutes. By default, a peer crashes before or after every few records. */
function withCrashes(name: string, scenario: (mesh: TestMesh) => Promise<void>) {
  let count = 0
  const only = (crash: string) =>
    /^(before|after) \d+$/.test(crash) && (process.env.CRASHES === 'all' || ++count % 9 === 0)
  test(`with crashes, ${name}`, async (t) => {
    const crashes = await everyCrash({ ...options, jobs: {}, only }, async (mesh) => {
      serve(mesh)
      await mesh.settle()
      await scenario(mesh)
      assert.deepEqual(await mesh.node.admin.deadLetters.list(), [])
    })
    t.diagnostic(`${crashes.length} crashes`)
  })
}

withCrashes('the quota is neither exceeded nor leaked', async (mesh) => {
  const [ada, bob] = await usersNamed('ada', 'bob')
  const { team, open } = await teamOf(mesh, ada, bob)
  await team.setQuota(2)
  const first = await open(ada)
  await race(
    ['QUOTA', 'NOT_FOUND'],
    [open(ada), open(bob), first.delete(ada), first.delete(bob), first.comment(bob, 'Late'), open(bob)],
  )
  await race(['QUOTA'], [open(ada), open(bob)])
  await mesh.advance('1 minute')
  assert.equal((await namesOf(mesh, 'Ticket')).length, 2)
  await assert.rejects(first.view(ada), { code: 'NOT_FOUND' })
})

withCrashes('a deleted user leaves no comment, membership or empty team', async (mesh) => {
  const [ada, bob] = await usersNamed('ada', 'bob')
  const { id, team, open } = await teamOf(mesh, bob, ada)
  const ticket = await open(bob)
  await Promise.all([ticket.comment(ada, 'Stays'), ticket.comment(bob, 'Goes')])
  const keepWorking = () =>
    race(
      ['DELETED', 'NO_MEMBER'],
      [ticket.comment(bob, 'Late'), mesh.actor(Person, 'bob').createTeam('Late')],
    )
  await Promise.all([accounts.deleteUser('bob').then(keepWorking), keepWorking()])
  await mesh.actor(DeletedUsers, 'erasure').catchUp() // This mesh has no jobs.
  await mesh.advance('1 minute')
  assert.deepEqual(
    (await ticket.view(ada)).comments.map(({ text }) => text),
    ['Stays'],
  )
  assert.equal((await team.view(ada)).owner, 'ada')
  const left = await Promise.all(['Person', 'Member', 'Team'].map((type) => namesOf(mesh, type)))
  assert.deepEqual(left, [['ada'], [pair('ada', id)], [id]])
})

withCrashes('a deleted team leaves nothing, whatever its members are doing', async (mesh) => {
  const [ada, bob, cid] = await usersNamed('ada', 'bob', 'cid')
  const { team, open, join } = await teamOf(mesh, ada, bob)
  const ticket = await open(bob)
  await race(
    ['NO_MEMBER', 'NO_OWNER', 'NOT_FOUND', 'EXPIRED'],
    [
      join(cid),
      open(bob),
      team.delete(ada),
      open(bob),
      ticket.comment(bob, 'Late'),
      team.rename(ada, 'Late'),
      team.removeMember(bob, 'bob'),
    ],
  )
  await mesh.advance('1 minute')
  for (const type of ['Team', 'Member', 'Ticket']) assert.deepEqual(await namesOf(mesh, type), [], type)
})
