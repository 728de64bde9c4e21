import { expect, test } from 'vitest'
import { runReleases } from './run.ts'

test.each([1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12])(
  'after the releases of seed %d, states, rows and a copy equal the model',
  async (seed) => {
    expect((await runReleases(seed)).problems).toEqual([])
  },
)

test('a seed of releases runs in the same way again', async () => {
  expect(await runReleases(13)).toEqual(await runReleases(13))
})
