import { expect, test } from 'vitest'
import { runSeries } from './series.ts'

/** Always the same seeds. `npm run sim:programs` runs others. */
const SEEDS = 1500

test(`${SEEDS} random programs keep the guarantees, also through an upgrade from the last release`, {
  timeout: 1_200_000,
}, async () => {
  const failures: string[] = []
  const report = (text: string): number => failures.push(text)
  const { programs, faults } = await runSeries({ first: 1, count: SEEDS, upgradeEvery: 20, report })
  expect(failures.join('\n')).toBe('')
  expect(programs).toBe(SEEDS)
  expect([...faults.keys()]).toEqual(
    expect.arrayContaining(['restore', 'rollback', 'lost thread', 'crash, in an upgrade']),
  )
})
