// Gateways on the peers of a test mesh, one of which loses its majority. All times are those of the mesh.

import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'
import { createTestMesh, type TestMesh } from '../../../testnet/in-process/index.ts'
import { Actor, type ActorOptions } from '../../index.ts'
import { createGateway } from './index.ts'
import type { Problem } from './protocol.ts'

/** A peer knows within about three seconds. */
const NOTICE_MS = 3500

/** What a write waits for when it has begun. */
const begun = vi.fn((): void | Promise<void> => {})

class Counter extends Actor {
  static readonly options: ActorOptions = {
    methods: { get: { read: true }, addToBoth: { transaction: true } },
  }
  override state = { count: 0 }
  async add() {
    await begun()
    return ++this.state.count
  }
  async addToBoth(other: string): Promise<number> {
    await begun()
    await this.context.actor(Counter, other).add()
    return ++this.state.count
  }
  get() {
    return this.state.count
  }
}

async function meshWithGateways(peers: Parameters<typeof createTestMesh>[0] = {}) {
  const mesh = await createTestMesh({ actors: { Counter }, log: () => {}, ...peers })
  onTestFinished(() => mesh.close())
  const allow = vi.fn((): boolean | Promise<boolean> => true)
  const gatewayAt = (peer: number) => {
    const gateway = createGateway(mesh.peer(peer), {
      user: () => ({ id: 'ada' }),
      actors: (expose) => ({
        Counter: expose(Counter, { allow, methods: { add: [], addToBoth: [z.string()], get: [] } }),
      }),
    })
    const fetch = (path: string, init: RequestInit) =>
      gateway.fetch(new Request(`http://localhost/mesh/Counter/${path}`, init))
    const post = async (path: string, headers = {}, ...args: unknown[]) => {
      const start = mesh.now
      const response = await fetch(path, { method: 'POST', headers, body: JSON.stringify(args) })
      const tookMs = mesh.now - start
      return {
        status: response.status,
        headers: response.headers,
        body: (await response.json()) as Problem,
        tookMs,
      }
    }
    return { fetch, post }
  }
  return { mesh, allow, gatewayAt }
}

/** The name of a counter that lives on `peer`, and has counted to 1. */
async function counterOn(mesh: TestMesh, peer: number): Promise<string> {
  for (let n = 0; ; n++) {
    const counter = mesh.actor(Counter, `${peer}-${n}`)
    await counter.add()
    if (mesh.hostOf(counter) === peer) return `${peer}-${n}`
  }
}

const refused = (executed: Problem['executed']) => ({
  status: 503,
  body: { code: 'UNAVAILABLE', executed, data: { isCutOff: true } },
})

describe.each([0, 1, 2])('[cut-off-peer-lets-go] at peer %i', (peer) => {
  const other = (peer + 1) % 3

  test('[refused-call-never-runs]: new requests are refused at once, until the peer is back', async () => {
    const { mesh, gatewayAt } = await meshWithGateways()
    const own = await counterOn(mesh, peer)
    const remote = await counterOn(mesh, other)
    const { post } = gatewayAt(peer)
    await mesh.partition(peer)
    await mesh.advance(NOTICE_MS)
    for (const path of [`${own}/add`, `${remote}/add`, `${remote}/get`, 'new/add']) {
      const answer = await post(path)
      expect(answer).toMatchObject({ ...refused('no'), tookMs: 0 })
      expect(answer.headers.get('mesh-executed')).toBe('no')
    }
    await mesh.heal()
    await mesh.advance('1 minute')
    for (const name of [own, remote]) expect((await post(`${name}/add`)).body).toBe(2)
    expect((await post('new/add')).body).toBe(1)
  })

  test.each([
    { method: 'add', counts: [2, 1] },
    { method: 'addToBoth', counts: [2, 2] },
  ])('$method at its host is in doubt, and its repeat takes effect once', async ({ method, counts }) => {
    const { mesh, gatewayAt } = await meshWithGateways()
    const own = await counterOn(mesh, peer)
    const remote = await counterOn(mesh, other)
    const args = method === 'add' ? [] : [remote]
    const call = (at: number) => gatewayAt(at).post(`${own}/${method}`, { 'idempotency-key': 'a' }, ...args)
    // A gateway paces its requests in real time, so only the method can tell that the call has arrived.
    const arrived = Promise.withResolvers<void>()
    const cut = Promise.withResolvers<void>()
    begun.mockImplementationOnce(() => {
      arrived.resolve()
      return cut.promise
    })
    const answering = call(peer)
    await arrived.promise
    const parted = mesh.partition(peer)
    cut.resolve()
    const answer = await answering
    expect(answer).toMatchObject(refused('unknown'))
    expect(answer.headers.get('mesh-executed')).toBeNull()
    expect(answer.tookMs).toBeLessThan(NOTICE_MS)
    await parted
    expect(await call(other)).toMatchObject({ status: 200 })
    await mesh.heal()
    await mesh.advance('1 minute')
    expect([await mesh.actor(Counter, own).get(), await mesh.actor(Counter, remote).get()]).toEqual(counts)
  })

  test('[refused-call-never-runs]: a call that waits for its first host is refused', async () => {
    const { mesh, gatewayAt } = await meshWithGateways()
    const parted = mesh.partition(peer)
    const answer = await gatewayAt(peer).post('new/add')
    expect(answer).toMatchObject(refused('no'))
    expect(answer.tookMs).toBeLessThan(NOTICE_MS)
    await parted
    await mesh.heal()
    await mesh.advance('1 minute')
    expect(await mesh.node.hasActor(Counter, 'new')).toBe(false)
  })
})

