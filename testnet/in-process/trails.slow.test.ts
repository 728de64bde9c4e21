// A method that runs again gets the answers that it got before, and has to make the calls that it made before.

import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { describe, expect, onTestFinished, test } from 'vitest'
import { Actor } from '../../node/api/actor.ts'
import type { ActorOptions } from '../../node/api/actor-options.ts'
import { index } from '../../node/api/indexes.ts'
import type { MeshNode } from '../../node/api/node.ts'
import type { Workflow } from '../../node/api/workflow-types.ts'
import { createTestMesh, type TestMesh } from './index.ts'
import { isOnDisks } from './mesh.ts'
import type { PeerNode } from './peer-node.ts'

/** What the methods see of the world outside the mesh. */
const world = { runs: 0, node: undefined as unknown as MeshNode, hold: async (): Promise<void> => {} }

class Stock extends Actor {
  static readonly options = { methods: { left: { read: true }, log: { read: true } } } as const
  static readonly indexes = { byLeft: index((state: { left: number }) => ({ key: state.left })) }
  override state = { left: 1, log: [] as unknown[] }
  left() {
    return this.state.left
  }
  log() {
    return this.state.log
  }
  take() {
    if (this.state.left === 0) throw new Error('sold out')
    this.state.left--
  }
  async stall() {
    const { signal } = this.context
    await once(signal, 'abort')
    signal.throwIfAborted()
  }
  refill() {
    this.state.left++
  }
  note(what: unknown) {
    this.state.log.push(what)
  }
  look() {
    return this.state.left
  }
  async slow(what: unknown, ms: number) {
    await this.context.actor(Stock, 'clock').left()
    await new Promise((resolve) => setTimeout(resolve, ms))
    this.state.log.push(what)
  }
}

class Desk extends Actor {
  static readonly options: ActorOptions = {
    retry: { attempts: 3, delayMs: 100 },
    methods: { results: { read: true }, writesInRead: { read: true } },
  }
  override state = { results: [] as unknown[] }

