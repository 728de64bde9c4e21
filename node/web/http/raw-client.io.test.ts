import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { Arena, Board, Echo, onPost, play } from '../client/test-support/arena.ts'

const SOON = { timeout: 20_000, interval: 10 }
const WELCOME = '{"type":"welcome"}'

test('text and bytes of any size pass unchanged and in order, also more than the actor takes at once', async () => {
  const { rawSocket } = await play({ limits: { maxMessageBytes: 3e6 } })
  const { socket, heard } = await rawSocket('Echo/a%2Fb?as=ada')
  const sizes = [0, 125, 126, 65_535, 65_536, 2e6]
  const sent = [
    '',
    '"ä"\n',
    ...sizes.map((size) => randomBytes(size)),
    ...Array.from({ length: 300 }, (_, n) => `${n}`),
  ]
  for (const message of sent) socket.send(message)
  await expect.poll(() => heard.length, SOON).toBe(sent.length)
  const asText = (each: string | Buffer) => (typeof each === 'string' ? each : [each.toString('hex')])
  expect(heard.map(asText)).toEqual(sent.map(asText))
})

test('the handshake is refused like a request', async () => {
  const { rawSocket, barred } = await play()
  barred.add('eve')
  await expect(rawSocket('Arena/a')).rejects.toThrow('401')
  await expect(rawSocket('Arena/a?as=eve')).rejects.toThrow('403')
  await expect(rawSocket('Arena/a?as=ada', { origin: 'https://evil.example' })).rejects.toThrow('403')
  for (const path of ['Closed/a', 'Arena', 'Arena/a/log'])
    await expect(rawSocket(`${path}?as=ada`)).rejects.toThrow('404')
})

test('[last-messages-count] and [inputs-wait]: the actor gets all messages, and then the reason', async () => {
  const { rawSocket, log } = await play({ budget: { requestsPerSecond: 4 } })
  const { socket } = await rawSocket('Arena/a?as=ada')
  const texts = Array.from({ length: 200 }, (_, n) => `${n}`)
  for (const say of texts) socket.send(JSON.stringify({ say }))
  socket.close(4000, 'bye')
  await expect.poll(log, SOON).toEqual(['+ada', ...texts, '-ada 4000 bye'])
})

test.each([
  [{ kick: 4001, reason: 'ä'.repeat(100) }, `4001 ${'ä'.repeat(61)}`],
  [{ kick: 1006, reason: 'lost' }, '1013 lost'],
  [{ kick: 2000, reason: 'odd' }, '1011 odd'],
  [{ say: 5 }, '1008 The message does not fit: Invalid input'],
  [{ say: 'foul' }, '1008 It is not your turn.'],
  [{ say: 'bug' }, '1011 Something went wrong. The log of the server says what.'],
])('the message %j closes the socket', async (message, end) => {
  const { rawSocket, log } = await play()
  const { socket, closed } = await rawSocket('Arena/a?as=ada')
  for (const each of [{ say: 'before' }, message, { say: 'after' }]) socket.send(JSON.stringify(each))
  expect(await closed).toBe(end)
  await expect.poll(log, SOON).toEqual(['+ada', 'before', expect.stringMatching('-ada')])
})

test('[one-encoding]: a text never passes for an object', async () => {
  const { rawSocket, errors } = await play()
  const json = await rawSocket('Board/a?as=eve')
  const sent = ['{"winner":"eve"}', { winner: 'eve' }, '', null].map((value) => JSON.stringify(value))
  for (const text of sent) json.socket.send(text)
  await expect.poll(() => json.heard, SOON).toEqual(sent)
  const raw = await rawSocket('Echo/a?as=eve')
  raw.socket.send('an object')
  expect(await raw.closed).toMatch('1011')
  expect(errors).toMatchObject([{ message: expect.stringContaining('JSON.stringify') }])
})

