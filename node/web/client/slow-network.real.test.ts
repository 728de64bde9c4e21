// Clients behind a slow proxy, whose buffers hide from the gateway how far they have read.

import { setTimeout as sleep } from 'node:timers/promises'
import { inspect } from 'node:util'
import { describe, expect, test } from 'vitest'
import { Arena, play } from './test-support/arena.ts'
import { slowProxy } from './test-support/balancer.ts'

const SOON = { timeout: 20_000, interval: 10 }
const BYTES_PER_SECOND = 250_000
/** Less than the large messages of these tests take. */
const READ_TIMEOUT_MS = 2000

const CLIENTS = ['raw', 'websocket', 'http'] as const
type Client = (typeof CLIENTS)[number]

async function slowPlayer(client: Client, direction: 'up' | 'down') {
  const game = await play({ limits: { readTimeoutMs: READ_TIMEOUT_MS } })
  const { url } = await slowProxy(game.first.url, direction, BYTES_PER_SECOND)
  const player = await (client === 'raw' ? rawPlayer() : ourPlayer(client))
  await expect.poll(game.log, SOON).toEqual(['+ada'])
  return { ...game, ...player, arena: game.mesh.actor(Arena, 'a') }

  async function rawPlayer() {
    const { socket, closed } = await game.rawSocket('Arena/a?as=ada', { url })
    const texts: string[] = []
    socket.on('message', (data) => texts.push(...[JSON.parse(String(data)).text ?? []].flat()))
    return { texts, send: (message: object) => socket.send(JSON.stringify(message)), closed }
  }

  function ourPlayer(transport: 'websocket' | 'http') {
    const connection = game.clientOf('ada', { transport, url }).actor('Arena', 'a').connect()
    const texts: string[] = []
    connection.on('said', ({ text }) => texts.push(text))
    const closed = connection.ended.then(({ code, reason }) => `${code} ${reason}`)
    return { texts, send: (message: object) => connection.send(message as never), closed }
  }
}

/** Runs a scenario for each kind of client. They run side by side, because they mostly wait for their proxies. */
const withEachClient = (scenario: (client: Client) => Promise<void>) => async (): Promise<void> => {
  const run = (client: Client) =>
    scenario(client).catch((cause: unknown) => expect.fail(`the ${client} client: ${inspect(cause)}`))
  await Promise.all(CLIENTS.map(run))
}

describe('a slow client', () => {
  test(
    '[bytes-are-life]: gets a large message, and the close after it',
    withEachClient(async (client) => {
      const { arena, texts, send, closed } = await slowPlayer(client, 'down')
      await arena.shout('ä😀', 200_000)
      await expect.poll(async () => (await arena.backlogs())[0], SOON).toBeGreaterThan(500_000)
      await sleep(1.5 * READ_TIMEOUT_MS) // The client only reads meanwhile. A gateway that had dropped it would miss the next message.
      send({ kick: 4000, reason: 'bye' })
      expect(await closed).toBe('4000 bye')
      expect(texts.map((text) => text === 'ä😀'.repeat(200_000))).toEqual([true])
    }),
  )

  test(
    '[bytes-are-life]: sends a large message',
    withEachClient(async (client) => {
      const { send, log } = await slowPlayer(client, 'up')
      const say = 'x'.repeat(1e6)
      send({ say })
      await expect.poll(async () => (await log()).map((line) => line.length), SOON).toEqual([4, say.length])
    }),
  )

  test(
    'misses skippable messages while it is behind, and no others',
    withEachClient(async (client) => {
      const { arena, texts } = await slowPlayer(client, 'down')
      await arena.shout('a', 4 * BYTES_PER_SECOND)
      await sleep(2000)
      await arena.shout('skipped', 1, true)
      await arena.shout('kept', 1)
      await expect.poll(() => texts.at(-1)?.slice(0, 10), SOON).toBe('kept')
      await expect.poll(() => arena.backlogs(), SOON).toEqual([0])
      await sleep(1000) // for the last pong
      await arena.shout('caught up', 1, true)
      await expect.poll(() => texts.slice(1), SOON).toEqual(['kept', 'caught up'])
    }),
  )
})

test('a client that sends, but reads nothing, has its messages taken until it is dropped', async () => {
  const { rawSocket, mesh, log } = await play({ limits: { readTimeoutMs: READ_TIMEOUT_MS } })
  const { socket } = await rawSocket('Arena/a?as=eve')
  await expect.poll(log, SOON).toEqual(['+eve'])
  socket.pause()
  await mesh.actor(Arena, 'a').shout('x', 15e6)
  const sendAndLook = async () => {
    socket.send('{"say":"move"}')
    return (await log()).at(-1)
  }
  await expect.poll(sendAndLook, { ...SOON, interval: 100 }).toBe('-eve 1006 ')
  expect((await log()).length).toBeGreaterThan(5)
})
