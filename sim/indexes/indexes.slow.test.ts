import { expect } from 'vitest'
import { sweep } from '../../test/sweep.ts'
import { runIndexes } from './run.ts'

sweep([1, 2, 3, 4, 5, 6, 7, 8], 3)(
  'indexes and the feed of seed %d end equal to the states',
  async (seed) => {
    expect((await runIndexes(seed)).problems).toEqual([])
  },
)
