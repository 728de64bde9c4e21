import { expect } from 'vitest'
import { sweep } from '../../test/sweep.ts'
import { runConnections } from './run.ts'

// Seed 96 has a join that arrives after its connection has ended.
sweep([1, 2, 3, 4, 5, 6, 7, 8, 96])('in seed %d, each connect gets one disconnect', async (seed) => {
  expect((await runConnections(seed)).problems).toEqual([])
})
