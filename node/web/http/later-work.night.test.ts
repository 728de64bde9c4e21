// A budget counts a user's own calls, with their index rows. The work that they leave behind has limits for each change and each actor.

import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { createTestMesh } from '../../../testnet/in-process/index.ts'
import { Actor, index, type Workflow } from '../../index.ts'
import { createGateway, type GatewayOptions } from './index.ts'

const HOUR = 3600_000
const range = (length: number) => Array.from({ length }, (_, n) => n)

class Shelf extends Actor {
  static readonly options = {
    methods: { size: { read: true }, sizes: { read: true }, floodAtOnce: { transaction: true } },
  }
  static readonly indexes = {
    all: index(({ rows, text }: Shelf['state']) => range(rows).map((key) => ({ key, value: text }))),
  }
  override state = { rows: 0, text: '', changes: 0, notified: 0 }
  size(): number {
    return this.state.rows
  }
  async sizes(count: number): Promise<number> {
    return (await Promise.all(range(count).map((n) => this.context.actor(Shelf, `${n}`).size()))).length
  }
  change(): void {
    this.workflows.start(`${this.state.changes++}`, this._notify)
  }
  async flood(kind: string, count: number): Promise<void> {
    this.state.changes++
    if (kind === 'rows' || kind === 'large rows') this.state.rows += count
    if (kind === 'large rows') this.state.text = 'x'.repeat(16_000)
    for (const _ of range(count)) {
      if (kind === 'workflows') this.change()
      if (kind === 'alarms') this.schedule.after(HOUR, this.change)
      if (kind === 'sends') await this.context.actor(Shelf, 'other').send.change()
    }
  }
  floodAtOnce(kind: string, count: number): Promise<void> {
    return this.flood(kind, count)
  }
  async _notify(flow: Workflow): Promise<void> {
    await flow.step('ask', () => this.context.actor(Shelf, 'other').size())
    await flow.turn('note', () => void this.state.notified++)
  }
}

async function serve(budget: GatewayOptions['budget'] = {}) {
  const mesh = await createTestMesh({ actors: { Shelf }, peers: 3 })
  const gateway = createGateway(mesh.node, {
    budget,
    user: () => ({ id: 'ada' }),
    actors: (expose) => ({
      Shelf: expose(Shelf, {
        allow: () => true,
        methods: {
          change: [],
          flood: [z.string(), z.int()],
          floodAtOnce: [z.string(), z.int()],
          sizes: [z.int()],
        },
      }),
    }),
    onError: () => {},
  })
  onTestFinished(() => gateway.close().then(() => mesh.close()))
  const status = async (path: string, init: RequestInit) =>
    (await gateway.fetch(new Request(`http://localhost/mesh/Shelf/${path}`, init))).status
  const call = (path: string, ...args: unknown[]) =>
    status(path, {
      method: 'POST',
      body: JSON.stringify(args),
      headers: { 'content-type': 'application/json' },
    })
  /** Resolves with whether the watch rests before its first heartbeat. */
  const rests = async (path: string) => {
    const headers = { accept: 'text/event-stream' }
    const { body } = await gateway.fetch(new Request(`http://localhost/mesh/Shelf/${path}`, { headers }))
    for await (const events of body!.pipeThrough(new TextDecoderStream()))
      if (events.includes('"live":false')) return true
      else if (events === ':\n\n') break
    return false
  }
  return { mesh, call, rests }
}

test('with the default budget, a user makes hundreds of changes in a row that each start a workflow', async () => {
  const { mesh, call } = await serve()
  const names = range(20).map(String)
  for (const _ of range(15)) {
    expect(await Promise.all(names.map((name) => call(`${name}/change`)))).toEqual(names.map(() => 200))
    await mesh.advance('1s')
  }
  await mesh.settle()
  expect(await mesh.node.states(Shelf, names)).toMatchObject(names.map(() => ({ notified: 15 })))
})

test.each([
  ['rows', 10_001, 413, '10000 entries'],
  ['large rows', 400, 413, '6291456 bytes'],
  ['sends', 10_001, 507, '10000 undelivered sends'],
  ['alarms', 1001, 507, '1000 alarms'],
  ['workflows', 101, 507, '100 open or failed workflows'],
])('a change with too many %s is refused, and leaves nothing behind', async (kind, count, status, limit) => {
  const { mesh, call } = await serve()
  expect(await call('a/change')).toBe(200)
  expect(await call('a/flood', kind, count)).toBe(status)
  await expect(mesh.node.actor(Shelf, 'a').flood(kind, count)).rejects.toThrow(limit)
  await mesh.advance(2 * HOUR)
  await mesh.settle()
  const [flooded, other] = await mesh.node.states(Shelf, ['a', 'other'])
  expect(flooded).toEqual({ rows: 0, text: '', changes: 1, notified: 1 })
  expect(other?.changes ?? 0).toBe(0)
})

test.each(['flood', 'floodAtOnce'])('large index rows count as time of the call %s', async (method) => {
  const { call } = await serve({ callMsPerSecond: 15 })
  for (const name of ['a', 'b']) expect(await call(`${name}/${method}`, 'large rows', 390)).toBe(200)
  expect(await call('c/change')).toBe(429)
})

test('the inputs of a live query count as memory of its watcher', async () => {
  const { rests } = await serve({ heldBytes: 2 ** 20, watchMsPerSecond: 1e6 })
  expect([await rests('a/sizes?args=[10]'), await rests('a/sizes?args=[200]')]).toEqual([false, true])
})
