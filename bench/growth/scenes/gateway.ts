// Calls, watches and sockets through a gateway, with many users and with large values. The clients' time is included.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { MeshNode } from 'actor-mesh'
import { createGateway, defineGateway } from 'actor-mesh/http'
import { z } from 'zod'
import { createClient } from '../../../node/web/client/index.ts'
import { each } from '../../harness/drive.ts'
import { CHANGE, Tally } from '../floors.ts'
import { type Scene, until } from '../scene.ts'
import { Room } from './live.ts'

const ALL = 1e12
const allow = (): boolean => true

const api = defineGateway({
  user: ({ headers }) => ({ id: headers.get('authorization') ?? 'nobody' }),
  actors: (expose) => ({
    Tally: expose(Tally, { allow, methods: { add: [], count: [] } }),
    Room: expose(Room, { allow, methods: { echo: [z.unknown()] }, connect: z.unknown() }),
  }),
  // The rows would otherwise measure how long a user waits for his budget.
  budget: { requestsPerSecond: ALL, bytesPerSecond: ALL, callMsPerSecond: ALL, watchMsPerSecond: ALL },
})

async function serve(node: MeshNode) {
  const server = createServer()
  const gateway = createGateway(node, api)
  gateway.attach(server)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/mesh`
  return {
    url,
    async post(user: string, path: string, args: unknown[]): Promise<string> {
      const request = { method: 'POST', headers: { authorization: user }, body: JSON.stringify(args) }
      const response = await fetch(`${url}/${path}`, request)
      const text = await response.text()
      assert(response.ok, text)
      return text
    },
    async [Symbol.asyncDispose](): Promise<void> {
      await gateway.close()
      server.close().closeAllConnections()
    },
  }
}

const users: Scene = {
  name: 'gateway-users',
  size: 40,
  actors: { Room },
  async play({ node, size, inputs, time, repeat }) {
    await using server = await serve(node)
    const tally = node.actor(Tally, 'a')
    const tokens = inputs.ids(size)
    await time('a POST of a new user', size, () =>
      each(size, 8, (n) => server.post(tokens[n]!, 'Tally/a/add', [])),
    )
    assert.equal(await tally.count(), size)

    const clients = tokens.map((token) => createClient<typeof api>({ url: server.url, token }))
    const counts: (number | undefined)[] = clients.map(() => undefined)
    const allShow = (count: number) => until(() => counts.every((each) => each === count))
    const watch = (n: number) =>
      new Promise<void>((resolve) => {
        clients[n]!.actor('Tally', 'a')
          .watch.count()
          .subscribe(({ value }) => {
            counts[n] = value
            if (value !== undefined) resolve()
          })
      })
    await time('a WebSocket with a watch', size, () => each(size, 16, watch))
    await time('a change, for each watcher', 5 * size, () => each(5, 1, () => tally.add().then(allShow)))
    const other = clients[0]!.actor('Tally', 'b')
    await repeat(
      'a call of a client beside them',
      100,
      async (n) => assert.equal(await other.add(), n + 1),
      CHANGE,
    )

    let received = 0
    const connect = (n: number) => {
      const socket = clients[n]!.actor('Room', 'a').connect()
      socket.subscribe(() => void received++)
      return new Promise<void>((resolve) => socket.onStatus(({ live }) => live && resolve()))
    }
    await time('connect to a room', size, () => each(size, 16, connect))
    await time('a broadcast, for each receiver', 10 * size, async () => {
      await each(10, 1, () => node.actor(Room, 'a').say(inputs.text()))
      await until(() => received === 10 * size)
    })
    for (const client of clients) client.close()
  },
}

const ECHOES = 10

const values: Scene = {
  name: 'gateway-values',
  size: 500,
  actors: { Room },
  async play({ node, size, inputs, time }) {
    await using server = await serve(node)
    const items = inputs.items(size)
    await node.actor(Room, 'a').say('')
    const work = () => each(ECHOES, 1, () => node.actor(Room, 'a').echo(items))
    const floor = { name: 'the library', items: ECHOES * size, work }
    const posted = async () =>
      assert((await server.post('ada', 'Room/a/echo', [items])).includes(items.at(-1)!.id))
    await time('an echo by POST, for each item', ECHOES * size, () => each(ECHOES, 1, posted), { floor })
    const client = createClient<typeof api>({ url: server.url, token: 'ada' })
    const called = async () =>
      assert.equal(((await client.actor('Room', 'a').echo(items)) as unknown[]).length, size)
    await time('an echo by the client, for each item', ECHOES * size, () => each(ECHOES, 1, called), {
      floor,
    })
    client.close()
  },
}

export const gateway = [users, values]