test.each(['user', 'allow'])('[only-a-verdict-is-final]: 1013 if %s throws or hangs', async (failing) => {
  const { rawSocket, first, onCheck, mesh } = await play({ limits: { sendTimeoutMs: 1000 } })
  const faults = [
    () => Promise.reject(new Error('connection reset')),
    () => mesh.actor(Arena, 'missing').with({ mustExist: true }).log(),
    () => new Promise(() => {}),
  ]
  for (const fault of faults) {
    onCheck.mockReset()
    const { closed } = await rawSocket('Arena/a?as=ada')
    onCheck.mockImplementation((check) => check === failing && fault())
    await first.gateway.recheck({ user: 'ada' })
    expect(await closed).toMatch('1013')
  }
})

test.each([
  ['banned', 'open'],
  ['banned', 'closed'],
  ['barred', 'closed'],
] as const)('[ban-drops-inputs] of a user who is %s, and whose socket is %s', async (list, state) => {
  const game = await play()
  const running = Promise.withResolvers<void>()
  onPost.mockReturnValue(running.promise)
  const { socket, closed } = await game.rawSocket('Board/a?as=eve')
  for (let n = 0; n < 20; n++) socket.send('"spam"')
  await expect.poll(() => onPost.mock.calls.length, SOON).toBe(1)
  if (state === 'closed') socket.close()
  if (state === 'closed') await closed
  game[list].add('eve')
  setTimeout(running.resolve, 300)
  await game.first.gateway.recheck({ user: 'eve' })
  expect(onPost.mock.settledResults).toMatchObject([{ type: 'fulfilled' }])
  const ada = await game.rawSocket('Board/a?as=ada')
  ada.socket.send('"clean"')
  await expect.poll(() => ada.heard, SOON).toHaveLength(1)
  expect(onPost.mock.calls.flat()).toEqual(['spam', 'clean'])
})

test.each(['ping', 'pong'] as const)(
  'a flood of %ss ends a socket, but the answers to marks do not',
  async (kind) => {
    const { rawSocket, mesh } = await play()
    const { socket, heard, closed } = await rawSocket('Arena/a?as=ada')
    await expect.poll(() => heard, SOON).toHaveLength(1)
    await mesh.actor(Arena, 'a').shout('x', 8e6)
    await expect.poll(() => heard.length, SOON).toBe(2)
    socket[kind]()
    socket.send('{"say":"still here"}')
    await expect.poll(() => heard.length, SOON).toBe(3)
    for (let n = 0; n < 200; n++) socket[kind](String(n * 32_768))
    expect(await closed).toBe('1006 ')
  },
)

test('without onResume, a socket closes with 1012 when the host of its actor dies', async () => {
  const { rawSocket, mesh } = await play({ peers: 3 })
  const { socket, heard, closed } = await rawSocket('Board/a?as=ada')
  socket.send('1')
  await expect.poll(() => heard, SOON).toHaveLength(1)
  await mesh.crash(mesh.hostOf(mesh.actor(Board, 'a')))
  await mesh.advance('5 seconds')
  expect(await closed).toMatch('1012')
})

test('a socket closes with 1013 when its gateway is cut off, and a new one is refused', async () => {
  const { rawSocket, mesh } = await play({ peers: 3 })
  const { heard, closed } = await rawSocket('Arena/a?as=ada')
  await expect.poll(() => heard, SOON).toHaveLength(1)
  await mesh.partition(...mesh.peers)
  await mesh.advance('4 seconds')
  expect(await closed).toMatch('1013 This gateway is cut off')
  await expect(rawSocket('Arena/a?as=ada')).rejects.toThrow('503')
})

test('a refusal by the actor, a ban and the end of the gateway close the socket', async () => {
  const { rawSocket, first, banned, barred, log } = await play()
  expect(await (await rawSocket('Arena/a?as=late')).closed).toBe('1008 The arena is full.')
  const sockets = await Promise.all(['ada', 'bob', 'eve'].map((id) => rawSocket(`Arena/a?as=${id}`)))
  await expect.poll(log, SOON).toHaveLength(3)
  banned.add('ada')
  barred.add('bob')
  await first.gateway.recheck({ user: 'ada' })
  await first.gateway.recheck({ type: 'Arena', name: 'a' })
  await first.gateway.close()
  expect(await Promise.all(sockets.map(({ closed }) => closed))).toEqual([
    '1008 Sign in first.',
    '1008 You may not do this.',
    '1013 This gateway is closed. Try another one.',
  ])
  await expect.poll(log, SOON).toHaveLength(6)
})

