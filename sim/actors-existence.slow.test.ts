// Directed scenarios of a name's life (ADR 0042): creation, deletion, the tombstone, and the next actor.

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import type { ActorOptions } from '../node/api/actor-options.ts'
import { MEMBER } from '../node/kernel/messages/member-requests.ts'
import { RESTORE } from '../node/kernel/type/reserved.ts'
import { restoreOne } from '../node/modules/past/backup/test-support/restore-one.ts'
import { leave } from '../node/peer/leave.ts'
import { nameOf } from '../testnet/in-process/mesh.ts'
import type { ActorMeshOptions } from './actor-mesh.ts'
import { code, expireTombstones, meshOf, watch } from './actor-stage.ts'
import { Ledger, WideLedger } from './ledger.ts'

/** `app` is the head, and hosts nothing. A peer reads `options` at each start. */
async function stage(options: ActorOptions, more: ActorMeshOptions = {}) {
  const app = nameOf(0)
  const types = () => [
    class Account extends Ledger {
      static readonly actorName = 'Ledger'
      static override readonly options = { ...Ledger.options, ...options }
      constructor(...tokens: string[]) {
        super()
        this.state.tokens = tokens
      }
      protected override async onActivate(restored: boolean): Promise<void> {
        if (this.context.name === 'greeted' && !restored)
          await this.context.actor('Ledger', 'inbox').send.add!('welcome')
      }
      open(token: string): void {
        this.add(token)
      }
      close(): number {
        this.context.deleteSelf()
        return this.state.tokens.length
      }
      async work(token: string, ms: number): Promise<void> {
        await new Promise<void>((resolve) => at.mesh.clock.set(ms, resolve))
        this.add(token)
      }
    },
    WideLedger,
  ]
  const at = await meshOf(4, {
    ...more,
    types,
    settings: { shards: 1, rebalanceMoves: 0, ...more.settings },
    describe: (id) => ({ canHost: id !== app, ...more.describe?.(id) }),
  })
  const { mesh } = at
  const runtime = at.runtimes.get(app)!
  const startAgain = async (id: PeerId): Promise<void> => {
    mesh.kill(id)
    const { driver } = await mesh.start(id)
    await mesh.until('it is admitted', () => driver.admitted)
    await mesh.clock.run(2000)
  }
  return {
    at,
    app,
    mesh,
    runtime,
    /** Resolves with the result as JSON, or the code of the error. */
    call: (name: string, method: string, ...args: unknown[]) => code(at.call(app, name, method, ...args)),
    tokens: (name: string) => at.tokens(app, name),
    remove: (name: string, keepName = false) => mesh.await(runtime.delete('Ledger', name, { keepName })),
    crash: (name: string) => startAgain(at.owner(name)),
    moveOn: (name: string) => at.move(name, at.others(app, at.owner(name))[0]!),
    roll(name: string): void {
      const journal = at.journals(name).at(-1)!.key
      mesh.peers.get(at.owner(name))!.driver.message(app, at.boot(app), { kind: 'roll', journal })
    },
    /** Restarts the hosts in turn. */
    async deploy(beforeEach: (id: PeerId) => Promise<unknown>): Promise<void> {
      for (const id of at.others(app)) {
        await beforeEach(id)
        await mesh.await(leave(mesh.peers.get(id)!.driver, at.runtimes.get(id)!))
        await startAgain(id)
      }
    },
    /** For work that needs real time, too. */
    async withFiles<Result>(work: Promise<Result>): Promise<Result> {
      for (const seen = watch(work); !seen.settled; await setTimeout(1)) await mesh.clock.run(2)
      return work
    },
  }
}

