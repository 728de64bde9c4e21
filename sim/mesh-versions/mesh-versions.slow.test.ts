import { expect, test } from 'vitest'
import { runMeshVersions } from './run.ts'

test('under random faults, the last release computes the same from each block until the mesh is finalized', async () => {
  let compared = 0
  for (let seed = 1; seed <= 12; seed++) {
    const { problems, met } = await runMeshVersions(seed)
    expect(problems, `npm run sim -- --mesh-versions --seed ${seed}`).toEqual([])
    compared += met!['blocks compared']!
  }
  expect(compared).toBeGreaterThan(1000)
}, 300_000)
