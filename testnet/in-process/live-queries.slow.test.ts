// What apps do with live queries, on a test mesh. node/modules/watches/live-query.slow.test.ts has the faults.

import { beforeEach, describe, expect, expectTypeOf, onTestFinished, test } from 'vitest'
import { Actor, type ActorContext, index, type Watch, type WatchState } from '../../node/index.ts'
import { Article, Author, runs, Views } from '../../node/modules/queries/test-support/blog.ts'
import { createTestMesh } from './index.ts'

let code: (context: ActorContext, n: number) => unknown

/** Watches whatever a test gives it. */
class Probe extends Actor {
  static readonly options = { methods: { run: { read: true } } }
  async run(n = 0): Promise<unknown> {
    runs.push(`probe ${n}`)
    return code(this.context, n)
  }
}

/** It has no stand-ins. */
class Member extends Actor<{ nick: string }> {
  static readonly options = { methods: { nick: { read: true }, join: { creates: true } } }
  override state = { nick: '' }
  join(nick: string): void {
    this.state.nick = nick
  }
  nick(): string {
    return this.state.nick
  }
}

class WithFields extends Actor {
  static readonly options = { methods: { later: { read: true }, promised: { read: true } } }
  getState() {
    return {}
  }
  loadState(): void {}
  async later() {}
  promised() {
    return this.context.actor(Author, 'ada').nick()
  }
}

class Audit extends Actor {
  static readonly options = { methods: { sum: { read: true, transaction: true } } }
  async sum() {}
}

const actors = { Author, Article, Views, Probe, Member, WithFields, Audit }

beforeEach(() => {
  runs.length = 0
})

async function begin(peers = 3) {
  const mesh = await createTestMesh({ actors, peers, log: () => {} })
  onTestFinished(() => mesh.close())
  await mesh.actor(Author, 'ada').rename('Ada')
  await mesh.actor(Author, 'bob').rename('Bob')
  await mesh.actor(Article, 'one').publish('news', 'ada')
  await mesh.actor(Article, 'two').publish('tales', 'bob')
  const see = async <T>(watch: Watch<T>) => {
    const seen = { watch, values: [] as T[], state: undefined as WatchState<T> | undefined }
    watch.subscribe((state) => {
      if (state.hasValue && state.value !== seen.values.at(-1)) seen.values.push(state.value as T)
      seen.state = state
    })
    await watch.fresh()
    return seen
  }
  const probe = (given: typeof code) => {
    code = given
    return mesh.actor(Probe, 'x').watch.run()
  }
  return { mesh, see, probe, views: mesh.actor(Views, 'all') }
}

const codeOf = ({ code }: { code: string }): string => code

describe.each([
  [1, 'a stand-in'],
  [3, 'a stand-in'],
  [3, 'an actor'],
])('on %i peers, at %s', (peers, at) => {
  async function withViews() {
    const begun = await begin(peers)
    if (at === 'an actor') await begun.views.visit()
    return begun
  }

  test('a list follows its index, its authors and its own state', async () => {
    const { mesh, see, views } = await withViews()
    expectTypeOf(views.watch.shelf).toEqualTypeOf<(shelf: string) => Watch<string>>()
    const { values } = await see(views.watch.shelf('news'))
    for (const change of [
      () => mesh.actor(Author, 'ada').rename('Lady'),
      () => mesh.actor(Article, 'two').publish('news', 'bob'),
      () => mesh.actor(Author, 'bob').rename('Rob'),
      () => mesh.node.deleteActor(Article, 'one'),
      () => views.head('News: '),
      () => views.head('Olds: '),
    ]) {
      await change()
      await mesh.settle()
    }
    expect(values).toEqual([
      'one by Ada',
      'one by Lady',
      'one by Lady,two by Bob',
      'one by Lady,two by Rob',
      'two by Rob',
      'News: two by Rob',
      'Olds: two by Rob',
    ])
  })

  test('[only-read-inputs-count]: a change runs only the lists that show it, also after a long time', async () => {
    const { mesh, see, views } = await withViews()
    await Promise.all(['news', 'tales', 'empty'].map((shelf) => see(views.watch.shelf(shelf))))
    const runsOf = async (change: Promise<unknown>) => {
      runs.length = 0
      await change
      await mesh.settle()
      return runs
    }
    expect(await runsOf(mesh.advance('5 minutes'))).toEqual(['news', 'tales', 'empty']) // One refresh.
    expect(await runsOf(mesh.actor(Author, 'ada').rename('Lady'))).toEqual(['news'])
    expect(await runsOf(mesh.actor(Author, 'bob').visit())).toEqual([])
    if (at === 'an actor') expect(await runsOf(views.visit())).toEqual([])
    expect(await runsOf(mesh.actor(Article, 'one').publish('news', 'bob'))).toEqual(['news'])
    expect(await runsOf(mesh.actor(Author, 'ada').rename('Ada'))).toEqual([])
  })

  test('a query reads other queries, and `fresh` covers them all', async () => {
    const { mesh, see, views } = await withViews()
    const { watch, values } = await see(views.watch.shelves(['news', 'tales']))
    for (const nick of ['A', 'B', 'C']) {
      await mesh.actor(Author, 'ada').rename(nick)
      await mesh.actor(Article, 'two').publish('tales', nick === 'B' ? 'bob' : 'ada')
      await watch.fresh()
      expect(values.at(-1)).toEqual([`one by ${nick}`, `two by ${nick === 'B' ? 'Bob' : nick}`])
    }
  })
})

