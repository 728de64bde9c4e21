import { EventEmitter, once } from 'node:events'
import { get } from 'node:http'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { createTestMesh } from '../../../testnet/in-process/index.ts'
import { Actor, type MeshNode, PublicError } from '../../index.ts'
import { type InternalOptions, SESSION } from '../../kernel/call/internal-options.ts'
import { report } from '../../ops/metrics/instruments.ts'
import type { MeasuredNode } from '../../ops/metrics/peer-state.ts'
import { PrometheusMeter } from '../../ops/metrics/prometheus.ts'
import { createGateway, type Expose, USER } from './index.ts'
import { Room, served } from './test-support/served.ts'

const user = () => ({ id: 'ada' })
const allow = () => true

test("a keyed call and its nested call take effect once, although the gateway's peer and the host die together", async () => {
  const paid = Promise.withResolvers<void>()
  let runs = 0
  class Bank extends Actor<{ payments: number }> {
    override state = { payments: 0 }
    pay() {
      return ++this.state.payments
    }
  }
  class Shop extends Actor<{ orders: number }> {
    override state = { orders: 0 }
    async order() {
      const payment = await this.context.actor(Bank, 'bank').pay()
      paid.resolve()
      if (++runs === 1) await once(this.context.signal, 'abort')
      return { payment, order: ++this.state.orders }
    }
  }
  const peers = [{}, {}, {}, { host: false, keep: false }]
  const mesh = await createTestMesh({ actors: { Bank, Shop }, peers, patienceMs: 1, log: () => {} })
  onTestFinished(() => mesh.close())
  const order = async (node: MeshNode, key: string) => {
    const gateway = createGateway(node, {
      user,
      actors: (expose) => ({ Shop: expose(Shop, { allow, methods: { order: [] } }) }),
    })
    const init = { method: 'POST', headers: { 'idempotency-key': key } }
    return (await gateway.fetch(new Request('http://shop/mesh/Shop/shop/order', init))).json()
  }

  const lost = order(mesh.peer(3), 'first')
  await paid.promise
  await mesh.crash(3, mesh.hostOf(mesh.peer(3).actor(Shop, 'shop')))
  expect(await lost).toMatchObject({ status: 503, executed: 'unknown' })
  expect(await order(mesh.node, 'first')).toEqual({ payment: 1, order: 1 })
  expect(runs).toBe(2)
  expect(await order(mesh.node, 'second')).toEqual({ payment: 2, order: 2 })
})

test("a PublicError keeps its class through another actor, and in a session's stored result", async () => {
  let runs = 0
  class Usher extends Actor {
    pass() {
      runs++
      return this.context.actor(Room, 'lobby').say(user(), 'rude')
    }
  }
  const mesh = await createTestMesh({ actors: { Room, Usher } })
  onTestFinished(() => mesh.close())
  const inSession: InternalOptions = { [SESSION]: { id: 's', n: 0, floor: 0 } }
  const usher = mesh.actor(Usher, 'a').with(inSession)
  await expect(usher.pass()).rejects.toBeInstanceOf(PublicError)
  await mesh.crash(mesh.hostOf(usher))
  await expect(usher.pass()).rejects.toMatchObject({
    code: 'RUDE',
    status: 409,
    data: { words: new Set(['rude']) },
  })
  expect(runs).toBe(1)
})

test('mistakes in its options are found at the start', async () => {
  const { mesh } = await served()
  const wrong = [
    // @ts-expect-error: private
    { actors: (expose: Expose) => ({ Room: expose(Room, { allow, methods: { _clear: [] } }) }) },
    // @ts-expect-error: no schema
    { actors: (expose: Expose) => ({ Room: expose(Room, { allow, methods: { say: [USER, String] } }) }) },
    // @ts-expect-error: `allow` is required
    { actors: (expose: Expose) => ({ Room: expose(Room, { methods: { say: [USER, z.string()] } }) }) },
    { actors: {} },
    { actors: () => {} },
    { lists: async () => ({}) },
    { path: 'mesh' },
    { origins: ['*'] },
    { limits: { maxConnections: 0 } },
    { budget: { calls: 1 } },
    { origin: [] },
  ]
  for (const options of wrong)
    expect(() => createGateway(mesh.node, { user, actors: () => ({}), ...(options as object) })).toThrow(
      expect.objectContaining({ code: 'BAD_INPUT' }),
    )
})

test('an offer of HTTP/2 stays an ordinary request', async () => {
  const { url } = await served()
  const headers = { authorization: 'Bearer ada', connection: 'upgrade', upgrade: 'h2c' }
  const [response] = await once(get(`${url}/Room/lobby/view`, { headers }), 'response')
  expect(response.resume().statusCode).toBe(200)
})

test('metrics name only what is exposed', async () => {
  const { mesh, gateway, request } = await served()
  const meter = new PrometheusMeter()
  const stop = report(meter, () => [{ peer: mesh.node.peerId } as MeasuredNode])
  for (const method of ['view', 'invented']) await gateway.fetch(request(`Room/lobby/${method}`))
  stop()
  expect((await meter.text()).match(/^actor_mesh_gateway_request_duration_seconds_count.*/gm)).toEqual([
    expect.stringMatching(/"Room\/view".*"200"/),
    expect.stringMatching(/"_OTHER".*"404"/),
  ])
})

test('an app of Express is not taken for a server', async () => {
  await using mesh = await createTestMesh({ actors: { Room } })
  const gateway = createGateway(mesh.node, { user, actors: () => ({}) })
  expect(() => gateway.attach(new EventEmitter() as never)).toThrow('give the result of app.listen()')
})
