// Workflows that do several things at once: races, waits that take messages, and the retry of one branch.

import { describe, expect, onTestFinished, test } from 'vitest'
import { Actor, PublicError, type Step, type Workflow } from '../../node/index.ts'
import { createTestMesh, everyCrash, type TestMesh } from './index.ts'

const HOUR = 3_600_000
const ALWAYS = { cancellable: false }

type Code = (flow: Workflow, desk: Desk) => Promise<unknown>
let code: Code
/** What has happened outside the mesh. */
let world: string[]
let isDown: boolean

class Desk extends Actor<{ inbox: string[]; notes: unknown[] }> {
  static readonly options = { methods: { look: { read: true } } }
  override state = { inbox: [] as string[], notes: [] as unknown[] }
  start(): void {
    this.workflows.start('w', this._work)
  }
  cancel(): void {
    this.workflows.cancel('w')
  }
  post(...texts: string[]): void {
    this.state.inbox.push(...texts)
  }
  look() {
    return { ...this.state, open: this.workflows.list().map(({ status, error }) => error ?? status) }
  }
  _work(flow: Workflow): Promise<unknown> {
    return code(flow, this)
  }
}

async function begin(first: Code, given?: TestMesh) {
  const mesh = given ?? (await createTestMesh({ actors: { Desk }, log() {}, patienceMs: 10 }))
  if (given === undefined) onTestFinished(() => mesh.close())
  ;[code, world, isDown] = [first, [], true]
  const desk = mesh.actor(Desk, 'a')
  await desk.start()
  await mesh.settle()
  const after = (time: `${number}${'m' | 'h'}`) => mesh.advance(time).then(() => desk.look())
  const retry = async (corrected = code) => {
    ;[code, isDown] = [corrected, false]
    await mesh.node.admin.deadLetters.retry((await mesh.node.admin.deadLetters.list()).map(({ id }) => id))
    return after('1m')
  }
  return { mesh, desk, after, retry }
}

const does = (flow: Workflow, name: string, options = {}) => flow.step(name, () => world.push(name), options)
const flaky = (flow: Workflow, name: string, options = {}) =>
  flow.step(
    name,
    () => (isDown ? Promise.reject(new PublicError('DOWN', 'down')) : world.push(name)),
    options,
  )
const take = (flow: Workflow, desk: Desk, name: string) => flow.until(name, () => desk.state.inbox.shift())
const note = (flow: Workflow, desk: Desk, name: string, value: unknown) =>
  flow.turn(name, () => desk.state.notes.push(value))
const aborted = ({ signal }: Step) => new Promise((resolve) => signal.addEventListener('abort', resolve))
const failedWith = (text: string) => [expect.stringContaining(text)]

type Race = (reply: () => Promise<unknown>, limit: () => Promise<void>, flow: Workflow, n: number) => unknown
const real: Race = async (reply, limit, flow, n) => (await flow.race(`race ${n}`, { reply, limit })).value

/** Waits twice for a reply, each time for an hour. */
const asking =
  (race: Race, reply = take): Code =>
  async (flow, desk) => {
    for (const n of [1, 2]) {
      const limit = () => flow.sleep(`limit ${n}`, HOUR)
      await note(flow, desk, `note ${n}`, await race(() => reply(flow, desk, `reply ${n}`), limit, flow, n))
    }
  }

