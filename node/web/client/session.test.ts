// What takes a real gateway too long to show, or needs an exact order: in virtual time, with a gateway that a test plays.

import { describe, expect, onTestFinished, test, vi } from 'vitest'
import {
  type ClientMessage,
  encodeBody,
  encodeMessage,
  type GatewayMessage,
  piecesOf,
} from '../http/protocol.ts'
import { ResumingConnection } from './actor-connection.ts'
import { type Connect, either } from './connection.ts'
import { ClientSession } from './session.ts'
import { ClientWatches } from './watches.ts'

const UNAVAILABLE = { status: 503, code: 'UNAVAILABLE', executed: 'no' }
const TOO_MANY = { status: 429, code: 'TOO_MANY_REQUESTS', executed: 'no', retryAfter: 3 }
const pass = (ms = 1) => vi.advanceTimersByTimeAsync(ms)

/** The first word of a token or cookie is its user. */
function played(choose = (connect: Connect) => connect) {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const world = { token: vi.fn((): string | undefined => 'ada'), cookie: '', isOffline: false }
  const lines: {
    tell(message: GatewayMessage, body?: unknown): void
    onMessage(text: string): void
    lose(): void
    room: string | undefined
  }[] = []
  const heard: (ClientMessage & { user: string | undefined })[] = []
  const connect: Connect = ({ room, onMessage, onLost }) => {
    const { cookie } = world
    let isOpen = true
    let user: string | undefined
    const tell = (message: GatewayMessage, body?: unknown) =>
      queueMicrotask(() => isOpen && onMessage(encodeMessage(message, encodeBody(body))))
    const lose = () => queueMicrotask(() => isOpen && onLost(new Error('lost')))
    lines.push({ tell, onMessage, lose, room })
    return {
      close: () => {
        isOpen = false
      },
      send(message) {
        if (world.isOffline) return lose()
        if (message.kind !== 'hello') return void heard.push({ ...message, user })
        const [id] = (message.token ?? cookie).split(' ')
        user ??= id
        if (id === user && id !== 'expired')
          tell({ kind: 'welcome', user: id!, maxCalls: 9, maxMessageBytes: 999 })
        else tell({ kind: 'closing' }, { status: 401, code: 'UNAUTHENTICATED' })
      },
    }
  }
  const session = new ClientSession({
    urls: ['http://a'],
    connect: choose(connect),
    token: async () => world.token(),
  })
  const watches = new ClientWatches(session)
  const all = <Kind>(kind: Kind & ClientMessage['kind']) =>
    heard.filter((each) => each.kind === kind) as Extract<(typeof heard)[number], { kind: Kind }>[]
  const tell = (message: GatewayMessage, body?: unknown) => {
    lines.at(-1)!.tell(message, body)
    return pass()
  }
  const idOf = (name: string) => all('watch').findLast((each) => each.name === name)!.id
  return {
    world,
    lines,
    session,
    all,
    tell,
    idOf,
    call: (name = 'r') => session.call({ type: 'Room', name, method: 'say' }, '', {}).catch((error) => error),
    async watch(name = 'r') {
      const watch = watches.watch({ type: 'Room', name, method: 'view' }, '')
      watch.subscribe(() => {})
      await pass()
      return watch
    },
    show: (value: unknown, name = 'r') =>
      tell({ kind: 'value', id: idOf(name), live: true, restarts: 0 }, value),
    async beats(count: number, more: { isCutOff?: true } = {}) {
      for (let left = count; left > 0; left--) await tell({ kind: 'beat', ...more }).then(() => pass(2000))
    },
  }
}

