// An actor with many entries in one index: what a change costs, and that its rows stay those of its state.

import * as fc from 'fast-check'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Actor } from '../../node/api/actor.ts'
import { index, unique } from '../../node/api/indexes.ts'
import { restoreOne } from '../../node/modules/past/backup/test-support/restore-one.ts'
import { createTestMesh } from './index.ts'

interface State {
  fans: Set<string>
  about: { title: string; views: number }
  aliases: string[]
}

const names = (length: number, start = 'u') => Array.from({ length }, (_, n) => `${start}${n}`)
const fanEntries = (s: State) =>
  [...s.fans].map((key) => ({ key: [key, s.about.title.length], value: s.about.title }))

async function stage(peers = 1) {
  const [ofFans, ofAliases] = [vi.fn(fanEntries), vi.fn((s: State) => s.aliases.map((key) => ({ key })))]
  class Article extends Actor<State> {
    static readonly options = { methods: { read: { read: true } } }
    static readonly indexes = { fan: index(ofFans), alias: unique(ofAliases) }
    override state: State = { fans: new Set(), about: { title: '', views: 0 }, aliases: [] }
    like(users: readonly string[]) {
      for (const user of users) this.state.fans.add(user)
    }
    unlike(user: string) {
      this.state.fans.delete(user)
    }
    rename(title: string) {
      this.state.about.title = title
    }
    view() {
      this.state.about.views++
    }
    alias(aliases: readonly string[], fan = '') {
      this.state.aliases.push(...aliases)
      if (fan) this.state.fans.add(fan)
    }
    read() {
      return this.state
    }
  }
  const mesh = await createTestMesh({ peers, actors: { Article }, log: () => {} })
  onTestFinished(() => mesh.close())
  const { node } = mesh
  return {
    mesh,
    node,
    Article,
    ofFans,
    ofAliases,
    article: node.actor(Article, 'a'),
    fans: node.index(Article, 'fan'),
  }
}

test('a change runs the functions that have read what it changes once, and the others not at all', async () => {
  const { mesh, article, fans, ofFans, ofAliases } = await stage(3)
  await article.like(names(100))
  await article.alias(names(100))
  const runsFor = async (change: () => Promise<unknown>) => {
    await mesh.advance(5000)
    for (const spy of [ofFans, ofAliases]) spy.mockClear()
    await change()
    await mesh.advance(5000)
    return [ofFans.mock.calls.length, ofAliases.mock.calls.length]
  }
  expect(await runsFor(() => article.view())).toEqual([0, 0])
  expect(await runsFor(() => article.like(['ada']))).toEqual([1, 0])
  expect(await runsFor(() => article.rename('tea'))).toEqual([1, 0])
  expect(await fans.get(['ada', 3])).toMatchObject({ value: 'tea' })
})

test('[kept-entries-fit-state]: the rows are those of the state, however that has changed', {
  tags: 'night',
}, async () => {
  const { node, Article, fans } = await stage()
  await node.actor(Article, 'other').alias(['taken'])
  let runs = 0
  const step = fc.tuple(
    fc.constantFrom(
      'like',
      'unlike',
      'rename',
      'view',
      'refused',
      'transaction',
      'restore',
      'restart',
      'import',
    ),
    fc.nat(60).map((n) => `u${n}`),
  )
  await fc.assert(
    fc.property(fc.array(step, { minLength: 8 }), async (steps) => {
      const name = `a${runs++}`
      const article = node.actor(Article, name)
      await article.like(names(50))
      const { record } = await node.admin.actors.state('Article', name)
      for (const [kind, user] of steps) {
        if (kind === 'like') await article.like([user])
        else if (kind === 'refused')
          await expect(article.alias(['taken'], 'eve')).rejects.toMatchObject({ code: 'TAKEN' })
        else if (kind === 'transaction') await node.transaction((tx) => tx.actor(Article, name).unlike(user))
        else if (kind === 'restore') await restoreOne(node, 'Article', name, { record })
        else if (kind === 'restart') await node.admin.actors.restart(Article, name)
        else if (kind === 'import') {
          const state = { ...(await article.read()), fans: new Set(names(50, user)) }
          await node.admin.actors.import(Article, { name, version: 0, state }, { replace: true })
        } else await article[kind](user)
        const { rows } = await fans.page()
        const expected = fanEntries(await article.read()).map((entry) => ({ name, ...entry }))
        expect(new Set(rows)).toEqual(new Set(expected))
      }
      await node.deleteActor(Article, name)
    }),
    { numRuns: 10, endOnFailure: true },
  )
})

test('beyond its limits, the error points to relations', async () => {
  const { article, fans } = await stage()
  await article.like(names(10_000))
  await expect(article.like(['ada'])).rejects.toThrow(/more than 10000 entries.*relations\.md/)
  await expect(article.rename('x'.repeat(2000))).rejects.toThrow(/more than \d+ bytes.*relations\.md/)
  expect(await fans.count()).toBe(10_000)
})
