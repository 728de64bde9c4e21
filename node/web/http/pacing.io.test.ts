import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { z } from 'zod'
import { Actor, type CloseReason, type Connection, createNode } from '../../index.ts'
import { createClient } from '../client/index.ts'
import { listening } from '../client/test-support/balancer.ts'
import { createGateway, defineGateway } from './index.ts'

const SOON = { timeout: 20_000, interval: 5 }

/** A room on a real peer. `seen` has its messages and calls, and `checked` the messages that its schema has seen. */
async function serve() {
  const seen: string[] = []
  const checked: string[] = []
  let ticked = Promise.withResolvers<void>()
  class Game extends Actor<object, { receives: string; sends: 'frame' }> {
    static readonly options = { methods: { _tick: { everyMs: 100, pacesMessages: true } } }
    protected override onMessage(_: Connection, message: string): void {
      seen.push(message)
    }
    protected override onDisconnect(_: Connection, { code }: CloseReason): void {
      seen.push(`left ${code}`)
    }
    buy(): void {
      seen.push('buy')
    }
    _tick(): void {
      this.connections.broadcast('frame')
      ticked.resolve()
      ticked = Promise.withResolvers()
    }
  }
  const dataDir = await mkdtemp(join(tmpdir(), 'pacing-'))
  const node = await createNode({ dataDir, actors: { Game } })
  const connect = z.string().refine((text) => checked.push(text) > 0 && text !== 'unfit')
  const options = defineGateway({
    user: () => ({ id: 'ada' }),
    actors: (expose) => ({ Game: expose(Game, { allow: () => true, methods: { buy: [] }, connect }) }),
  })
  const gateway = createGateway(node, options)
  const server = createServer()
  gateway.attach(server)
  onTestFinished(async () => {
    await gateway.close()
    await node.leave()
    await rm(dataDir, { recursive: true, force: true })
  })
  const { url } = await listening(server)
  const clientOf = () => {
    const client = createClient<typeof options>({ url, transport: 'websocket' })
    onTestFinished(client.close)
    return client.actor('Game', 'a')
  }
  /** Sends right after ticks, until a message stays unchecked for a while. A busy machine may miss that moment. */
  const sendToWait = (send: (text: string) => unknown) =>
    expect
      .poll(async () => {
        await ticked.promise
        seen.length = checked.length = 0
        send('waits')
        await sleep(30)
        return checked.length
      }, SOON)
      .toBe(0)
  return { url, seen, clientOf, sendToWait }
}

test("[only-inputs-await-ticks]: a raw socket's messages wait, pass the schema one by one, and precede its close", async () => {
  const { url, seen, sendToWait } = await serve()
  for (const [last, end] of [
    ['fits', ['fits', 'left 4000']],
    ['unfit', ['left 1008']],
  ] as const) {
    const socket = new WebSocket(`${url}/Game/a`)
    await once(socket, 'open')
    await sendToWait((text) => socket.send(JSON.stringify(text)))
    await expect.poll(() => seen, SOON).toEqual(['waits'])
    await sendToWait((text) => socket.send(JSON.stringify(text)))
    socket.send(JSON.stringify(last))
    socket.close(4000)
    await expect.poll(() => seen, SOON).toEqual(['waits', ...end])
  }
})

test('[only-inputs-await-ticks]: the messages of our client wait, beside its calls, and precede its close', async () => {
  const { seen, clientOf, sendToWait } = await serve()
  const game = clientOf()
  const connection = game.connect()
  await new Promise((resolve) => connection.subscribe(resolve))
  await sendToWait((text) => connection.send(text))
  await game.buy()
  connection.send('last')
  connection.close(4000)
  await expect.poll(() => seen.filter((each) => each !== 'buy'), SOON).toEqual(['waits', 'last', 'left 4000'])
})
