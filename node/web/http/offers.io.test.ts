// Gateways of two releases behind one load balancer.

import { createServer } from 'node:http'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { createTestMesh } from '../../../testnet/in-process/index.ts'
import { Actor, index } from '../../index.ts'
import { createClient } from '../client/index.ts'
import { balance } from '../client/test-support/balancer.ts'
import { createGateway } from './index.ts'

const SOON = { timeout: 10_000 }

class Board extends Actor {
  static readonly options = { methods: { view: { read: true } } }
  static readonly indexes = { all: index(() => ({ key: [1] })) }
  override state = { notes: [] as string[] }
  add(note: string) {
    return this.state.notes.push(note)
  }
  pin(note: string) {
    return this.add(`pinned ${note}`)
  }
  clear() {
    this.state.notes = []
  }
  view() {
    return this.state.notes
  }
  override onMessage() {}
}

async function rollOut(webSockets: 'pass' | 'refuse' = 'pass') {
  const mesh = await createTestMesh({ peers: 3, actors: { Board } })
  onTestFinished(() => mesh.close())
  const user = () => ({ id: 'ada' })
  const allow = () => true
  const oldOn = (peer: number) =>
    createGateway(mesh.peer(peer), {
      user,
      actors: (expose) => ({ Board: expose(Board, { allow, methods: { add: [z.string()], clear: [] } }) }),
    })
  const newer = createGateway(mesh.peer(2), {
    user,
    actors: (expose) => ({
      Board: expose(Board, {
        allow,
        methods: { add: [z.string()], pin: [z.string()], view: [] },
        connect: z.string(),
      }),
    }),
    lists: (exposeIndex) => ({ boards: exposeIndex(Board, 'all', { range: () => ({ prefix: [] }) }) }),
  })
  const older = oldOn(0)
  const servers = [older, oldOn(1), newer].map((gateway) => {
    const server = createServer()
    gateway.attach(server)
    return server
  })
  const { url } = await balance(servers, webSockets)
  const client = createClient<typeof newer>({ url })
  onTestFinished(client.close)
  return { mesh, url, older, newer, servers, client, board: client.actor('Board', 'x') }
}

test.each(['pass', 'refuse'] as const)(
  'a new page calls a new method once and in order, behind a proxy whose WebSockets %s',
  async (webSockets) => {
    const { board } = await rollOut(webSockets)
    expect(await Promise.all([board.add('a'), board.pin('b'), board.add('c')])).toEqual([1, 2, 3])
    expect(await board.view()).toEqual(['a', 'pinned b', 'c'])
  },
)

test('a new page watches a new read', async () => {
  const watch = (await rollOut()).board.watch.view()
  watch.subscribe(() => {})
  await expect.poll(() => watch.state, SOON).toMatchObject({ value: [], live: true })
})

test('a new page connects to a type that took no connections', async () => {
  const connection = (await rollOut()).board.connect()
  await expect.poll(() => connection.status.live, SOON).toBe(true)
})

test('a plain fetch follows to the gateway with a new method, a new list, or a method that has gone', async () => {
  const { url } = await rollOut()
  const post = (path: string, body = '[]') => fetch(`${url}/${path}`, { method: 'POST', body })
  expect(await (await post('Board/x/pin', '["a"]')).json()).toBe(1)
  expect(await (await fetch(`${url}/Board/x/view?args=[]`)).json()).toEqual(['pinned a'])
  expect((await post('lists/boards/count')).redirected).toBe(true)
  for (const _ of [0, 1, 2]) expect((await post('Board/x/clear')).status).toBe(200)
})

test('a gateway never runs what only another one exposes', async () => {
  const { mesh, servers } = await rollOut()
  const { url } = await balance(servers.slice(0, 1), 'pass')
  const answer = await fetch(`${url}/Board/x/pin`, { method: 'POST', body: '["a"]' })
  expect(await answer.json()).toMatchObject({ status: 503, code: 'UNAVAILABLE', executed: 'no' })
  expect(await mesh.actor(Board, 'x').view()).toEqual([])
})

test('what no open gateway exposes is not found', async () => {
  const { older, newer } = await rollOut()
  const statusOf = async (method: string) =>
    (await older.fetch(new Request(`http://app/mesh/Board/x/${method}`, { method: 'POST' }))).status
  expect([await statusOf('pin'), await statusOf('typo')]).toEqual([307, 404])
  await newer.close()
  expect(await statusOf('pin')).toBe(404)
})
