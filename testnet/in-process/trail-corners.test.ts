// Where a trail meets alarms, parallel calls, and actors that do not exist yet.

import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { Actor } from '../../node/api/actor.ts'
import type { ActorOptions } from '../../node/api/actor-options.ts'
import { createTestMesh, type TestMesh } from './index.ts'

/** What the methods see of the world outside the mesh. */
const world = { isBroken: true, hold: async (): Promise<void> => {} }

class Ledger extends Actor {
  static readonly options = { methods: { lines: { read: true }, check: { read: true } } } as const
  override state = { lines: [] as unknown[] }
  lines() {
    return this.state.lines
  }
  add(line: unknown) {
    this.state.lines.push(line)
  }
  async check() {
    const { signal } = this.context
    if (world.isBroken) await once(signal, 'abort')
    signal.throwIfAborted()
  }
}

class Desk extends Actor {
  static readonly options: ActorOptions = {
    retry: { attempts: 3, delayMs: 5000 },
    methods: { done: { read: true } },
  }
  override state = { done: 0 }

  get #ledger() {
    return this.context.actor(Ledger, 'a')
  }
  #check() {
    return this.context.actor(Ledger, 'b').with({ timeoutMs: 50 }).check()
  }

  done() {
    return this.state.done
  }
  open() {}
  async order(failsIn: 'order' | 'pay') {
    await this.context.actor(Desk, 'cashier').pay(failsIn)
    throw new Error('no paper')
  }
  async pay(failsIn: 'order' | 'pay') {
    await this.#ledger.with({ idempotencyKey: this.context.idempotencyKey }).add('paid')
    if (failsIn === 'pay') throw new Error('no ink')
  }
  async failAfterWrite() {
    await this.#ledger.add('once')
    await world.hold()
    if (world.isBroken) throw new Error('no paper')
    this.state.done++
  }
  flushSoon() {
    this.schedule.with({ id: 'flush' }).after(100, this.flush)
  }
  cancelFlush() {
    this.schedule.cancel('flush')
  }
  async flush() {
    await this.#ledger.add('flushed')
    await this.#check()
    this.state.done++
  }
  async addBesideCheck() {
    await Promise.all([this.#check(), this.#ledger.add('once')])
    this.state.done++
  }
  async remind() {
    const ids = [this.schedule.after(3_600_000, this.open), this.schedule.after(3_600_000, this.open)]
    await this.#ledger.add(ids)
    await world.hold()
    return this.schedule.list().map(({ id }) => id)
  }
}

async function stage() {
  const mesh = await createTestMesh({ actors: { Desk, Ledger }, peers: 1, log: () => {} })
  onTestFinished(() => mesh.close())
  Object.assign(world, { isBroken: true, hold: async () => {} })
  return { mesh, desk: mesh.actor(Desk, 'one'), ledger: mesh.actor(Ledger, 'a') }
}

/** Crashes and restarts the only peer when a method calls `world.hold`. */
async function crashAtHold(mesh: TestMesh): Promise<void> {
  const reached = Promise.withResolvers<void>()
  world.hold = () => {
    world.hold = async () => {}
    reached.resolve()
    return new Promise(() => {})
  }
  await reached.promise
  const peer = mesh.peers[0]!
  await mesh.crash(peer)
  await mesh.restart(peer)
}

test('a rerun gives its alarms the same IDs, so a method may pass them on', async () => {
  const { mesh, desk, ledger } = await stage()
  const [ids] = await Promise.all([desk.remind(), crashAtHold(mesh)])
  expect(new Set(ids).size).toBe(2)
  expect(await ledger.lines()).toEqual([ids])
})

test('a read that times out beside a write does not stay in the trail, so the retry asks again', async () => {
  const { mesh, desk, ledger } = await stage()
  await desk.send.addBesideCheck()
  await mesh.advance('2s')
  world.isBroken = false
  await mesh.advance('20s')
  expect([await desk.done(), await ledger.lines()]).toEqual([1, ['once']])
})

test.for(['cancelFlush', 'flushSoon'] as const)(
  'a half-done alarm leaves a dead letter after %s, whose retry finishes it',
  async (method) => {
    const { mesh, desk, ledger } = await stage()
    const { deadLetters } = mesh.node.admin
    await desk.flushSoon()
    await mesh.advance('1s')
    world.isBroken = false
    await desk[method]()
    await mesh.advance('20s')
    const letters = await deadLetters.list()
    expect(letters).toMatchObject([{ method: 'flush', code: 'AMBIGUOUS_RERUN' }])
    await deadLetters.retry(letters.map(({ id }) => id))
    await mesh.advance('1s')
    const runs = method === 'flushSoon' ? 2 : 1
    expect([await desk.done(), (await ledger.lines()).length]).toEqual([runs, runs])
  },
)

test.for([
  ['without a key', {}, ['once', 'once']],
  ['with a key', { idempotencyKey: 'k' }, ['once']],
] as const)(
  'a first call %s that throws unheard leaves a dead letter, whose retry creates the actor',
  async ([, options, lines]) => {
    const { mesh, desk, ledger } = await stage()
    const { deadLetters } = mesh.node.admin
    const doomed = mesh.peer(mesh.peers[0]!).actor(Desk, 'one').with(options)
    doomed.failAfterWrite().catch(() => {})
    await crashAtHold(mesh)
    await mesh.advance('1m')
    const letters = await deadLetters.list()
    expect(letters).toMatchObject([{ method: 'failAfterWrite' }])
    world.isBroken = false
    await deadLetters.retry(
      letters.map(({ id }) => id),
      { force: lines.length > 1 },
    )
    await mesh.advance('1s')
    expect([await desk.done(), await ledger.lines(), await deadLetters.list()]).toEqual([1, lines, []])
  },
)

test.for(['order', 'pay'] as const)(
  '[throw-after-effect-is-final]: a keyed call below a call without a key counts, if %s throws',
  async (failsIn) => {
    const { mesh, desk, ledger } = await stage()
    await mesh.actor(Desk, 'cashier').open()
    await desk.send.order(failsIn)
    await mesh.advance('1m')
    expect(await ledger.lines()).toEqual(['paid'])
    expect(await mesh.node.admin.deadLetters.list()).toMatchObject([{ code: 'AMBIGUOUS_RERUN' }])
  },
)

test.for([
  ['without a key', {}],
  ['with a key', { idempotencyKey: 'k' }],
] as const)(
  '[deletion-fails-entered-calls]: a call %s does not begin anew after a deletion has overtaken its retry',
  async ([, options]) => {
    const { mesh, desk, ledger } = await stage()
    await desk.open()
    world.isBroken = false
    const reached = Promise.withResolvers<void>()
    world.hold = () => {
      reached.resolve()
      return new Promise(() => {})
    }
    const call = () => desk.with(options).failAfterWrite()
    const failure = call().catch((error: unknown) => error)
    await reached.promise
    await mesh.crash(mesh.peers[0]!)
    const deletion = mesh.node.deleteActor(Desk, 'one', { force: true })
    await mesh.restart(mesh.peers[0]!)
    await deletion
    world.hold = async () => {}
    await mesh.advance('10s')
    expect(await ledger.lines()).toEqual(['once'])
    expect(await failure).toMatchObject({ code: 'AMBIGUOUS_RERUN', executed: 'unknown' })
    if ('idempotencyKey' in options) await expect(call()).rejects.toThrow('when its actor was deleted')
  },
)

test('[deletion-fails-entered-calls]: a half-done send whose actor is deleted before its retry becomes a dead letter', async () => {
  const { mesh, desk, ledger } = await stage()
  await desk.open()
  await desk.send.flush()
  await mesh.advance('1s')
  await mesh.node.deleteActor(Desk, 'one')
  world.isBroken = false
  await mesh.advance('30s')
  expect(await ledger.lines()).toEqual(['flushed'])
  expect(await mesh.node.admin.deadLetters.list()).toMatchObject([{ code: 'AMBIGUOUS_RERUN' }])
})
