// One actor as people see it from another peer, with real peers in this process.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { Actor, createNode, type MeshNode, type NodeOptions } from '../index.ts'

const YEAR = new Date().getUTCFullYear() + 2

class Cart extends Actor<{ lines: string[] }> {
  override state = { lines: [] as string[] }
  add(line: string): number {
    return this.state.lines.push(line)
  }
  fail(): void {
    throw new RangeError('too many')
  }
  async ship(line: string): Promise<void> {
    this.state.lines.push(line)
    await shipped
  }
  async plan(): Promise<void> {
    for (let day = 22; day > 0; day--)
      this.schedule.with({ id: `${day}` }).at(Date.UTC(YEAR, 0, day), this.fail)
    for (const line of ['tea', 'cups']) await this.context.actor(Cart, 'ada').send.ship(line)
  }
  async ask(other: string): Promise<void> {
    await this.context.actor(Cart, other).add('asked')
  }
}

/** Changes stay in memory for as long as possible. */
class Lazy extends Actor<{ count: number }> {
  static readonly options = { checkpoint: { everyMs: 600_000 } }
  override state = { count: 0 }
  increment(): number {
    return ++this.state.count
  }
}

class Broken extends Actor<object> {
  override state = {}
  constructor() {
    super()
    throw new Error('no database')
  }
  ping(): void {}
}

class Picky extends Actor<object> {
  static readonly options = { labels: { gpu: 'yes' } }
  override state = {}
  ping(): void {}
}

class Curious extends Actor<object> {
  override state = {}
  override async onActivate(): Promise<void> {
    await this.context.actor(Cart, 'ada').add('asked')
  }
  ping(): void {}
}

let shipped: Promise<void>
let ship: () => void
const open: MeshNode[] = []
const dirs: string[] = []
afterEach(async () => {
  ship?.()
  await Promise.all(open.splice(0).map((node) => node.close()))
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true, force: true })
})

async function start(options: Partial<NodeOptions> = {}): Promise<MeshNode> {
  const dataDir = mkdtempSync(join(tmpdir(), 'actor-view-'))
  dirs.push(dataDir)
  const node = await createNode({ dataDir, actors: { Cart, Lazy, Broken, Picky, Curious }, ...options })
  open.push(node)
  return node
}
/** A peer with the classes, and one without any. */
async function two(): Promise<{ host: MeshNode; other: MeshNode }> {
  ;({ promise: shipped, resolve: ship } = Promise.withResolvers<void>())
  const host = await start({ name: 'host' })
  return { host, other: await start({ name: 'other', actors: {}, invite: await host.invite() }) }
}

test('a peer without the class reads states: of a busy actor, as of a record, and of a stopped one', async () => {
  const { host, other } = await two()
  const cart = host.actor(Cart, 'ada')
  await cart.add('tea')
  const { record } = await other.actorState('Cart', 'ada')
  const late = cart.ship('cups')
  await vi.waitFor(async () => {
    const { state, notes } = await other.actorState('Cart', 'ada')
    expect(state).toEqual({ lines: ['tea'] })
    expect(notes.join()).toContain('ship has been running')
  })
  ship()
  await late
  expect((await other.actorState('Cart', 'ada')).state).toEqual({ lines: ['tea', 'cups'] })
  expect((await other.actorState('Cart', 'ada', { record })).state).toEqual({ lines: ['tea'] })
  await expect(other.actorState('Cart', 'nobody')).rejects.toMatchObject({ code: 'BAD_INPUT' })
  await host.stopActor('Cart', 'ada')
  expect((await other.actorState('Cart', 'ada')).state).toEqual({ lines: ['tea', 'cups'] })
})

test('changes that a relaxed policy has put off are in the state', async () => {
  const { host, other } = await two()
  for (const count of [1, 2, 3]) expect(await host.actor(Lazy, 'x').increment()).toBe(count)
  expect(await other.actorState('Lazy', 'x')).toMatchObject({ state: { count: 3 }, notes: [] })
})

