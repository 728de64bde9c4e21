import { expect, test } from 'vitest'
import { runIndexes } from './run.ts'

test.each([1, 2, 3, 4, 5, 6, 7, 8])(
  'indexes and the feed of seed %d end equal to the states',
  async (seed) => {
    expect((await runIndexes(seed)).problems).toEqual([])
  },
)