test('[refused-call-never-runs]: a request whose `allow` waits for an actor does not go on later', async () => {
  const { mesh, allow, gatewayAt } = await meshWithGateways()
  const name = await counterOn(mesh, 1)
  const lookUp = () => mesh.peer(0).actor(Counter, name).get()
  allow.mockImplementationOnce(async () => (await lookUp()) > 0)
  const parted = mesh.partition(0)
  expect(await gatewayAt(0).post(`${name}/add`)).toMatchObject(refused('no'))
  await parted
  await mesh.heal()
  expect(await allow.mock.results[0]!.value).toBe(true)
  await mesh.advance('1 minute')
  expect(await lookUp()).toBe(1)
})

test('a watch ends, so that its client asks another gateway', async () => {
  const { mesh, gatewayAt } = await meshWithGateways()
  const name = await counterOn(mesh, 1)
  const watch = () => gatewayAt(0).fetch(`${name}/get`, { headers: { accept: 'text/event-stream' } })
  const events = (await watch()).text()
  await mesh.partition(0)
  await mesh.advance(NOTICE_MS)
  expect(await events).toMatch(/^data: 1\n.*event: problem\ndata: [^\n]*"isCutOff":true/s)
  expect((await watch()).status).toBe(503)
})

test('the stream of our client ends, because other gateways could not pass its POSTs on', async () => {
  const { mesh, gatewayAt } = await meshWithGateways()
  const hello = JSON.stringify({ kind: 'hello', session: 'a-session-of-a-test' })
  const open = async () => (await gatewayAt(0).fetch('../stream', { method: 'POST', body: hello })).text()
  const before = open()
  await mesh.settle()
  await mesh.partition(0)
  await mesh.advance(NOTICE_MS)
  expect(await before).toMatch(/"welcome".*"closing".*isCutOff/s)
  expect(await open()).toMatch(/^(?!.*"welcome").*"closing".*isCutOff/s)
})

test('code in the app waits for the majority, or for its timeout', async () => {
  const { mesh } = await meshWithGateways()
  const counter = mesh.peer(0).actor(Counter, await counterOn(mesh, 1))
  await mesh.partition(0)
  await mesh.advance(NOTICE_MS)
  const start = mesh.now
  await expect(counter.add()).rejects.toMatchObject({ code: 'ACTOR_UNAVAILABLE' })
  expect(mesh.now - start).toBeGreaterThanOrEqual(30_000)
  const [count] = await Promise.all([counter.add(), mesh.heal()])
  expect(count).toBe(2)
})

test('[read-survives-fencing]: a read of the app is answered when its peer is back', async () => {
  const { mesh } = await meshWithGateways()
  const names = [await counterOn(mesh, 0), await counterOn(mesh, 1)]
  const parted = mesh.partition(0)
  const reads = Promise.all(names.map((name) => mesh.peer(0).actor(Counter, name).get()))
  await parted
  await mesh.heal()
  expect(await reads).toEqual([1, 1])
})

describe('no request is refused', () => {
  /** Calls through the gateways of `peers` while `action` runs. */
  async function expectAllServed(
    { mesh, gatewayAt }: Awaited<ReturnType<typeof meshWithGateways>>,
    peers: readonly number[],
    action: () => Promise<unknown>,
  ): Promise<void> {
    const gateways = peers.map(gatewayAt)
    let isOver = false
    const acting = action().then(() => (isOver = true))
    for (let n = 0; !isOver || n < 10; n++) {
      const answers = await Promise.all(gateways.map(({ post }) => post(`${n % 8}/add`)))
      expect(answers).toMatchObject(peers.map(() => ({ status: 200 })))
      await mesh.advance(200)
    }
    await acting
  }

  test.each(['crash', 'partition', 'restart'] as const)(
    '[election-is-no-cut]: at the %s of any one peer',
    async (fault) => {
      for (const peer of [0, 1, 2]) {
        const world = await meshWithGateways()
        const others = world.mesh.peers.filter((each) => each !== peer)
        await expectAllServed(world, others, () => world.mesh[fault](peer))
        await world.mesh.close()
      }
    },
  )

  test.each([1, 2, 3])('[restart-is-no-cut]: in a rolling restart of %i server(s)', async (servers) => {
    const peers = [...Array.from({ length: servers }, () => ({})), { host: false, keep: false }]
    const world = await meshWithGateways({ peers })
    for (let peer = 0; peer < servers; peer++) {
      const others = world.mesh.peers.filter((each) => each !== peer)
      await expectAllServed(world, others, () => world.mesh.restart(peer))
    }
  })
})