describe('[race-ends-losers]', () => {
  test('at every crash, a wait that has lost takes nothing', { tags: 'night' }, async () => {
    await everyCrash({ actors: { Desk } }, async (mesh) => {
      const { desk, after } = await begin(asking(real), mesh)
      await after('90m')
      await desk.post('a', 'b')
      expect(await after('1m')).toEqual({ inbox: ['b'], notes: [undefined, 'a'], open: [] })
    })
  })

  test('of waits that could all end, in nested races, only one does', async () => {
    const { desk, after } = await begin(async (flow, desk) => {
      const pair = (name: string) => () =>
        flow.race(name, { x: () => take(flow, desk, `${name} x`), y: () => take(flow, desk, `${name} y`) })
      await note(flow, desk, 'end', await flow.race('outer', { one: pair('one'), two: pair('two') }))
    })
    await desk.post('a', 'b')
    const notes = [{ winner: 'one', value: { winner: 'x', value: 'a' } }]
    expect(await after('1m')).toEqual({ inbox: ['b'], notes, open: [] })
  })

  const booking =
    (undo: (flow: Workflow) => Promise<unknown>): Code =>
    async (flow) => {
      const book = () =>
        flow
          .step('book', (step) => aborted(step).then(() => world.push('book')))
          .then(() => does(flow, 'confirm'))
          .catch(() => undo(flow))
      await flow.race('race', { book, limit: () => flow.sleep('limit', 5000) })
      await does(flow, 'next')
    }

  test.each<[string, (flow: Workflow) => Promise<unknown>, unknown[]]>([
    ['undoes its work first', (flow) => does(flow, 'undo', ALWAYS), []],
    ['cannot undo its work', (flow) => flaky(flow, 'undo', ALWAYS), failedWith('down')],
    ['would skip its undoing', (flow) => does(flow, 'undo'), failedWith('"undo" did not run')],
  ])('a loser gets its signal, and %s', async (_, undo, open) => {
    const { after, retry } = await begin(booking(undo))
    expect(await after('1m')).toMatchObject({ open })
    expect(await retry(booking((flow) => does(flow, 'undo', ALWAYS)))).toMatchObject({ open: [] })
    expect(world).toEqual(['book', 'undo', 'next'])
  })

  test('the winner stays, although new code makes it slower than a loser that has succeeded', async () => {
    const release =
      (key: string, isSlow: boolean): Code =>
      async (flow, desk) => {
        const { winner } = await flow.race('race', {
          late: () => flow.step('late', (step) => aborted(step).then(() => {})),
          [key]: () =>
            flow.sleep('limit', 5000).then(() => (isSlow ? does(flow, 'new', { added: true }) : 0)),
        })
        await flow.sleep('rest', HOUR)
        await note(flow, desk, 'end', winner)
      }
    const { after, retry } = await begin(release('limit', false))
    await after('1m')
    code = release('renamed', false)
    expect(await after('2h')).toMatchObject({ open: failedWith('"limit" has won') })
    expect(await retry(release('limit', true))).toMatchObject({ notes: ['limit'], open: [] })
  })

  test('a cancellation ends all branches, except those of a race that is not cancellable', async () => {
    const { desk, after } = await begin((flow, desk) =>
      asking(real)(flow, desk).finally(async () => {
        const branches = { receipt: () => take(flow, desk, 'receipt'), limit: () => flow.sleep('z', HOUR) }
        await does(flow, (await flow.race('undo', branches, ALWAYS)).winner, ALWAYS)
      }),
    )
    await desk.cancel()
    expect(await after('30m')).toMatchObject({ open: ['cancelled'] })
    expect([(await after('1h')).open, world]).toEqual([[], ['limit']])
  })

  test('a race waits neither for steps beside it, nor for a promise from outside that a loser awaits', async () => {
    const { after } = await begin(async (flow) => {
      const beside = flow.step('beside', aborted)
      await flow.race('race', {
        beside: () => beside,
        slow: () => flow.sleep('slow', HOUR).finally(() => does(flow, 'undo', ALWAYS)),
        fast: () => flow.sleep('fast', 1000),
      })
      await does(flow, 'next')
    })
    await after('1m')
    expect(world).toEqual(['undo', 'next'])
  })
})

describe('[only-awaited-waits-take]', () => {
  const native: Race = (reply, limit) => Promise.race([reply(), limit()])

  test.each<[string, Race, typeof take]>([
    ['Promise.race', native, take],
    ['callbacks', (reply, limit) => new Promise((end) => [reply().then(end), limit().then(end)]), take],
    ['flow.all inside', (reply, limit, flow) => Promise.any([flow.all([reply]), limit()]), take],
    [
      'a loser that goes on',
      native,
      (flow, desk, name) => take(flow, desk, name).then((text) => does(flow, `log ${name}`).then(() => text)),
    ],
    [
      'a wait that begins after it has lost',
      native,
      async (flow, desk, name) => {
        if (name === 'reply 1') await flow.sleep('first', 1.2 * HOUR)
        return name === 'reply 1' || !isDown ? take(flow, desk, name) : flow.until(name, () => false as const)
      },
    ],
    [
      'a wait that looks, and a turn that takes',
      native,
      async (flow, desk, name) => {
        await flow.until(name, () => desk.state.inbox.length > 0)
        return flow.turn(`take ${name}`, () => desk.state.inbox.shift()!)
      },
    ],
  ])('a race with %s fails, keeps the message, and goes on with flow.race', async (_, race, reply) => {
    const { desk, after, retry } = await begin(asking(race, reply))
    await after('90m')
    await desk.post('a', 'b')
    expect(await after('1m')).toMatchObject({ inbox: ['a', 'b'], open: failedWith('write flow.race') })
    expect(await retry(asking(real, reply))).toEqual({ inbox: ['b'], notes: [undefined, 'a'], open: [] })
  })

  test.each<[string, (wait: () => Promise<unknown>, flow: Workflow) => Promise<unknown>]>([
    ['a promise that is already resolved', (wait) => Promise.race([wait(), 0])],
    ['an error in Promise.all', (wait, flow) => Promise.all([wait(), flaky(flow, 'x')]).catch(() => {})],
    ['an error in flow.all', (wait, flow) => flow.all([wait, () => flaky(flow, 'x')]).catch(() => {})],
  ])('a wait that was left behind by %s takes nothing', async (_, leave) => {
    const { desk, after } = await begin((flow, desk) =>
      leave(() => take(flow, desk, 'left'), flow).then(() => flow.sleep('rest', HOUR)),
    )
    await desk.post('a')
    expect(await after('1m')).toMatchObject({ inbox: ['a'], open: failedWith('"left" would take') })
  })

  test('workers that share a queue go on with flow.all', async () => {
    const pool =
      (all: (flow: Workflow, workers: (() => Promise<void>)[]) => Promise<unknown>): Code =>
      (flow, desk) => {
        const worker = (id: number) => async () => {
          for (const n of [1, 2]) await does(flow, await take(flow, desk, `job ${id}.${n}`))
        }
        return all(flow, [1, 2, 3].map(worker))
      }
    const { desk, after, retry } = await begin(
      pool((_, workers) => Promise.all(workers.map((work) => work()))),
    )
    await desk.post(...'abcdef')
    expect(await after('1m')).toMatchObject({ open: failedWith('write flow.all') })
    expect(await retry(pool((flow, workers) => flow.all(workers)))).toMatchObject({ open: [] })
    expect(world.toSorted()).toEqual([...'abcdef'])
  })

  test('Promise.all is enough for waits that only look, and for two that take', async () => {
    const { desk, after } = await begin(async (flow, desk) => {
      const approval = async (by: string) => {
        await flow.until(by, () => desk.state.inbox.includes(by))
        await note(flow, desk, `note ${by}`, by)
      }
      await Promise.all([...'abc'].map(approval))
      await Promise.all([take(flow, desk, 'one'), take(flow, desk, 'two')])
    })
    await desk.post(...'abc')
    expect(await after('1m')).toEqual({ inbox: ['c'], notes: [...'abc'], open: [] })
  })
})

