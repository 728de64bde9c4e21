import { afterEach, describe, expect, expectTypeOf, test } from 'vitest'
import {
  createTestMesh,
  everyCrash,
  type TestMesh,
  type TestMeshOptions,
} from '../../../testnet/in-process/index.ts'
import { MESH } from '../../driver/mesh-handle.ts'
import {
  Actor,
  currentCall,
  type MeshNode,
  type PoolProgress,
  type PoolResult,
  PoolWorker,
  pool,
  type StoredWork,
} from '../../index.ts'
import { POOL_JOBS_TYPE } from '../../kernel/type/reserved.ts'
import type { BaseNode } from '../../peer/base-node.ts'
import { JobActor } from './job.ts'
import type { JobState } from './job-state.ts'
import { FAILURES, MAX_VALUE_BYTES, READ_AHEAD, UNREAD_OF_JOB, UNREAD_OF_MAP } from './limits.ts'
import {
  broken,
  collect,
  Doubler,
  doubled,
  ended,
  mapsOnce,
  Recorder,
  recordsOnce,
  Tally,
  until,
  upTo,
} from './test-support/scenarios.ts'

const meshes: TestMesh[] = []
async function start(options: TestMeshOptions): Promise<TestMesh> {
  const mesh = await createTestMesh({ log: () => {}, ...options })
  meshes.push(mesh)
  return mesh
}
afterEach(async () => {
  broken.clear()
  for (const mesh of meshes.splice(0)) await mesh.close()
})

/** An endless iterator that says how far it was read. */
function counting(): { read: number; isClosed: boolean; readonly inputs: Iterable<number> } {
  function* inputs(): Generator<number> {
    try {
      for (;;) yield source.read++
    } finally {
      source.isClosed = true
    }
  }
  const source = { read: 0, isClosed: false, inputs: inputs() }
  return source
}

