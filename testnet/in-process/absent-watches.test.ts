// Watches of actors that do not exist.

import { expect, onTestFinished, test } from 'vitest'
import { Actor, type Watch } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

class Room extends Actor<{ topic: string }> {
  static readonly options = { methods: { view: { read: true } }, idleMs: 60_000 }
  constructor(topic = 'none') {
    super()
    if (topic === '') throw new RangeError('a room needs a topic')
    this.state = { topic }
  }
  setTopic(topic: string): void {
    this.state.topic = topic
  }
  view(): string {
    return this.state.topic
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

test('a watch creates no actor, and goes on when it is created', async () => {
  const { mesh, room } = await begin()
  const watch = room.watch.view()
  const shown = newest(watch)
  await watch.fresh()
  expect(shown()).toBe('none')
  expect(await mesh.peer(2).actor(Room, 'x').view()).toBe(shown())
  for (const peer of mesh.peers) {
    await mesh.crash(peer)
    await mesh.restart(peer)
  }
  await mesh.advance('1s')
  expect([shown(), watch.live]).toEqual(['none', true])
  expect((await mesh.node.admin.actors.list()).actors).toEqual([])

  await mesh.peer(0).actor(Room, 'x').setTopic('tea')
  await watch.fresh()
  expect([shown(), watch.restarts]).toEqual(['tea', 0])
})

test('a watch of an absent actor gives the constructor its arguments, and ends with its error', async () => {
  const { mesh } = await begin()
  const first = (topic: string) =>
    mesh.actor(Room, `of ${topic}`, topic).watch.view()[Symbol.asyncIterator]().next()
  expect((await first('tea')).value).toBe('tea')
  await expect(first('')).rejects.toThrow('a room needs a topic')
})

test('a watch creates no actor with a dedicated shard either', async () => {
  class Hall extends Room {
    static override readonly options = { ...Room.options, resources: {} }
  }
  const mesh = await createTestMesh({ actors: { Hall }, peers: 3 })
  onTestFinished(() => mesh.close())
  await expect(mesh.actor(Hall, 'x').watch.view().fresh()).rejects.toMatchObject({ code: 'NOT_FOUND' })
  expect((await mesh.node.admin.actors.list()).actors).toEqual([])
})
