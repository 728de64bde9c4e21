import { describe, expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { createTestMesh } from '../../../testnet/in-process/index.ts'
import { Actor, index, type Workflow } from '../../index.ts'
import { createGateway, type GatewayOptions } from '../../web/http/index.ts'
import { PRICE_MS } from './charges.ts'

const HOUR = 3600_000
const ROWS = 1000
const range = (length: number) => Array.from({ length }, (_, n) => n)

/** Each of its ways ends in `fill`, whose rows cost far more than the way. */
class Shelf extends Actor {
  static readonly options = { readOnly: ['size', 'sizes', 'browse'], transactions: ['together'] } as const
  static readonly indexes = { all: index(({ rows }: Shelf['state']) => range(rows).map((key) => ({ key }))) }
  override state = { rows: 0, fills: 0 }
  fill(): void {
    this.state = { rows: ROWS, fills: this.state.fills + 1 }
  }
  size(): number {
    return this.state.rows
  }
  async sizes(count: number): Promise<number> {
    return (await Promise.all(range(count).map((n) => this.context.actor(Shelf, `${n}`).size()))).length
  }
  async browse(): Promise<void> {
    for (const _ of range(50)) await this.context.index(Shelf, 'all').count()
    for (const _ of range(50)) await this.context.states(Shelf, ['other'])
  }
  async nested(): Promise<void> {
    await this.context.actor(Shelf, 'other').fill()
  }
  async together(): Promise<void> {
    await this.nested()
  }
  async sent(): Promise<void> {
    await this.context.actor(Shelf, 'between').send.nested()
  }
  alarm(): void {
    this.schedule.after(HOUR, this.sent)
  }
  hourly(): void {
    this.schedule.every(HOUR, this.fill)
  }
  start(how: string): void {
    this.workflows.start(how, this._work, how)
  }
  async _work(flow: Workflow, how: string): Promise<void> {
    await flow.sleep('first', HOUR)
    if (how === 'step') await flow.step(how, () => this.nested())
    if (how === 'turn') await flow.turn(how, () => this.fill())
    if (how === 'update') await flow.step(how, ({ update }) => update(() => this.fill()))
    if (how === 'successor') await flow.turn(how, () => this.start('step'))
    if (how === 'sleeps') for (const n of range(50)) await flow.sleep(`${n}`, 1)
  }
}

async function start(peers: number) {
  const mesh = await createTestMesh({ actors: { Shelf }, peers })
  onTestFinished(() => mesh.close())
  const costs = new Map<string, number>()
  mesh.node.on('charged', (event) => {
    for (const [payer, ms] of event.costs) costs.set(payer, (costs.get(payer) ?? 0) + ms)
  })
  const call = (method: string, ...args: unknown[]) =>
    mesh.node.call('Shelf', 'first', method, args, { payer: 'eve' })
  /** Lets the charges arrive. */
  const pass = async (ms: number) => {
    await mesh.advance(ms)
    await mesh.advance(1000)
    await mesh.settle()
    return costs.get('eve') ?? 0
  }
  return { mesh, costs, call, pass }
}

describe.each([1, 3])('[payer-follows-work], on %i peers', (peers) => {
  it.each([
    ...['fill', 'nested', 'together', 'sent', 'alarm', 'browse'].map((method) => [method, '']),
    ...['step', 'turn', 'update', 'successor', 'sleeps'].map((how) => ['start', how]),
  ])('%s %s', async (method, how) => {
    const { call, pass, costs } = await start(peers)
    await call(method!, how)
    expect(await pass(3 * HOUR)).toBeGreaterThan(ROWS * PRICE_MS.row)
    expect([...costs.keys()]).toEqual(['eve'])
  })

  it('each run of an interval, also after a restart', async () => {
    const { mesh, call, pass } = await start(peers)
    await call('hourly')
    const first = await pass(HOUR)
    await mesh.node.restartActor(Shelf, 'first')
    expect((await pass(HOUR)) - first).toBeGreaterThan(ROWS * PRICE_MS.row)
  })
})

it('[queued-work-is-prepaid], but neither a plain call nor the work of others is charged', async () => {
  const { mesh, call, pass } = await start(1)
  await call('size')
  await mesh.actor(Shelf, 'first').sent()
  expect(await pass(0)).toBe(0)
  await call('start', 'x'.repeat(100))
  expect(await pass(0)).toBeGreaterThan(PRICE_MS.workflow)
})

describe('a gateway', () => {
  async function serve(budget: NonNullable<GatewayOptions['budget']>) {
    const all = await start(3)
    const gateway = createGateway(all.mesh.node, {
      budget,
      user: ({ headers }) => ({ id: headers.get('authorization')! }),
      actors: (expose) => ({
        Shelf: expose(Shelf, { allow: () => true, methods: { hourly: [], size: [], sizes: [z.int()] } }),
      }),
    })
    const status = async (authorization: string, path: string, method = 'POST') => {
      const headers = { authorization, accept: 'text/event-stream' }
      return (await gateway.fetch(new Request(`http://localhost/mesh/Shelf/${path}`, { method, headers })))
        .status
    }
    return { ...all, status }
  }

  it('refuses a user the method whose work is not paid off, and nothing else', async () => {
    const { status, pass } = await serve({ callMsPerSecond: 10 })
    expect(await status('eve', 'a/hourly')).toBe(200)
    await pass(50 * HOUR)
    expect(await status('eve', 'b/hourly')).toBe(429)
    expect([await status('eve', 'a/size'), await status('ada', 'b/hourly')]).toEqual([200, 200])
  })

  it('counts the inputs of a live query as memory of its watcher', async () => {
    const { status } = await serve({ heldBytes: 2 ** 20 })
    expect(await status('eve', 'a/sizes?args=[10]', 'GET')).toBe(200)
    expect(await status('eve', 'a/sizes?args=[200]', 'GET')).toBe(429)
  })
})