describe('[parts-retry-alone]', () => {
  test('an ill actor costs the others nothing', async () => {
    const { watch, show, call, tell, all, beats, lines } = played()
    const well = await watch()
    await show(1)
    await watch('ill')
    void call('ill')
    await pass()
    for (let round = 0; round < 6; round++) {
      await tell({ kind: 'failed', n: all('call')[round]!.n }, UNAVAILABLE)
      await beats(5)
    }
    expect([lines.length, well.state.live]).toEqual([1, true])
  })

  test.each([
    ['says that it is cut off', 1, { isCutOff: true }],
    ['serves nothing', 8, {}],
  ] as const)('a gateway that %s is left, and the next one later', async (_, count, beat) => {
    const { watch, beats, lines } = played()
    await watch()
    await beats(count, beat)
    expect(lines).toHaveLength(2)
    await beats(count, beat)
    expect(lines).toHaveLength(2)
  })

  test('a silent gateway is left', async () => {
    const { watch, lines } = played()
    await watch()
    await pass(6200)
    expect(lines).toHaveLength(2)
  })

  test('a large message may take minutes, as long as its pieces arrive', async () => {
    const { watch, lines, idOf } = played()
    const view = await watch()
    const value = 'x'.repeat(500_000)
    const text = encodeMessage({ kind: 'value', id: idOf('r'), live: true, restarts: 0 }, encodeBody(value))
    for (const piece of piecesOf(text)) {
      await pass(5000)
      lines[0]!.onMessage(piece)
    }
    expect(lines).toHaveLength(1)
    expect(view.state.value).toBe(value)
  })

  test('a slow token does not count as a silent gateway', async () => {
    const { watch, lines, world, all } = played()
    world.token.mockImplementation(() => new Promise((resolve) => setTimeout(resolve, 8000, 'ada')) as never)
    await watch()
    await pass(8100)
    expect(lines).toHaveLength(1)
    expect(all('watch')).toHaveLength(1)
  })

  test('a connection that fails each time soon after it has opened pauses ever longer', async () => {
    const { session, all, tell } = played()
    new ResumingConnection(session, 'Room', 'r')
    await pass()
    for (let ms = 0; ms < 5000; ms += 100) {
      const { id } = all('connect').at(-1)!
      await tell({ kind: 'open', id, connection: `${id}`, live: true, resumes: 0 })
      await tell({ kind: 'closed', id, code: 1011, reason: '' })
      await pass(100)
    }
    expect(all('connect').length).toBeOneOf([5, 6])
  })

  test('a refused watch drops its value, and returns by itself', async () => {
    const { watch, show, tell, idOf } = played()
    const view = await watch()
    await show(1)
    await tell({ kind: 'ended', id: idOf('r') }, { status: 403, code: 'FORBIDDEN' })
    expect(view.state).toMatchObject({ value: undefined, isOver: false, error: { status: 403 } })
    await pass(200)
    await show(2)
    expect(view.state).toMatchObject({ value: 2, live: true, error: undefined })
  })

  test('retryAfter is obeyed, also on a new connection, and no call overtakes', async () => {
    const { watch, show, call, tell, idOf, all, lines } = played()
    void call()
    const view = await watch()
    await show(1)
    await tell({ kind: 'ended', id: idOf('r') }, TOO_MANY)
    await tell({ kind: 'failed', n: 0 }, TOO_MANY)
    void call()
    void call('other')
    lines[0]!.lose()
    await pass(2990)
    expect(view.state).toMatchObject({ value: 1, live: false, error: undefined })
    expect([all('watch').length, all('call').at(-1)!.name]).toEqual([1, 'other'])
    await pass(300)
    expect(all('watch')).toHaveLength(2)
    expect(all('call').slice(-2)).toMatchObject([{ n: 0 }, { after: 0 }])
  })

  test('a method that ran out of time is not started again', async () => {
    const { call, tell, all } = played()
    const outcome = call()
    await pass()
    await tell({ kind: 'failed', n: 0 }, { status: 504, code: 'CALL_TIMEOUT', executed: 'unknown' })
    await pass(5000)
    expect(all('call')).toHaveLength(1)
    expect(await outcome).toMatchObject({ code: 'CALL_TIMEOUT', executed: 'unknown' })
  })

  test.each<[string, () => unknown]>([
    ['gives an expired token', () => 'expired'],
    ['throws', () => Promise.reject(new Error('offline'))],
    ['hangs', () => new Promise(() => {})],
  ])('nothing fails if the token function once %s', async (_, token) => {
    const { world, watch, call, all } = played()
    world.token.mockImplementationOnce(token as () => string)
    void call()
    const view = await watch()
    await pass(16_000)
    expect([all('call')[0]?.user, all('watch')[0]?.user, view.state.error]).toEqual(['ada', 'ada', undefined])
  })
})