describe('map', () => {
  test('gives each result once, with the types of the worker, and leaves no job', async () => {
    const mesh = await start({ actors: { Doubler } })
    const results = pool(mesh.node, Doubler, 3).map(upTo(5000))
    expectTypeOf(results).toEqualTypeOf<AsyncGenerator<PoolResult<number>, void>>()
    expect(await collect(results)).toEqual(doubled(5000))
    expect(await collect(pool(mesh.peer(0), Doubler, 3).map([]))).toEqual([])
    expect(await mesh.node.admin.pools.list()).toEqual([])
    expect(
      upTo(3)
        .map((n) => mesh.hostOf(mesh.actor(Doubler, `pool-${n}`)))
        .sort(),
    ).toEqual([0, 1, 2])
  })

  test('gives a result before the next input exists', async () => {
    const mesh = await start({ actors: { Doubler } })
    let next = Promise.withResolvers<number>()
    async function* inputs(): AsyncGenerator<number> {
      for (let n = 1; n < 10; n = await next.promise) yield n
    }
    const seen: number[] = []
    for await (const { value } of pool(mesh.node, Doubler, 2).map(inputs())) {
      seen.push(value)
      next.resolve(value)
      next = Promise.withResolvers()
    }
    expect(seen).toEqual([2, 4, 8, 16])
  })

  test('reads an endless iterator only as fast as the loop goes, and closes it', async () => {
    const mesh = await start({ actors: { Doubler } })
    const source = counting()
    for await (const _ of pool(mesh.node, Doubler, 2).map(source.inputs)) {
      const [{ name }] = (await mesh.node.admin.pools.list()) as [PoolProgress]
      await until(pool(mesh.node, Doubler, 2).job(name), ({ waitsFor }) => waitsFor === 'reader')
      await mesh.advance('1 hour')
      expect(await mesh.node.admin.pools.progress(name)).toMatchObject({ waitsFor: 'reader' })
      expect(source.read).toBeLessThan(2 * UNREAD_OF_MAP.count + READ_AHEAD.count)
      break
    }
    expect(source.isClosed).toBe(true)
    expect(await mesh.node.admin.pools.list()).toEqual([])
  })

  test('throws after the last result, and names the worker and the input', async () => {
    const mesh = await start({ actors: { Doubler } })
    broken.add(7)
    const values: number[] = []
    const error = await collect(pool(mesh.node, Doubler, 1).map(upTo(20)), values).catch((thrown) => thrown)
    expect(Object.keys(values)).toHaveLength(19)
    expect(error.message).toBe('an input has failed. Doubler/pool-0 failed on input 7 (7): no 7')
    expect(error.errors).toMatchObject([
      { name: 'RangeError', code: 'BROKEN', index: 7, input: 7, worker: 'Doubler/pool-0' },
    ])
  })

  test('passes on the error of its iterator, and that of a worker which cannot start', async () => {
    class Unmade extends Doubler {
      readonly model = JSON.parse('no model')
    }
    const mesh = await start({ actors: { Doubler, Unmade } })
    async function* failing(): AsyncGenerator<number> {
      yield 1
      throw new Error('the file is gone')
    }
    await expect(collect(pool(mesh.node, Doubler, 2).map(failing()))).rejects.toThrow('the file is gone')
    await expect(collect(pool(mesh.node, Unmade, 2).map([1, 2]))).rejects.toThrow(
      /no worker of Unmade can run.*no model/,
    )
    expect(await mesh.node.admin.pools.list()).toEqual([])
  })

  test('waits for an onActivate that fails for a moment, and throws if that keeps failing', async () => {
    let failuresLeft = Number.POSITIVE_INFINITY
    class Loader extends Doubler {
      protected override onActivate(): void {
        if (failuresLeft-- > 0) throw new Error('no model')
      }
    }
    const mesh = await start({ actors: { Loader } })
    const loaders = pool(mesh.node, Loader, 3)
    const thrown = collect(loaders.map([1, 2])).catch((error: unknown) => error)
    const job = await loaders.submit('a', [1, 2])
    await mesh.advance('29s') // Less than the timeout of a call to a worker.
    expect(await Promise.race([thrown, 'waits'])).toMatchObject({
      code: 'ACTOR_UNAVAILABLE',
      message: expect.stringMatching(/no worker of Loader can run.*onActivate failed.*no model/),
    })

    failuresLeft = 0
    await mesh.advance('1 minute')
    expect(await collect(job.results())).toEqual([2, 4])

    failuresLeft = 15
    for (const worker of upTo(3)) await mesh.node.admin.actors.restart(Loader, `pool-${worker}`)
    const values = collect(loaders.map([3]))
    await mesh.advance('1 minute')
    expect(await values).toEqual([6])
    expect(failuresLeft).toBeLessThan(0)
  })

  test.each([true, false])(
    'throws if `work` waits for an actor that no peer can run (read: %s)',
    { tags: 'night' },
    async (read) => {
      class Forgotten extends Actor {
        static readonly options = { methods: { one: { read: true } } }
        one(): number {
          return 1
        }
      }
      class Asker extends PoolWorker {
        static readonly options = { methods: { work: { read } } }
        async work(n: number): Promise<number> {
          return n + (await this.context.actor(Forgotten, 'a').one())
        }
      }
      const mesh = await start({ actors: { Asker } })
      const askers = pool(mesh.node, Asker, 2)
      let thrown: unknown
      collect(askers.map([1])).catch((error: unknown) => (thrown = error))
      const job = await askers.submit('a', [1])
      await mesh.advance('4 minutes')
      expect(thrown).toBeUndefined()
      await mesh.advance('8 minutes')
      expect(thrown).toMatchObject({
        code: 'ACTOR_UNAVAILABLE',
        message: expect.stringContaining('Forgotten'),
      })

      await mesh.deploy({ actors: { Asker, Forgotten } })
      await mesh.advance('2 minutes')
      expect(await collect(job.results())).toEqual([2])
    },
  )

  test('[map-ends-with-caller] the job of a dead caller deletes itself', async () => {
    const mesh = await start({ actors: { Doubler }, peers: [{}, {}, {}, { host: false, keep: false }] })
    await pool(mesh.peer(3), Doubler, 1).map(upTo(10)).next()
    await mesh.crash(3)
    expect(await mesh.node.admin.pools.list()).toHaveLength(1)
    await mesh.advance('16 minutes')
    expect(await mesh.node.admin.pools.list()).toEqual([])
  })
})

