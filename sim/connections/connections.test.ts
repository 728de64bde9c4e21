import { expect, test } from 'vitest'
import { runConnections } from './run.ts'

test.each([1, 2, 3, 4, 5, 6, 7, 8])('in seed %d, each connect gets one disconnect', async (seed) => {
  expect((await runConnections(seed)).problems).toEqual([])
})
