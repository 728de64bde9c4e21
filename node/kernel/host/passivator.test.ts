// Actors that leave memory to make room. passivation.slow.test.ts has those that fall idle.

import { expect, test } from 'vitest'
import { type KernelPeerOptions, kernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../api/actor.ts'
import type { ActorOptions } from '../../api/actor-options.ts'
import { ACTOR_BYTES } from '../../limits/runtime-limits.ts'

const roomFor = (small: number): number => (small + 0.5) * ACTOR_BYTES

async function stage(init: KernelPeerOptions, options: ActorOptions = {}) {
  const left: string[] = []
  const door = Promise.withResolvers<void>()
  class Guest extends Actor {
    static readonly options = options
    override state = { visits: 0, luggage: '' }
    bring(bytes: number): void {
      this.state.luggage = 'x'.repeat(bytes)
    }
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
  const mesh = kernelMesh()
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

test('beyond the limit, those that were not called for longest leave, and keep their states', async () => {
  const { mesh, guest, visit } = await stage({ limits: { actorBytes: roomFor(3) } })
  expect(await visit('abca')).toBe('')
  expect(await visit('def')).toBe('bca')
  expect(await mesh.await(guest('a').visit())).toBe(3)
})

test('busy actors stay beyond the limit, and leave afterwards without another call', async () => {
  const { mesh, runtime, door, guest } = await stage({ limits: { actorBytes: roomFor(1) } })
  const calls = Promise.all([...'abc'].map((name) => guest(name).stay()))
  await mesh.clock.run(1000)
  expect(runtime.host.count).toBe(3)
  door.resolve()
  await mesh.await(calls)
  await mesh.clock.run(300)
  expect(runtime.host.count).toBe(1)
})

test('a quarter leaves each time that the heap is found full', async () => {
  let used = 0.5
  const { visit } = await stage({ heapUsed: () => used })
  expect(await visit('abcdefg')).toBe('')
  used = 0.7
  expect(await visit('a')).toBe('bc')
  used = 0.5
  expect(await visit('bc')).toBe('')
})

test('with idleMs 0 nobody falls idle, but room is still made', async () => {
  const { mesh, visit } = await stage({ limits: { idleMs: 0, actorBytes: roomFor(2) } })
  await visit('ab')
  await mesh.clock.run(100_000)
  expect([await visit(''), await visit('c')]).toEqual(['', 'a'])
})

test('an app that fills the heap does not drive out an actor that is in use', async () => {
  const { mesh, guest, visit } = await stage({ heapUsed: () => 0.9 })
  for (let n = 0; n < 30; n++) {
    await mesh.await(guest('a').visit())
    await mesh.clock.run(20)
  }
  expect(await visit('')).toBe('')
})

test('a state that grows pushes others out, and weighs as much when it is loaded again', async () => {
  const { mesh, runtime, guest, visit } = await stage({ limits: { actorBytes: roomFor(6), idleMs: 10_000 } })
  await visit('abcdef')
  await mesh.await(guest('f').bring(ACTOR_BYTES))
  expect(await visit('f')).toBe('abc')
  await mesh.clock.run(20_000)
  expect([await visit(''), runtime.host.actorMemory.used]).toEqual(['def', 0])
  expect(await visit('abcf')).toBe('a')
})

test('one state beyond the limit stays beside small ones, but two do not', async () => {
  const { mesh, guest, visit } = await stage({ limits: { actorBytes: roomFor(10) } })
  await mesh.await(guest('A').bring(roomFor(20)))
  expect(await visit('AbAcb')).toBe('')
  await mesh.await(guest('B').bring(roomFor(20)))
  expect(await visit('B')).toBe('A')
})

test('many busy actors hide no idle one', async () => {
  const { mesh, door, guest, visit } = await stage({ limits: { actorBytes: roomFor(10) } })
  const calls = Promise.all(Array.from({ length: 50 }, (_, n) => guest(`${n}`).stay()))
  await mesh.clock.run(1000)
  expect(await visit('ab')).toBe('ab')
  door.resolve()
  await mesh.await(calls)
})

test.each([
  ['small actors leave after seconds', {}, 'bc'],
  ['the idleMs of a class still holds', { idleMs: 60_000 }, ''],
])('in a crowd, %s', async (_what, options, left) => {
  const { mesh, guest, visit } = await stage({ limits: { crowd: 2 } }, options)
  await mesh.await(guest('A').bring(100_000))
  expect(await visit('bcd')).toBe('')
  await mesh.clock.run(10_000)
  expect(await visit('')).toBe(left)
})