describe('a submitted job', () => {
  test('goes on without its submitter, and is read in pages', async () => {
    const mesh = await start({ actors: { Doubler } })
    await pool(mesh.peer(0), Doubler, 3).submit('a', upTo(6000))
    await mesh.crash(0)
    await mesh.advance('5 s')
    const job = pool(mesh.node, Doubler, 3).job('a')
    expect(await job.progress()).toMatchObject({
      status: 'finished',
      total: 6000,
      done: 6000,
      unread: 6000,
      running: 0,
    })
    const first = await job.page()
    const second = await job.page(first.cursor)
    expect(await job.page()).toEqual(first)
    await job.release(second.cursor)
    await expect(job.page(first.cursor)).rejects.toThrow('another reader has taken')
    const values: number[] = []
    for (const { index, value } of [...first.results, ...second.results]) values[index] = value
    expect(await collect(job.results(), values)).toEqual(doubled(6000))

    // [finished-input-leaves-nothing]
    const { state } = await mesh.node.admin.actors.state(POOL_JOBS_TYPE, 'a')
    const { inputs, results, open, inputBytes, resultBytes } = state as JobState
    expect([inputs.size, results.size, open.length, inputBytes, resultBytes]).toEqual([0, 0, 0, 0, 0])
    await job.remove()
    await job.remove()
    await expect(job.progress()).rejects.toMatchObject({ code: 'NOT_FOUND', message: /there is no job "a"/ })
  })

  test('a new reader begins with the result at which the last loop was left', async () => {
    const mesh = await start({ actors: { Doubler } })
    const job = await pool(mesh.node, Doubler, 1).submit('a', upTo(10))
    for await (const { index } of job.results()) if (index === 4) break
    expect(Object.keys(await collect(job.results()))).toEqual(['4', '5', '6', '7', '8', '9'])
  })

  test('says that it waits for a reader, without holding up submit', { tags: 'night' }, async () => {
    const mesh = await start({ actors: { Doubler } })
    const source = counting()
    const job = await pool(mesh.node, Doubler, 2).submit('a', source.inputs)
    const { unread, why } = await until(job, ({ waitsFor }) => waitsFor === 'reader')
    expect(why).toContain(`${unread} unread results`)
    expect(source.read).toBeLessThan(UNREAD_OF_JOB.count + 2 * READ_AHEAD.count)
    for await (const { index } of job.results()) if (index > 10_000) break
    await until(job, ({ done }) => done > unread)
    await job.cancel()
    await job.submitted
    expect(source.isClosed).toBe(true)
  })

  test('[same-name-same-inputs] continues with the same inputs, however they are cut, and refuses others', async () => {
    const mesh = await start({ actors: { Doubler, Recorder } })
    const { pools } = mesh.node.admin
    const doublers = pool(mesh.node, Doubler, 2)
    const { cursor } = await pools.submit('Doubler', 'a', [0, 1], { workers: 2, hasMore: true })
    await pools.submit('Doubler', 'a', [2], { workers: 2, after: cursor, hasMore: true })
    await until(doublers.job('a'), ({ waitsFor, done }) => waitsFor === 'inputs' && done === 3)
    const refused = { code: 'BAD_INPUT', message: expect.stringContaining('exists, and has other inputs') }
    for (const inputs of [[0, 1], [0, 9, 2, 3], [0, 9, 2, 3].values()])
      await expect(doublers.submit('a', inputs)).rejects.toMatchObject(refused)
    await expect(pool(mesh.node, Recorder, 1).submit('a', [0])).rejects.toThrow('has workers of Doubler')
    await expect(pool(mesh.node, Recorder, 1).job('a').page()).rejects.toThrow('has workers of Doubler')
    await (await doublers.submit('a', upTo(5).values())).submitted
    await expect(doublers.submit('a', upTo(6).values())).rejects.toMatchObject(refused)
    await doublers.submit('a', upTo(5).values())
    expect(await collect((await doublers.submit('a', upTo(5))).results())).toEqual(doubled(5))
  })

  test('keeps failed inputs for a retry, and stops at too many', async () => {
    const mesh = await start({ actors: { Doubler } })
    for (const n of upTo(1500)) broken.add(n)
    const job = await pool(mesh.node, Doubler, 2).submit('a', upTo(2000))
    const { failed } = await until(job, ({ waitsFor }) => waitsFor === 'failures')
    expect(failed).toBeLessThan(FAILURES.count + 200)
    expect(await job.failures({ after: 2, limit: 2 })).toMatchObject([{ index: 3, input: 3 }, { index: 4 }])
    await expect(job.retry({ indexes: [1999] })).rejects.toThrow('input 1999 is not among the failures')
    await expect(job.results().next()).rejects.toThrow('so the job begins no others')
    await job.skip({ indexes: [0] })
    broken.clear()
    broken.add(5)
    expect(await job.retry()).toEqual({ retried: failed - 1, refused: [] })
    expect(await ended(job)).toMatchObject({ done: 1998, failed: 2 })
    broken.clear()
    await job.retry()
    expect(Object.values(await collect(job.results()))).toEqual(doubled(2000).slice(1))
    expect(await mesh.node.admin.deadLetters.list()).toEqual([])
  })

  test.each([true, false])(
    'cancel aborts a running input, also after a move, and the job can begin anew (read: %s)',
    async (read) => {
      let waiting = 0
      class Waiter extends PoolWorker {
        static readonly options = { labels: { role: 'worker' }, methods: { work: { read } } }
        async work(n: number): Promise<number> {
          const { signal } = this.context
          if (n >= 0) return n
          waiting++
          await new Promise((resolve) => signal.addEventListener('abort', resolve))
          waiting--
          throw signal.reason
        }
      }
      const mesh = await start({ actors: { Waiter }, peers: [{}, {}, { host: false }], patienceMs: 1 })
      const job = await pool(mesh.node, Waiter, 1).submit('a', [1, -1, 2])
      const host = mesh.hostOf(mesh.actor(JobActor, 'a'))
      await mesh.restart(2, { host: true, labels: { role: 'worker' } })
      await mesh.advance('10 s')
      await mesh.restart(host)
      await mesh.advance('1 s')
      expect([waiting, await job.progress()]).toMatchObject([1, { done: 1, running: 1 }])
      const { cursor } = await job.page()
      await job.cancel()
      await mesh.advance('1 s')
      expect(waiting).toBe(0)
      expect(await ended(job)).toMatchObject({ status: 'cancelled', done: 1, failed: 0, running: 0 })
      await expect(job.retry()).rejects.toThrow('was cancelled')
      const again = await pool(mesh.node, Waiter, 1).submit('a', [5, 6])
      await expect(again.release(cursor)).rejects.toThrow('has begun anew')
      expect(await collect(again.results())).toEqual([5, 6])
    },
  )
})

