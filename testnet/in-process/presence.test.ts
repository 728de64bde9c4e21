// Presence, and watches of actors that do not exist.

import { expect, onTestFinished, test } from 'vitest'
import { Actor, type Watch } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

class Room extends Actor<{ topic: string }, { name: string }> {
  static readonly options = { readOnly: ['view', 'all'], idleMs: 60_000 }
  constructor(topic = 'none') {
    super()
    if (topic === '') throw new RangeError('a room needs a topic')
    this.state = { topic }
  }
  setTopic(topic: string): void {
    this.state.topic = topic
  }
  view(): string {
    return `${this.state.topic}: ${[...this.context.present.values()].map(({ name }) => name).sort()}`
  }
  all(): ReadonlyMap<string, unknown> {
    return this.context.present
  }
  visit(): void {
    this.context.actor(Room, 'other').presence({ name: 'an actor' })
  }
}

async function begin() {
  const mesh = await createTestMesh({ actors: { Room }, peers: 5 })
  onTestFinished(() => mesh.close())
  return { mesh, room: mesh.actor(Room, 'x') }
}

function newest<T>(watch: Watch<T>): () => T | undefined {
  let last: T | undefined
  watch.subscribe(({ value }) => {
    last = value
  })
  return () => last
}

test('presences are shown, changed and ended, and write no record', async () => {
  const { mesh, room } = await begin()
  await room.setTopic('tea')
  const before = await room.history()
  const shown = newest(room.watch.view())
  const ada = room.presence({ name: 'Ada' })
  mesh.peer(1).actor(Room, 'x').presence({ name: 'Bo' })
  await mesh.advance('1s')
  expect(shown()).toBe('tea: Ada,Bo')
  for (let n = 0; n <= 100; n++) ada.set({ name: `Ada ${n}` })
  await ada.seen()
  expect(await room.view()).toBe('tea: Ada 100,Bo')
  ada.end()
  ada.set({ name: 'too late' })
  await mesh.advance('1s')
  expect([shown(), await ada.ended]).toEqual(['tea: Bo', undefined])
  expect(await room.history()).toEqual(before)
})

test('a presence keeps its ID through passivation and failover, and goes with its peer', async () => {
  const { mesh, room } = await begin()
  await room.setTopic('tea')
  const shown = newest(room.watch.all())
  await room.presence({ name: 'Ada' }).seen()
  const first = await room.all()
  await mesh.advance('1h')
  const lost = mesh.hostOf(room)
  await mesh.crash(lost)
  await mesh.restart(lost)
  expect(shown()).toEqual(first)

  const other = (mesh.hostOf(room) + 1) % 5
  const bo = mesh.peer(other).actor(Room, 'x').presence({ name: 'Bo' })
  await bo.seen()
  expect(await room.view()).toBe('tea: Ada,Bo')
  await mesh.crash(other)
  await mesh.advance('1s')
  expect(shown()).toEqual(first)
  expect(await bo.ended).toMatchObject({ code: 'MESH_UNAVAILABLE' })
})

test('a rolling restart leaves no presences behind', async () => {
  const { mesh, room } = await begin()
  await room.setTopic('tea')
  for (const peer of mesh.peers) {
    await mesh.peer(peer).actor(Room, 'x').presence({ name: 'Bo' }).seen()
    await mesh.restart(peer)
    await mesh.advance('1s')
    expect(await room.view()).toBe('tea: ')
  }
})

test('watches and presences create no actor, meet each other all the same, and go on when it is created', async () => {
  const { mesh, room } = await begin()
  const watch = room.watch.view()
  const shown = newest(watch)
  for (const peer of mesh.peers)
    await mesh
      .peer(peer)
      .actor(Room, 'x')
      .presence({ name: `${peer}` })
      .seen()
  await watch.fresh()
  expect(shown()).toBe('none: 0,1,2,3,4')
  expect(await mesh.peer(2).actor(Room, 'x').view()).toBe(shown())
  const ada = room.presence({ name: 'Ada' })
  for (const peer of mesh.peers) {
    await mesh.crash(peer)
    await mesh.restart(peer)
  }
  await mesh.advance('1s')
  expect([shown(), watch.live]).toEqual(['none: Ada', true])
  expect((await mesh.node.actors()).actors).toEqual([])

  await mesh.peer(0).actor(Room, 'x').setTopic('tea')
  await ada.seen()
  await watch.fresh()
  expect([shown(), watch.restarts]).toEqual(['tea: Ada', 0])
})

test('a watch of an absent actor gives the constructor its arguments, and ends with its error', async () => {
  const { mesh } = await begin()
  const first = (topic: string) =>
    mesh.actor(Room, `of ${topic}`, topic).watch.view()[Symbol.asyncIterator]().next()
  expect((await first('tea')).value).toBe('tea: ')
  await expect(first('')).rejects.toThrow('a room needs a topic')
})

test('what cannot be present is refused, and leaves the last value', async () => {
  const { room } = await begin()
  const ada = room.presence({ name: 'Ada' })
  expect(() => ada.set({ name: 'x'.repeat(1024) })).toThrow('its limit is 1024')
  // @ts-expect-error: the class says what a presence is
  expect(() => room.presence({ name: () => {} })).toThrow('presence.name is the function')
  await expect(room.visit()).rejects.toThrow('Tell that one with ref.send')
  await ada.seen()
  expect(await room.view()).toBe('none: Ada')
})

test('a watch creates no actor with a dedicated shard either', async () => {
  class Hall extends Room {
    static override readonly options = { ...Room.options, resources: {} }
  }
  const mesh = await createTestMesh({ actors: { Hall }, peers: 3 })
  onTestFinished(() => mesh.close())
  await expect(mesh.actor(Hall, 'x').watch.view().fresh()).rejects.toMatchObject({ code: 'NOT_FOUND' })
  expect((await mesh.node.actors()).actors).toEqual([])
})

test('[presence-belongs-to-page]: a later attempt replaces the earlier ones for good', async () => {
  class Hall extends Actor {
    static readonly options = { readOnly: ['here'] }
    here() {
      return [...this.context.present.values()]
    }
  }
  const mesh = await createTestMesh({ actors: { Hall } })
  onTestFinished(() => mesh.close())
  const hall = mesh.actor(Hall, 'a')
  const enter = async (attempt: number) => {
    const presence = hall.presence(attempt, { key: 'page', attempt })
    await presence.seen()
    return presence
  }
  const [old, newest, late] = [await enter(1), await enter(3), await enter(2)]
  expect(await hall.here()).toEqual([3])
  late.end()
  await mesh.advance(100)
  expect(await hall.here()).toEqual([3])
  newest.end()
  await mesh.advance(100)
  old.set('a ghost')
  await old.seen()
  expect(await hall.here()).toEqual([])
  await expect(enter(-1)).rejects.toThrow('the identity of a presence')
})