describe('[only-names-are-awaited]', () => {
  const never = () => new Promise(() => {})

  test.each<[string, Code]>([
    ['at its start', never],
    ['after "a"', (flow) => does(flow, 'a').then(never)],
    ['after "z"', (flow) => Promise.all([never(), flow.sleep('z', 1000)])],
    ['at its start', (flow) => flow.race('race', { never })],
  ])('a foreign promise %s fails the workflow', async (where, waits) => {
    const { after } = await begin(waits)
    expect(await after('1m')).toMatchObject({ open: failedWith(`${where}, the workflow awaits a promise`) })
  })

  test('so does one that wins a race', async () => {
    const event = Promise.withResolvers<void>()
    const { after } = await begin((flow) =>
      flow.race('race', { event: () => event.promise, limit: () => flow.sleep('limit', HOUR) }),
    )
    event.resolve()
    expect(await after('1m')).toMatchObject({ open: failedWith('does not come from flow') })
  })
})

describe('[retry-keeps-handled-errors]', () => {
  /** Two branches fail, and a third goes on afterwards. */
  const branches = async (flow: Workflow): Promise<void> => {
    await flaky(flow, 'optional').catch(() => {})
    const results = await Promise.allSettled([
      flaky(flow, 'a').then(() => does(flow, 'after a')),
      flaky(flow, 'b'),
      flow.sleep('rest', 5000).then(() => does(flow, 'c')),
    ])
    for (const result of results) if (result.status === 'rejected') throw result.reason
  }
  const raced = (flow: Workflow, other: () => Promise<unknown>) =>
    flow.race('race', { a: () => flaky(flow, 'a').then(() => flow.sleep('long', HOUR)), other })

  test.each<[string, Code, string, number]>([
    ['runs the failed branches, although another has gone on', branches, 'a,after a,b,c', 0],
    [
      'leaves them failed after they were undone',
      (flow) => branches(flow).finally(() => does(flow, 'undo')),
      'c,undo',
      1,
    ],
    [
      'repeats only the undoing, if that has failed',
      (flow) => Promise.all([flaky(flow, 'a'), flaky(flow, 'b')]).catch(() => flaky(flow, 'undo')),
      'undo',
      0,
    ],
    [
      'runs a race again that an error has decided',
      (flow) => raced(flow, () => flow.sleep('short', 5000).then(() => does(flow, 'other'))),
      'a,other',
      0,
    ],
    [
      'leaves that race failed if a loser has undone its work',
      (flow) => raced(flow, () => flow.sleep('short', 5000).finally(() => does(flow, 'undo', ALWAYS))),
      'undo',
      1,
    ],
  ])('a retry %s', async (_, failing, done, failures) => {
    const { after, retry } = await begin(failing)
    expect(await after('1h')).toMatchObject({ open: failedWith('down') })
    expect([(await retry()).open.length, world.toSorted().join()]).toEqual([failures, done])
  })
})

test('steps that end together share records, and a later run gets their results', async () => {
  const names = Array.from({ length: 100 }, (_, n) => `step ${n}`)
  const { mesh, after } = await begin(async (flow, desk) => {
    const results = await flow.all(names.map((name) => () => does(flow, name)))
    await flow.sleep('pause', HOUR)
    await note(flow, desk, 'results', results)
  })
  const { records } = await mesh.node.admin.actors.history(Desk, 'a', { limit: 1 })
  expect(records[0]!.record).toBeLessThan(names.length / 4)
  await mesh.deploy({ actors: { Desk } })
  expect(await after('2h')).toMatchObject({ notes: [names.map((name) => world.indexOf(name) + 1)], open: [] })
  expect(world.length).toBe(names.length)
})
