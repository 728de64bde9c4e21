import { expect, onTestFinished, test } from 'vitest'
import { actorsIn } from '../../mesh/registry/reports.ts'
import type { ActorPage, ActorQuery } from '../../node/api/actor-list.ts'
import { Actor } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

class Room extends Actor {
  open(): void {}
}
class RoomKey extends Room {}

async function stage(...names: string[]) {
  const mesh = await createTestMesh({ actors: { Room, RoomKey } })
  onTestFinished(() => mesh[Symbol.asyncDispose]())
  await Promise.all(names.map((name) => mesh.node.actor(Room, name).open()))
  return { mesh, node: mesh.node }
}
const namesIn = ({ actors }: ActorPage): readonly string[] => actors.map(({ name }) => name)

test('a list has the actors of one type and prefix in order, and its last page says so', async () => {
  const { node } = await stage('b', 'a/2', 'a', 'a/1', 'B', 'a/é')
  await node.actor(RoomKey, 'a/0').open()
  expect(namesIn(await node.admin.actors.list())).toEqual(['B', 'a', 'a/1', 'a/2', 'a/é', 'b', 'a/0'])
  expect(namesIn(await node.admin.actors.list({ type: 'RoomKey' }))).toEqual(['a/0'])
  const exact = await node.admin.actors.list({ type: Room, prefix: 'a/', limit: 3 })
  expect([namesIn(exact), exact.next]).toEqual([['a/1', 'a/2', 'a/é'], undefined])
  expect(await node.admin.actors.list({ type: 'Unknown' })).toEqual({ actors: [], next: undefined })
})

test("the mesh's own actors are not counted, and are listed only by their type", {
  tags: 'night',
}, async () => {
  const mesh = await createTestMesh({ actors: { Room, room: RoomKey } }) // Its own types sort between these.
  onTestFinished(() => mesh[Symbol.asyncDispose]())
  const { node } = mesh
  await Promise.all([node.actor(Room, 'a').open(), node.actor(RoomKey, 'b').open()])
  const keep = (n: number) =>
    node.transaction((tx) => tx.kv.put(`${n}`, n), { idempotencyKey: `${n}`, name: 'keep', args: [n] })
  for (let n = 0; n < 120; n++) await keep(n)
  await mesh.advance('2 seconds')
  const first = await node.admin.actors.list({ limit: 1 })
  const second = await node.admin.actors.list({ limit: 1, after: first.next })
  expect([namesIn(first), namesIn(second), second.next]).toEqual([['a'], ['b'], undefined])
  expect((await node.admin.actors.list({ type: 'mesh:receipts' })).actors).toHaveLength(100)
  expect(node.admin.status().actorsTotal).toBe(2)
})

test('pages skip and repeat nothing while actors come and go, and peers are lost', async () => {
  const { mesh, node } = await stage('b', 'd', 'f', 'h')
  const first = await node.admin.actors.list({ limit: 2 })
  expect(namesIn(first)).toEqual(['b', 'd'])
  await node.deleteActor('Room', 'd')
  for (const name of ['a', 'e']) await node.actor(Room, name).open()
  expect(namesIn(await node.admin.actors.list({ after: first.next }))).toEqual(['e', 'f', 'h'])
  await mesh.crash(0)
  await node.actor(Room, 'g').open()
  expect(namesIn(await node.admin.actors.list({ after: first.next }))).toEqual(['e', 'f', 'g', 'h'])
})

test('a list that may lack actors fails, and a count says so, also right after a start', async () => {
  const { mesh, node } = await stage('a', 'b', 'c')
  await mesh.crash(0, 1, 2)
  await mesh.advance('10 seconds')
  // No journal has to be read for this type, but a newer registry might have it.
  await expect(node.admin.actors.list({ type: RoomKey })).rejects.toMatchObject({ code: 'MESH_UNAVAILABLE' })
  const partial = await node.admin.actors.list({ type: RoomKey, allowPartial: true })
  expect(partial.unreadable).toEqual([expect.stringContaining('the head')])
  expect(node.admin.status().countsComplete).toBe(false)
  for (const peer of [0, 1, 2]) await mesh.restart(peer)
  expect(namesIn(await node.admin.actors.list())).toEqual(['a', 'b', 'c'])
  await mesh.advance('30 seconds')
  expect(await node.admin.actors.list()).not.toHaveProperty('unreadable')
  expect(node.admin.status()).toMatchObject({ actorsTotal: 3, countsComplete: true })
})

test('groups count the actors of hashed shards, and name one that is stopped', async () => {
  const { mesh, node } = await stage('a', 'b', 'c')
  await node.deleteActor(Room, 'c', { keepName: true })
  await mesh.advance('2 seconds')
  expect(actorsIn(node.admin.actors.groups().filter(({ shard }) => shard))).toBe(2)
  expect(node.admin.actors.groups().filter(({ name }) => name)).toMatchObject([
    { name: 'c', status: 'stopped', peer: null },
  ])
})

test.each<[unknown, string]>([
  ['Room', 'Give options'],
  [{ name: 'a' }, 'options.name does not exist'],
  [{ limit: 0 }, 'from 1 to 1000'],
  [{ limit: 1001 }, 'from 1 to 1000'],
  [{ limit: '5' }, 'from 1 to 1000'],
  [{ prefix: 'a' }, 'give type, too'],
  [{ type: 'Room', prefix: 1 }, 'give a string'],
  [{ type: 'Room/a' }, 'without slashes'],
  [{ type: 'Room', after: 'a' }, 'give the "next" of a page'],
  [{ type: 'Room', after: 'RoomKey/a' }, 'give the "next" of a page'],
])('a list refuses %j', async (query, advice) => {
  const { node } = await stage()
  await expect(node.admin.actors.list(query as ActorQuery)).rejects.toMatchObject({
    code: 'BAD_INPUT',
    message: expect.stringContaining(advice),
  })
})

test('an actor exists from its creation to its deletion, and nobody guesses without a majority', async () => {
  const { mesh, node } = await stage('a', 'b')
  expect([await node.hasActor(Room, 'a'), await node.hasActor('Room', 'c')]).toEqual([true, false])
  await node.deleteActor('Room', 'a', { keepName: true })
  expect(await node.hasActor(Room, 'a')).toBe(true)
  await node.deleteActor('Room', 'a')
  expect(await node.hasActor(Room, 'a')).toBe(false)
  await expect(node.hasActor(Room, '')).rejects.toMatchObject({ code: 'BAD_INPUT' })
  await mesh.crash(0, 1)
  for (const name of 'bc')
    await expect(node.hasActor(Room, name)).rejects.toMatchObject({ code: 'MESH_UNAVAILABLE' })
})
