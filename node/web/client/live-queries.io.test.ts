// Live queries, from a test mesh through a gateway to its clients.

import { createServer } from 'node:http'
import { expect, expectTypeOf, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { createTestMesh } from '../../../testnet/in-process/index.ts'
import { Article, Author, Views } from '../../modules/queries/test-support/blog.ts'
import { createGateway, type UserBudget } from '../http/index.ts'
import { type ClientWatch, createClient } from './index.ts'
import { listening } from './test-support/balancer.ts'

const SOON = { timeout: 30_000 }

async function start(budget: Partial<UserBudget> = {}) {
  const mesh = await createTestMesh({ actors: { Article, Author, Views } })
  onTestFinished(() => mesh.close())
  await mesh.actor(Article, 'one').publish('news', 'ada')
  const readers = new Set(['ada'])
  const gateway = createGateway(mesh.node, {
    budget,
    user: ({ headers }) => ({ id: headers.get('authorization')!.slice('Bearer '.length) }),
    actors: (expose) => ({
      Author: expose(Author, { allow: () => true, methods: { rename: [z.string()] } }),
      Views: expose(Views, {
        allow: ({ id }) => readers.has(id),
        methods: { shelf: [z.string()], shelves: [z.array(z.string())] },
      }),
    }),
  })
  const server = createServer()
  gateway.attach(server)
  const { url } = await listening(server)
  const clientOf = (token: string) => {
    const client = createClient<typeof gateway>({ url, token })
    onTestFinished(client.close)
    return client
  }
  return { mesh, gateway, readers, clientOf }
}

function opened<T>(watch: ClientWatch<T>): ClientWatch<T> {
  watch.subscribe(() => {})
  return watch
}

test('when a call of the client resolves, its live queries have the change', async () => {
  const client = (await start()).clientOf('ada')
  const views = client.actor('Views', 'all')
  const [shelf, shelves] = [opened(views.watch.shelf('news')), opened(views.watch.shelves(['news']))]
  expectTypeOf(shelves).toEqualTypeOf<ClientWatch<string[]>>()
  await expect.poll(() => shelf.state.live && shelves.state.live, SOON).toBe(true)
  for (const nick of ['Ada', 'Lady', 'Countess']) {
    await client.actor('Author', 'ada').rename(nick)
    expect([shelf.state.value, shelves.state.value]).toEqual([`one by ${nick}`, [`one by ${nick}`]])
  }
})

test('the rule of the watched actor decides, also later', async () => {
  const { gateway, readers, clientOf } = await start()
  const [ada, bob] = ['ada', 'bob'].map((id) =>
    opened(clientOf(id).actor('Views', 'all').watch.shelf('news')),
  )
  await expect.poll(() => [ada!.state.value, bob!.state.error?.code], SOON).toEqual(['one by ', 'FORBIDDEN'])
  readers.clear()
  await gateway.recheck({ user: 'ada' })
  await expect.poll(() => ada!.state.error?.code, SOON).toBe('FORBIDDEN')
})

test('the inputs of a live query, at any depth, make it rest for its user alone [costly-watch-rests]', async () => {
  const { mesh, gateway, readers, clientOf } = await start({ watchMsPerSecond: 10 })
  readers.add('bob')
  const modest = opened(clientOf('bob').actor('Views', 'all').watch.shelf('tales'))
  await expect.poll(() => modest.state.live, SOON).toBe(true)
  const args = JSON.stringify([['news', ...Array.from({ length: 20 }, (_, n) => `shelf ${n}`)]])
  const headers = { authorization: 'Bearer ada', accept: 'text/event-stream' }
  const url = `http://localhost/mesh/Views/all/shelves?args=${args}`
  const response = await gateway.fetch(new Request(url, { headers }))
  let events = ''
  const write = (text: string) => {
    events += text
  }
  void response.body!.pipeThrough(new TextDecoderStream()).pipeTo(new WritableStream({ write }))
  let renames = 0
  while (!events.includes('"live":false') && renames < 500) {
    await mesh.actor(Author, 'ada').rename(`Ada ${renames++}`)
    await mesh.settle()
  }
  expect(events).toMatch(/one by Ada 0.*"live":false/s)
  expect(modest.state).toMatchObject({ value: '', live: true })
  await mesh.actor(Author, 'ada').rename('Ada at last')
  await expect.poll(() => events, SOON).toMatch(/"live":true.*one by Ada at last/s)
  expect(events).not.toContain('event: problem')
})
