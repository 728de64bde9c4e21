// An actor's first start, its end and its move, while its code calls other actors.

import { expect, test } from 'vitest'
import type { ActorOptions } from '../node/api/actor-options.ts'
import { nameOf } from '../testnet/in-process/mesh.ts'
import { code, meshOf, watch } from './actor-stage.ts'
import { Ledger, WideLedger } from './ledger.ts'

/** All ledgers share a shard. `app` is the head, and hosts nothing. */
async function stage(options: ActorOptions = {}) {
  const app = nameOf(0)
  const pause = (ms: number) => new Promise<void>((resolve) => at.mesh.clock.set(ms, resolve))
  /** The epochs in which an onActivate has got an answer from another actor. */
  const asked: number[] = []
  class Account extends Ledger {
    static readonly actorName = 'Ledger'
    static override readonly options = { ...Ledger.options, ...options }
    constructor(...tokens: string[]) {
      super()
      this.state.tokens = tokens
    }
    protected override async onActivate(restored: boolean): Promise<void> {
      if (this.context.name === 'expired') this.context.deleteSelf()
      if (this.context.name === 'slow') await pause(3000)
      if (this.context.name !== 'asks' || restored) return
      await this.context.actor('WideLedger', 'wide').all!()
      asked.push(this.context.epoch)
      await pause(500)
      if (this.state.tokens.includes('bad')) throw new Error('no such plan')
      this.add('set up')
    }
    protected override async onDeactivate(): Promise<void> {
      if (this.context.name === 'polite') this.add(await code(this.context.actor('Ledger', 'b').all!()))
    }
    async work(ms: number): Promise<void> {
      await pause(ms)
      this.add('worked')
    }
    async delegate(to: string, ms: number): Promise<void> {
      for (let n = 0; n < 3; n++) await this.context.actor('Ledger', to).work!(ms + n)
    }
    async close(method = 'peek'): Promise<void> {
      await this.context.actor('Ledger', 'b').send[method]!(this.context.name)
      this.context.deleteSelf()
    }
    async peek(name: string): Promise<void> {
      this.add(await code(this.context.actor('Ledger', name).all!()))
    }
    async thank(name: string): Promise<void> {
      await this.context.actor('Ledger', name).add!('thanks')
    }
    async thankLater(name: string): Promise<void> {
      await pause(1000)
      await this.thank(name)
    }
    async assign(ms: number): Promise<void> {
      for (let n = 0; n < 2; n++) await this.context.actor('Ledger', 'b').send.work!(ms)
    }
    async poll(): Promise<void> {
      await pause(20_000)
    }
    async tick(): Promise<void> {
      for (let n = 0; n < 2; n++) await this.context.actor('Ledger', this.context.name).send.tick!()
      await this.work(50)
    }
  }
  const at = await meshOf(4, {
    types: [Account, WideLedger],
    settings: { shards: 1, rebalanceMoves: 0 },
    describe: (id) => ({ canHost: id !== app }),
  })
  const { mesh } = at
  await at.call(app, 'b', 'add', 'first')
  await at.call(app, 'wide', 'add', 'first')
  const beginMove = (): Promise<unknown> => {
    const { key: shard, epoch } = at.entry('b')!
    const to = at.others(app, at.owner('b'))[0]!
    return mesh.await(mesh.peers.get(app)!.driver.command({ kind: 'move', shard, epoch, to }))
  }
  return { at, app, asked, mesh, beginMove, runtime: at.runtimes.get(app)! }
}

test.each([
  ['crash', 200],
  ['move', 200],
  ['crash', 800],
])(
  '[new-until-activated] a %s after %i ms neither skips nor doubles what the first onActivate does',
  async (how, ms) => {
    const { at, app, mesh, beginMove } = await stage()
    const first = at.send(app, 'asks', 'work', [1000])
    await mesh.clock.run(ms)
    if (how === 'crash') mesh.kill(at.owner('asks'))
    else await beginMove()
    await mesh.await(first)
    expect(await at.tokens(app, 'asks')).toEqual(['set up', 'worked'])
  },
)

test('[start-is-a-change] a first state that onActivate may have shown to others survives the loss of its host', async () => {
  const { at, app, asked, mesh } = await stage()
  const { epoch } = at.entry('b')!
  const first = at.send(app, 'asks', 'add', ['x'])
  await mesh.clock.run(200)
  expect(asked).toEqual([epoch])
  mesh.kill(at.owner('asks'))
  expect(await mesh.await(first)).toMatchObject({ life: epoch })
})

