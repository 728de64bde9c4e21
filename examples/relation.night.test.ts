// The relation on a test mesh.

import { Actor, index, type Workflow } from 'actor-mesh'
import { createTestMesh } from 'actor-mesh/test'
import * as fc from 'fast-check'
import { expect, expectTypeOf, onTestFinished, test } from 'vitest'
import { endsOf, pair, Relation, removePairs } from './relation.ts'

let blocked = Promise.withResolvers<void>()

class Favourite extends Relation {
  block() {
    return blocked.promise
  }
}

class Article extends Actor {
  static readonly options = {
    methods: { write: { creates: true }, check: { read: true }, isLikedBy: { read: true } },
  }
  write() {}
  check() {}
  async isLikedBy(user: string) {
    return this.context.actor(Favourite, pair(user, this.context.name)).has()
  }
  delete() {
    this.workflows.start('delete', this._delete)
  }
  async _delete(flow: Workflow) {
    await removePairs(flow, this.context, Favourite, 'byTo', this.context.name)
    await flow.turn('delete the article', () => this.context.deleteSelf())
  }
}

class Member extends Relation {
  static override readonly indexes = {
    ...Relation.indexes,
    byRole: index((s: Member['state'], name) => s.since && { key: [endsOf(name)!.to, s.role] }),
  }
  override state = { since: null as Date | null, role: '' }
  join(role: string) {
    this.add()
    this.state.role = role
  }
}

async function stage() {
  const mesh = await createTestMesh({ peers: 3, actors: { Favourite, Article, Member }, log: () => {} })
  onTestFinished(() => mesh.close())
  const { node } = mesh
  const of = (from: string, to: string) => node.actor(Favourite, pair(from, to))
  const left = async (type = 'Favourite') =>
    (await node.admin.actors.list({ type })).actors.map(({ name }) => name)
  return {
    mesh,
    node,
    of,
    left,
    byFrom: node.index(Favourite, 'byFrom'),
    byTo: node.index(Favourite, 'byTo'),
  }
}

const users = (length: number) => Array.from({ length }, (_, n) => `user:${n}`)

test('a pair is added once, listed in both directions, and leaves no actor', async () => {
  const { of, left, byFrom, byTo } = await stage()
  const added = [await of('ada', 'tea').add(), await of('ada', 'tea').add(), await of('a:b', 'tea').add()]
  expect(added).toEqual([true, false, true])
  expect([await of('ada', 'tea').has(), await of('a', 'b:tea').has()]).toEqual([true, false])
  const { rows } = await byTo.page({ prefix: ['tea'] })
  expectTypeOf(rows[0]!.key).toEqualTypeOf<readonly [string, string]>()
  expect(rows.map(({ key: [, user] }) => user)).toEqual(['a:b', 'ada'])
  expect((await byFrom.page({ prefix: ['ada'] })).rows).toEqual([
    { name: 'ada:tea', key: ['ada', 'tea'], value: expect.any(Date) },
  ])
  const removed = [
    of('ada', 'tea').remove(),
    of('ada', 'tea').remove(),
    of('a:b', 'tea').remove(),
    of('x', 'y').remove(),
  ]
  expect(await Promise.all(removed)).toEqual([true, false, true, false])
  expect([await left(), await byFrom.count(), await byTo.count()]).toEqual([[], 0, 0])
})

test('a live query and counts follow a pair while it comes and goes', async () => {
  const { mesh, node, of, byTo } = await stage()
  const seen: [boolean[], string[]] = [[], []]
  const favourite = of('ada', 'tea')
  await node.actor(Article, 'tea').write()
  node
    .actor(Article, 'tea')
    .watch.isLikedBy('ada')
    .subscribe(({ value }) => value !== seen[0].at(-1) && seen[0].push(value!))
  byTo
    .watchCounts({ prefixes: [['jam'], ['tea']] })
    .subscribe(({ value }) => seen[1].push(value!.rows.map(({ count }) => count).join()))
  await mesh.advance(1000)
  for (const method of ['add', 'remove', 'add'] as const) {
    await favourite[method]()
    await mesh.advance(1000)
  }
  expect(seen).toEqual([
    [false, true, false, true],
    ['0,0', '0,1', '0,0', '0,1'],
  ])
})

