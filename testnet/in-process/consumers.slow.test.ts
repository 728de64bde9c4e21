// Declared consumers of the change feed, through failures of their handlers, crashes and deployments.

import { describe, expect, expectTypeOf, onTestFinished, test, vi } from 'vitest'
import { Actor } from '../../node/api/actor.ts'
import type { Consumer, ConsumerContext } from '../../node/api/consumers.ts'
import { defineMesh } from '../../node/api/definition.ts'
import { createTestMesh, type TestMesh, type TestMeshOptions } from './index.ts'
import type { PeerNode } from './peer-node.ts'

class Note extends Actor {
  override state = { text: '' }
  write(text: string): void {
    this.state.text = text
  }
}

type Table = Consumer<'Note', Note['state']>

/** An outside system, which refuses texts that begin with "bad". */
class Outside {
  readonly rows = new Map<string, string>()
  /** The names of each batch that it has accepted. */
  readonly batches: string[][] = []
  readonly tokens: number[] = []
  resets = 0
  isDown = false
  isStrict = true
  /** Runs at the start of each call. */
  before: (context: ConsumerContext) => unknown = () => {}

  consumer(options: Partial<Table> = {}): Table {
    const enter = async (context: ConsumerContext): Promise<void> => {
      this.tokens.push(context.fencingToken)
      await this.before(context)
      if (this.isDown) throw new Error('connection refused')
    }
    return {
      actor: 'Note',
      reset: async (context) => {
        await enter(context)
        this.resets++
        this.rows.clear()
      },
      handle: async (changes, context) => {
        await enter(context)
        if (this.isStrict && changes.some(({ state }) => state?.text.startsWith('bad')))
          throw new Error('invalid text')
        this.batches.push(changes.map(({ name }) => name))
        for (const { name, state } of changes)
          if (state) this.rows.set(name, state.text)
          else this.rows.delete(name)
      },
      ...options,
    }
  }

  get copy(): Record<string, string> {
    return Object.fromEntries(this.rows)
  }
}

const release = (table?: Table) => defineMesh({ actors: { Note }, ...(table && { consumers: { table } }) })
const numbers = (length: number): string[] => Array.from({ length }, (_, n) => String(n))

async function stage(options: Partial<Table> = {}, ofMesh: TestMeshOptions = {}) {
  const outside = new Outside()
  const app = release(outside.consumer(options))
  const log: string[] = []
  const mesh = await createTestMesh({ ...app, log: (line) => log.push(line), ...ofMesh })
  onTestFinished(() => mesh.close())
  await mesh.settle()
  const write = (name: string, text: string) => mesh.actor(Note, name).write(text)
  const status = async () => (await mesh.node.consumers())[0]!
  const host = async () => Number((await status()).peer!.name.at(-1))
  const letters = async () => (await mesh.node.admin.deadLetters.list()).map(({ name }) => name).sort()
  return { mesh, outside, app, log, write, status, host, letters }
}

test('a consumer gets changes and deletions, and settle() waits for it', async () => {
  const { mesh, outside, write, status, log } = await stage()
  outside.before = () => new Promise((resolve) => setTimeout(resolve, 20))
  await write('a', 'milk')
  await write('b', 'bread')
  await mesh.settle()
  expect(outside.copy).toEqual({ a: 'milk', b: 'bread' })
  await mesh.node.deleteActor(Note, 'a')
  await mesh.settle()
  expect([outside.copy, outside.resets, log]).toEqual([{ b: 'bread' }, 1, []])
  expect(await status()).toMatchObject({ name: 'table', type: 'Note', phase: 'following', lagMs: 0 })
})

