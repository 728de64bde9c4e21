import { expect, test } from 'vitest'
import { sweep } from '../../test/sweep.ts'
import { runWorkflows } from './run.ts'

sweep([1, 2, 3, 4, 5, 6, 10, 40, 230, 874], 4)(
  'the generated workflows of seed %d do what the model says',
  async (seed) => {
    expect((await runWorkflows(seed)).problems).toEqual([])
  },
)

test('a seed of generated workflows runs in the same way again', async () => {
  expect(await runWorkflows(9)).toEqual(await runWorkflows(9))
})
