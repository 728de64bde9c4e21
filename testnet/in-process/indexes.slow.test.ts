// Indexes and the change feed, as an app meets them. sim/indexes/ has them under random faults.

import { describe, expect, expectTypeOf, onTestFinished, test, vi } from 'vitest'
import { Actor, type ActorClasses } from '../../node/api/actor.ts'
import type { ActorOptions } from '../../node/api/actor-options.ts'
import {
  type Change,
  type IndexQuery,
  type IndexRange,
  type IndexRef,
  index,
} from '../../node/api/indexes.ts'
import { Residents } from '../../node/kernel/host/residents.ts'
import { restoreOne } from '../../node/modules/past/backup/test-support/restore-one.ts'
import type { ListRange } from '../../node/web/http/expose.ts'
import { createTestMesh, type TestMesh } from './index.ts'
import { rowsOf } from './mesh.ts'
import type { PeerNode } from './peer-node.ts'

interface State {
  owner: string
  at: number
  tags: string[]
  text: string
}

class Plain extends Actor<State> {
  static readonly options: ActorOptions = { idleMs: 1000 }
  override state: State = { owner: '', at: 0, tags: [], text: '' }
  set(changes: Partial<State>) {
    Object.assign(this.state, changes)
  }
  refuse() {
    throw new Error('no')
  }
}

class Ticket extends Plain {
  static readonly indexes = {
    mine: index((s: State) => s.owner && { key: [s.owner, s.at], value: { size: s.text.length } }),
    tags: index((s: State) => s.tags.map((key) => ({ key }))),
  }
}

/** Tickets t0, t1, … of ada and bob in turn. */
async function stage(count: number, actors: ActorClasses = { Ticket }, peers = 3) {
  const mesh = await createTestMesh({ peers, actors, log: () => {} })
  onTestFinished(() => mesh.close())
  const set = (name: string, changes: Partial<State>) => mesh.node.call('Ticket', name, 'set', [changes])
  await Promise.all(
    Array.from({ length: count }, (_, at) => set(`t${at}`, { owner: at % 2 ? 'bob' : 'ada', at })),
  )
  return { mesh, set, node: mesh.node, mine: mesh.node.index('Ticket', 'mine') }
}

async function collected(feed: AsyncIterable<Change>) {
  const given: Change[] = []
  for await (const change of feed) given.push(change)
  return given
}

const names = async (ref: IndexRef, query?: IndexQuery) =>
  (await ref.page(query)).rows.map(({ name }) => name)
const tableOf = (mesh: TestMesh, peer: number) => rowsOf((mesh.peer(peer) as PeerNode).peer)
const changes = (mesh: TestMesh, after?: string) =>
  collected(mesh.node.changes('Ticket', { after, follow: false }))
const brief = (all: readonly Change[]) =>
  all.map(({ name, state }) => `${name} ${(state as State)?.at}`).sort()