describe('workers', () => {
  test('[waiting-worker-holds-no-batch] keep to their resources, and the job says when none can run', async () => {
    class OnGpu extends Doubler {
      static readonly options = { resources: { gpu: 1 } }
    }
    const gpu = { resources: { gpu: 1 } }
    const mesh = await start({ actors: { OnGpu }, peers: [gpu, {}, {}] })
    const workers = pool(mesh.node, OnGpu, 3)
    expect(await collect(workers.map(upTo(50)))).toEqual(doubled(50))
    async function* slowly(): AsyncGenerator<number> {
      yield 0
      await mesh.advance('1 minute')
      yield 1
    }
    expect(await collect(workers.map(slowly()))).toEqual(doubled(2))
    await mesh.crash(0)
    const job = await workers.submit('a', upTo(50))
    expect((await until(job, ({ waitsFor }) => waitsFor === 'workers')).why).toMatch(/OnGpu\/pool-\d.*gpu/)
    await mesh.restart(0)
    await mesh.advance('10 s')
    expect(await collect(job.results())).toEqual(doubled(50))
  })

  test('[batch-only-reads] a change of any kind fails its own input, with advice', async () => {
    class Sloppy extends PoolWorker {
      override state = { count: 0 }
      async work(what: string): Promise<unknown> {
        const tally = this.context.actor(Tally, 'main')
        if (what === 'state') this.state.count++
        if (what === 'write') await tally.add(1)
        if (what === 'send') await tally.send.add(1)
        return this.state.count
      }
    }
    const mesh = await start({ actors: { Sloppy, Tally } })
    const job = await pool(mesh.node, Sloppy, 1).submit('a', ['', '', 'state', '', 'write', 'send', ''])
    expect(Object.entries(await collect(job.results()))).toEqual([0, 1, 3, 6].map((index) => [`${index}`, 0]))
    const failures = await job.failures()
    expect(failures.map(({ input }) => input)).toEqual(['state', 'write', 'send'])
    for (const { error } of failures) {
      expect(error.message).toContain('methods: { work: { read: false } }')
      expect(error.message).not.toContain('workOnBatch')
    }
    expect(await mesh.actor(Tally, 'main').seen()).toEqual([])
  })

  test('[input-has-own-seed] each input has its own idempotency key, which its retry keeps', async () => {
    const keys: string[] = []
    class Payer extends PoolWorker {
      work(n: number): void {
        keys.push(this.context.idempotencyKey)
        if (broken.has(n)) throw new Error('declined')
      }
    }
    const mesh = await start({ actors: { Payer } })
    broken.add(20)
    const job = await pool(mesh.node, Payer, 2).submit('a', upTo(30))
    await ended(job)
    await job.retry()
    await ended(job)
    expect([keys.length, new Set(keys).size]).toEqual([31, 30])
  })

  test('a result that cannot be stored fails alone, and a reused buffer or a reference arrives', async () => {
    class Maker extends PoolWorker {
      readonly #buffer = new Float32Array(1)
      work(what: number | string): unknown {
        if (what === 'function') return { call: () => {} }
        if (what === 'huge') return new Uint8Array(MAX_VALUE_BYTES + 1)
        return what === 'ref' ? this.context.actor(Tally, 'main') : this.#buffer.fill(what as number)
      }
    }
    const mesh = await start({ actors: { Maker, Tally } })
    const job = await pool(mesh.node, Maker, 1).submit('a', [0, 1, 2, 'function', 'huge', 'ref'])
    const values = await collect(job.results())
    expect(values.slice(0, 3)).toEqual([0, 1, 2].map((n) => Float32Array.of(n)))
    expect(await (values[5] as { seen(): unknown }).seen()).toEqual([])
    expect((await job.failures()).map(({ error }) => error.code)).toEqual([
      'UNSERIALISABLE_STATE',
      'TOO_LARGE',
    ])
  })

  test('the workers hear that a job with writes is deleted, so they can forget its results', async () => {
    const mesh = await start({ actors: { Recorder, Tally } })
    expect(await collect(pool(mesh.node, Recorder, 1).map(upTo(3)))).toEqual(doubled(3))
    await mesh.advance('1 s')
    expect((mesh.node as unknown as BaseNode)[MESH].registry?.endedSenders.digests.size).toBe(1)
  })

  test('an input that has thrown after a write is retried only by force', async () => {
    const mesh = await start({ actors: { Recorder, Tally } })
    broken.add(1)
    const job = await pool(mesh.node, Recorder, 1).submit('a', upTo(3))
    await ended(job)
    broken.clear()
    expect(await job.failures()).toMatchObject([{ index: 1, repeats: ['Tally/written.add'] }])
    expect(await mesh.actor(Recorder, 'pool-0').count()).toBe(2)
    expect(await job.retry()).toEqual({ retried: 0, refused: [1] })
    expect(await job.retry({ force: true })).toEqual({ retried: 1, refused: [] })
    expect(await collect(job.results())).toEqual(doubled(3))
  })
})

