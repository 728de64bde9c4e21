// Ranges of an index, from a test mesh through a gateway to its clients.

import { createServer } from 'node:http'
import { expect, expectTypeOf, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { createTestMesh } from '../../../testnet/in-process/index.ts'
import { Actor, index } from '../../index.ts'
import { type InternalOptions, ON_COST } from '../../kernel/call/internal-options.ts'
import { createGateway, type GatewayUser, USER, type UserBudget } from '../http/index.ts'
import { connect, SESSION } from '../http/test-support/served.ts'
import { type ClientOptions, createClient } from './index.ts'
import { listening } from './test-support/balancer.ts'

type State = { owner: string; n: number }
const SOON = { timeout: 30_000 }

class Plain extends Actor<State> {
  override state = { owner: '', n: 0 }
  open(owner: string, n: number) {
    this.state = { owner, n }
  }
}

class Ticket extends Plain {
  static readonly indexes = {
    mine: index(({ owner, n }: State) => owner && { key: [owner, n], value: { title: `ticket ${n}` } }),
  }
}

class Desk extends Actor {
  file({ id }: GatewayUser, n: number) {
    return this.context.actor(Ticket, `${id}-${n}`).open(id, n)
  }
}

const pair = (from: string, to: string): string => JSON.stringify([from, to])
const endsOf = (name: string): [string, string] => JSON.parse(name)

class Follow extends Actor {
  static readonly indexes = {
    byFrom: index((s: Follow['state'], name) => s.isAdded && { key: endsOf(name) }),
  }
  override state = { isAdded: false }
  add() {
    this.state.isAdded = true
  }
  remove() {
    this.context.deleteSelf()
  }
}

async function start({
  budget = {},
  first = Ticket,
}: {
  budget?: Partial<UserBudget>
  first?: typeof Plain
} = {}) {
  const mesh = await createTestMesh({ peers: [{ actors: { Ticket: first, Desk, Follow } }], log: () => {} })
  const deputies = new Map([['ada', ['bob'] as [string]]])
  const errors: unknown[] = []
  const gateway = createGateway(mesh.node, {
    user: ({ headers }) => ({ id: headers.get('authorization')!.slice('Bearer '.length) }),
    actors: (expose) => ({
      Desk: expose(Desk, { allow: () => true, methods: { file: [USER, z.number()] } }),
      Follow: expose(Follow, {
        allow: ({ id }, { name }) => endsOf(name)[0] === id,
        methods: { add: [], remove: [] },
      }),
    }),
    lists: (exposeIndex) => ({
      mine: exposeIndex(Ticket, 'mine', {
        args: [z.number().default(0)],
        range: ({ id }, gte) => ({ prefix: [id], gte, reverse: true }),
        maxLimit: 5,
      }),
      covered: exposeIndex(Ticket, 'mine', {
        range: async ({ id }) => deputies.has(id) && { prefix: deputies.get(id)! },
      }),
      feed: exposeIndex(Ticket, 'mine', {
        range: async ({ id }) => {
          const { rows } = await mesh.node.index(Follow, 'byFrom').page({ prefix: [id] })
          return { prefixes: rows.map(({ key: [, followed] }) => [followed] as const), reverse: true }
        },
      }),
      careless: exposeIndex(Ticket, 'mine', { range: ({ id }) => ({ prefix: deputies.get(id)! }) }),
    }),
    budget,
    onError: (error) => errors.push(error),
  })
  const server = createServer()
  gateway.attach(server)
  onTestFinished(() => mesh.close())
  const { url } = await listening(server)
  const clientOf = (options?: Partial<ClientOptions>) => {
    const client = createClient<typeof gateway>({ url, token: 'ada', ...options })
    onTestFinished(client.close)
    return client
  }
  const get = (path: string, args: unknown[] = [], headers = {}) =>
    gateway.fetch(
      new Request(`${url}/lists/${path}?args=${JSON.stringify(args)}`, {
        headers: { authorization: 'Bearer ada', ...headers },
      }),
    )
  for (const id of ['ada', 'bob']) for (const n of [1, 2, 3]) await mesh.actor(Desk, 'main').file({ id }, n)
  return { mesh, gateway, url, deputies, errors, clientOf, get }
}

const namesIn = (page: { readonly rows: readonly { name: string }[] } | undefined) =>
  page?.rows.map(({ name }) => name).join(' ')

test.for(['websocket', 'http'] as const)(
  'over %s, a page finds its own call in its list',
  async (transport) => {
    const client = (await start()).clientOf({ transport })
    const mine = client.list('mine')
    const first = await mine.page({ limit: 2 })
    expectTypeOf(first.rows[0]!.value).toEqualTypeOf<{ title: string }>()
    expectTypeOf(first.rows[0]!.key).toEqualTypeOf<readonly [string, number]>()
    expect([first, await mine.page({ after: first.next })].map(namesIn)).toEqual(['ada-3 ada-2', 'ada-1'])
    expect(await client.list('mine', 2).count()).toBe(2)
    // @ts-expect-error: it takes a number
    await expect(client.list('mine', 'bob').count()).rejects.toMatchObject({ code: 'INVALID_ARGUMENTS' })
    // @ts-expect-error: no such list
    await expect(client.list('constructor').count()).rejects.toMatchObject({ code: 'NOT_FOUND' })

    const [page, count] = [mine.watch({ limit: 2 }), mine.watchCount()]
    for (const watch of [page, count]) watch.subscribe(() => {})
    await expect.poll(() => page.state.live && count.state.live, SOON).toBe(true)
    for (const n of [4, 5, 6]) {
      await client.actor('Desk', 'main').file(n)
      expect([namesIn(page.state.value), count.state.value]).toEqual([`ada-${n} ada-${n - 1}`, n])
    }
    expect((await mine.watchCount()[Symbol.asyncIterator]().next()).value).toBe(6)
  },
)

test('a new row travels as a patch, or in an event with the whole page', async () => {
  const { mesh, url, get } = await start()
  const events = (await get('mine/page', [], { accept: 'text/event-stream' })).body!.pipeThrough(
    new TextDecoderStream(),
  )
  const { send, next } = await connect(url)
  send({ kind: 'hello', session: SESSION, token: 'ada' })
  send({ kind: 'watch', id: 0, type: 'lists', name: 'mine', method: 'page' }, [{ limit: 3 }])
  expect([await next(), await next()]).toMatchObject([{ kind: 'welcome' }, { kind: 'value' }])
  await mesh.actor(Desk, 'main').file({ id: 'ada' }, 4)
  await mesh.settle()
  expect(JSON.stringify(await next()).match(/ticket \d/g)).toEqual(['ticket 4'])
  for await (const event of events) if (/ada-4.*ada-1/.test(event)) return
  expect.unreachable()
})

test('[app-chooses-range]: nothing that a client sends leads out of its range', async () => {
  const { gateway, clientOf, get, errors } = await start()
  const bob = clientOf({ token: 'bob' })
  const { next: after } = await bob.list('mine').page({ limit: 1 })
  expect(namesIn(await clientOf().list('mine').page({ after }))).toBe('ada-3 ada-2 ada-1')
  for (const paging of [{ prefix: [] }, { limit: 6 }, { limit: 0 }, { after: 'x' }, { after: 1 }, null, []])
    expect((await get('mine/page', [paging])).status).toBe(400)
  expect((await get('mine/status')).status).toBe(404)
  await expect(bob.list('covered').page()).rejects.toMatchObject({ status: 403 })
  expect(
    await bob
      .list('careless')
      .count()
      .catch(({ status }) => status),
  ).toBe(500)
  expect(errors.map(String)).toEqual([expect.stringContaining('has no prefix')])
  expect(await gateway.openapi()).toMatchObject({
    paths: { '/lists/mine/page': { get: {} }, '/lists/mine/count': { get: {} } },
    components: { schemas: { 'lists.mine.page.0': { properties: { limit: { maximum: 5 } } } } },
  })
})

test('a feed has the rows of those whom the user follows, and of nobody else', async () => {
  const { mesh, gateway, clientOf } = await start()
  const client = clientOf({ token: 'eve/x:%41' })
  const [feed, follow] = [
    client.list('feed'),
    (whom: string) => client.actor('Follow', pair('eve/x:%41', whom)),
  ]
  expect([await feed.count(), namesIn(await feed.page())]).toEqual([0, ''])
  await expect(client.actor('Follow', pair('eve/x', 'ada')).add()).rejects.toMatchObject({ status: 403 })
  for (const whom of ['ada', 'bob']) await follow(whom).add()
  const first = await feed.page({ limit: 3 })
  expect([first, await feed.page({ after: first.next })].map(namesIn)).toEqual([
    'bob-3 ada-3 bob-2',
    'ada-2 bob-1 ada-1',
  ])

  const watch = feed.watch({ limit: 2 })
  watch.subscribe(() => {})
  await mesh.actor(Desk, 'main').file({ id: 'bob' }, 4)
  await expect.poll(() => namesIn(watch.state.value), SOON).toBe('bob-4 bob-3')
  await follow('bob').remove()
  await gateway.recheck({ type: 'Desk', name: 'bob' })
  await expect.poll(() => namesIn(watch.state.value), SOON).toBe('ada-3 ada-2')
  expect(namesIn(await feed.page({ after: first.next }))).toBe('ada-2 ada-1')
})

test('each kind of recheck ends a list, or gives it its new range', async () => {
  const { gateway, deputies, clientOf } = await start()
  const watching = async () => {
    deputies.set('ada', ['bob'])
    const watch = clientOf().list('covered').watch({ limit: 1 })
    watch.subscribe(() => {})
    await expect.poll(() => namesIn(watch.state.value), SOON).toBe('bob-1')
    return watch
  }
  for (const what of [{ list: 'covered' }, { type: 'Desk', name: 'bob' }] as const) {
    const watch = await watching()
    deputies.clear()
    await gateway.recheck(what)
    await expect.poll(() => watch.state, SOON).toMatchObject({ hasValue: false, error: { status: 403 } })
  }
  const watch = await watching()
  deputies.set('ada', ['ada'])
  await gateway.recheck({ user: 'ada' })
  await expect.poll(() => namesIn(watch.state.value), SOON).toBe('ada-1')
})

test('an index that is not ready gives 503, and clients heal', async () => {
  const { mesh, clientOf, get } = await start({ first: Plain })
  // With that many, the index lacks most of its rows.
  const odd = Array.from({ length: 12 }, (_, n) => `odd ${n}`)
  for (const name of odd) await mesh.actor(Ticket, name).open('ada', Number.NaN)
  await mesh.deploy({ actors: { Ticket, Desk, Follow } })
  const mine = clientOf().list('mine')
  const [count, watch] = [mine.count(), mine.watchCount()]
  watch.subscribe(() => {})
  for (const accept of ['*/*', 'text/event-stream'])
    expect(await (await get('mine/count', [], { accept })).json()).toMatchObject({
      status: 503,
      code: 'INDEX_NOT_READY',
      detail: expect.not.stringContaining('odd'),
    })
  await expect.poll(() => watch.state.error?.code, SOON).toBe('INDEX_NOT_READY')
  for (const name of odd) await mesh.node.deleteActor(Ticket, name)
  expect(await count).toBe(3)
  await expect.poll(() => watch.state, SOON).toMatchObject({ value: 3, live: true, error: undefined })
})

test("a user pays for the replica's work", async () => {
  const { mesh, get } = await start({ budget: { requestsPerSecond: 1000, callMsPerSecond: 1 } })
  let costMs = 0
  const options: InternalOptions = {
    [ON_COST]: (ms) => {
      costMs += ms
    },
  }
  await mesh.node.index(Ticket, 'mine').with(options).page()
  expect(costMs).toBeGreaterThan(0)
  // The budget has 20 ms, and refills meanwhile.
  for (let paidMs = 0; (await get('mine/page')).status !== 429; paidMs += costMs)
    expect(paidMs).toBeLessThan(60)
})