describe('an index', () => {
  test('has typed rows, in pages and ranges', async () => {
    const { node, mine } = await stage(8)
    const query = { prefix: ['ada'], reverse: true, limit: 3 } as const
    const first = await node.index(Ticket, 'mine').page(query)
    expectTypeOf(first.rows[0]!.key).toEqualTypeOf<readonly [string, number]>()
    expectTypeOf(first.rows[0]!.value).toEqualTypeOf<{ size: number }>()
    expect(first.rows[0]).toEqual({ name: 't6', key: ['ada', 6], value: { size: 0 } })
    expect(await mine.page({ ...query, after: first.next })).toMatchObject({
      rows: [{ name: 't0' }],
      next: undefined,
    })
    expect(await names(mine, { prefix: ['bob'], gt: 1, lte: 5 })).toEqual(['t3', 't5'])
    expect(await names(mine, { prefix: ['bob'], gte: 1, lt: 5, after: first.next })).toEqual(['t3'])
    expect([
      await mine.count(),
      await mine.count({ prefix: ['ada'] }),
      await mine.count({ prefix: ['ad'] }),
    ]).toEqual([8, 4, 0])
    expect((await mine.get(['bob', 3]))?.name).toBe('t3')
  })

  test('has bounds that are typed like the parts after the prefix', () => {
    type Mine = IndexQuery<readonly ['ada' | 'bob', number | null, Date]>
    const at = new Date()
    const some = ['ada'] as ['ada'] | ['ada', 1]
    const good: Mine[] = [
      { gte: 'a', lt: ['b', 5] },
      { prefix: ['ada'], gt: 1, lte: [5, at], reverse: true },
      { prefix: ['ada', null], lt: at },
      { prefix: some },
      { prefixes: [['ada'], ['bob']], gt: 1 },
      { prefixes: [1, 2].map((n) => ['ada', n]), lt: at },
    ]
    const bad: Mine[] = [
      // @ts-expect-error: the first part is a text
      { lt: 5 },
      // @ts-expect-error: the second is a number
      { prefix: ['ada'], lt: at },
      // @ts-expect-error: also in a list
      { lt: ['ada', at] },
      // @ts-expect-error: also under several prefixes
      { prefixes: [['ada']], lt: at },
      // @ts-expect-error: which are typed like one
      { prefixes: [[1]] },
      // @ts-expect-error: and take its place
      { prefix: ['ada'], prefixes: [['bob']] },
      // @ts-expect-error: there is no fourth
      { prefix: ['ada', 1, at], lt: at },
    ]
    expectTypeOf(good).toEqualTypeOf(bad)
    expectTypeOf({ lt: 5 }).toExtend<IndexQuery<number>>()
    expectTypeOf({ lt: at }).not.toExtend<IndexQuery<number>>()
    expectTypeOf({ prefix: ['ada'] as const, lt: at }).not.toExtend<ListRange<readonly [string, number]>>()
  })

  test('matches a bound only with parts of its type, in pages, counts and watches', async () => {
    const parts = { none: null, no: false, yes: true, one: 1, two: 2, day: new Date(1), text: 'a' }
    const { set, mine } = await stage(0, { Ticket }, 1)
    for (const owner of ['ada', 'bob'])
      for (const [name, at] of Object.entries(parts))
        await set(`${owner} ${name}`, { owner, at: at as never })
    const prefix = ['ada']
    const table: [IndexRange, string[]][] = [
      [{ prefix, lt: new Date(1) }, []],
      [{ prefix, lte: new Date(1) }, ['ada day']],
      [{ prefix, lt: 2 }, ['ada one']],
      [{ prefix, gt: 0 }, ['ada one', 'ada two']],
      [{ prefix, gte: false }, ['ada no', 'ada yes']],
      [{ prefix, gte: [null] }, ['ada none']],
      [{ prefix, lt: 'b' }, ['ada text']],
      [{ lt: ['bob', 2] }, ['ada one', 'ada two', 'bob one']],
      [{ gte: 'ada', lte: ['bob', new Date(5)] }, ['ada day', 'bob day']],
      [{ gt: ['ada', 1], lt: ['bob', 9] }, ['ada two', 'bob one', 'bob two']],
    ]
    for (const [range, expected] of table) {
      expect(await mine.count(range)).toBe(expected.length)
      for (const reverse of [false, true]) {
        const found: string[] = []
        for (let after: string | undefined, isFirst = true; isFirst || after; isFirst = false) {
          const { rows, next } = await mine.page({ ...range, reverse, limit: 1, after })
          found.push(...rows.map(({ name }) => name))
          after = next
        }
        expect(reverse ? found.reverse() : found).toEqual(expected)
      }
      for await (const { rows } of mine.watch(range)) {
        expect(rows.map(({ name }) => name)).toEqual(expected)
        break
      }
    }
    const { next: after } = await mine.page({ prefix, limit: 1 })
    expect(await names(mine, { prefix, lt: 2, after })).toEqual(['ada one'])
    await expect(mine.count({ prefix, gt: 1, lt: new Date() })).rejects.toThrow(
      'gt has a number where lt has a date',
    )
    await expect(mine.page({ gt: ['a', 1], lt: ['b', '1'] })).rejects.toMatchObject({ code: 'BAD_INPUT' })
  })

  test('[bound-fits-keys]: refuses a bound if the keys have only another type, but not if they are null', async () => {
    const { set, mine } = await stage(0, { Ticket }, 1)
    await set('timed', { owner: 'ada', at: 5 })
    await set('open', { owner: 'bob', at: null as never })
    const range = { prefix: ['ada'], lt: new Date() }
    const watched = async (): Promise<unknown> => mine.watch(range)[Symbol.asyncIterator]().next()
    for (const query of [() => mine.page(range), () => mine.count(range), () => mine.counts(range), watched])
      await expect(query()).rejects.toThrow('have a number where the bound has another type')
    for (const prefix of [['bob'], ['nobody']]) expect(await mine.count({ ...range, prefix })).toBe(0)
    expect(await mine.count({ prefix: ['ada'], lt: 5 })).toBe(0)
  })

  test('refuses wrong queries with advice', async () => {
    const { node, mine } = await stage(0)
    expect(() => node.index(Ticket, 'yours' as never)).toThrow('It has mine, tags')
    await expect(node.index('Ticket', 'yours').page()).rejects.toThrow('It has mine, tags')
    for (const query of [
      { prefix: [undefined] },
      { limit: 0 },
      { after: 'x' },
      { prefx: [] },
      { gt: Number.NaN },
      { prefixes: ['ada', 'bob'] },
      { prefixes: null },
      // [undefined-opens-nothing]
      { prefix: undefined },
      { prefixes: undefined },
      { prefix: ['ada'], lt: undefined },
      Promise.resolve({ prefix: ['ada'] }),
      { prefixes: [['ada'], []] },
      { prefix: [], prefixes: [] },
    ])
      await expect(mine.page(query as never)).rejects.toMatchObject({ code: 'BAD_INPUT' })
    const prefixes = Array.from({ length: 1001 }, (_, n) => [n])
    await expect(mine.page({ prefixes } as never)).rejects.toMatchObject({ code: 'TOO_LARGE' })
    for (const query of [{ prefixes: [['ada']], limit: 1 }, { gt: ['ada', 1] }])
      await expect(mine.counts(query)).rejects.toMatchObject({ code: 'BAD_INPUT' })
  })

  test('[query-catches-up]: follows calls, restores and deletions at once, also of large states', async () => {
    const { node, set, mine } = await stage(2)
    const tags = node.index('Ticket', 'tags')
    const { record } = await node.admin.actors.state('Ticket', 't0')
    await set('t0', { tags: ['b', 'a', 'a'], text: 'x'.repeat(50_000) })
    expect((await tags.page()).rows.map(({ key }) => key)).toEqual(['a', 'b'])
    expect((await mine.get('ada'))?.value).toEqual({ size: 50_000 })
    await restoreOne(node, 'Ticket', 't0', { record })
    expect(await tags.count()).toBe(0)
    await node.deleteActor('Ticket', 't0')
    expect(await names(mine)).toEqual(['t1'])
  })

  test('has what relaxed durability has answered', async () => {
    class Relaxed extends Ticket {
      static override readonly options = { durability: { everyMs: 60_000 } }
    }
    const { mesh, set, mine } = await stage(1, { Ticket: Relaxed })
    await mesh.advance(2000)
    await set('t0', { at: 5 })
    expect((await mine.get('ada'))?.key).toEqual(['ada', 5])
  })

  test('that is watched follows relaxed durability, and causes no writes of its own', async () => {
    class Relaxed extends Ticket {
      static override readonly options = { durability: { everyMs: 1000 } }
    }
    const { mesh, set, mine } = await stage(1, { Ticket: Relaxed })
    const shown: unknown[] = []
    mine.watch().subscribe(({ value }) => shown.push(value?.rows[0]?.key))
    for (let at = 1; at <= 60; at++) {
      await set('t0', { at })
      await mesh.advance(50)
    }
    await mesh.advance(2000)
    expect(shown.at(-1)).toEqual(['ada', 60])
    expect(shown.length).toBeLessThan(10)
  })

  test('that is new fills itself at the first new host, with migrations and new fields, and starts no actor', async () => {
    const started = vi.fn()
    class Next extends Actor {
      static readonly version = 1
      static readonly migrate = ({ owner }: State) => ({ assignee: owner.toUpperCase() })
      static readonly indexes = { mine: index((s) => ({ key: [s.assignee, s.labels.length] })) }
      override state = { assignee: '', labels: ['new'] }
      override onActivate() {
        started()
      }
    }
    const { mesh, mine } = await stage(20, { Ticket: Plain })
    await mesh.advance('1 minute')
    await mesh.restart(mesh.peers[0]!, { actors: { Ticket: Next } })
    expect(await mine.count({ prefix: ['ADA', 1] })).toBe(10)
    expect(started).not.toHaveBeenCalled()
  })

  test('serves without an old state for which its function fails, and names that until it changes', async () => {
    class Strict extends Plain {
      static readonly indexes = { mine: index((s: State) => ({ key: s.at / s.at })) }
    }
    const { mesh, set, mine } = await stage(3, { Ticket: Plain })
    await mesh.deploy({ actors: { Ticket: Strict } })
    expect(await mine.page({ allowPartial: true })).toMatchObject({ rows: { length: 2 }, incomplete: true })
    expect(await mine.status()).toMatchObject({
      failed: 1,
      failures: [{ name: 't0', why: expect.stringContaining('NaN') }],
    })
    await set('t0', { at: 9 })
    expect(await mine.status()).not.toHaveProperty('failed')
    expect(await mine.count()).toBe(3)
  })

  test('[index-is-whole]: does not leave out a new field because the constructor has failed', async () => {
    class Broken extends Plain {
      static readonly indexes = { mine: index((s) => s.isOpen && { key: s.at }) }
      override state = { ...JSON.parse('no configuration'), isOpen: true }
    }
    const { mesh, mine } = await stage(1, { Ticket: Plain }, 1)
    await mesh.deploy({ actors: { Ticket: Broken } })
    await expect(mine.count()).rejects.toThrow(/lacks 1 of 1 actors.*its constructor failed/)
  })

  const releaseWith = (helper: (state: State) => string) =>
    class extends Plain {
      static readonly indexes = { mine: index((s: State) => ({ key: helper(s) })) }
    }

  test('[rows-follow-code]: follows a changed helper of its function', async () => {
    const { mesh, mine } = await stage(4, { Ticket: releaseWith(({ owner }) => owner) })
    await mesh.advance(2000)
    await mesh.deploy({ actors: { Ticket: releaseWith(({ owner }) => owner.toUpperCase()) } })
    expect(await mine.count({ prefix: ['ADA'] })).toBe(2)
  })

  test('[rows-follow-code]: a restart builds nothing anew, and finds the one row that differs', async () => {
    const { mesh, mine } = await stage(300, { Ticket: releaseWith(({ owner }) => owner) }, 1)
    expect(await mine.count()).toBe(300)
    const write = vi.spyOn(tableOf(mesh, mesh.peers[0]!), 'write')
    await mesh.deploy({ actors: { Ticket: releaseWith(({ owner, at }) => (at === 230 ? 'eve' : owner)) } })
    await mesh.advance(5000)
    expect(await names(mine, { prefix: ['eve'] })).toEqual(['t230'])
    expect(write.mock.calls.flat(2).length).toBeLessThan(50)
  })

  test('[rows-follow-code]: every replica makes the rows of a large state again', async () => {
    const { mesh, set } = await stage(0, { Ticket: releaseWith(({ owner }) => owner) })
    await set('t0', { owner: 'ada', text: 'x'.repeat(50_000) })
    await mesh.advance(2000)
    await mesh.deploy({ actors: { Ticket: releaseWith(({ owner }) => owner.toUpperCase()) } })
    for (const n of mesh.peers)
      expect(await mesh.peer(n).index('Ticket', 'mine').page()).toMatchObject({ rows: [{ key: 'ADA' }] })
  })

  test('has three replicas among five hosts, and leaves no rows when it is removed', async () => {
    const { mesh, mine } = await stage(4, { Ticket }, 5)
    const holders = async () =>
      (await Promise.all(mesh.peers.map((n) => tableOf(mesh, n).count('', '~')))).filter(Boolean)
    for (let n = 0; n < 70; n++) await mesh.advance(1000)
    expect(await holders()).toHaveLength(3)
    expect(await mine.count()).toBe(4)
    await mesh.deploy({ actors: { Ticket: Plain } })
    expect(await holders()).toEqual([])
  })

  test('wakes only the watches of the range that has changed', async () => {
    const { mesh, set, mine } = await stage(2)
    const seen: number[] = []
    mine.watchCount({ prefix: ['ada'] }).subscribe(({ value }) => seen.push(value!))
    await mesh.advance(2000)
    const reads = mesh.peers.map((n) => vi.spyOn(tableOf(mesh, n), 'count'))
    await set('t2', { owner: 'bob' })
    await mesh.advance(2000)
    expect(reads.flatMap(({ mock }) => mock.calls)).toEqual([])
    await set('t2', { owner: 'ada' })
    await mesh.advance(200)
    expect(seen).toEqual([1, 2])
  })
})