describe('a gateway that waits in vain', () => {
  const cutOff = (executed: string) => ({ ...UNAVAILABLE, executed, retryAfter: 1, data: { isCutOff: true } })

  test('[refused-call-never-runs]: is left once it has refused all calls, and earlier attempts stay in doubt', async () => {
    const { call, tell, all, lines, session } = played()
    const outcomes = [call('sent'), call('unsent')]
    await pass()
    await tell({ kind: 'failed', n: 0 }, cutOff('unknown'))
    outcomes.push(call('later'))
    await tell({ kind: 'failed', n: 1 }, cutOff('no'))
    await pass(100)
    expect(lines).toHaveLength(2)
    expect(all('call').map(({ n }) => n)).toEqual([0, 1, 0, 1, 2])
    for (const n of [0, 1, 2]) await tell({ kind: 'failed', n }, cutOff('no'))
    session.close()
    expect(await Promise.all(outcomes)).toMatchObject(
      ['unknown', 'no', 'no'].map((executed) => ({ executed })),
    )
  })

  test('is tried ever more seldom while no gateway has a majority', async () => {
    const { call, tell, all, lines } = played()
    void call()
    for (let ms = 0, refused = 0; ms < 30_000; ms += 50) {
      await pass(50)
      for (; refused < all('call').length; refused++) await tell({ kind: 'failed', n: 0 }, cutOff('no'))
    }
    expect(lines.length).toBeGreaterThan(8)
    expect(lines.length).toBeLessThan(25)
  })

  test('[only-silence-is-overdue]: is not one whose method takes minutes', async () => {
    const { call, beats, all, lines } = played()
    void call()
    await pass()
    await beats(100)
    expect([lines.length, all('call').length]).toEqual([1, 1])
  })

  test('is replaced by a spare, although the balancer chooses the lost machine twice more', async () => {
    let dials = 0
    const lost = { send() {}, close: vi.fn() }
    const { call, tell, all } = played(
      (connect) => (init) => ([2, 3].includes(++dials) ? { ...lost } : connect(init)),
    )
    const outcome = call()
    await pass(3700)
    expect(all('call')).toMatchObject([{ n: 0 }, { n: 0 }])
    expect(lost.close).toHaveBeenCalledTimes(2)
    await tell({ kind: 'result', n: 0 }, 'done')
    expect(await outcome).toBe('done')
  })

  test('is kept if it speaks before a spare does', async () => {
    let dials = 0
    const slow = { send() {}, close: vi.fn() }
    const { call, beats, all } = played((connect) => (init) => (++dials > 1 ? { ...slow } : connect(init)))
    void call()
    await pass(5900)
    await beats(1)
    expect([all('call').length, dials, slow.close.mock.calls.length]).toEqual([1, 6, 5])
  })

  test('[one-move-per-answer]: is not left again for a result whose first piece is slow', async () => {
    const { call, lines } = played()
    const outcome = call()
    await pass(3100)
    const value = 'x'.repeat(50_000)
    for (const piece of piecesOf(encodeMessage({ kind: 'result', n: 0 }, encodeBody(value)))) {
      await pass(5000)
      lines[1]!.onMessage(piece)
    }
    expect(lines).toHaveLength(2)
    expect(await outcome).toBe(value)
  })
})

