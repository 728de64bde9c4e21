import { describe, expect, test } from 'vitest'
import { TaskQueue } from '../../../checkpoint/records/task-queue.ts'
import { type LogKey, parseActorKey } from '../../../mesh/ids.ts'
import { noteOldWork } from '../../../mesh/registry/old-work.ts'
import { emptyRegistry } from '../../../mesh/registry/state.ts'
import { generationOfTasks, numbersFrom, OpenNumbers, oldReleaseOf } from './open-numbers.ts'

const none = new Uint8Array()
const a = parseActorKey('T/a')
const b = parseActorKey('T/b')

const inGeneration = (generation: number) => ({ generation: () => generation, oldReleaseOf: () => undefined })

describe('numbers of an actor’s own calls', () => {
  test('[task-numbers-increase]: an owner that lacks records of the last one does not reuse its numbers', () => {
    const before = new TaskQueue()
    const numbers = new OpenNumbers(before, inGeneration(0), 1)
    const kept = numbers.take()
    before.apply(['send', kept, a, 1, 'm', none, none])
    const known = before.toData()
    const lost = [numbers.take(), numbers.take()]
    const next = new OpenNumbers(TaskQueue.from(known), inGeneration(0), 2).take()
    expect(next).toBeGreaterThan(Math.max(kept, ...lost))
    // A rescue of the registry may have reset the epoch.
    expect(new OpenNumbers(TaskQueue.from(known), inGeneration(1), 1).take()).toBeGreaterThan(next)
  })

  test('[task-numbers-increase]: the numbers of an owner lie above those of every owner and every generation before it', () => {
    const first = [numbersFrom(0, 1), numbersFrom(0, 2), numbersFrom(0, 4_000_000), numbersFrom(1, 1)]
    expect([...first].sort((a, b) => a - b)).toEqual(first)
    expect(Number.isSafeInteger(numbersFrom(63, 2 ** 22 - 1) + 2 ** 25 - 1)).toBe(true)
  })

  test('the lowest open number, in total and for one target; above all given numbers if none is open', () => {
    const taskQueue = new TaskQueue()
    const numbers = new OpenNumbers(taskQueue, inGeneration(0), 0)
    expect(numbers.lowest()).toBe(1)
    const [one, two, three, alarm] = Array.from({ length: 4 }, () => numbers.take())
    numbers.openSend(one!, a)
    numbers.openSend(two!, b)
    numbers.openSend(three!, a)
    numbers.openRun(alarm!)
    expect([numbers.lowest(), numbers.lowestTo(a), numbers.lowestTo(b)]).toEqual([1, 1, 2])
    numbers.close(one!)
    expect([numbers.lowest(), numbers.lowestTo(a)]).toEqual([2, 3])
    numbers.close(two!)
    numbers.close(three!)
    expect([numbers.lowest(), numbers.lowestTo(a)]).toEqual([4, 5])
    numbers.close(alarm!)
    expect(numbers.lowest()).toBe(5)
  })
})

describe('numbers in a mesh that comes from 0.5', () => {
  const registry = emptyRegistry('' as LogKey)
  noteOldWork(registry, '0.5')
  const services = {
    generation: () => generationOfTasks(registry),
    oldReleaseOf: (n: number) => oldReleaseOf(registry, n),
  }
  const old = numbersFrom(0, 9) + 1

  test('only those from before the upgrade are old, whatever the epoch of the new owner', () => {
    const next = new OpenNumbers(new TaskQueue(), services, 1).take()
    expect([0, old, next].map(services.oldReleaseOf)).toEqual([undefined, '0.5', undefined])
  })

  test('[old-results-stay]: an old send holds down the mark at every target', () => {
    const numbers = new OpenNumbers(
      TaskQueue.from([old, [['send', old, a, 0, 'm', none, none]]]),
      services,
      1,
    )
    const n = numbers.take()
    expect(numbers.marksOfNested(n, b)).toEqual({ own: 0, all: old })
    numbers.close(old)
    expect(numbers.marksOfNested(n, b)).toEqual({ own: 0, all: n })
  })
})
