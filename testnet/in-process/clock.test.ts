import { expect, test } from 'vitest'
import { VirtualClock } from './clock.ts'

test('time passes during a delay that is smaller than the precision of the time', () => {
  const clock = new VirtualClock()
  clock.skip(5000)
  clock.set(1e-13, () => {})
  clock.step()
  expect(clock.now).toBeGreaterThan(5000)
})