describe('faults', () => {
  // pools.night.test.ts tries all crashes.
  test('[result-counts-once] through a crash after each record of a map', async () => {
    await everyCrash({ actors: { Doubler }, only: (crash) => /^after \d+$/.test(crash) }, mapsOnce)
  })

  test('[stored-input-stays-with-worker] changes, writes and sends count once through a crash before each record', {
    tags: 'night',
  }, async () => {
    await everyCrash(
      { actors: { Recorder, Tally }, only: (crash) => /^before \d+$/.test(crash) },
      recordsOnce,
    )
  })

  test('a job that writes goes on through a deployment which raises the version', async () => {
    class Newer extends Recorder {
      static readonly version = 1
      static readonly migrateWork = { 0: 'unchanged' }
      static migrate(state: object): object {
        return state
      }
    }
    const mesh = await start({ actors: { Recorder, Tally } })
    const job = await pool(mesh.node, Recorder, 2).submit('a', upTo(40))
    await mesh.deploy({ actors: { Recorder: Newer, Tally } })
    expect(await collect(job.results())).toEqual(doubled(40))
    expect(await mesh.actor(Tally, 'written').seen()).toEqual(upTo(40))
  })

  test('a job goes on after a crash of all peers, although nobody calls it', async () => {
    let isOpen = false
    const seen = new Set<number>()
    class Gated extends PoolWorker {
      work(n: number): unknown {
        return isOpen ? seen.add(n).size : new Promise(() => {})
      }
    }
    const mesh = await start({ actors: { Gated }, patienceMs: 1 })
    await pool(mesh.node, Gated, 2).submit('a', upTo(10))
    await mesh.crash(0, 1, 2)
    isOpen = true
    await Promise.all(mesh.peers.map((peer) => mesh.restart(peer)))
    await mesh.advance('10 s')
    expect(seen.size).toBe(10)
  })

  test('a raised version waits for migrateWork, which converts the inputs and the earlier results', {
    tags: 'night',
  }, async () => {
    class InCents extends Doubler {
      static readonly version = 1
      static migrate(state: object): object {
        return state
      }
    }
    class Converting extends InCents {
      static readonly migrateWork = {
        0: (work: StoredWork): StoredWork => ({
          ...work,
          args: work.args.map((euros) => 100 * (euros as number)),
          results: { work: 100 * work.results.work },
        }),
      }
    }
    const mesh = await start({ actors: { Doubler } })
    broken.add(2)
    const job = await pool(mesh.node, Doubler, 2).submit('a', upTo(4))
    await ended(job)
    await mesh.deploy({ actors: { Doubler: InCents } })
    await expect(pool(mesh.node, InCents, 2).job('a').failures()).rejects.toThrow('migrateWork')
    await mesh.deploy({ actors: { Doubler: Converting } })
    expect(await pool(mesh.node, Converting, 2).job('a').failures()).toMatchObject([{ index: 2, input: 200 }])
    expect(await job.failures()).toMatchObject([{ index: 2, input: 2 }])
    await mesh.deploy({ actors: { Doubler: InCents } })
    await job.retry()
    expect((await until(job, ({ waitsFor }) => waitsFor === 'workers')).why).toContain('migrateWork')
    await mesh.deploy({ actors: { Doubler: Converting } })
    await mesh.advance('10 s')
    await expect(job.page()).rejects.toThrow('Read them with the newer class')
    expect(await collect(pool(mesh.node, Converting, 2).job('a').results())).toEqual([0, 200, 400, 600])
  })

  test('[references-know-their-version]: also in the inputs and the results of a job', async () => {
    class Purse extends Actor {
      override state: { amount: number }
      constructor(amount: number) {
        super()
        this.state = { amount }
      }
      amount(): number {
        return this.state.amount
      }
    }
    class InCents extends Purse {
      static readonly version = 1
      static readonly migrateWork = { 0: (work: StoredWork) => ({ ...work, args: [100 * work.args[0]] }) }
    }
    class Passer extends PoolWorker {
      work(purse: { amount(): Promise<number> }) {
        if (broken.has(0)) throw new RangeError('not yet')
        return purse
      }
    }
    const mesh = await start({ peers: 1, actors: { Passer, Purse } })
    broken.add(0)
    const job = await pool(mesh.node, Passer, 1).submit('a', [mesh.node.actor(Purse, 'new', 20)])
    await ended(job)
    await mesh.deploy({ actors: { Passer, Purse: InCents } })
    broken.clear()
    await job.retry()
    await ended(job)
    const [result] = (await job.page()).results
    expect(await result?.value.amount()).toBe(2000)
  })

  test('after a rollback, a job waits until the older class converts its inputs', async () => {
    class InCents extends Doubler {
      static readonly version = 1
      static downgrade(state: object): object {
        return state
      }
    }
    class Former extends Doubler {
      static readonly migrateWork = { 1: (work: StoredWork) => ({ ...work, args: [work.args[0] / 100] }) }
    }
    const mesh = await start({ peers: 1, actors: { Doubler: InCents } })
    broken.add(200)
    const job = await pool(mesh.node, InCents, 1).submit('a', [200])
    await ended(job)
    await mesh.node.admin.actors.migrate('Doubler', { to: 0 })
    await mesh.deploy({ actors: { Doubler } })
    await job.retry()
    await mesh.advance('2 min')
    expect(await job.progress()).toMatchObject({
      waitsFor: 'workers',
      why: expect.stringContaining('migrateWork'),
    })
    await mesh.deploy({ actors: { Doubler: Former } })
    await mesh.advance('2 min')
    expect((await pool(mesh.node, Former, 1).job('a').page()).results).toEqual([{ index: 0, value: 4 }])
  })
})

