import { once } from 'node:events'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { type Patch, patched } from '../../../checkpoint/records/patches.ts'
import { builtInSamples } from '../../../checkpoint/test-support/built-ins.ts'
import { realPause } from '../../ports/real-world.ts'
import { connect, LOBBY, SESSION, served } from './test-support/served.ts'

const ADA = { id: 'ada' }
const problem = (kind: string, code: string) => ({ kind, body: { code } })

describe('a WebSocket of a gateway', () => {
  it('gets the patch of a call before its result', async () => {
    const { signIn, lobby } = await served()
    await lobby.say(ADA, 'one')
    const ada = await signIn()
    ada.watch(0, 'view')
    expect(await ada.next()).toMatchObject({ kind: 'value', live: true, body: ['ada: one'] })
    ada.call(0, 'say', 'two')
    const { body } = await ada.next()
    expect(JSON.stringify(body)).not.toContain('one')
    expect(patched(['ada: one'], body as Patch)).toEqual(['ada: one', 'ada: two'])
    expect(await ada.next()).toEqual({ kind: 'result', n: 0, body: 2 })
  })

  it('begins calls to a new actor in order, however long each takes to be allowed', async () => {
    let turns = 0
    const { signIn, lobby } = await served({ allow: () => turns++ % 2 === 1 || realPause().then(() => true) })
    const ada = await signIn()
    const numbers = [...Array(20).keys()]
    for (const n of numbers) ada.call(n, 'say', String(n))
    for (const _ of numbers) await ada.next()
    expect(await lobby.view()).toEqual(numbers.map((n) => `ada: ${n}`))
  })

  it('lets a client wait that sends too fast, and loses none of its messages', async () => {
    const { signIn } = await served({ budget: { requestsPerSecond: 20 } })
    const ada = await signIn()
    const since = performance.now()
    for (let n = 0; n < 110; n++) ada.call(n, 'say', 'hi')
    for (let n = 0; n < 110; n++) expect(await ada.next()).toMatchObject({ kind: 'result' })
    expect(performance.now() - since).toBeGreaterThan(450)
  })

  it("repeats a session's results and public errors on a new connection, but not for another user", async () => {
    const { signIn } = await served()
    for (const [user, count] of [
      ['ada', 1],
      ['ada', 1],
      ['bob', 2],
    ] as const) {
      const client = await signIn(user)
      client.call(0, 'say', 'hi')
      expect((await client.next()).body).toBe(count)
      client.call(1, 'say', 'rude')
      expect((await client.next()).body).toMatchObject({
        code: 'RUDE',
        status: 409,
        data: { words: new Set(['rude']) },
      })
    }
  })

  it('gets one patch for all changes while its connection was full', async () => {
    const { signIn, lobby, server } = await served()
    await lobby.clear()
    const [[raw], slow] = await Promise.all([once(server, 'connection'), signIn()])
    const fast = await signIn('bob')
    raw.cork() // as if the buffers of the system were full
    for (const client of [slow, fast]) client.watch(0, 'banner', 100_000)
    await expect.poll(() => raw.writableNeedDrain).toBe(true)
    for (let n = 0; n < 10; n++) {
      fast.call(n, 'say', 'more')
      while ((await fast.next()).kind !== 'result');
    }
    expect(raw.writableLength).toBeLessThan(101_000)
    raw.uncork()
    expect(patched((await slow.next()).body, (await slow.next()).body as Patch)).toBe('K'.repeat(100_000))
  })

  it('stays open after calls and watches that are refused', async () => {
    const { signIn } = await served()
    const ada = await signIn()
    const steps: [() => void, object][] = [
      [() => ada.call(0, 'clear'), problem('failed', 'NOT_FOUND')],
      [() => ada.call(1, 'say', 5), problem('failed', 'INVALID_ARGUMENTS')],
      [() => ada.call(2, 'say', 'bug'), problem('failed', 'INTERNAL')],
      [
        () => ada.send({ kind: 'call', ...LOBBY, name: 'bob', method: 'view', n: 3, floor: 0 }, []),
        problem('failed', 'FORBIDDEN'),
      ],
      [() => ada.watch(0, 'say', 'hi'), problem('ended', 'METHOD_NOT_ALLOWED')],
      [
        () => ada.send({ kind: 'watch', ...LOBBY, name: 'bob', method: 'view', id: 1 }, []),
        problem('ended', 'FORBIDDEN'),
      ],
      [() => ada.watch(9, 'echo', 'x'.repeat(70_000)), problem('ended', 'TOO_LARGE')],
      [() => ada.watch(2, 'view'), { kind: 'value' }],
    ]
    for (const [step, answer] of steps) {
      step()
      expect(await ada.next()).toMatchObject(answer)
    }
  })

  it('is asked for its token again, and loses what is no longer allowed', async () => {
    let isAllowed = true
    const { signIn } = await served({ allow: () => isAllowed, limits: { renewMs: 1 } })
    const ada = await signIn()
    expect((await ada.next()).kind).toBe('renew')
    ada.watch(0, 'view')
    await ada.next()
    isAllowed = false
    ada.send({ kind: 'hello', session: SESSION, token: 'ada' })
    expect(await ada.next()).toMatchObject(problem('ended', 'FORBIDDEN'))
    expect([await ada.next(), await ada.next()]).toMatchObject([{ kind: 'welcome' }, { kind: 'renew' }])
    ada.send({ kind: 'hello', session: SESSION, token: 'bob' })
    expect(await ada.next()).toMatchObject(problem('closing', 'UNAUTHENTICATED'))
  })

  it('is closed when a Temporal value of its user changes, but not when only the order of its keys does', async () => {
    const { date } = builtInSamples()
    let trials: object = { chat: date, rooms: new Set([date.add({ days: 1 })]) }
    const { signIn } = await served({ login: (id) => ({ id, trials }), limits: { renewMs: 1 } })
    const ada = await signIn()
    expect((await ada.next()).kind).toBe('renew')
    trials = { rooms: new Set([date.add({ days: 1 })]), chat: date }
    ada.send({ kind: 'hello', session: SESSION, token: 'ada' })
    expect([await ada.next(), await ada.next()]).toMatchObject([{ kind: 'welcome' }, { kind: 'renew' }])
    trials = { ...trials, rooms: new Set([date]) }
    ada.send({ kind: 'hello', session: SESSION, token: 'ada' })
    expect(await ada.next()).toMatchObject(problem('closing', 'UNAUTHENTICATED'))
  })

  it('is asked for its token again within 30 seconds by default', async () => {
    const { signIn } = await served({})
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'], shouldAdvanceTime: true })
    onTestFinished(() => void vi.useRealTimers())
    const ada = await signIn()
    vi.advanceTimersByTime(25_000)
    expect((await ada.next()).kind).toBe('renew')
  })

  it('is refused for a foreign origin, another protocol, no user, and a user with too many', async () => {
    const { url, signIn } = await served({ budget: { heldBytes: 60_000 } })
    await expect(connect(url, { origin: 'https://evil.example' })).rejects.toThrow('403')
    await expect(once(new WebSocket(url), 'open')).rejects.toThrow('400')
    expect((await signIn('')).first).toMatchObject(problem('closing', 'UNAUTHENTICATED'))
    const ada = await signIn('ada', { origin: new URL(url).origin })
    expect((await signIn()).first).toMatchObject(problem('closing', 'TOO_MANY_REQUESTS'))
    ada.socket.close()
    await expect.poll(async () => (await signIn()).first.kind).toBe('welcome')
  })

  it('is closed for nonsense, a call before hello, and large messages', async () => {
    const { url, signIn } = await served()
    const [babbler, early, large, stranger] = await Promise.all([
      signIn(),
      connect(url),
      signIn(),
      connect(url),
    ])
    babbler.socket.send('{"kind":"constructor"}')
    early.call(0, 'view')
    large.call(0, 'say', 'x'.repeat(2 ** 20))
    stranger.socket.send('x'.repeat(100_000), { fin: false })
    for (const client of [babbler, early])
      expect(await client.next()).toMatchObject(problem('closing', 'BAD_REQUEST'))
    expect([await large.closed, await stranger.closed]).toEqual([1009, 1006])
  })

  it('is closed if it says no hello, or answers no ping', async () => {
    const mute = await connect((await served({ limits: { sendTimeoutMs: 1 } })).url)
    expect(await mute.next()).toMatchObject(problem('closing', 'TOO_SLOW'))
    const deaf = await connect((await served({ limits: { readTimeoutMs: 10 } })).url, { autoPong: false })
    expect(await deaf.closed).toBe(1006)
  })

  it('hears in its heartbeats when its peer is cut off', async () => {
    const { mesh, signIn } = await served({ peers: 3 })
    const { socket } = await signIn()
    const beat = async () => JSON.parse(String(await once(socket, 'message').then(([data]) => data)))
    expect(await beat()).toEqual({ kind: 'beat' })
    await mesh.partition(...mesh.peers)
    await mesh.advance('10 seconds')
    while (!(await beat()).isCutOff);
  })

  it('is closed with its node', async () => {
    const { mesh, signIn } = await served()
    const ada = await signIn()
    await mesh.close()
    expect(await ada.next()).toMatchObject(problem('closing', 'UNAVAILABLE'))
  })

  it("leaves other paths to the app's own sockets", async () => {
    const { server, url, signIn } = await served()
    await expect(connect(`${url}es`)).rejects.toThrow('404')
    const own = new WebSocketServer({ server })
    await connect(`${url}es`)
    expect((await signIn()).first.kind).toBe('welcome')
    expect(own.clients.size).toBe(1)
  })
})
