// What one more favourite costs an article that has many: in a Set under an index, and as a relation. One peer does all the
// work, so its processor time has the call, the rows and the queries.

import { randomUUID } from 'node:crypto'
import { Actor, createNode, index } from '../../node/index.ts'
import { type Case, type MetricRow, metric } from '../harness/case.ts'
import { each } from '../harness/drive.ts'

const SIZES = [100, 1000, 9000, 100_000]
/** An index function gives at most 10,000 entries. */
const MOST_IN_A_SET = 9000
const REPEATS = 200
const IN_FLIGHT = 256

class Article extends Actor {
  static readonly indexes = {
    byFan: index((s: Article['state']) => Array.from(s.fans, (key) => ({ key }))),
  }
  override state = { fans: new Set<string>(), views: 0 }
  like(users: readonly string[]): void {
    for (const user of users) this.state.fans.add(user)
  }
  unlike(user: string): void {
    this.state.fans.delete(user)
  }
  view(): void {
    this.state.views++
  }
}

const pair = (user: string, article: string): string => `${user}:${article}`

/** The relation of examples/relation.ts, which imports the built package and not these sources. */
class Favourite extends Actor {
  static readonly options = { methods: { has: { read: true } } }
  static readonly indexes = {
    byFrom: index(({ since }: Favourite['state'], name) => since && { key: name.split(':'), value: since }),
    byTo: index(
      ({ since }: Favourite['state'], name) => since && { key: name.split(':').reverse(), value: since },
    ),
  }
  override state = { since: null as Date | null }
  add(): void {
    this.state.since ??= this.context.time
  }
  remove(): void {
    this.context.deleteSelf()
  }
  has(): boolean {
    return this.state.since !== null
  }
}

type Work = Readonly<Record<string, () => Promise<unknown>>>

async function msOf(work: () => Promise<unknown>): Promise<number> {
  const before = process.cpuUsage()
  for (let n = 0; n < REPEATS; n++) await work()
  const { user, system } = process.cpuUsage(before)
  return (user + system) / 1000 / REPEATS
}

export const favourites: Case = {
  name: 'favourites',
  about: 'processor time of a favourite and a count, in a Set and in a relation, at up to 100,000',
  async run(bench) {
    const node = await createNode({ dataDir: bench.directory(), actors: { Article, Favourite } })
    bench.teardown(() => node.leave())
    const [byFan, byTo] = [node.index(Article, 'byFan'), node.index(Favourite, 'byTo')]

    // Each change is followed by a query, so that it pays for its rows. It is taken back, so that the size stays.
    async function inSet(name: string, size: number): Promise<Work> {
      const article = node.actor(Article, name)
      await article.like(Array.from({ length: size }, () => randomUUID()))
      return {
        'like, query, unlike, query': async (user = randomUUID()) => {
          await article.like([user]).then(() => byFan.get(user))
          await article.unlike(user).then(() => byFan.get(user))
        },
        'change of another field, query': () => article.view().then(() => byFan.get('nobody')),
      }
    }
    async function asRelation(name: string, size: number): Promise<Work> {
      const of = (user: string) => node.actor(Favourite, pair(user, name))
      await each(size, IN_FLIGHT, () => of(randomUUID()).add())
      const count = await byTo.with({ timeoutMs: 600_000 }).count({ prefix: [name] })
      if (count !== size) throw new Error(`${name} has ${count} favourites instead of ${size}`)
      return {
        'like, query, unlike, query': async (user = randomUUID()) => {
          await of(user)
            .add()
            .then(() => byTo.get([name, user]))
          await of(user)
            .remove()
            .then(() => byTo.get([name, user]))
        },
        has: () => of(randomUUID()).has(),
        count: () => byTo.count({ prefix: [name] }),
        'page of 20': () => byTo.page({ prefix: [name], gt: '8', limit: 20 }),
      }
    }

    const rows: MetricRow[] = []
    for (const [model, prepare, sizes] of [
      ['a Set', inSet, SIZES.filter((size) => size <= MOST_IN_A_SET)],
      ['a relation', asRelation, SIZES],
    ] as const) {
      for (const work of Object.values(await prepare('to warm up', 100)))
        for (const _ of [1, 2, 3]) await msOf(work)
      for (const size of sizes) {
        bench.say(`${size} in ${model}`)
        for (const [what, work] of Object.entries(await prepare(`${size}`, size)))
          rows.push(metric(`${model}: ${what}`, `at ${size}`, 'ms', await msOf(work)))
      }
    }
    const users = Array.from({ length: 300 }, () => randomUUID())
    await each(30, 1, (n) => node.actor(Article, `liked by all ${n}`).like(users))
    for (const size of [1, 20, 300]) {
      const prefixes = users.slice(0, size).map((user) => [user] as const)
      const queries = {
        'page of 20': () => byFan.page({ prefixes, reverse: true, limit: 20 }),
        counts: () => byFan.counts({ prefixes }),
      }
      for (const [what, work] of Object.entries(queries))
        rows.push(metric(`prefixes with 30 rows each: ${what}`, `${size}`, 'ms', await msOf(work)))
    }
    return rows.sort((a, b) => a.group.localeCompare(b.group))
  },
}
