// A test mesh that runs for long keeps nothing of the calls that have ended.

import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { Actor } from '../../node/index.ts'
import { collectGarbage } from '../../node/ports/heap.ts'
import { VirtualClock } from './clock.ts'
import { createTestMesh } from './index.ts'

async function isKept(held: WeakRef<object>): Promise<boolean> {
  await setImmediate() // A WeakRef holds its target until the end of the turn.
  collectGarbage()
  return held.deref() !== undefined
}

test('the result of a call is garbage once the test has dropped it', async () => {
  class Shelf extends Actor {
    static readonly options = { methods: { list: { read: true } } }
    list() {
      return ['book']
    }
  }
  await using mesh = await createTestMesh({ actors: { Shelf } })
  const result = await mesh
    .actor(Shelf, 'a')
    .list()
    .then((books) => new WeakRef(books))
  await mesh.advance('1 hour')
  expect(await isKept(result)).toBe(false)
})

test('cancelled timers do not pile up until their time, and the others keep their order', async () => {
  const clock = new VirtualClock()
  const first = new WeakRef(clock.set(1e9, () => {}))
  first.deref()!.cancel()
  const rung: number[] = []
  const times = Array.from({ length: 3000 }, (_, n) => (n * 7919) % 3000)
  for (const time of times) {
    clock.set(time, () => rung.push(time))
    clock.set(1e9, () => {}).cancel()
  }
  expect([clock.timers, await isKept(first)]).toEqual([times.length, false])
  await clock.run(3000)
  expect(rung).toEqual(times.toSorted((a, b) => a - b))
})