test('the compiler knows the state of each consumer, and the handler has services and actors', async () => {
  class Tally extends Actor {
    override state = { seen: [] as unknown[] }
    add(what: unknown): unknown[] {
      this.state.seen.push(what)
      return this.state.seen
    }
  }
  const app = defineMesh({
    actors: { Note, Tally },
    services: { mail: 'fake' },
    consumers: {
      tally: {
        actor: 'Note',
        reset() {},
        async handle([change], { services, actor }) {
          expectTypeOf(change!.state).toEqualTypeOf<{ text: string } | undefined>()
          await actor(Tally, 'all').add([change!.state, services])
        },
      },
    },
  })
  // @ts-expect-error
  defineMesh({ actors: { Note }, consumers: { table: { actor: 'Nte', reset() {}, handle() {} } } })
  await using mesh = await createTestMesh(app)
  await mesh.actor(Note, 'a').write('milk')
  await mesh.settle()
  expect(await mesh.actor(Tally, 'all').add('end')).toEqual([[{ text: 'milk' }, { mail: 'fake' }], 'end'])
})

test.each([
  [{ actor: 'Nte' }, 'the name of a class'],
  [{ actor: Note }, 'as a text'],
  [{ reset: undefined }, 'is incomplete'],
  [{ batchSize: 0 }, 'from 1 to 10000'],
  [{ retry: { attempts: 0 } }, 'consumers.table.retry.attempts'],
  [{ batch: 5 }, 'batch does not exist'],
])('a consumer with %o is refused at the start', async (mistake, advice) => {
  await expect(stage(mistake as never)).rejects.toThrow(advice)
})

describe('through faults', () => {
  test('it goes on at its cursor, whichever host is lost', async () => {
    const { mesh, outside, write, host } = await stage()
    for (const name of ['a', 'b', 'c']) {
      const peer = await host()
      await mesh.crash(peer)
      await write(name, 'x')
      await mesh.settle()
      expect(await host()).not.toBe(peer)
      await mesh.restart(peer)
    }
    await mesh.crash(...mesh.peers)
    await mesh.deploy()
    await write('d', 'x')
    await mesh.settle()
    expect([outside.batches, outside.resets]).toEqual([[['a'], ['b'], ['c'], ['d']], 1])
  })

  test('[cursor-waits-for-handler]: a batch whose host is lost in the middle of it comes again', async () => {
    const { mesh, outside, write, host } = await stage({}, { patienceMs: 0 })
    const peer = await host()
    outside.before = () => new Promise(() => {})
    await write('a', 'milk')
    await mesh.advance(1000)
    outside.before = () => {}
    await mesh.crash(peer)
    await mesh.settle()
    expect(outside.copy).toEqual({ a: 'milk' })
  })

  test.each([false, true])(
    '[token-only-rises]: a host that is cut off makes no further call (it returns during its last: %s)',
    async (returns) => {
      const { mesh, outside, write, host } = await stage(
        { batchSize: 1, timeoutMs: 600_000 },
        { patienceMs: 0 },
      )
      const peer = await host()
      const held = Promise.withResolvers<void>()
      const contexts: ConsumerContext[] = []
      outside.before = (context) => contexts.push(context) === 1 && held.promise
      await Promise.all(numbers(3).map((name) => write(name, 'old')))
      await mesh.advance(1000)
      await mesh.partition(peer)
      await mesh.advance(20_000)
      expect(Object.keys(outside.copy)).toEqual(numbers(3))
      if (returns) await mesh.heal()
      expect(contexts[0]!.signal.aborted).toBe(returns)
      held.resolve()
      await mesh.advance(5000)
      await mesh.heal()
      await mesh.advance(5000)
      expect(contexts).toHaveLength(4)
      expect(outside.tokens).toEqual([...new Set(outside.tokens)].sort((a, b) => a - b))
    },
  )

  test('the last host of a mesh without a majority waits only briefly for its consumer before it leaves', async () => {
    const { mesh, host } = await stage()
    const last = await host()
    await mesh.crash(...mesh.peers.filter((peer) => peer !== last))
    const handOver = vi.spyOn((mesh.peer(last) as PeerNode).peer.driver, 'leave')
    await mesh.peer(last).leave()
    const [waitedMs] = handOver.mock.calls[0]!
    expect(waitedMs).toBeLessThan(2500)
  })

  test('a call that hangs gets the signal, and is repeated', async () => {
    const { mesh, outside, write } = await stage({ timeoutMs: 2000 }, { patienceMs: 0 })
    const signals: AbortSignal[] = []
    outside.before = ({ signal }) => signals.push(signal) === 1 && new Promise(() => {})
    await write('a', 'milk')
    await mesh.advance(10_000)
    expect([outside.copy, signals.map(({ aborted }) => aborted)]).toEqual([{ a: 'milk' }, [true, false]])
  })
})

