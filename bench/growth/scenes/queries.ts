// Indexes, relations, the change feed and the key-value store.

import assert from 'node:assert/strict'
import { Actor, index, type MeshNode, unique } from 'actor-mesh'
import { each } from '../../harness/drive.ts'
import { CHANGE, MANY_CHANGES, READ } from '../floors.ts'
import type { Item } from '../inputs.ts'
import { MANY, type Scene } from '../scene.ts'

const CALLS = 50

export class Ticket extends Actor<{ item: Item | undefined }> {
  static readonly indexes = {
    byScore: index(
      ({ item }: Ticket['state']) => item && { key: [item.isDone, item.score], value: item.text },
    ),
    byId: unique(({ item }: Ticket['state']) => item?.id),
  }
  override state = { item: undefined as Item | undefined }
  open(item: Item): void {
    this.state.item = item
  }
  rate(score: number): void {
    this.state.item!.score = score
  }
}

export const openTickets = (node: MeshNode, items: readonly Item[]): Promise<unknown> =>
  each(items.length, MANY, (n) => node.actor(Ticket, items[n]!.id).open(items[n]!))

const indexes: Scene = {
  name: 'indexes',
  size: 300,
  actors: { Ticket },
  async play({ node, size, inputs, time, repeat }) {
    const items = inputs.items(size)
    const byScore = node.index(Ticket, 'byScore')
    const count = async () => assert.equal(await byScore.count(), size)
    await time('a new actor with a row and a unique value', size, () => openTickets(node, items).then(count))
    const page = async () =>
      assert.equal((await byScore.page({ prefix: [false], limit: 20 })).rows.length, 20)
    await repeat('a page of 20', CALLS, page)
    const withStates = async () =>
      assert((await byScore.page({ limit: 20, states: true })).rows[19]?.state.item)
    await repeat('a page of 20 with states', CALLS, withStates)
    const find = async ({ id }: Item) => assert.equal((await node.index(Ticket, 'byId').get(id))?.name, id)
    await repeat('get by a unique value', CALLS, () => find(inputs.pick(items)), READ)
    await repeat('count all', 10, count, { growth: 10 })
    await repeat('a change, and then a page', CALLS, (n) =>
      node.actor(Ticket, items[n]!.id).rate(-n).then(page),
    )
    const ids = items.map(({ id }) => id)
    await repeat('20 states by their names', CALLS, async () =>
      assert.equal((await node.states(Ticket, ids.slice(0, 20))).filter(Boolean).length, 20),
    )
    let after: string | undefined
    const feed = async (expected: number) => {
      let changes = 0
      for await (const { cursor } of node.changes(Ticket, { after, follow: false })) {
        after = cursor
        changes++
      }
      assert(changes >= expected)
    }
    await time('the feed from its start, for each', size, () => feed(size))
    await repeat('a change, and then the feed', CALLS, (n) =>
      node
        .actor(Ticket, ids[n]!)
        .rate(n)
        .then(() => feed(1)),
    )
    await time('delete an actor with rows', size, () =>
      each(size, MANY, (n) => node.deleteActor(Ticket, ids[n]!)).then(async () =>
        assert.equal(await byScore.count(), 0),
      ),
    )
    await repeat('a page after all are deleted', 20, async () =>
      assert.deepEqual((await byScore.page()).rows, []),
    )
  },
}

class Article extends Actor {
  static readonly indexes = { byTag: index(({ tags }: Article['state']) => tags.map((key) => ({ key }))) }
  override state = { tags: [] as string[], views: 0 }
  tag(tags: string[]): void {
    this.state.tags.push(...tags)
  }
  view(): void {
    this.state.views++
  }
}

const entries: Scene = {
  name: 'index-entries',
  size: 500,
  actors: { Article },
  async play({ node, size, inputs, repeat }) {
    const article = node.actor(Article, 'a')
    const tags = inputs.ids(size)
    const find = async (tag: string) => assert.equal((await node.index(Article, 'byTag').get(tag))?.name, 'a')
    await article.tag(tags).then(() => find(tags[0]!))
    const tag = (added: string) => article.tag([added]).then(() => find(added))
    // The index function returns all entries anew.
    await repeat('one more entry, and then a get', 20, () => tag(inputs.id()), { growth: 10 })
    await repeat('a change of another field, and then a get', 20, () =>
      article.view().then(() => find(inputs.pick(tags))),
    )
  },
}

/** A pair of examples/relation.ts, which would import this checkout also where `--beside` measures another. */
class Like extends Actor {
  static readonly indexes = {
    byFrom: index(({ isSet }: Like['state'], name) => (isSet ? { key: name.split(':') } : undefined)),
    byTo: index(({ isSet }: Like['state'], name) => (isSet ? { key: name.split(':').reverse() } : undefined)),
  }
  override state = { isSet: false }
  add(): void {
    this.state.isSet = true
  }
  remove(): void {
    this.context.deleteSelf()
  }
}

const relations: Scene = {
  name: 'relations',
  size: 300,
  actors: { Like },
  async play({ node, size, inputs, time, repeat }) {
    const users = inputs.ids(size)
    const like = (user: string) => node.actor(Like, `${user}:tea`)
    const count = async () => assert.equal(await node.index(Like, 'byTo').count({ prefix: ['tea'] }), size)
    await time('add a pair', size, () => each(size, MANY, (n) => like(users[n]!).add()).then(count))
    await repeat('count the pairs of one end', 20, count, { growth: 10 })
    await repeat('the counts of 20 ends', 20, async () => {
      const prefixes = users.slice(0, 20).map((user) => [user])
      const { rows } = await node.index(Like, 'byFrom').counts({ prefixes })
      assert.deepEqual(
        rows.map(({ count }) => count),
        prefixes.map(() => 1),
      )
    })
    await repeat('remove a pair, and look', CALLS, async (n) => {
      await like(users[n]!).remove()
      assert.equal(await node.index(Like, 'byTo').get(['tea', users[n]!]), undefined)
    })
  },
}

const kv: Scene = {
  name: 'kv',
  size: 1000,
  actors: {},
  async play({ node: { kv }, size, inputs, time, repeat }) {
    const items = inputs.items(size)
    const keyOf = ({ id }: Item): string => `items/${id}/`
    await time('put', size, () => each(size, MANY, (n) => kv.put(keyOf(items[n]!), items[n])), MANY_CHANGES)
    const get = async (item: Item) => assert.deepEqual((await kv.get(keyOf(item)))?.value, item)
    await repeat('get', CALLS, () => get(inputs.pick(items)), READ)
    const keys = async (key: string) => assert.deepEqual(await kv.keys(key), [key])
    await repeat('the keys of a prefix with one', 2 * CALLS, () => keys(keyOf(inputs.pick(items))), READ)
    await time('all keys, for each', size, async () => assert.equal((await kv.keys()).length, size))
    const changes = kv.watch({ prefix: 'watched/' })[Symbol.asyncIterator]()
    const putWatched = async (key: string) => {
      const next = changes.next()
      await kv.put(key, 0)
      assert.equal((await next).value.key, key)
    }
    await putWatched('watched/first')
    await repeat('put under a watched prefix', CALLS, () => putWatched(`watched/${inputs.id()}`), CHANGE)
    await changes.return?.()
    await repeat('delete', CALLS, async (n) => assert(await kv.delete(keyOf(items[n]!))), CHANGE)
  },
}

export const queries = [indexes, entries, relations, kv]