describe('the change feed', () => {
  test('begins with each state once, and resumes after any of them', async () => {
    const { mesh, node, set } = await stage(5, { Ticket: Plain })
    await mesh.deploy()
    await set('t1', { at: 11 })
    await node.deleteActor('Ticket', 't4')
    const given = await changes(mesh)
    expect(brief(given)).toEqual(['t0 0', 't1 11', 't2 2', 't3 3'])
    for (const [n, { cursor }] of given.entries())
      expect(brief(await changes(mesh, cursor))).toEqual(brief(given.slice(n + 1)))
  })

  test('[copies-are-no-changes], [feed-misses-nothing]: a cursor survives the end of all its journals', async () => {
    const { mesh, node, set } = await stage(6, { Ticket: Plain })
    const { cursor } = (await changes(mesh)).at(-1)!
    await set('t1', { at: 11 })
    await node.deleteActor('Ticket', 't2')
    await expect(node.call('Ticket', 'never', 'refuse', [])).rejects.toThrow()
    await mesh.deploy()
    await node.admin.actors.erase()
    expect(brief(await changes(mesh, cursor))).toEqual(['t1 11', 't2 undefined'])
  })

  test('[cursor-expires]: only once a deletion is forgotten, and then an index that was away is built anew', async () => {
    const { mesh, node } = await stage(3)
    const { cursor } = (await changes(mesh)).at(-1)!
    const away = mesh.peers[2]!
    await mesh.advance('3 days')
    expect(await changes(mesh, cursor)).toEqual([])
    await mesh.crash(away)
    await node.deleteActor('Ticket', 't0')
    await node.admin.actors.erase()
    await mesh.advance('3 days')
    await node.admin.actors.erase()
    await expect(changes(mesh, cursor)).rejects.toMatchObject({ code: 'CURSOR_EXPIRED' })
    await mesh.restart(away)
    await mesh.advance(2000)
    expect(await names(mesh.peer(away).index('Ticket', 'mine'))).toEqual(['t2', 't1'])
  })

  class Dedicated extends Plain {
    static override readonly options: ActorOptions = { resources: {} }
  }

  test.each([
    ['share shards', Plain],
    ['have shards of their own', Dedicated],
  ])(
    '[cursor-expires]: never if it has missed no deletion of actors that %s',
    { tags: 'night' },
    async (_, Ticket) => {
      const { mesh, node, set } = await stage(4, { Ticket })
      const forgotten = () =>
        (mesh.peer(0) as PeerNode).peer.driver.registry!.shards.types.get('Ticket')!.forgotten
      let { cursor } = (await changes(mesh)).at(-1)!
      for (const name of ['t0', 't1', 't2']) {
        const [stale, before] = [cursor, forgotten()]
        await set(name, { at: 7 })
        await node.deleteActor('Ticket', name)
        cursor = (await changes(mesh, cursor)).at(-1)!.cursor
        await mesh.deploy() // The tombstone moves, and is copied.
        await node.admin.actors.erase()
        const { cursor: later } = (await changes(mesh)).at(-1)!
        await mesh.advance('3 days')
        await node.admin.actors.erase()
        expect(forgotten()).not.toEqual(before)
        expect([await changes(mesh, cursor), await changes(mesh, later)]).toEqual([[], []])
        await expect(changes(mesh, stale)).rejects.toMatchObject({ code: 'CURSOR_EXPIRED' })
      }
      expect(forgotten()!.length).toBeLessThan(3)
    },
  )

  test('[cursor-expires]: when the type is deleted as a whole', async () => {
    const { mesh, node } = await stage(2, { Ticket: Plain })
    const { cursor } = (await changes(mesh)).at(-1)!
    await mesh.deploy({ actors: {} })
    expect(await changes(mesh)).toHaveLength(2)
    await node.admin.actors.deleteAll('Ticket')
    await expect(changes(mesh, cursor)).rejects.toMatchObject({ code: 'CURSOR_EXPIRED' })
  })

  test('loads each large state once, and only when its reader is nearly there', {
    tags: 'night',
  }, async () => {
    const { mesh, node, set } = await stage(0, { Ticket: Plain }, 1)
    const all = ['a', 'b', 'c', 'd', 'e']
    for (const name of all) await set(name, { text: 'x'.repeat(2_200_000) })
    await mesh.advance('5 seconds') // The type's migration makes a pass of its own, whose lookups must not count.
    const { cursor: after } = (await changes(mesh)).at(-1)!
    await Promise.all(all.map((name) => set(name, { at: 1 })))
    const lookUps = vi.spyOn(Residents.prototype, 'with')
    onTestFinished(() => lookUps.mockRestore())
    const loaded: number[] = []
    for await (const _ of node.changes('Ticket', { after, follow: false }))
      loaded.push(lookUps.mock.calls.length)
    expect(loaded).toEqual([2, 3, 4, 5, 5])
  })

  test('gives a state of a newer class only to a reader that has named none', async () => {
    class Next extends Plain {
      static readonly version = 1
    }
    const { mesh, node, set } = await stage(0, { Ticket: Plain }, 1)
    await mesh.deploy({ actors: { Ticket: Next } })
    await set('t0', { at: 1 })
    expect(brief(await changes(mesh))).toEqual(['t0 1'])
    await expect(collected(node.changes(Plain, { follow: false }))).rejects.toThrow('newer class')
  })

  test('follows until its signal, and refuses what it cannot read', async () => {
    const { node, set } = await stage(0)
    const stop = new AbortController()
    const reader = node.changes(Ticket, { signal: stop.signal })[Symbol.asyncIterator]()
    const [first] = await Promise.all([reader.next(), set('t0', { at: 1 })])
    expect(first.value.state.at).toBe(1)
    const waiting = reader.next()
    stop.abort()
    await expect(waiting).rejects.toMatchObject({ code: 'CALL_CANCELLED' })
    expect(() => node.changes(Ticket, { after: 'nonsense' })).toThrow('not a cursor')
    await expect(collected(node.changes('Tickt'))).rejects.toMatchObject({ code: 'UNKNOWN_TYPE' })
  })
})