describe('bad input', () => {
  test('is refused before a job exists', async () => {
    class Missing extends Doubler {}
    const mesh = await start({ actors: { Doubler, Tally } })
    const doublers = pool(mesh.node, Doubler, 1)
    const { pools } = mesh.node.admin
    for (const size of [0, 1.5, 1001, '3'])
      expect(() => pool(mesh.node, Doubler, size as number)).toThrow('from 1 to 1000')
    expect(() => pool(mesh.node, Tally as never, 1)).toThrow('extends PoolWorker')
    // @ts-expect-error: plain JavaScript can leave `work` out
    class Idle extends PoolWorker {}
    await expect(start({ actors: { Idle } })).rejects.toThrow('needs a method work(input)')
    expect(() => pool(mesh as never, Doubler, 1)).toThrow('mesh.node')
    await expect(doublers.submit('', [1])).rejects.toThrow('the name of a job')
    await expect(doublers.submit('a', 'abc' as never)).rejects.toThrow('give an array')
    await expect(doublers.submit('a', [1, (() => {}) as never])).rejects.toThrow(/^input 1: .*plain data/)
    await expect(doublers.submit('a', [new Uint8Array(MAX_VALUE_BYTES) as never])).rejects.toMatchObject({
      code: 'TOO_LARGE',
    })
    await expect(pool(mesh.node, Missing, 1).submit('a', [1])).rejects.toMatchObject({ code: 'UNKNOWN_TYPE' })
    await expect(pools.submit('Tally', 'a', [1], { workers: 1 })).rejects.toMatchObject({
      code: 'UNKNOWN_TYPE',
    })
    await expect(pools.page('a', { after: 'x' })).rejects.toThrow('is no cursor')
    await expect(pools.failures('a', { limit: 0 })).rejects.toThrow('options.limit')
    const plan = { type: 'mesh:kv', versions: [0, 0], workers: 1, isMap: false, meshId: '' } as const
    await expect(mesh.actor(JobActor, 'a').open(plan)).rejects.toThrow("the mesh's own")
    expect(await pools.list()).toEqual([])
  })

  test('a method cannot use a pool, but can start a job as the error says', async () => {
    let node: MeshNode
    class Controller extends Actor {
      async inside(): Promise<void> {
        await pool(node, Doubler, 1).submit('a', [1])
      }
      async outside(): Promise<void> {
        await currentCall()!.outside(() => pool(node, Doubler, 1).submit('a', [1]))
      }
    }
    const mesh = await start({ actors: { Doubler, Controller } })
    node = mesh.node
    await expect(mesh.actor(Controller, 'c').inside()).rejects.toThrow('currentCall().outside(')
    await mesh.actor(Controller, 'c').outside()
    expect(await collect(pool(node, Doubler, 1).job('a').results())).toEqual([2])
  })
})