describe('an input that fails', () => {
  test.each([
    ['has a stand-in', ({ actor }: ActorContext) => actor(Author, 'cy').nick(), ''],
    ['throws', ({ actor }: ActorContext) => actor(Author, 'cy').knownNick(), 'ACTOR_ERROR'],
    [
      'must exist',
      ({ actor }: ActorContext) => actor(Author, 'cy').with({ mustExist: true }).nick(),
      'NOT_FOUND',
    ],
    ['has no stand-in', ({ actor }: ActorContext) => actor(Member, 'cy').nick(), 'NOT_FOUND'],
  ])('[input-outlasts-errors]: it %s, is created, deleted and created again', async (_how, read, absent) => {
    const { mesh, see, probe } = await begin()
    const { values } = await see(probe((context) => read(context).catch(codeOf)))
    for (const nick of ['Cy', undefined, 'Cyril']) {
      for (const type of [Author, Member]) if (nick === undefined) await mesh.node.deleteActor(type, 'cy')
      if (nick !== undefined) await mesh.actor(Author, 'cy').rename(nick)
      if (nick !== undefined) await mesh.actor(Member, 'cy').join(nick)
      await mesh.settle()
      expect(values.at(-1)).toBe(nick ?? absent)
    }
    runs.length = 0
    await mesh.advance('10s') // One refresh.
    expect([values, runs.length]).toEqual([[absent, 'Cy', absent, 'Cyril'], 1])
  })

  test('an actor whose name was kept is asked again until it is back', async () => {
    const { mesh, see, probe } = await begin()
    const { values } = await see(probe(({ actor }) => actor(Author, 'ada').nick().catch(codeOf)))
    runs.length = 0
    await mesh.node.deleteActor(Author, 'ada', { keepName: true })
    await mesh.advance('10s')
    await mesh.node.createActor(Author, 'ada')
    await mesh.advance('3s')
    expect([values, runs.length]).toEqual([['Ada', 'ACTOR_DIED', ''], 3]) // Two changes, and one refresh.
  })

  test('an error that the query does not catch ends it, as it would end a call', async () => {
    const { mesh, see, probe } = await begin()
    const seen = await see(probe(({ actor }) => actor(Author, 'ada').knownNick()))
    await mesh.actor(Author, 'ada').rename('')
    await mesh.settle()
    expect(seen.state).toMatchObject({ isOver: true, error: { name: 'RangeError' } })
    await expect(probe(({ actor }) => actor(Member, 'cy').nick()).fresh()).rejects.toThrow(
      'Probe/x.run failed because its own call failed: Member/cy does not exist',
    )
  })
})

