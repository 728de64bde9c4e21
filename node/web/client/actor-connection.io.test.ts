import { describe, expect, test } from 'vitest'
import { connect, SESSION } from '../http/test-support/served.ts'
import { Arena, onPost, play } from './test-support/arena.ts'

const SOON = { timeout: 20_000, interval: 10 }

describe.each(['websocket', 'http'] as const)('over %s', (transport) => {
  test('messages pass both ways, from before the connection is open until its close', async () => {
    const { clientOf, log } = await play()
    const [ada, bob] = [clientOf('ada', { transport }), clientOf('bob', { transport })]
    const listener = ada.actor('Arena', 'a').connect()
    const heard: string[] = []
    listener.on('said', ({ text }) => heard.push(text))
    await expect.poll(() => listener.status.live, SOON).toBe(true)
    const speaker = bob.actor('Arena', 'a').connect()
    const texts = Array.from({ length: 65 }, (_, n) => `line\n${n}`)
    expect(texts.map((say) => speaker.send({ say })).indexOf(false)).toBe(64)
    speaker.close(4000, 'bye')
    expect(await speaker.ended).toEqual({ code: 4000, reason: 'bye' })
    await expect.poll(() => heard, SOON).toEqual(texts.slice(0, 64))
    expect((await log()).at(-1)).toBe('-bob 4000 bye')
  })

  test.each([4000, undefined])(
    '[last-messages-count] when the client is closed, after close(%s)',
    async (code) => {
      const { clientOf, log } = await play()
      const client = clientOf('ada', { transport })
      const connection = client.actor('Arena', 'a').connect()
      await expect.poll(() => connection.status.live, SOON).toBe(true)
      const texts = ['a', 'b', 'c'].map((letter) => letter.repeat(50_000))
      for (const say of texts) connection.send({ say })
      if (code) connection.close(code)
      client.close()
      expect(await connection.ended).toMatchObject({ code: code ?? 1000 })
      await expect.poll(log, SOON).toEqual(['+ada', ...texts, `-ada ${code ?? 1000} `])
    },
  )

  test('[last-messages-count] when they wait for a budget', async () => {
    const { clientOf } = await play({ budget: { requestsPerSecond: 10 } })
    const client = clientOf('ada', { transport })
    const connection = client.actor('Board', 'a').connect()
    await expect.poll(() => connection.status.live, SOON).toBe(true)
    const texts = Array.from({ length: 620 }, (_, n) => String(n).padEnd(n < 550 ? 0 : 500))
    for (const text of texts) connection.send(text)
    client.close()
    await expect.poll(() => onPost.mock.calls.flat(), SOON).toEqual(texts)
  })

  test.each(['dies', 'closes'])('it goes on as the same connection when its gateway %s', async (how) => {
    const { clientOf, first, log } = await play()
    const connection = clientOf('ada', { transport }).actor('Arena', 'a').connect()
    await expect.poll(() => connection.status.live, SOON).toBe(true)
    const { id } = connection.status
    connection.onStatus(({ live }) => live || connection.send({ say: 'meanwhile' }))
    if (how === 'dies') first.kill()
    else await first.gateway.close()
    await expect.poll(log, SOON).toEqual(['+ada', 'meanwhile'])
    expect(connection.status).toEqual({ live: true, id, resumes: 1, restarts: 0, end: undefined })
  })

  test('without onResume, it becomes a new connection when its gateway dies', async () => {
    const { clientOf, first } = await play()
    const connection = clientOf('ada', { transport }).actor('Board', 'a').connect()
    await expect.poll(() => connection.status.live, SOON).toBe(true)
    first.kill()
    await expect.poll(() => connection.status, SOON).toMatchObject({ live: true, restarts: 1 })
  })

  test('it hears of each message that is refused, and goes on', async () => {
    const { clientOf, log } = await play({ limits: { maxMessageBytes: 1000 } })
    const connection = clientOf('ada', { transport }).actor('Arena', 'a').connect()
    const codes: string[] = []
    connection.onError(({ code }) => codes.push(code))
    for (const say of ['x'.repeat(1000), 5, 'foul', 'fair']) connection.send({ say } as never)
    await expect.poll(() => codes, SOON).toEqual(['TOO_LARGE', 'INVALID_ARGUMENTS', 'FOUL'])
    await expect.poll(log, SOON).toEqual(['+ada', 'fair'])
    expect(connection.status).toMatchObject({ live: true, resumes: 0 })
  })

  test.each([{ say: 'bug' }, { kick: 1012, reason: '' }, { kick: 1013, reason: '' }])(
    '[only-a-verdict-is-final]: it connects again after %j',
    async (message) => {
      const connection = (await play()).clientOf('ada', { transport }).actor('Arena', 'a').connect()
      connection.send(message)
      await expect.poll(() => connection.status, SOON).toMatchObject({ live: true, restarts: 1 })
    },
  )

  test.each(['user', 'allow'])(
    '[only-a-verdict-is-final]: it goes on after %s has thrown and hung',
    async (failing) => {
      const { clientOf, first, onCheck } = await play({ limits: { sendTimeoutMs: 1000 } })
      const connection = clientOf('ada', { transport }).actor('Arena', 'a').connect()
      await expect.poll(() => connection.status.live, SOON).toBe(true)
      const fail = () => Promise.reject(new Error('connection reset'))
      const faults = [fail, fail, () => new Promise(() => {})]
      onCheck.mockImplementation((check) => check === failing && faults.shift()?.())
      await first.gateway.recheck({ user: 'ada' })
      await expect.poll(() => connection.status, SOON).toMatchObject({ live: true, resumes: 1, restarts: 0 })
      expect(faults).toEqual([])
    },
  )

  test.each(['stays', 'has left'])('[ban-drops-inputs] of a client that %s', async (state) => {
    const { clientOf, first, banned } = await play()
    const running = Promise.withResolvers<void>()
    onPost.mockReturnValue(running.promise)
    const client = clientOf('eve', { transport, url: first.url })
    const connection = client.actor('Board', 'a').connect()
    for (let n = 0; n < 20; n++) connection.send('spam')
    await expect.poll(() => onPost.mock.calls.length, SOON).toBe(1)
    if (state === 'has left') client.close()
    await new Promise((resume) => setTimeout(resume, 200))
    banned.add('eve')
    setTimeout(running.resolve, 300)
    await first.gateway.recheck({ user: 'eve' })
    clientOf('ada').actor('Board', 'a').connect().send('clean')
    await expect.poll(() => onPost.mock.calls.flat(), SOON).toEqual(['spam', 'clean'])
    expect(await connection.ended).toMatchObject({ code: state === 'stays' ? 1008 : 1000 })
  })
})