describe('through releases', () => {
  test('[one-consumer-at-a-time]: the next host waits for the call that runs', async () => {
    const { mesh, outside, write } = await stage({ batchSize: 1 })
    let [running, most] = [0, 0]
    outside.before = async ({ actor }) => {
      most = Math.max(most, ++running)
      for (let n = 0; n < 100; n++) await actor(Note, 'unchanged').write('')
      running--
    }
    await Promise.all(numbers(12).map((name) => write(name, 'x')))
    await mesh.deploy()
    await mesh.advance(5000)
    expect(most).toBe(1)
    expect(Object.keys(outside.copy)).toEqual([...numbers(12), 'unchanged'])
  })

  test('a new one gets all states in batches, a removed one ends, and a rollback goes on at its cursor', async () => {
    const { mesh, outside, app, write } = await stage({ batchSize: 100 }, { consumers: {} })
    await Promise.all(numbers(250).map((name) => write(name, 'x')))
    await mesh.deploy(app)
    await mesh.settle()
    expect(Object.keys(outside.copy)).toEqual(numbers(250))
    // A state that moves during the first copy may come twice.
    expect(outside.batches.splice(0).map(({ length }) => length)).toEqual([100, 100, expect.any(Number)])
    await mesh.deploy(release())
    await write('0', 'new')
    await mesh.settle()
    expect([outside.batches, await mesh.node.consumers()]).toEqual([[], []])
    await mesh.deploy(app)
    await mesh.settle()
    expect([outside.batches, outside.resets]).toEqual([[['0']], 1])
  })

  test('another version begins anew, once for a deployment and once for its rollback', async () => {
    const { mesh, outside, app, write } = await stage()
    await write('a', 'milk')
    for (const [n, next] of [release(outside.consumer({ version: 1 })), app].entries()) {
      outside.rows.set('stale', 'x')
      await mesh.deploy(next)
      await mesh.settle()
      expect([outside.copy, outside.resets]).toEqual([{ a: 'milk' }, n + 2])
    }
  })

  test('it runs at the host with the newest class', async () => {
    class Next extends Note {
      static readonly version = 1
      static migrate = (state: Note['state']) => state
    }
    const { mesh, outside, write, host } = await stage()
    const other = ((await host()) + 1) % 3
    await mesh.restart(other, { actors: { Note: Next } })
    expect(await host()).toBe(other)
    await mesh.deploy({ actors: { Note: Next } })
    await write('a', 'milk')
    await mesh.settle()
    expect([outside.copy, outside.resets]).toEqual([{ a: 'milk' }, 1])
  })
})

describe('it begins anew', () => {
  test('on command, and tries its reset until that succeeds', async () => {
    const { mesh, outside, write, status } = await stage()
    await write('a', 'milk')
    await mesh.settle()
    outside.rows.set('stale', 'x')
    outside.isDown = true
    await mesh.node.resetConsumer('table')
    await mesh.advance('1 m')
    expect(await status()).toMatchObject({ phase: 'failing', why: expect.stringContaining('refused') })
    outside.isDown = false
    await mesh.advance('1 m')
    expect([outside.copy, outside.resets]).toEqual([{ a: 'milk' }, 2])
    await expect(mesh.node.resetConsumer('tabel')).rejects.toThrow('no host declares')
  })

  test('if a deletion was forgotten while no release had it', async () => {
    const { mesh, outside, app, write } = await stage()
    await Promise.all([write('a', 'milk'), write('b', 'bread')])
    await mesh.deploy(release())
    await mesh.node.deleteActor(Note, 'a')
    await forget(mesh)
    await mesh.deploy(app)
    await mesh.settle()
    expect([outside.copy, outside.resets]).toEqual([{ b: 'bread' }, 2])
  })
})