describe.each([1, 3])('stored states on %i peers', (peers) => {
  test('they follow changes, creations and deletions', async () => {
    const { mesh, see, probe } = await begin(peers)
    const nicks = (states: readonly ({ nick: string } | undefined)[]) =>
      states.map((state) => state?.nick ?? '-')
    const { values } = await see(
      probe(
        async ({ states }) =>
          `${nicks(await states(Author, ['ada', 'cy']))} ${nicks(await states(Member, ['cy']))}`,
      ),
    )
    for (const change of [
      () => mesh.actor(Author, 'ada').rename('Lady'),
      () => mesh.node.createActor(Author, 'cy'),
      () => mesh.actor(Member, 'cy').join('Cy'),
      () => mesh.node.deleteActor(Author, 'cy'),
      () => mesh.node.deleteActor(Author, 'ada', { keepName: true }),
    ]) {
      await change()
      await mesh.settle()
    }
    expect(values).toEqual(['Ada,- -', 'Lady,- -', 'Lady, -', 'Lady, Cy', 'Lady,- Cy', '-,- Cy'])
  })

  test('a page with states follows its rows and their states', async () => {
    const { mesh, see, probe } = await begin(peers)
    const { watch, values } = await see(
      probe(async ({ index }) => {
        const { rows } = await index(Article, 'byShelf').page({ prefix: ['news'], states: true })
        return rows.map(({ name, state }) => `${name} ${state.shelf} ${state.likes}`).join()
      }),
    )
    for (const change of [
      () => mesh.actor(Article, 'one').like(),
      () => mesh.actor(Article, 'two').publish('news', 'bob'),
      () => mesh.actor(Article, 'one').publish('tales', 'ada'),
    ]) {
      await change()
      await watch.fresh()
    }
    expect(values).toEqual(['one news 0', 'one news 1', 'one news 1,two news 0', 'two news 0'])
  })
})

test('a method gets results of its own, which it may change, and reads the key-value store', async () => {
  const { mesh, see, probe } = await begin()
  const { values } = await see(
    probe(async ({ index, kv }) => {
      const page = () => index(Article, 'byShelf').page()
      const lengths = [(await page()).rows as unknown[], (await page()).rows as unknown[]].map((rows) =>
        rows.push(0),
      )
      return `${lengths} ${(await kv.get('motto'))?.value}`
    }),
  )
  await mesh.kv.put('motto', 'hello')
  await mesh.settle()
  expect(values).toEqual(['3,3 undefined', '3,3 hello'])
})

test('several prefixes and counts are inputs like any query', { tags: 'night' }, async () => {
  const { mesh, see, probe } = await begin()
  const { values } = await see(
    probe(async ({ index }) => {
      const [byShelf, prefixes] = [index(Article, 'byShelf'), [['news'], ['poems']] as [string][]]
      const [{ rows }, counts] = [await byShelf.page({ prefixes }), await byShelf.counts({ prefixes })]
      return `${rows.map(({ name }) => name)}: ${counts.rows.map(({ count }) => count)}`
    }),
  )
  await mesh.actor(Article, 'two').publish('poems', 'bob')
  await mesh.settle()
  expect(values).toEqual(['one: 1,0', 'one,two: 1,1'])
})

test('it waits for an index that is not ready, and says so', async () => {
  class Plain extends Actor<{ text?: string }> {
    override state: { text?: string } = {}
    write(text?: string): void {
      if (text !== undefined) this.state.text = text
    }
  }
  class Note extends Plain {
    static readonly indexes = { byText: index(({ text }: Plain['state']) => ({ key: text!.trim() })) }
  }
  const mesh = await createTestMesh({ actors: { Note: Plain, Probe }, peers: 1, log: () => {} })
  onTestFinished(() => mesh.close())
  await mesh.actor(Plain, 'a').write()
  await mesh.restart(0, { actors: { Note, Probe } })
  code = ({ index }) => index(Note, 'byText').count()
  const watch = mesh.actor(Probe, 'x').watch.run()
  let value: unknown
  watch.subscribe((state) => {
    value = state.value
  })
  await expect(watch.fresh()).rejects.toThrow('Note.indexes.byText is not ready')
  await mesh.actor('Note', 'a').write!('repaired')
  await watch.fresh()
  expect(value).toBe(1)
})

