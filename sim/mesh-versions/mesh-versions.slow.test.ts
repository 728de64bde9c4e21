import { expect } from 'vitest'
import { sweep } from '../../test/sweep.ts'
import { runMeshVersions } from './run.ts'

sweep([1, 4, 7, 10])(
  'under random faults, the last release computes the same from each block until the mesh is finalized: three seeds from %i',
  async (first) => {
    let compared = 0
    for (let seed = first; seed < first + 3; seed++) {
      const { problems, met } = await runMeshVersions(seed)
      expect(problems, `npm run sim -- --mesh-versions --seed ${seed}`).toEqual([])
      compared += met!['blocks compared']!
    }
    expect(compared).toBeGreaterThan(150)
  },
  300_000,
)
