import { expect, test } from 'vitest'
import { actorKey } from '../../../mesh/ids.ts'
import { UsualTimes } from './usual-times.ts'

const run = (forMs: number) => ({ actor: actorKey('Shelf', 'a'), method: 'Shelf.count', forMs })

test('a run that hangs stays too long, and does not become usual', () => {
  const times = new UsualTimes()
  // Looks are never exactly as far apart as the clock says.
  for (let forMs = 1000; forMs < 600_000; forMs += 1000.7) times.look([run(forMs)])
  expect(times.usualMs('Shelf.count')).toBe(undefined)
  expect(times.isTooLong(run(600_000))).toBe(true)
})

test('runs that take long again and again are usual', () => {
  const times = new UsualTimes()
  for (let runs = 0; runs < 4; runs++) for (const forMs of [1000, 8000]) times.look([run(forMs)])
  expect(times.usualMs('Shelf.count')).toBe(8000)
  expect(times.isTooLong(run(9000))).toBe(false)
})