/** A client that has lost its gateway, and finds the next one only after `meanwhile`. */
async function away(meanwhile: (game: Awaited<ReturnType<typeof play>>) => Promise<unknown>, next = 'ada') {
  const game = await play()
  let token = Promise.resolve('ada')
  const connection = game
    .clientOf('', { token: () => token })
    .actor('Arena', 'a')
    .connect()
  await expect.poll(() => connection.status.live, SOON).toBe(true)
  const { id } = connection.status
  const back = Promise.withResolvers<string>()
  token = back.promise
  game.first.kill()
  await expect.poll(() => game.first.sockets.size + Number(connection.status.live), SOON).toBe(0)
  connection.send({ say: 'meanwhile' })
  await meanwhile(game)
  back.resolve(next)
  return { ...game, connection, id }
}

test('it says that it is a new connection if it comes back too late', async () => {
  const { connection, id, log } = await away(({ mesh }) => mesh.advance('11 seconds'))
  await expect.poll(log, SOON).toEqual(['+ada', expect.stringMatching('-ada 1006'), '+ada', 'meanwhile'])
  expect(connection.status).toMatchObject({ live: true, resumes: 1, restarts: 1 })
  expect(connection.status.id).not.toBe(id)
})

test('a connection that is closed without a gateway says that its last messages are lost', async () => {
  const { clientOf, first } = await play()
  const connection = clientOf('ada', { url: first.url }).actor('Arena', 'a').connect()
  await expect.poll(() => connection.status.live, SOON).toBe(true)
  first.kill()
  connection.send({ say: 'last' })
  connection.close()
  expect(await connection.ended).toMatchObject({ code: 1006 })
})