test('a quiet consumer writes nothing, and does not begin anew when its last deletion is forgotten', async () => {
  const { mesh, outside, write, host } = await stage()
  await Promise.all([write('a', 'milk'), write('b', 'bread')])
  await mesh.node.deleteActor(Note, 'a')
  await mesh.settle()
  const calls = mesh.peers.map((peer) => vi.spyOn((mesh.peer(peer) as PeerNode).peer.store, 'append'))
  await mesh.advance('10 m') // for what follows a deletion
  for (const each of calls) each.mockClear()
  await mesh.advance('12 h')
  expect(calls.flatMap(({ mock }) => mock.calls)).toEqual([])
  await forget(mesh)
  await mesh.crash(await host())
  await write('c', 'tea')
  await mesh.settle()
  expect([outside.copy, outside.resets]).toEqual([{ b: 'bread', c: 'tea' }, 1])
})

/** Lets the tombstones expire, and has them dropped. */
async function forget(mesh: TestMesh): Promise<void> {
  await mesh.node.admin.actors.erase()
  await mesh.advance('3 days')
  await mesh.node.admin.actors.erase()
  const { registry } = (mesh.peer(0) as PeerNode).peer.driver
  expect(registry!.shards.types.get('Note')!.forgotten).toBeDefined()
}