test('quick clicks take effect in their order', async () => {
  const { of, byTo } = await stage()
  const favourite = of('ada', 'tea')
  const clicks = Array.from({ length: 9 }, (_, n) => (n % 2 ? favourite.remove() : favourite.add()))
  expect(await Promise.all(clicks)).toEqual(clicks.map(() => true))
  expect(await byTo.count()).toBe(1)
})

test('pairs change with their transaction, or not at all', async () => {
  const { node, of, left } = await stage()
  await of('ada', 'tea').add()
  const move = () =>
    node.transaction(async (tx) => {
      const jam = tx.actor(Favourite, pair('ada', 'jam'))
      await tx.actor(Favourite, pair('ada', 'tea')).remove()
      await jam.add()
      await tx.actor(Article, 'jam').check()
      return jam.has()
    })
  await expect(move()).rejects.toMatchObject({ code: 'NOT_FOUND' })
  expect(await left()).toEqual(['ada:tea'])
  await node.actor(Article, 'jam').write()
  expect(await move()).toBe(true)
  expect(await left()).toEqual(['ada:jam'])
})

test('all pairs of a deleted end go, also if every peer crashes meanwhile', async () => {
  const { mesh, node, of, left, byTo } = await stage()
  await node.actor(Article, 'tea').write()
  await Promise.all([of('ada', 'jam').add(), ...users(350).map((user) => of(user, 'tea').add())])
  expect(await byTo.count({ prefix: ['tea'] })).toBe(350)
  await node.actor(Article, 'tea').delete()
  for (const peer of mesh.peers) await mesh.crash(peer)
  await Promise.all(mesh.peers.map((peer) => mesh.restart(peer)))
  await mesh.advance('1 minute')
  expect(await left()).toEqual(['ada:jam'])
  expect(await byTo.count({ prefix: ['tea'] })).toBe(0)
  expect(await left('Article')).toEqual([])
})

test('removePairs spares the pairs that are added while it runs', async () => {
  const { mesh, node, of, left } = await stage()
  await node.actor(Article, 'tea').write()
  await Promise.all([of('bob', 'tea').add(), ...users(1100).map((user) => of(user, 'tea').add())])
  blocked = Promise.withResolvers()
  const slow = of('bob', 'tea').block()
  await node.actor(Article, 'tea').delete()
  await mesh.advance(10)
  await of('zoe', 'tea').add()
  expect(await node.hasActor(Article, 'tea')).toBe(true)
  blocked.resolve()
  await slow
  await mesh.advance('1 minute')
  expect(await left()).toEqual(['zoe:tea'])
})

test('a class adds fields, methods and indexes', async () => {
  const { node } = await stage()
  await node.actor(Member, pair('ada', 'red')).join('admin')
  await node.actor(Member, pair('bob', 'red')).join('guest')
  expect((await node.index(Member, 'byRole').get(['red', 'admin']))?.name).toBe('ada:red')
})

test('another name is refused with advice, and leaves nothing', async () => {
  const { node, left } = await stage()
  for (const name of ['ada', 'a:b:c', ':tea', 'a%:b'])
    await expect(node.actor(Favourite, name).add()).rejects.toThrow('pair(from, to)')
  expect(await left()).toEqual([])
})

test('a name gives back its ends, whatever they are, and a pair has no second name', async () => {
  const text = fc.string({ unit: fc.constantFrom('a', ':', '%', '3A', '3a', '25', '/', 'é'), minLength: 1 })
  await fc.assert(
    fc.property(text, text, text, (from, to, name) => {
      expect(endsOf(pair(from, to))).toEqual({ from, to })
      const ends = endsOf(name)
      if (ends) expect(pair(ends.from, ends.to)).toBe(name)
    }),
  )
})
