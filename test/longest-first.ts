// Starts the longest test files first, because one that starts last would run alone beside an idle core. Vitest knows
// durations only from earlier runs, and uses the size of files in a fresh clone.

import { BaseSequencer, type TestSpecification } from 'vitest/node'

/** Small files that take more than about ten seconds. */
const LONG = [
  'test/fuzz/fuzz.test.ts',
  'sim/swarm.test.ts',
  'sim/swarm/rescue-seed.test.ts',
  'testnet/upgrade.test.ts',
  'testnet/missing-links.test.ts',
  'testnet/history.test.ts',
  'node/peer/type-names.real.test.ts',
  'node/peer/create-node.test.ts',
  'examples/tracker.test.ts',
  'examples/basket.test.ts',
  'examples/workflows.test.ts',
]

const isLong = ({ moduleId }: TestSpecification): boolean => LONG.some((path) => moduleId.endsWith(path))

export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files)
    return [...sorted.filter(isLong), ...sorted.filter((file) => !isLong(file))]
  }
}