describe.each<[string, ActorOptions]>([
  ['in a hashed shard', {}],
  ['in a dedicated shard', { resources: {} }],
])('%s', (_, layout) => {
  test.each(['close', 'delete'])(
    '[repeat-outlives-actor] a %s whose answer is lost ends none of the next actors',
    async (how) => {
      const { at, mesh, runtime, app, call, tokens, crash, moveOn } = await stage(layout)
      await call('a', 'add', 'old')
      at.onFrame = ({ to }) => to !== app
      const ending = how === 'close' ? at.send(app, 'a', 'close') : runtime.delete('Ledger', 'a')
      await mesh.clock.run(500)
      await crash('a')
      const other = at.ids[1]!
      await at.call(other, 'a', 'add', 'second')
      await moveOn('a')
      expect(await at.call(other, 'a', 'close')).toBe(1)
      await at.call(other, 'a', 'add', 'third')
      await crash('a')
      at.onFrame = () => true
      expect(await mesh.await(ending)).toBe(how === 'close' ? 1 : undefined)
      expect(await tokens('a')).toEqual(['third'])
    },
  )

  test('[repeat-outlives-actor] an idempotency key lasts as long as the tombstone', async () => {
    const { at, mesh, runtime, remove, crash } = await stage(layout)
    const add = () => mesh.await(runtime.ref('Ledger', 'a').with({ idempotencyKey: 'k' }).add!('x'))
    const first = await add()
    await remove('a')
    await crash('a')
    expect([await add(), await at.exists('a')]).toEqual([first, false])
    await expireTombstones(at)
    await add()
    expect(await at.exists('a')).toBe(true)
  })

  test('[first-success-creates] the mail of onActivate stays unsent if the first call throws, whenever the host crashes', {
    tags: 'night',
  }, async () => {
    const { at, mesh, app, call, tokens, crash } = await stage(layout)
    await call('inbox', 'size')
    for (const ms of [0, 2, 4, 6, 9, 13, 20, 100]) {
      expect(await call('greeted', 'addThenThrow', 'never')).toBe('ACTOR_ERROR')
      await mesh.clock.run(100)
      const failing = code(at.send(app, 'greeted', 'addThenThrow', [`never ${ms}`]))
      await mesh.clock.run(ms)
      await crash('greeted')
      expect(await mesh.await(failing)).toBe('ACTOR_ERROR')
      expect([await at.exists('greeted'), await tokens('inbox')]).toEqual([false, []])
    }
    await call('greeted', 'add', 'x')
    await crash('greeted')
    expect([await tokens('greeted'), await tokens('inbox')]).toEqual([['x'], ['welcome']])
  })

  test('[first-success-creates] a first call that is lost with its host leaves nothing to the next caller', async () => {
    const { at, mesh, runtime, call, tokens, crash } = await stage(layout)
    await call('inbox', 'size')
    watch(runtime.call('Ledger', 'greeted', 'work', ['never', 5000], { maxRetries: 0 }))
    await mesh.clock.run(500)
    await crash('greeted')
    await mesh.clock.run(65_000)
    expect([await at.exists('greeted'), await tokens('inbox')]).toEqual([false, []])
    if (layout.resources) expect(at.entry('greeted')!.vacancy).toBe('vacant')
    await call('greeted', 'add', 'x')
    await mesh.clock.run(500)
    expect([await tokens('greeted'), await tokens('inbox')]).toEqual([['x'], ['welcome']])
  })

  test('[first-success-creates] an actor has the arguments of its creator, and not those of a lost call', async () => {
    const { mesh, runtime, tokens, crash } = await stage(layout)
    watch(runtime.ref('Ledger', 'a', 'lost').with({ maxRetries: 0 }).work!('never', 5000))
    await mesh.clock.run(500)
    await crash('a')
    await mesh.await(runtime.create('Ledger', 'a', { init: ['mine'] }))
    expect(await tokens('a')).toEqual(['mine'])
  })

  test('[tombstone-before-next-life] a name is called while its tombstone is copied, and the journal rolls', async () => {
    const { at, mesh, app, call, tokens, remove, crash, roll } = await stage(layout)
    await call('a', 'add', 'first')
    for (const ms of [0, 3, 100]) {
      await remove('a')
      const owner = at.runtimes.get(at.owner('a'))!
      await mesh.until('it has left memory', () => owner.host.count === 0)
      const { ordinal } = at.journals('a').at(-1)!
      mesh.network.fate = (_from, _to, message) =>
        message.kind === 'ack' && at.registry().journals.get(message.log)?.ordinal === ordinal + 1
          ? 'lost'
          : 0
      roll('a')
      await mesh.until('it is being copied', () => owner.host.count > 0)
      const added = at.send(app, 'a', 'add', [`after ${ms}`])
      await mesh.clock.run(ms)
      roll('a')
      await mesh.await(added)
      mesh.network.fate = undefined
      await crash('a')
      expect(await tokens('a')).toEqual([`after ${ms}`])
    }
  })

  test('an expired tombstone is dropped, and the next actor of the name is a new sender; a kept name stays', async () => {
    const { at, mesh, runtime, call, tokens, remove, crash, roll } = await stage(layout)
    await call('a', 'post', 'old', 'Ledger', 'inbox')
    await call('kept', 'add', 'old')
    await remove('a')
    await remove('kept', true)
    await expireTombstones(at)
    roll('a')
    await mesh.clock.run(layout.resources ? 70_000 : 5000)
    if (layout.resources) expect(at.entry('a')).toBeUndefined()
    else {
      const { driver } = mesh.peers.get(at.head)!
      const name = { actor: at.key('a'), epoch: at.entry('a')!.epoch }
      expect(await mesh.await(driver.ask(at.owner('a'), MEMBER, name, 1000))).toBeNull()
    }
    const { actors } = await mesh.await(runtime.directory.list({ prefix: 'Ledger/a', after: '', limit: 9 }))
    expect([actors, await at.exists('a')]).toEqual([[], false])
    await call('a', 'post', 'new', 'Ledger', 'inbox')
    await crash('a')
    expect([await tokens('a'), await tokens('inbox')]).toEqual([['new'], ['old.sent', 'new.sent']])
    expect(await call('kept', 'add', 'new')).toBe('ACTOR_DIED')
  })

  test('[options-follow-class] an actor that is in a call at each restart of a deployment gets the new options', async () => {
    const options = { ...layout }
    const { at, mesh, app, call, tokens, deploy } = await stage(options)
    await call('a', 'size')
    options.replicas = 5
    const calls: Promise<unknown>[] = []
    await deploy(async (id) => {
      expect(at.entry('a')!.options.class.replicas).toBe(3)
      calls.push(at.send(app, 'a', 'work', [id, 6000]))
      await mesh.clock.run(500)
    })
    await mesh.await(Promise.all(calls))
    await mesh.until('it has them', () => at.entry('a')!.options.class.replicas === 5, 5000)
    expect((await tokens('a')).toSorted()).toEqual(at.others(app))
  })

  test('[only-creators-create] other calls, sends and watches find no actor, through crashes and a deployment', {
    tags: 'night',
  }, async () => {
    const { at, mesh, runtime, call, tokens, remove, crash, deploy } = await stage({
      ...layout,
      methods: { open: { creates: true } },
    })
    const ref = runtime.ref('Ledger', 'a')
    const expectAbsent = async (): Promise<void> => {
      await call('sender', 'post', 'x', 'Ledger', 'a')
      await mesh.await(ref.send.add!('sent'))
      const asked = [ref.add!('x'), ref.all!(), ref.watch.all!().fresh()].map(code)
      expect(await mesh.await(Promise.all(asked))).toEqual(Array(3).fill('NOT_FOUND'))
      await mesh.clock.run(2000)
      expect(at.failed.splice(0)).toMatchObject(Array(2).fill({ error: { code: 'NOT_FOUND' } }))
      expect(await at.exists('a')).toBe(false)
    }
    await call('sender', 'open', 's')
    await expectAbsent()
    await mesh.await(ref.send.open!('opened'))
    await mesh.await(ref.send.add!('behind'))
    await mesh.until('it has an owner', () => at.entry('a')?.owner != null)
    await crash('a')
    const watched = ref.watch.all!()
    await deploy(() => mesh.await(watched.fresh()))
    expect(await tokens('a')).toEqual(['opened', 'behind'])
    await remove('a')
    expect(await mesh.await(code(watched.fresh()))).toBe('NOT_FOUND')
    await crash('a')
    await deploy(expectAbsent)
  })

  test('[only-creators-create] nobody sees an actor before its creator has returned', async () => {
    const { mesh, runtime, call, tokens } = await stage({ ...layout, methods: { work: { creates: true } } })
    const ref = runtime.ref('Ledger', 'a')
    const calls = Promise.all([ref.work!('first', 2000), ref.add!('behind')])
    await mesh.clock.run(500)
    expect(await call('a', 'all')).toBe('NOT_FOUND')
    await mesh.await(calls)
    expect(await tokens('a')).toEqual(['first', 'behind'])
  })

  test('a backup brings a deleted actor back with its alarm, whenever the host crashes, and nobody sees another state', {
    tags: 'night',
  }, async () => {
    const { at, mesh, runtime, app, call, tokens, remove, crash, withFiles } = await stage({
      ...layout,
      methods: { arm: { creates: true } },
    })
    const folder = await mkdtemp(join(tmpdir(), 'actor-mesh-'))
    onTestFinished(() => rm(folder, { recursive: true }))
    const file = join(folder, 'backup')
    for (const name of ['a', 'gone']) await call(name, 'arm', 'x', 3600_000)
    await remove('gone')
    await withFiles(runtime.past.backups.write(file))
    const restore = (name: string) => restoreOne(runtime.past.backups, 'Ledger', name, { source: file })
    expect(await code(withFiles(restore('gone')))).toBe('BAD_INPUT')
    for (const ms of [0, 3, 6, 10, 15, 100]) {
      await call('a', 'add', 'later')
      await remove('a')
      const sent = Promise.withResolvers<void>()
      at.onFrame = ({ frame }) => {
        if (frame.kind === 'call' && frame.method === RESTORE) sent.resolve()
        return true
      }
      const restoring = restore('a')
      await withFiles(Promise.race([sent.promise, restoring]))
      const read = code(at.send(app, 'a', 'all'))
      await mesh.clock.run(ms)
      await crash('a')
      await withFiles(restoring)
      expect(await mesh.await(read)).toMatch(/NOT_FOUND|\["x"\]/)
      expect(await tokens('a')).toEqual(['x'])
    }
    await remove('a')
    await expireTombstones(at)
    await mesh.clock.run(layout.resources ? 70_000 : 0)
    // Nothing is left of the actor that could show that it had no transaction [no-half-transaction].
    await expect(withFiles(restore('a'))).rejects.toThrow('no longer knows')
    await withFiles(restoreOne(runtime.past.backups, 'Ledger', 'a', { source: file, force: true }))
    await mesh.clock.run(2000)
    const letters = await mesh.await(runtime.deadLetters.list())
    expect([await tokens('a'), letters]).toMatchObject([['x'], [{ kind: 'alarm' }]]) // [restored-work-is-parked]
    await mesh.await(runtime.deadLetters.retry([letters[0]!.id]))
    await mesh.clock.run(2000)
    expect(await tokens('a')).toEqual(['x', 'x.rung'])
  })
})

