// Methods that use keys from their callers, as an app's obvious code does.

import { afterAll, expect, test } from 'vitest'
import { colliding } from '../../checkpoint/test-support/colliding.ts'
import { Actor } from '../../node/api/actor.ts'
import { createTestMesh } from './index.ts'

type Counts = Record<string, Record<string, number>>

class Board extends Actor {
  override state = { ids: new Set(), votes: {} as Counts, rooms: {} as Record<string, { votes: Counts }> }
  async vote(poll: string, choice: string): Promise<void> {
    await Promise.resolve()
    this.state.votes[poll]![choice]!++
  }
  count(room: string, poll: string, choice: string): Counts {
    // biome-ignore lint/suspicious/noAssignInExpressions: this form never reads the new object from the state
    const { votes } = (this.state.rooms[room] ??= { votes: {} })
    votes[poll] ??= {}
    votes[poll][choice] = (votes[poll][choice] ?? 0) + 1
    return votes
  }
  add(ids: unknown[]): number {
    for (const id of ids) this.state.ids.add(id)
    return this.state.ids.size
  }
  replace(ids: unknown[]): void {
    this.state.ids = new Set(ids)
  }
}

const mesh = await createTestMesh({ peers: 1, actors: { Board } })
afterAll(() => mesh.close())
const board = mesh.actor(Board, 'a')

test.each([
  ['constructor', 'seal'],
  ['__proto__', 'marker'],
  ['toLocaleString', 'call'],
])('[keys-stay-in-state]: a vote for %s.%s fails alone', async (poll, choice) => {
  const shared = () => (({}) as Counts)[poll]![choice]
  const before = shared()
  await expect(board.vote(poll, choice)).rejects.toThrow()
  await expect(board.count('new', poll, choice)).rejects.toThrow(/use a Map|__proto__/)
  expect(shared()).toBe(before)
})

test('a count under an inherited key fails, in new objects and in stored ones', async () => {
  await expect(board.count('hall', 'lunch', 'constructor')).rejects.toThrow('was read before it was set')
  await board.count('hall', 'lunch', 'soup')
  await expect(board.count('hall', 'lunch', 'constructor')).rejects.toThrow('was read before it was set')
})

test('what a library adds to built-in objects later stays, and fails no call', async ({ onTestFinished }) => {
  await board.add([])
  const added = { alias: Object.keys, isLoaded: true }
  Object.assign(Map, added)
  onTestFinished(() => {
    for (const key in added) Reflect.deleteProperty(Map, key)
  })
  await board.add([])
  expect({ ...Map }).toEqual(added)
})

test('numbers that collide get into no state', async () => {
  const ids = colliding(1024)
  await expect(board.add([new Set(ids)])).rejects.toThrow('collide')
  for (const method of [board.add, board.replace])
    for (const some of [ids, ids.slice(0, 200)])
      await expect(method(some)).rejects.toThrow(/state.ids .*collide/)
  expect(await board.add([...ids.keys()])).toBe(1024)
})
