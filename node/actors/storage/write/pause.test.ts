import { expect, test } from 'vitest'
import { Pause } from './pause.ts'

test.each([0, 1, 2])('a block that comes %i microtasks after a pause overtakes none', async (turns) => {
  const pause = new Pause()
  const order: number[] = []
  const append = (n: number) => pause.pass(async () => order.push(n))
  pause.begin()
  const held = [append(1), append(2)]
  expect(order).toEqual([])
  pause.end()
  for (let turn = 0; turn < turns; turn++) await undefined
  await Promise.all([append(3), ...held])
  expect(order).toEqual([1, 2, 3])
})