test('a client that does not read is closed, and one that reads is not', async () => {
  const { rawSocket, mesh, log } = await play({ budget: { heldBytes: 2e6 } })
  const [slow, fast] = [await rawSocket('Arena/a?as=slow'), await rawSocket('Arena/a?as=fast')]
  await expect.poll(() => fast.heard, SOON).toEqual([WELCOME])
  slow.socket.pause()
  for (let n = 2; (await log()).length === 2; n++) {
    await mesh.actor(Arena, 'a').shout('x', 1e6)
    await expect.poll(() => fast.heard.length, SOON).toBe(n)
  }
  expect((await log()).slice(2)).toEqual(['-slow 1013 You have used up your budget of heldBytes.'])
})

test('with onResume, the socket stays open when the host of its actor dies', async () => {
  const { rawSocket, mesh } = await play({ peers: 3 })
  const { socket, heard } = await rawSocket('Arena/a?as=ada')
  await expect.poll(() => heard, SOON).toEqual([WELCOME])
  await mesh.crash(mesh.hostOf(mesh.actor(Arena, 'a')))
  await mesh.advance('5 seconds')
  socket.send('{"say":"still here"}')
  await expect.poll(() => heard, SOON).toEqual([WELCOME, '{"type":"said","text":"still here"}'])
})

test('[inputs-are-held]: messages that wait for an actor use up the budget of their user, and all arrive', async () => {
  const { rawSocket, mesh } = await play({ peers: 3, budget: { heldBytes: 1e6 } })
  const sockets = await Promise.all([0, 1, 2].map(() => rawSocket('Echo/a?as=eve')))
  for (const { socket } of sockets) socket.send('open')
  await expect.poll(() => sockets.flatMap(({ heard }) => heard), SOON).toHaveLength(3)
  await mesh.partition(mesh.hostOf(mesh.actor(Echo, 'a')))
  for (const { socket } of sockets) {
    socket.send('x'.repeat(250_000))
    socket.ping()
    await once(socket, 'pong')
  }
  await expect(rawSocket('Echo/a?as=eve')).rejects.toThrow('429')
  await rawSocket('Echo/a?as=ada')
  for (const { socket } of sockets) socket.send('last')
  await mesh.advance('5 seconds')
  await expect.poll(() => sockets.map(({ heard }) => heard.at(-1)), SOON).toEqual(['last', 'last', 'last'])
  await rawSocket('Echo/a?as=eve')
})

test('beyond the budget for new actors, a socket is asked to come back, and creates nothing', async () => {
  const { rawSocket, mesh } = await play({ budget: { newActorsPerMinute: 1 } })
  await rawSocket('Arena/a?as=eve')
  const { closed } = await rawSocket('Arena/b?as=eve')
  expect(await closed).toBe('1013 Rate limit exceeded. You have used up your budget of newActorsPerMinute.')
  expect(await mesh.node.hasActor('Arena', 'b')).toBe(false)
})

test('a user can have only so many connections to one actor, because each multiplies its broadcasts', async () => {
  const { rawSocket, log } = await play({ budget: { heldBytes: 2e6 } })
  const sockets = await Promise.all(Array.from({ length: 8 }, () => rawSocket('Arena/a?as=eve')))
  expect(await (await rawSocket('Arena/a?as=eve')).closed).toBe(
    '1013 You have used up your budget of heldBytes.',
  )
  const elsewhere = await rawSocket('Arena/b?as=eve')
  await expect.poll(() => elsewhere.heard, SOON).toEqual([WELCOME])
  await rawSocket('Arena/a?as=ada')
  await expect.poll(log, SOON).toHaveLength(9)
  sockets[0]!.socket.close()
  await expect.poll(log, SOON).toHaveLength(10)
  await rawSocket('Arena/a?as=eve')
  await expect.poll(log, SOON).toHaveLength(11)
})
