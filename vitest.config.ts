import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { defineConfig } from 'vitest/config'
import { CountReporter } from './test/count-reporter.ts'
import { LongestFirst } from './test/longest-first.ts'

/** What happens in one process, on virtual time where time matters, and what only asks what a program says: neighbours do no harm. */
const SIDE_BY_SIDE = [
  'mesh/**/*.test.ts',
  'checkpoint/**/*.test.ts',
  'node/actors/**/*.test.ts',
  'sim/**/*.test.ts',
  'testnet/check/**/*.test.ts',
  'testnet/in-process/**/*.test.ts',
  'cli/bad-input.test.ts',
  'test/**/*.test.ts',
]

/** Meshes that fill the machine by themselves, or whose peers are asked how fast they were. */
const ALONE = [
  'testnet/twenty-peers.test.ts',
  'testnet/large-state.test.ts',
  'test/releases/rolling.test.ts',
  'test/bulk/bulk.test.ts',
  'bench/scenarios/scenarios.test.ts',
  'testnet/chaos/**/*.test.ts',
  'testnet/demo/**/*.test.ts',
]

/** In a context of its own, as apps may test theirs. */
const IN_CONTEXT = ['node/other-realm.test.ts']

/** Replaces modules, which files that share a process have loaded already. */
const WITH_MOCKS = ['checkpoint/store/write-ahead-file.test.ts']

export default defineConfig({
  test: {
    reporters: ['default', new CountReporter()],
    pool: 'forks',
    sequence: { sequencer: LongestFirst },
    // For the hundreds of programs and threads that tests start, too: most of a start is loading and compiling.
    env: { NODE_COMPILE_CACHE: join(import.meta.dirname, 'node_modules/.cache/compiled') },
    // Real processes and real disks on a shared two-core machine: a hung test ends, a slow one does not fail.
    testTimeout: 60_000,
    hookTimeout: 60_000,
    projects: [
      {
        extends: true,
        test: {
          name: 'side by side',
          include: SIDE_BY_SIDE,
          exclude: [...WITH_MOCKS, ...ALONE],
          // Files share a process: it starts, loads and compiles once.
          isolate: false,
          maxWorkers: availableParallelism(),
          // Most of what the simulator allocates is garbage a moment later: with room for it, it is not copied first.
          execArgv: ['--max-semi-space-size=64'],
          sequence: { groupOrder: 0 },
        },
      },
      {
        extends: true,
        test: {
          name: 'with mocks',
          include: WITH_MOCKS,
          maxWorkers: availableParallelism(),
          sequence: { groupOrder: 0 },
        },
      },
      {
        extends: true,
        test: {
          name: 'small meshes',
          include: ['{node,cli,testnet,examples,bench}/**/*.test.ts'],
          exclude: [...SIDE_BY_SIDE, ...ALONE, ...IN_CONTEXT],
          // Small meshes of real processes wait half of their time: three of them fit on two cores.
          maxWorkers: 3,
          sequence: { groupOrder: 1 },
        },
      },
      {
        extends: true,
        test: {
          name: 'in a context',
          include: IN_CONTEXT,
          pool: 'vmThreads',
          maxWorkers: 1,
          sequence: { groupOrder: 3 },
        },
      },
      {
        extends: true,
        test: { name: 'alone', include: ALONE, maxWorkers: 1, sequence: { groupOrder: 2 } },
      },
    ],
  },
})
