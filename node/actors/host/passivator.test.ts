// Actors that leave memory to make room. passivation.test.ts has those that fall idle.

import { expect, test } from 'vitest'
import { type NodeInit, runtimeMesh } from '../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../../api/actor.ts'

async function stage(init: NodeInit) {
  const left: string[] = []
  const door = Promise.withResolvers<void>()
  class Guest extends Actor {
    override state = { visits: 0 }
    override onDeactivate(): void {
      left.push(this.context.name)
    }
    visit(): number {
      return ++this.state.visits
    }
    stay(): Promise<void> {
      return door.promise
    }
  }
  const mesh = runtimeMesh()
  const { runtime } = await mesh.add('a', [Guest], init)
  const guest = (name: string) => runtime.ref(Guest, name)
  /** Calls them one after the other. Resolves with those that have left since the last time. */
  const visit = async (names: string): Promise<string> => {
    for (const name of names) {
      await mesh.await(guest(name).visit())
      await mesh.clock.run(200)
    }
    return left.splice(0).join('')
  }
  return { mesh, runtime, door, guest, visit }
}

test('beyond maxAwake, those that were not called for longest leave, and keep their states', async () => {
  const { mesh, guest, visit } = await stage({ limits: { maxAwake: 3 } })
  expect(await visit('abca')).toBe('')
  expect(await visit('def')).toBe('bca')
  expect(await mesh.await(guest('a').visit())).toBe(3)
})

test('busy actors stay beyond maxAwake, and leave afterwards without another call', async () => {
  const { mesh, runtime, door, guest } = await stage({ limits: { maxAwake: 1 } })
  const calls = Promise.all([...'abc'].map((name) => guest(name).stay()))
  await mesh.clock.run(1000)
  expect(runtime.live).toBe(3)
  door.resolve()
  await mesh.await(calls)
  await mesh.clock.run(300)
  expect(runtime.live).toBe(1)
})

test('a quarter leaves each time that the heap is found full', async () => {
  let used = 0.5
  const { visit } = await stage({ heapUsed: () => used })
  expect(await visit('abcdefgh')).toBe('')
  used = 0.7
  expect(await visit('a')).toBe('bc')
  used = 0.5
  expect(await visit('bc')).toBe('')
})

test('with idleMs 0 nobody falls idle, but room is still made', async () => {
  const { mesh, visit } = await stage({ limits: { idleMs: 0, maxAwake: 2 } })
  await visit('ab')
  await mesh.clock.run(100_000)
  expect([await visit(''), await visit('c')]).toEqual(['', 'a'])
})