test('a state comes with the next alarms, and the sends that are not delivered yet', async () => {
  const { host, other } = await two()
  await host.actor(Cart, 'bob').plan()
  const { agenda } = await other.actorState('Cart', 'bob')
  expect(agenda[0]).toBe(`The alarm "1" runs fail at ${YEAR}-01-01T00:00:00.000Z.`)
  expect(agenda.slice(20)).toEqual([
    'It has 2 later alarms.',
    'It still has to deliver 2 sends of ship to Cart/ada.',
  ])
})

test('the state of an encrypted actor needs the key', async () => {
  const key = '5e'.repeat(32)
  const host = await start({ encryption: { key } })
  const keyless = await start({ actors: {}, invite: await host.invite() })
  await host.actor(Cart, 'ada').add('tea')
  expect((await host.actorState('Cart', 'ada')).state).toEqual({ lines: ['tea'] })
  await expect(keyless.actorState('Cart', 'ada')).rejects.toThrow('has not the key')
  await keyless.figures()
  await expect(host.actor(Cart, 'ada').fail()).rejects.toThrow('too many')
  const figures = JSON.stringify(await keyless.figures())
  expect(figures).toContain('"text":"RangeError"')
  expect(figures).not.toContain('too many')
})

test('explains what a busy actor waits for, and names the call to end', async () => {
  const { host, other } = await two()
  const late = host.actor(Cart, 'ada').ship('cups')
  const asked = host.actor(Cart, 'bob').ask('ada')
  await vi.waitFor(
    async () => {
      const { answers, sentences, advice, calls } = await other.explainActor('Cart', 'bob')
      expect(answers).toBe(false)
      expect(calls?.running[0]).toMatchObject({ method: 'ask', by: 'host', waitsFor: ['Cart/ada'] })
      expect(sentences[0]).toMatch(
        /^Cart\/bob is busy: ask has been running for \d s, called by host\. It waits for an answer from Cart\/ada\.$/,
      )
      expect(sentences[1]).toMatch(/^Cart\/ada is busy: ship has been running for \d s/)
      expect(advice[0]).toContain('mesh kill Cart/ada')
    },
    { timeout: 10_000, interval: 200 },
  )
  ship()
  await Promise.all([late, asked])
  const { answers, sentences } = await other.explainActor('Cart', 'bob')
  expect({ answers, first: sentences[0] }).toEqual({ answers: true, first: 'Cart/bob answers calls.' })
})

test('explains actors that cannot start, have no home, or have ended', async () => {
  const { host, other } = await two()
  await expect(host.actor(Broken, 'x').ping()).rejects.toThrow('no database')
  const picky = host.actor(Picky, 'x').with({ timeoutMs: 500 }).ping()
  await expect(picky).rejects.toThrow()
  await host.actor(Cart, 'ada').add('tea')
  await other.explainActor('Cart', 'ada') // the first question begins the counting
  await expect(host.call('Cart', 'ada', 'fail', [])).rejects.toThrow()
  expect((await other.explainActor('Cart', 'ada')).sentences.slice(1, 3)).toEqual([
    'Methods of Cart that failed on host: fail 1 time (mostly RangeError).',
    expect.stringMatching(/^The last error of fail was on this actor, \d+ s ago: too many\.$/),
  ])
  await host.stopActor('Cart', 'ada')
  await vi.waitFor(async () => {
    const first = async (type: string, name: string) => (await other.explainActor(type, name)).sentences[0]
    expect(await first('Broken', 'x')).toContain(
      'Broken/x has ended for good: its constructor failed: Error: no database',
    )
    expect(await first('Picky', 'x')).toContain('because it has no home: needs a peer with gpu=yes')
    expect(await first('Cart', 'ada')).toBe('Cart/ada was stopped, and answers no calls.')
  })
  await expect(other.explainActor('Cart', 'nobody')).rejects.toMatchObject({ code: 'BAD_INPUT' })
})

test('an actor that waits for another one in onActivate names it', async () => {
  const { host, other } = await two()
  const late = host.actor(Cart, 'ada').ship('cups')
  const asked = host.actor(Curious, 'x').ping()
  await vi.waitFor(
    async () => {
      const { sentences } = await other.explainActor('Curious', 'x')
      expect(sentences[0]).toContain('onActivate has been running')
      expect(sentences[1]).toContain('Cart/ada is busy: ship')
    },
    { timeout: 10_000, interval: 200 },
  )
  ship()
  await Promise.all([late, asked])
})