test('so does one whose client is closed before it has opened', async () => {
  const client = (await play()).clientOf('ada')
  const connection = client.actor('Arena', 'a').connect()
  connection.send({ say: 'last' })
  connection.close()
  client.close()
  expect(await connection.ended).toMatchObject({ code: 1006 })
})

test('it keeps trying while onConnect throws', async () => {
  const { clientOf, errors } = await play()
  const connection = clientOf('unlucky').actor('Arena', 'a').connect()
  await expect.poll(() => errors.length, SOON).toBeGreaterThan(1)
  expect(connection.status.end).toBeUndefined()
})

test('another user gets neither the connection nor its waiting messages', async () => {
  const { connection, log } = await away(async () => {}, 'bob')
  await expect.poll(() => connection.status.restarts, SOON).toBe(1)
  expect(await log()).toEqual(['+ada', '+bob'])
})

test('a resume does not bring a deleted actor back', async () => {
  const { connection, mesh } = await away(({ mesh }) => mesh.node.deleteActor(Arena, 'a'))
  expect(await connection.ended).toMatchObject({ code: 1001 })
  expect(await mesh.node.hasActor('Arena', 'a')).toBe(false)
})

test('a refusal, a kick and a ban end a connection, and leave the others alone', async () => {
  const { clientOf, barred, first, log } = await play()
  const client = clientOf('ada')
  const endOf = (message: unknown) => {
    const connection = client.actor('Arena', 'b').connect()
    connection.send(message as never)
    return connection.ended
  }
  const other = client.actor('Arena', 'a').connect()
  expect(await clientOf('late').actor('Arena', 'a').connect().ended).toMatchObject({
    error: { code: 'FULL' },
  })
  expect(await endOf({ kick: 4001, reason: 'out' })).toEqual({ code: 4001, reason: 'out' })
  expect(other.status).toMatchObject({ live: true, resumes: 0 })
  barred.add('ada')
  await first.gateway.recheck({ user: 'ada' })
  expect(await other.ended).toMatchObject({ code: 1008, error: { code: 'FORBIDDEN' } })
  expect(await endOf({ say: 'hi' })).toMatchObject({ code: 1008, error: { code: 'FORBIDDEN' } })
  await expect.poll(log, SOON).toEqual(['+ada', '-ada 1008 You may not do this.'])
})

test('the actor hears at once of a client that is closed, and of a page that is left', async () => {
  const { clientOf, first, log, logOf } = await play()
  const client = clientOf('ada', { transport: 'websocket' })
  const connection = client.actor('Arena', 'a').connect()
  await expect.poll(() => connection.status.live, SOON).toBe(true)
  connection.send({ say: 'last' })
  client.close()
  await expect.poll(log, SOON).toEqual(['+ada', 'last', '-ada 1000 '])
  const page = await connect(first.url)
  page.send({ kind: 'hello', session: SESSION, token: 'bob' })
  page.send({ kind: 'connect', type: 'Arena', name: 'b', id: 0, key: 0, attempt: 0, wasOpen: false })
  while ((await page.next()).kind !== 'open');
  page.socket.close(1001)
  await expect.poll(() => logOf('b'), SOON).toEqual(['+bob', '-bob 1001 '])
})
