import { expect, test } from 'vitest'
import { Tally } from './shares.ts'

const POOL = 1_000_000

/** Takes room until the owner is refused. Returns all that the owner then holds. */
function fill(tally: Tally, owner: string): number {
  while (tally.admits(owner, 100, POOL, POOL)) tally.add(owner, 100)
  return tally.of(owner)
}

test('[reserve-is-for-the-modest]: one owner gets all the common room, and fifty more leave a part of the reserve', () => {
  const tally = new Tally()
  expect(fill(tally, 'first')).toBe(POOL)
  for (let n = 0; n < 50; n++) fill(tally, `greedy ${n}`)
  expect(fill(tally, 'last')).toBeGreaterThan(POOL / 500)
})

test('no number of owners exceeds the reserve, and room that is given back is free again', () => {
  const tally = new Tally()
  for (let n = 0; n < 1000; n++) fill(tally, `${n}`)
  expect(tally.total).toBeLessThan(2 * POOL)
  for (let n = 0; n < 1000; n++) tally.add(`${n}`, -tally.of(`${n}`))
  expect(fill(tally, 'next')).toBe(POOL)
})