describe('[call-keeps-its-user]', () => {
  test.each(['token', 'cookie'])('when the %s changes during an outage', async (how) => {
    const { world, watch, show, call, all } = played()
    const signIn = (id: string) => {
      world.cookie = id
      world.token.mockReturnValue(how === 'token' ? id : undefined)
    }
    signIn('ada')
    const sent = call()
    const view = await watch()
    await show('of ada')
    world.isOffline = true
    await pass(7000)
    const unsent = call()
    await pass()
    signIn('bob')
    world.isOffline = false
    await pass(5000)
    expect(all('call')).toMatchObject([{ user: 'ada' }])
    expect(await sent).toMatchObject({ code: 'USER_CHANGED', executed: 'unknown' })
    expect(await unsent).toMatchObject({ code: 'USER_CHANGED', executed: 'no' })
    expect([view.state.value, all('watch').at(-1)!.user]).toEqual([undefined, 'bob'])
  })

  test.each([
    ['ada', 'ada refreshed', ['ada']],
    ['ada', 'bob', []],
    ['expired', 'bob', []],
  ])('when "%s" becomes "%s" before the first connection', async (first, second, users) => {
    const { world, call, all } = played()
    world.isOffline = true
    world.token.mockReturnValue(first)
    void call()
    await pass()
    world.isOffline = false
    world.token.mockReturnValue(second)
    await pass(3000)
    expect(all('call').map(({ user }) => user)).toEqual(users)
  })

  test("the next user's call does not take the open connection, but a refreshed token does", async () => {
    const { world, call, all, lines } = played()
    for (const token of ['ada', 'ada refreshed', 'bob']) {
      world.token.mockReturnValue(token)
      void call()
      await pass(500)
    }
    expect(all('call').map(({ user }) => user)).toEqual(['ada', 'ada', 'bob'])
    expect(lines).toHaveLength(2)
  })

  test('a logout during a long outage clears the page soon after it', async () => {
    const { world, watch, show } = played()
    const view = await watch()
    await show('of ada')
    world.isOffline = true
    await pass(60_000)
    world.token.mockReturnValue('expired')
    world.isOffline = false
    await pass(6000)
    expect(view.state).toMatchObject({ value: undefined, error: { status: 401 } })
  })

  test('a page says that its cookie has changed', async () => {
    const { world, watch, show, call, all, session } = played()
    world.token.mockReturnValue(undefined)
    world.cookie = 'ada'
    const view = await watch()
    await show('of ada')
    world.cookie = 'bob'
    session.loginChanged()
    expect(view.state.hasValue).toBe(false)
    void call()
    await pass()
    expect(all('call')).toMatchObject([{ user: 'bob' }])
  })
})

describe('[room-is-a-wish]', () => {
  const ROOM = 'Room/a%2Fb'
  function inRoom() {
    const play = played()
    const connect = () => new ResumingConnection(play.session, 'Room', 'a/b')
    return { ...play, connect, rooms: () => play.lines.map(({ room }) => room) }
  }

  test("a line with nothing open gives way to one for a connection's room", async () => {
    const { call, tell, all, connect, rooms } = inRoom()
    void call()
    await pass()
    await tell({ kind: 'result', n: 0 })
    connect()
    await pass()
    expect(rooms()).toEqual([undefined, ROOM])
    expect(all('connect')).toHaveLength(1)
  })

  test.each(['watch', 'call'] as const)('a line with an open %s stays', async (kind) => {
    const play = inRoom()
    void play[kind]()
    await pass()
    play.connect()
    await pass()
    expect(play.rooms()).toEqual([undefined])
  })

  test('a second failure in a row ends the wish', async () => {
    const { world, connect, rooms } = inRoom()
    world.isOffline = true
    connect()
    await pass(10_000)
    expect(rooms().slice(0, 3)).toEqual([ROOM, ROOM, undefined])
  })

  test('the client does not return to a gateway that lacks a method', async () => {
    const { connect, call, tell, rooms } = inRoom()
    connect()
    void call()
    await pass()
    await tell({ kind: 'failed', n: 0 }, { ...UNAVAILABLE, data: { isElsewhere: true } })
    await pass(1000)
    expect(rooms()).toEqual([ROOM, undefined])
  })

  test('nor to one that serves nothing', async () => {
    const { connect, beats, rooms } = inRoom()
    connect()
    await pass()
    await beats(8)
    expect(rooms()).toEqual([ROOM, undefined])
  })
})

test('a listener gets no value that was asked for before it came [sharing-is-unseen]', async () => {
  const { watch, show, tell, idOf, all } = played()
  const [first, second] = [await watch(), await watch()]
  await show(1)
  const third = await watch()
  const values = () => [first, second, third].map(({ state }) => state.value)
  expect(values()).toEqual([1, undefined, undefined])
  await tell({ kind: 'fresh', id: idOf('r') })
  expect(values()).toEqual([1, 1, undefined])
  expect([all('watch').length, all('refresh').length]).toEqual([1, 2])
})

test('after an outage, the first transport is preferred again', async () => {
  const second = vi.fn<Connect>()
  const { world, watch, all } = played((connect) => either(connect, second.mockImplementation(connect)))
  world.isOffline = true
  await watch()
  await pass(60_000)
  expect(second.mock.calls.length).toBeLessThan(32)
  second.mockClear()
  world.isOffline = false
  await pass(5000)
  expect([all('watch').length, second.mock.calls.length]).toEqual([1, 0])
})