test('what cannot be live is refused, with advice', async () => {
  const { mesh, probe } = await begin(1)
  const refused = (given: typeof code) => expect(probe(given).fresh()).rejects
  await refused(({ actor }) => actor(Author, 'ada').rename('x')).toThrow('nor called by a watched method')
  await refused(({ actor }) => actor(Author, 'ada').send.rename('x')).toThrow("can't send")
  await refused(({ actor }) => actor(Author, 'ada').watch.nick().fresh()).toThrow(
    'instead of a feed, a watch',
  )
  await refused(({ changes }) => changes(Article)[Symbol.asyncIterator]().next()).toThrow('instead of a feed')
  await refused(({ index }) => index(Article, 'byShelf').status()).toThrow('or a status')
  await refused(({ actor }) =>
    Promise.all(Array.from({ length: 5001 }, (_, n) => actor(Author, `${n}`).nick())),
  ).toThrow('more than 5000 different calls')
  expect(() => mesh.actor(WithFields, 'x').watch.later()).toThrow('Move it to a class without getState')
  await expect(mesh.actor(WithFields, 'x').watch.promised().fresh()).rejects.toThrow('without getState')
  expect(() => mesh.actor(Audit, 'x').watch.sum()).toThrow('it is a transaction')
  expect(await mesh.actor(Author, 'ada').nick()).toBe('Ada')
})

test('[depth-breaks-cycles]: queries that begin to read each other end with advice', async () => {
  const { mesh, see } = await begin()
  code = async ({ actor }, n) =>
    n === 0 || (await actor(Author, 'ada').nick()) === 'Lady' ? actor(Probe, 'x').run(1 - n) : 'no circle'
  const all = [await see(mesh.actor(Probe, 'x').watch.run(0)), await see(mesh.actor(Probe, 'x').watch.run(1))]
  await mesh.actor(Author, 'ada').rename('Lady')
  for (const { watch } of all) await expect(watch.fresh()).rejects.toThrow('may read each other in a circle')
})

test('a list goes on through a deployment that changes all its classes, and adds an index', async () => {
  const { mesh, see, views } = await begin()
  class NewAuthor extends Author {
    static override readonly options = {
      methods: { nick: { read: true }, knownNick: { read: true }, signature: { read: true } },
    } as never
    signature(): string {
      return `~${this.state.nick}`
    }
  }
  class NewArticle extends Article {
    static override readonly indexes = {
      ...Article.indexes,
      byAuthor: index(({ author }: { author: string }) => ({ key: author })),
    }
  }
  class NewViews extends Views {
    override async shelf(): Promise<string> {
      const count = await this.context.index(NewArticle, 'byAuthor').count({ prefix: ['ada'] })
      return `${count} by ${await this.context.actor(NewAuthor, 'ada').signature()}`
    }
  }
  const seen = await see(views.watch.shelf('news'))
  await mesh.deploy({ actors: { ...actors, Author: NewAuthor, Article: NewArticle, Views: NewViews } })
  await mesh.actor(Author, 'ada').rename('Lady')
  await seen.watch.fresh()
  expect(seen.state).toMatchObject({ value: '1 by ~Lady', live: true })
})

test.each(['states', 'page'])(
  'a query on an older host waits for a state of a newer version, and goes on after the deployment (%s)',
  async (how) => {
    class NewArticle extends Article {
      static readonly version = 1
      static migrate = (state: Article['state']) => ({ ...state, likes: 10 * state.likes })
    }
    const others = { Author, Article }
    const peers = [{ actors: { Probe } }, { actors: others }, { actors: others }]
    const mesh = await createTestMesh({ actors, peers, log: () => {} })
    onTestFinished(() => mesh.close())
    await mesh.actor(Article, 'one').publish('news', 'ada')
    await mesh.actor(Article, 'one').like()
    code = async ({ states, index }) =>
      how === 'states'
        ? (await states(Article, ['one']))[0]?.likes
        : (await index(Article, 'byShelf').page({ states: true })).rows[0]?.state.likes
    const watch = mesh.actor(Probe, 'x').watch.run()
    let state: WatchState<unknown> | undefined
    watch.subscribe((next) => {
      state = next
    })
    await watch.fresh()
    for (const peer of [1, 2]) await mesh.restart(peer, { actors: { Author, Article: NewArticle } })
    await mesh.actor(NewArticle, 'one').like()
    await mesh.advance('10s')
    expect(state).toMatchObject({ value: 1, live: false, error: undefined })
    await expect(watch.fresh()).rejects.toThrow('has version 1')
    await mesh.restart(0, { actors: { Probe, Article: NewArticle } })
    await watch.fresh()
    expect(state).toMatchObject({ value: 11, live: true })
  },
)
