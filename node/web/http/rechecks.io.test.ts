import { expect, onTestFinished, test, vi } from 'vitest'
import { createTestMesh } from '../../../testnet/in-process/index.ts'
import { KEPT_RECHECKS } from '../../modules/rechecks/recheck-log.ts'
import { createGateway } from './index.ts'
import { Rechecks } from './rechecks.ts'
import { LOBBY, SESSION, served } from './test-support/served.ts'

const EVENTS = { accept: 'text/event-stream' }
const LOGGED_OUT = { kind: 'closing', body: { status: 401 } }

test("a recheck at another peer ends a user's sockets and streams, and asks about nobody else", async () => {
  const login = vi.fn((id: string): { id: string } | undefined => ({ id }))
  const { mesh, signIn, gateway, request } = await served({ peers: 3, login })
  const [ada, bob] = [await signIn(), await signIn('bob')]
  const stream = await gateway.fetch(request('Room/lobby/view', undefined, EVENTS))
  login.mockReturnValue(undefined)
  await createGateway(mesh.peer(1), { user: () => undefined, actors: () => ({}) }).recheck({ user: 'ada' })
  await mesh.settle()
  expect(await ada.next()).toMatchObject(LOGGED_OUT)
  expect(await stream.text()).toContain('UNAUTHENTICATED')
  bob.call(0, 'say', 'hi')
  expect((await bob.next()).body).toBe(1)
})

test.each([LOBBY, { user: 'ada' }])(
  'a recheck of %o ends the watches that are no longer allowed',
  async (what) => {
    const allow = vi.fn(() => true)
    const { signIn, gateway } = await served({ allow })
    const ada = await signIn()
    ada.watch(0, 'echo', 0)
    await ada.next()
    ada.watch(1, 'view')
    await ada.next()
    allow.mockReturnValue(false)
    await gateway.recheck(what as never)
    for (const id of [0, 1])
      expect(await ada.next()).toMatchObject({ kind: 'ended', id, body: { status: 403 } })
    await expect(gateway.recheck({ user: { id: 'ada' } } as never)).rejects.toMatchObject({
      code: 'BAD_INPUT',
    })
  },
)

test('[no-recheck-is-missed]: a login that was being checked is checked again', async () => {
  const login = vi.fn(async (_id: string): Promise<{ id: string } | undefined> => ({ id: 'bob' }))
  const { signIn, gateway, mesh } = await served({ login })
  await signIn('bob')
  login.mockResolvedValue(undefined).mockImplementationOnce(async (id) => {
    await gateway.recheck({ user: id })
    await mesh.settle()
    return { id }
  })
  expect(await (await signIn()).next()).toMatchObject(LOGGED_OUT)
})

test.each([0, KEPT_RECHECKS])(
  '[no-recheck-is-missed]: a gateway that was cut off catches up, with %i later ones',
  async (length) => {
    const mesh = await createTestMesh({ actors: {}, peers: [{}, { host: false, keep: false }] })
    onTestFinished(() => mesh.close())
    const [near, far] = [new Rechecks(mesh.peer(0), 10_000), new Rechecks(mesh.peer(1), 10_000)]
    const check = vi.fn(async () => {})
    far.follow({ subjects: ['ada'], version: 0, check, end: () => {} })
    await near.request('bob')
    await mesh.settle()
    await mesh.partition(1)
    await Promise.all(
      ['ada', ...Array.from({ length }, (_, n) => `${n}`)].map((subject) => near.request(subject)),
    )
    expect(check).not.toHaveBeenCalled()
    await mesh.heal()
    await mesh.advance('10 seconds')
    expect(check).toHaveBeenCalledOnce()
  },
)

test('a recheck notices that the app has changed its user in place', async () => {
  const user = { id: 'ada', roles: ['admin'] }
  const { signIn, gateway } = await served({ login: () => user })
  const ada = await signIn()
  user.roles.pop()
  await gateway.recheck({ user: 'ada' })
  ada.call(0, 'view')
  expect(await ada.next()).toMatchObject(LOGGED_OUT)
})

test('a ticket for one use lasts through renewals and rechecks, but vouches for no other token', async () => {
  const tickets = new Set(['ada', 'bob'])
  const loginExpiresAt = new Date(Date.now() + 1e9)
  const login = vi.fn(
    (id: string, former?: { id: string }) =>
      former ?? (tickets.delete(id) ? { id, budgetGroup: 'visitors', loginExpiresAt } : undefined),
  )
  const { signIn, gateway } = await served({ login })
  const ada = await signIn()
  await gateway.recheck({ user: 'ada' })
  ada.send({ kind: 'hello', session: SESSION, token: 'ada' })
  expect(await ada.next()).toMatchObject({ kind: 'welcome' })
  expect(login).toHaveBeenLastCalledWith('ada', { id: 'ada', budgetGroup: 'visitors', loginExpiresAt })
  expect((await signIn()).first).toMatchObject(LOGGED_OUT)
  ada.send({ kind: 'hello', session: SESSION, token: 'bob' })
  expect(await ada.next()).toMatchObject(LOGGED_OUT)
})

test('an access ends if its check hangs', async () => {
  const rechecks = new Rechecks((await served()).mesh.node, 1)
  const end = vi.fn()
  rechecks.follow({ subjects: ['ada'], version: 0, check: () => new Promise(() => {}), end })
  await rechecks.request('ada')
  expect(end).toHaveBeenCalled()
})

test('a login ends at its time, which is no part of the user', async () => {
  let leftMs = 1e12
  const { signIn, gateway, request } = await served({
    login: (id) => ({ id, loginExpiresAt: new Date(Date.now() + leftMs--) }),
  })
  const say = async () =>
    (await gateway.fetch(request('Room/lobby/say', '["hi"]', { 'idempotency-key': 'k' }))).json()
  expect([await say(), await say()]).toEqual([1, 1])
  leftMs = 50
  const ada = await signIn()
  expect(ada.first.kind === 'welcome' ? await ada.next() : ada.first).toMatchObject(LOGGED_OUT)
  expect(await (await gateway.fetch(request('Room/lobby/view', undefined, EVENTS))).text()).toContain(
    'expired',
  )
  leftMs = 0
  expect(await say()).toMatchObject({ status: 401 })
})