describe('a handler that throws', () => {
  test('leaves dead letters for the bad changes alone, while the others go on', async () => {
    const { mesh, outside, write, status, letters } = await stage()
    await Promise.all(numbers(100).map((name) => write(name, name.endsWith('7') ? 'bad' : 'good')))
    await mesh.advance(10_000)
    expect([outside.rows.size, await letters()]).toEqual([90, []])
    expect(await status()).toMatchObject({ phase: 'failing', why: 'Error: invalid text' })
    await mesh.advance('10 m')
    expect(await letters()).toEqual(
      numbers(100)
        .filter((name) => name.endsWith('7'))
        .sort(),
    )
    expect((await mesh.node.admin.deadLetters.list())[0]).toMatchObject({
      kind: 'change',
      consumer: 'table',
      attempts: 5,
    })
    expect(await status()).toMatchObject({ phase: 'following', lagMs: 0 })
  })

  test('[outage-makes-no-letters]: an outage of an hour costs few calls, and shows as lag also after a crash', async () => {
    const { mesh, outside, write, status, letters, host } = await stage()
    await write('before', 'x')
    await mesh.settle()
    outside.isDown = true
    await Promise.all(numbers(20).map((name) => write(name, 'x')))
    await mesh.advance('1 h')
    expect(outside.tokens.length).toBeLessThan(400)
    await mesh.crash(await host())
    await mesh.settle()
    expect((await status()).lagMs).toBeGreaterThan(3600_000)
    expect(
      mesh
        .peer(await host())
        .admin.status()
        .warnings.join(),
    ).toContain('the consumer table fails')
    outside.isDown = false
    await mesh.advance('2 m')
    expect([outside.rows.size, await letters()]).toEqual([21, []])
  })

  test('gets the original state again after it has changed that', async () => {
    const seen: string[] = []
    const { mesh, write } = await stage({
      handle([change]) {
        change!.state!.text += '!'
        if (seen.push(change!.state!.text) === 1) throw new Error('once')
      },
    })
    await write('a', 'milk')
    await mesh.advance(2000)
    expect(seen).toEqual(['milk!', 'milk!'])
  })

  test('for most changes leaves at most 1,000 letters, and loses no change', {
    timeout: 120_000,
  }, async () => {
    const { mesh, outside, write, letters } = await stage({ retry: { attempts: 1 } }, { peers: 1 })
    await write('good', 'x')
    await mesh.settle()
    await Promise.all(numbers(1005).map((name) => write(name, 'bad')))
    await mesh.advance('15 m')
    expect(await letters()).toHaveLength(1000)
    outside.isStrict = false
    await mesh.node.admin.deadLetters.retry((await mesh.node.admin.deadLetters.list()).map(({ id }) => id))
    await mesh.advance('5 m')
    expect([outside.rows.size, await letters()]).toEqual([1006, []])
  })

  async function withLetter() {
    const staged = await stage({ retry: { attempts: 2 } })
    await staged.write('good', 'x')
    await staged.write('a', 'bad 1')
    await staged.mesh.advance(5000)
    expect(await staged.letters()).toEqual(['a'])
    const retry = async () => {
      await staged.mesh.node.admin.deadLetters.retry(
        (await staged.mesh.node.admin.deadLetters.list()).map(({ id }) => id),
      )
    }
    return { ...staged, retry }
  }

  test('[letter-has-no-state]: a retry brings the present state, also to a later release', async () => {
    const { mesh, outside, app, write, letters, retry } = await withLetter()
    await write('a', 'bad 2')
    await mesh.advance(5000)
    await retry()
    await mesh.advance(5000)
    expect(await letters()).toEqual(['a'])
    await mesh.deploy(release())
    await retry()
    outside.isStrict = false
    await mesh.deploy(app)
    await mesh.settle()
    expect([outside.copy, await letters()]).toEqual([{ good: 'x', a: 'bad 2' }, []])
  })

  test('a retry for a state whose migration fails holds up nothing, and ends when that is mended', async () => {
    const { mesh, outside, write, letters, retry } = await withLetter()
    const migrating = (isMended: boolean) =>
      class extends Note {
        static readonly version = 1
        static migrate({ text }: Note['state']) {
          if (text.startsWith('bad') && !isMended) throw new Error('no such text')
          return { text: text.toUpperCase() }
        }
      }
    await mesh.deploy({ actors: { Note: migrating(false) } })
    await retry()
    await write('b', 'new')
    await mesh.advance('1 m')
    expect(outside.copy).toEqual({ good: 'X', b: 'new' })
    await mesh.deploy({ actors: { Note: migrating(true) } })
    await mesh.advance('1 m')
    expect([outside.copy, await letters()]).toEqual([{ good: 'X', a: 'BAD 1', b: 'new' }, []])
  })

  test('a letter goes when a later change succeeds, and with its actor', async () => {
    const { mesh, outside, write, letters } = await withLetter()
    await mesh.deploy()
    await write('a', 'fine')
    await write('b', 'bad')
    await mesh.advance(5000)
    expect([outside.copy, await letters()]).toEqual([{ good: 'x', a: 'fine' }, ['b']])
    await mesh.deploy(release())
    await mesh.node.deleteActor(Note, 'b')
    expect(await letters()).toEqual([])
  })

  test('[consumer-never-goes-back]: a newer state replaces one that waits for its next attempt', async () => {
    const { mesh, outside, write } = await stage()
    await write('a', 'bad')
    await mesh.settle()
    await write('a', 'fine')
    await mesh.settle()
    outside.isStrict = false
    await mesh.advance('5 m')
    expect([outside.copy, outside.batches]).toEqual([{ a: 'fine' }, [['a']]])
  })

  test('[cursor-waits-for-handler]: a change that waits outlasts its host, although later ones were handled', async () => {
    const { mesh, outside, write, host } = await stage()
    await write('a', 'bad')
    await mesh.settle()
    await write('b', 'fine')
    await mesh.settle()
    await mesh.crash(await host())
    outside.isStrict = false
    await mesh.advance(10_000)
    expect(outside.copy).toEqual({ a: 'bad', b: 'fine' })
  })
})