test.each([0, -1])(
  'a first onActivate that calls others and throws leaves nothing, with maxRestarts %i',
  async (maxRestarts) => {
    const { at, app, mesh, runtime } = await stage({ maxRestarts })
    const refused = runtime.ref('Ledger', 'asks', 'bad').with({ timeoutMs: 2000 }).add!('never')
    await expect(mesh.await(refused)).rejects.toThrow('no such plan')
    await mesh.await(runtime.ref('Ledger', 'asks', 'good').add!('x'))
    expect(await at.tokens(app, 'asks')).toEqual(['good', 'set up', 'x'])
  },
)

test('a first onActivate that deletes its actor fails the call at once', async () => {
  const { at, app, mesh } = await stage()
  await expect(mesh.await(at.send(app, 'expired', 'add', ['x']), 500)).rejects.toThrow('deleteSelf')
  expect(await at.exists('expired')).toBe(false)
})

test('[tombstone-before-next-life] a copy of a tombstone is acknowledged after a roll has written it again', async () => {
  const { at, app, mesh, runtime } = await stage()
  const owner = at.owner('b')
  const roll = (): void =>
    mesh.peers
      .get(owner)!
      .driver.message(app, at.boot(app), { kind: 'roll', journal: at.journals('b').at(-1)!.key })
  await mesh.await(runtime.delete('Ledger', 'b'))
  await mesh.clock.run(500)
  const live = at.runtimes.get(owner)!.host.count
  mesh.network.fate = (_from, to, { kind }) => (kind === 'ack' && to === owner ? 200 : 0)
  roll()
  await mesh.until('it is being copied', () => at.runtimes.get(owner)!.host.count > live)
  const added = at.send(app, 'b', 'add', ['next'])
  await mesh.clock.run(100)
  roll()
  await mesh.await(added)
  expect(await at.tokens(app, 'b')).toEqual(['next'])
})

test('[needed-calls-pass] a neighbour serves the long call that needs it', async () => {
  const { at, app, mesh, beginMove } = await stage()
  const long = at.send(app, 'a', 'delegate', ['b', 500])
  await mesh.clock.run(100)
  await beginMove()
  await mesh.await(long, 2000)
  expect(await at.tokens(app, 'b')).toHaveLength(4)
})

test('[needed-calls-pass] a slow neighbour serves a call that needs it only later', {
  tags: 'night',
}, async () => {
  const { at, app, mesh, beginMove } = await stage()
  const calls = [at.send(app, 'a', 'thankLater', ['b']), at.send(app, 'b', 'work', [700])]
  await mesh.clock.run(300)
  await beginMove()
  await mesh.await(Promise.all(calls), 1000)
})

test.each([300, 1500, 3000])(
  '[hold-in-proportion] calls of %i ms go on beside one that hangs',
  async (ms) => {
    const { at, app, mesh, beginMove } = await stage({ maxRetries: 0 })
    const before = at.owner('b')
    watch(at.send(app, 'a', 'work', [50_000]))
    await mesh.clock.run(1000)
    await beginMove()
    for (let n = 0; n < 26_000 / ms; n++) await mesh.await(at.send(app, 'b', 'work', [ms]), 2 * ms + 500)
    expect(at.owner('b')).not.toBe(before)
  },
)

test('a send that has moved with its actor is not suspected of a crash', async () => {
  const { at, app, mesh, beginMove } = await stage()
  const suspects: unknown[] = []
  mesh.peers
    .get(app)!
    .driver.onRegistry(() => void suspects.push(...(at.entry('b', app)!.poisonChecks ?? [])))
  await at.call(app, 'a', 'assign', 1000)
  await beginMove()
  await mesh.clock.run(5000)
  expect([await at.tokens(app, 'b'), suspects]).toEqual([['first', 'worked', 'worked'], []])
})

test('a long read holds up neither the move nor a neighbour', async () => {
  const { at, app, mesh, beginMove } = await stage({ methods: { poll: { read: true } } })
  await at.call(app, 'a', 'add', 'x')
  const before = at.owner('b')
  watch(at.send(app, 'a', 'poll', []))
  await mesh.clock.run(1000)
  await beginMove()
  for (let n = 0; n < 20; n++) await mesh.await(at.send(app, 'b', 'work', [80]), 500)
  expect(at.owner('b')).not.toBe(before)
})