const withOneGpu = () =>
  stage({ resources: { gpu: 1 } }, { describe: (id) => (id === nameOf(1) ? { resources: { gpu: 1 } } : {}) })

test('[vacant-shard-holds-nothing] a deleted actor that is called waits for the GPU that another has taken', async () => {
  const { at, mesh, app, call, tokens, remove, crash } = await withOneGpu()
  await call('a', 'add', 'old')
  await remove('a')
  await mesh.await(at.send(app, 'b', 'add', ['b1']), 2000)
  await crash('a')
  expect([await call('a', 'all'), await tokens('b')]).toEqual(['NOT_FOUND', ['b1']])
  const added = watch(at.send(app, 'a', 'add', ['new']))
  await mesh.clock.run(10_000)
  expect([added.settled, await at.exists('a')]).toEqual([false, false])
  await remove('b')
  await mesh.until('it has the GPU', () => added.settled, 2000)
  expect(await tokens('a')).toEqual(['new'])
})

test.each(['all', 'addThenThrow'])(
  '[vacant-shard-holds-nothing] calls of %s, which create nothing, do not keep the GPU',
  async (method) => {
    const { at, mesh, app, call } = await withOneGpu()
    await call('a', method, 'never')
    await mesh.await(at.send(app, 'b', 'add', ['b1']), 10_000)
  },
)

test('[vacant-shard-holds-nothing] an absent actor is not found at once, although no GPU is free', async () => {
  const { at, mesh, app, call } = await withOneGpu()
  await call('a', 'add', 'a1')
  expect(await mesh.await(code(at.send(app, 'b', 'all', [], 2000)))).toBe('NOT_FOUND')
})

test('a send that is delivered again after a failover succeeds, although its result is not stored', async () => {
  const { at, mesh, app, call, tokens, crash } = await stage({ resources: {} })
  for (const name of ['sender', 'inbox']) await call(name, 'open', name)
  const host = at.owner('sender')
  expect(at.owner('inbox')).not.toBe(host)
  at.onFrame = ({ from, to }) => to !== host || from === app
  await call('sender', 'post', 'x', 'Ledger', 'inbox')
  await mesh.clock.run(500)
  expect(await tokens('inbox')).toEqual(['inbox', 'x.sent'])
  at.onFrame = () => true
  await crash('sender')
  await mesh.clock.run(10_000)
  expect([await tokens('inbox'), at.failed]).toEqual([['inbox', 'x.sent'], []])
})