  get #stock() {
    return this.context.actor(Stock, 'a')
  }
  async #ends<Result>(result: Result): Promise<Result> {
    await world.hold()
    this.state.results.push(result)
    return result
  }

  results() {
    return this.state.results
  }
  open() {}
  async book() {
    if ((await this.#stock.left()) === 0) return 'sold out'
    await this.#stock.take()
    return this.#ends('booked')
  }
  async bookByKv() {
    if (await this.context.kv.get('seat')) return 'sold out'
    await this.context.kv.put('seat', 'taken')
    await this.#stock.take()
    return this.#ends('booked')
  }
  async bookByStates() {
    const [stock] = await this.context.states(Stock, ['a'])
    if (stock?.left === 0) return 'sold out'
    await this.#stock.take()
    return this.#ends('booked')
  }
  async bookByIndex() {
    if ((await this.context.index(Stock, 'byLeft').count({ prefix: [0] })) > 0) return 'sold out'
    await this.#stock.take()
    return this.#ends('booked')
  }
  async bookOrWait() {
    const other = this.context.actor(Stock, 'empty')
    const isRefused = await other.take().then(
      () => false,
      () => true,
    )
    if (!isRefused) return 'other'
    await this.#stock.take()
    return this.#ends('booked')
  }
  later(method: 'book' | 'failAfter') {
    this.schedule.after(0, this[method])
  }
  inStep(method: 'book' | 'failAfter' | 'differs') {
    this.workflows.start('one', this._inStep, method)
  }
  async _inStep(flow: Workflow, method: 'book' | 'failAfter' | 'differs') {
    const work = async (): Promise<string> => {
      if (method === 'differs') await this.#stock.note(world.runs++)
      else if ((await this.#stock.left()) === 0) return 'sold out'
      else await this.#stock.take()
      if (method === 'failAfter') throw new Error(`no paper in run ${++world.runs}`)
      await world.hold()
      return 'booked'
    }
    const result = await flow.step('book', work, { timeoutMs: 2000 }).catch((error: Error) => error.message)
    await flow.step('note', ({ update }) => update(() => void this.state.results.push(result)))
  }
  /** Two workers take their jobs from one list, so the order of the answers decides who gets which. */
  async pool() {
    const jobs = [30, 1, 1, 1]
    const work = async (name: string): Promise<void> => {
      for (let ms = jobs.shift(); ms !== undefined; ms = jobs.shift())
        await this.context.actor(Stock, name).slow(jobs.length, ms)
    }
    await Promise.all([work('x'), work('y')])
    await this.#stock.take()
    return this.#ends('booked')
  }
  async differs(how: 'arguments' | 'actor' | 'omits' | 'throws') {
    const run = world.runs++
    if (run > 0 && how === 'omits') return 'nothing to do'
    if (run > 0 && how === 'throws') throw new Error('sold out')
    const stock = this.context.actor(Stock, how === 'actor' && run > 0 ? 'b' : 'a')
    await stock.slow(how === 'arguments' ? run : 0, 0).catch(() => {})
    return this.#ends('done')
  }
  async keyed() {
    await this.#stock.with({ idempotencyKey: 'k' }).note(world.runs++)
    return this.#ends('done')
  }
  async unstorable(how: 'watch' | 'feed' | 'node' | 'node.kv' | 'node.send') {
    if (how === 'watch') for await (const _ of this.#stock.watch.left()) break
    if (how === 'feed') for await (const _ of this.context.changes(Stock)) break
    if (how === 'node') await world.node.actor(Stock, 'a').note('once')
    else if (how === 'node.send') await world.node.actor(Stock, 'a').send.note('once')
    else {
      if (how === 'node.kv') await world.node.kv.put('seat', 1)
      await this.#stock.note('once')
    }
    return this.#ends('done')
  }
  async failAfter(how: 'write' | 'keyed' | 'unchanged' = 'write') {
    world.runs++
    if (how === 'unchanged') await this.#stock.look()
    else await this.#stock.with(how === 'keyed' ? { idempotencyKey: 'k' } : {}).note('once')
    await world.hold()
    throw new Error('no paper')
  }
  async halfWay(job: number, hasBegun = false) {
    if (hasBegun) throw new Error('no paper')
    this.state.results.push(job)
    return this.checkpoint(job, true)
  }
  keep(bytes: Uint8Array) {
    this.state.results.push(bytes)
  }
  async quote(name: string, stalls: boolean) {
    const [secret] = await this.context.actor(Stock, name).log()
    await this.#stock.note(String(secret).length)
    if (stalls) await this.#stock.with({ timeoutMs: 5 }).stall()
  }
  async writesInRead() {
    await this.#stock.take()
  }
}

class Hooked extends Actor {
  static readonly options = { idleMs: 1000 }
  open() {}
  protected override async onActivate() {
    if (this.context.name === 'writes') await this.context.actor(Stock, 'a').take()
  }
  protected override async onDeactivate() {
    await this.context.actor(Stock, 'a').send.note('asleep')
  }
}

async function stage(peers = 3) {
  const lines: string[] = []
  const mesh = await createTestMesh({
    actors: { Desk, Stock, Hooked },
    peers,
    patienceMs: 300,
    log: (line) => lines.push(line),
  })
  onTestFinished(() => mesh.close())
  Object.assign(world, { runs: 0, node: mesh.node, hold: async () => {} })
  const desk = mesh.actor(Desk, 'one')
  const stock = mesh.actor(Stock, 'a')
  await stock.look()
  await desk.open()
  return { mesh, desk, stock, lines }
}

/** Crashes the host of the desk when its method has made all its calls. */
async function crashAtEnd(mesh: TestMesh, before = async (): Promise<void> => {}): Promise<void> {
  const reached = Promise.withResolvers<void>()
  world.hold = () => {
    world.hold = async () => {}
    reached.resolve()
    return new Promise(() => {})
  }
  await reached.promise
  await before()
  const host = mesh.hostOf(mesh.actor(Desk, 'one'))
  await mesh.crash(host)
  if (mesh.peers.length === 1) await mesh.restart(host)
}

async function interrupted<Result>(mesh: TestMesh, call: () => Promise<Result>): Promise<Result> {
  const [, result] = await Promise.all([crashAtEnd(mesh), call()])
  return result
}

const lettersOf = (mesh: TestMesh) => mesh.node.admin.deadLetters.list()

describe('[rerun-follows-trail]', () => {
  test.for(['book', 'bookByKv', 'bookByStates', 'bookByIndex', 'pool'] as const)(
    '%s does not see its own booking',
    async (method) => {
      const { mesh, desk, stock } = await stage()
      expect(await interrupted(mesh, () => desk[method]())).toBe('booked')
      expect(await stock.left()).toBe(0)
    },
  )

  test('a single peer finds the trail on its disk', async () => {
    const { mesh, desk } = await stage(1)
    expect(await interrupted(mesh, () => desk.book())).toBe('booked')
  })

  test('a call that has thrown throws again, although it would succeed by now', async () => {
    const { mesh, desk } = await stage()
    await mesh.actor(Stock, 'empty').take()
    const crashed = crashAtEnd(mesh, () => mesh.actor(Stock, 'empty').refill())
    expect(await Promise.all([desk.bookOrWait(), crashed])).toEqual(['booked', undefined])
  })

  test.for(['send', 'alarm', 'step'] as const)('the %s gets its answers again, too', async (how) => {
    const { mesh, desk } = await stage()
    const begin = {
      send: () => desk.send.book(),
      alarm: () => desk.later('book'),
      step: () => desk.inStep('book'),
    }
    await Promise.all([crashAtEnd(mesh), begin[how]().then(() => mesh.advance('1m'))])
    expect(await desk.results()).toEqual(['booked'])
  })

  test.for([
    ['arguments', 'calls Stock/a.slow(1, …) where its first run called Stock/a.slow(0, …)'],
    ['actor', 'calls Stock/b.slow(…) where its first run called Stock/a.slow(…)'],
    ['omits', 'ends where its first run called Stock/a.slow(…)'],
    ['throws', 'ends where its first run called Stock/a.slow(…)'],
  ] as const)('a rerun that differs in %s fails, even if it catches the error', async ([how, text]) => {
    const { mesh, desk, stock } = await stage()
    const failed = desk.differs(how).catch((thrown) => thrown)
    await crashAtEnd(mesh)
    await mesh.advance('20s')
    const error = await failed
    expect(error).toMatchObject({ code: 'AMBIGUOUS_RERUN', message: expect.stringContaining(text) })
    expect(await stock.log()).toEqual([0])
    expect(await mesh.actor(Stock, 'b').log()).toEqual([])
    expect(await desk.results()).toEqual([])
  })

  test('the short time limit of a step does not hide that it differs', async () => {
    const { mesh, desk, stock } = await stage()
    await Promise.all([crashAtEnd(mesh), desk.inStep('differs').then(() => mesh.advance('1m'))])
    expect(await desk.results()).toEqual([
      expect.stringContaining('where its first run called Stock/a.note(0)'),
    ])
    expect(await stock.log()).toEqual([0])
  })

  test('a rerun that gives a call with a key other arguments fails', async () => {
    const { mesh, desk, stock } = await stage()
    await expect(interrupted(mesh, () => desk.keyed())).rejects.toThrow('first run in its arguments')
    expect(await stock.log()).toEqual([0])
  })
})

test.for(['watch', 'feed', 'node', 'node.kv', 'node.send'] as const)(
  '[unstored-input-forbids-rerun]: %s',
  async (how) => {
    const { mesh, desk, stock } = await stage()
    await expect(interrupted(mesh, () => desk.unstorable(how))).rejects.toMatchObject({
      code: 'AMBIGUOUS_RERUN',
      message: expect.stringContaining('cannot run again'),
    })
    await mesh.settle()
    expect(await stock.log()).toEqual(['once'])
  },
)

describe('[enqueued-call-finishes]', () => {
  /** Calls from the desk's own host, so the caller dies with it. */
  async function withCaller(mesh: TestMesh, method: 'book' | 'failAfter'): Promise<void> {
    const desk = mesh.peer(mesh.hostOf(mesh.actor(Desk, 'one'))).actor(Desk, 'one')
    desk[method]().catch(() => {})
    await crashAtEnd(mesh)
    await mesh.advance('1m')
  }

  test('a plain call is finished although its caller has died', async () => {
    const { mesh, desk } = await stage()
    await withCaller(mesh, 'book')
    expect(await desk.results()).toEqual(['booked'])
  })

  test('if it throws then, a dead letter tells of it', async () => {
    const { mesh } = await stage()
    await withCaller(mesh, 'failAfter')
    expect(await lettersOf(mesh)).toMatchObject([{ method: 'failAfter' }])
  })

  test('a first call is finished before it has created its actor', async () => {
    const { mesh } = await stage(1)
    const first = mesh.peer(mesh.peers[0]!).actor(Desk, 'new')
    first.book().catch(() => {})
    await crashAtEnd(mesh)
    await mesh.advance('1m')
    expect(await mesh.actor(Desk, 'new').results()).toEqual(['booked'])
  })
})

describe('[throw-after-effect-is-final]', () => {
  test.for(['send', 'alarm'] as const)('the %s becomes a dead letter at once', async (how) => {
    const { mesh, desk, stock } = await stage()
    await (how === 'send' ? desk.send.failAfter() : desk.later('failAfter'))
    await mesh.advance('1m')
    expect(await stock.log()).toEqual(['once'])
    expect(await lettersOf(mesh)).toMatchObject([{ code: 'AMBIGUOUS_RERUN', attempts: 1 }])
  })

  test('a step gives its error to the workflow, and the log says why', async () => {
    const { mesh, desk, lines } = await stage()
    await desk.inStep('failAfter')
    await mesh.advance('1m')
    expect(await desk.results()).toEqual(['no paper in run 1'])
    expect(lines.join()).toContain('so it is not retried')
  })

  test.for(['keyed', 'unchanged'] as const)('a call does not count if it is %s', async (how) => {
    const { mesh, desk } = await stage()
    await desk.send.failAfter(how)
    await mesh.advance('1m')
    expect(world.runs).toBe(3)
  })
})

test('the retry of a dead letter whose checkpoint the actor has dropped fails, instead of beginning anew', {
  tags: 'night',
}, async () => {
  const { mesh, desk } = await stage(1)
  for (let job = 0; job < 102; job++) await desk.send.halfWay(job)
  await mesh.advance('2 days')
  await desk.keep(new Uint8Array()) // Any record makes the actor drop its oldest paused calls.
  await mesh.node.admin.deadLetters.retry((await lettersOf(mesh)).map(({ id }) => id))
  await mesh.advance('1m')
  const codes = (await lettersOf(mesh)).map(({ code }) => code)
  expect(codes.filter((code) => code === 'AMBIGUOUS_RERUN')).toHaveLength(2)
  expect(await desk.results()).toHaveLength(102 + 1)
})

describe('code without a trail', () => {
  test('a read and a hook cannot write to another actor', async () => {
    const { mesh, desk, stock } = await stage()
    await expect(desk.writesInRead()).rejects.toThrow("can't call Stock/a.take")
    await expect(mesh.actor(Hooked, 'writes').with({ timeoutMs: 500 }).open()).rejects.toThrow("can't call")
    expect(await stock.left()).toBe(1)
  })

  test('onDeactivate can send', async () => {
    const { mesh, stock } = await stage()
    await mesh.actor(Hooked, 'sends').open()
    await mesh.advance('1m')
    expect(await stock.log()).toEqual(['asleep'])
  })
})

describe('an erasure', () => {
  /** The desk reads a secret, which it never puts into its state. Then the secret's actor is deleted and erased. */
  async function erasedAfter(stalls: boolean) {
    const { mesh, desk, stock } = await stage()
    let name = 0
    // On another host, so that no journal of the desk has a record of a deleted actor.
    do await mesh.actor(Stock, `secret ${++name}`).look()
    while (mesh.hostOf(mesh.actor(Stock, `secret ${name}`)) === mesh.hostOf(desk))
    await mesh.actor(Stock, `secret ${name}`).note('12 Rue Morgue')
    await desk.keep(randomBytes(6 * 2 ** 20)) // A journal with little live data would be compacted anyway.
    await (stalls ? desk.send : desk).quote(`secret ${name}`, stalls)
    await mesh.advance('1m')
    await mesh.node.deleteActor(Stock, `secret ${name}`)
    expect(await mesh.node.admin.actors.erase()).toMatchObject({ done: true })
    const peers = mesh.peers.map((n) => (mesh.peer(n) as PeerNode).peer)
    const isFound = isOnDisks(peers, '12 Rue Morgue')
    await mesh.advance(500)
    expect(await isFound).toBe(false)
    return { mesh, stock }
  }

  test('reaches the trail of a call that has ended', () => erasedAfter(false).then(() => {}))

  test('reaches the trail of a paused call, whose retry then fails instead of running anew', async () => {
    const { mesh, stock } = await erasedAfter(true)
    await mesh.node.admin.deadLetters.retry((await lettersOf(mesh)).map(({ id }) => id))
    await mesh.advance('1m')
    expect(await lettersOf(mesh)).toMatchObject([{ code: 'AMBIGUOUS_RERUN' }])
    expect(await stock.log()).toEqual([13])
  })
})