test.each([5, 50, 600])(
  '[needed-calls-pass] a deployment interrupts no actors that call each other after %i ms',
  { tags: 'night' },
  async (ms) => {
    const app = nameOf(0)
    let runs = 0
    class Relay extends Ledger {
      static readonly actorName = 'Ledger'
      async hop(takesMs: number, to?: string): Promise<void> {
        runs++
        await new Promise<void>((resolve) => at.mesh.clock.set(takesMs, resolve))
        if (to !== undefined) await this.context.actor('Ledger', to).hop!(takesMs)
        this.add('x')
      }
    }
    const at = await meshOf(4, {
      types: [Relay],
      settings: { shards: 6, rebalanceMoves: 0 },
      describe: (id) => ({ canHost: id !== app }),
    })
    const { mesh } = at
    const times: number[] = []
    for (const host of at.others(app)) {
      let hasLeft = false
      const users = Array.from({ length: 12 }, async (_, n) => {
        while (!hasLeft) {
          const since = mesh.clock.now
          await at.send(app, `front ${n}`, 'hop', [ms * (1 + n / 24), `back ${n}`])
          times.push(mesh.clock.now - since)
        }
      })
      await mesh.clock.run(200 + 4 * ms)
      expect(await mesh.await(mesh.peers.get(host)!.driver.leave())).toBe(true)
      hasLeft = true
      await mesh.await(Promise.all(users))
      mesh.kill(host)
      await mesh.start(host)
    }
    expect(Math.max(...times)).toBeLessThan(600 + 8 * ms)
    expect(runs).toBe(2 * times.length)
  },
)

test('an onDeactivate that calls into its own moving shard is refused at once, and holds up nobody', async () => {
  const { at, app, mesh, beginMove } = await stage()
  await at.call(app, 'polite', 'add', 'x')
  await beginMove()
  await mesh.clock.run(100)
  await mesh.await(at.send(app, 'b', 'add', ['x']), 1000)
  expect(await at.tokens(app, 'polite')).toEqual(['x', 'MESH_UNAVAILABLE'])
})

test.each([[[]], [['next']]])(
  '[own-sends-end-with-actor] an actor that keeps sending to itself is deleted for good, before the calls %j',
  async (tokens) => {
    const { at, app, mesh, runtime } = await stage()
    await at.call(app, 'a', 'tick')
    await mesh.clock.run(300)
    const deleted = runtime.delete('Ledger', 'a')
    await mesh.clock.run(10)
    for (const token of tokens) watch(at.send(app, 'a', 'add', [token]))
    await mesh.await(deleted, 1000)
    await mesh.clock.run(1000)
    expect([await at.tokens(app, 'a'), at.failed]).toEqual([tokens, []])
  },
)

test.each<[ActorOptions, string]>([
  [{}, '"tokens":[]'],
  [{ methods: { add: { creates: true } } }, 'NOT_FOUND'],
])('the target of a last send reads its deleted sender without delay, with %j', async (options, seen) => {
  const { at, app, mesh } = await stage(options)
  await at.call(app, 'a', 'add', 'x')
  await at.call(app, 'a', 'close')
  await mesh.clock.run(500)
  expect(await at.tokens(app, 'b')).toEqual(['first', expect.stringContaining(seen)])
  expect(await at.exists('a')).toBe(false)
})

test('[own-sends-end-with-actor] the target of a last send does not create its sender anew', async () => {
  const { at, app, mesh, runtime } = await stage()
  await at.call(app, 'a', 'add', 'x')
  await at.call(app, 'a', 'close', 'thank')
  await mesh.await(at.send(app, 'a', 'add', ['next']), 500)
  await mesh.clock.run(10_000)
  expect(await at.tokens(app, 'a')).toEqual(['next'])
  expect(await mesh.await(runtime.deadLetters.list())).toMatchObject([
    { method: 'thank', attempts: 1, cause: expect.stringContaining('does not create it anew') },
  ])
})

test('a deletion stays behind earlier calls while the actor starts slowly', async () => {
  const { at, app, mesh, runtime } = await stage()
  const added = at.send(app, 'slow', 'add', ['early'])
  await mesh.clock.run(200)
  await mesh.await(Promise.all([added, runtime.delete('Ledger', 'slow')]))
  expect(await at.tokens(app, 'slow')).toEqual([])
})
