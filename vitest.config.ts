// The name of a test file says when it runs, and how. `npx vitest run <file>` runs a file of any kind.
//
//   name               runs in              how
//   x.test.ts          npm test             shares its process with other files, and takes a few seconds at most
//   x.slow.test.ts     npm run test:ci      the same, but takes longer, as most scenarios of the simulator do
//   x.io.test.ts       npm run test:ci      shares its process with other files that use real sockets, disks and time
//   x.real.test.ts     npm run test:ci      has its own process, because it changes or measures that, or starts others
//   x.night.test.ts    npm run test:night   the same, but takes too long for each change
//   x.alone.test.ts    npm run test:night   the same, and needs the whole machine
//
// In files of the first two kinds, a test with `{ tags: 'night' }` runs in `npm run test:sweeps` instead. So do the further
// cases of a `sweep` (test/sweep.ts). Only the scripts filter by tag, so `npx vitest run <file>` runs all tests of a file.

import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { defineConfig } from 'vitest/config'
import type { ProjectConfig } from 'vitest/node'
import { SummaryReporter } from './test/reporter.ts'

/** Examples that are projects have an `npm test` of their own, as the starter has. Tests in examples/ run those. */
const NOT_OURS = ['**/node_modules/**', 'dist/**', 'starter/**', 'examples/*/*.test.ts']

const sharedProcess = {
  // The process starts, loads and compiles once, and the simulator's code is optimised once.
  isolate: false,
  maxWorkers: availableParallelism(),
  execArgv: [
    // Most of what the simulator allocates is garbage a moment later: with room for it, it is not copied first.
    '--max-semi-space-size=64',
    // Otherwise V8 marks the whole heap, which earlier files have filled, after every few dozen megabytes of buffers.
    '--external-memory-accounted-in-global-limit',
  ],
}

const ownProcess = {
  // Real peers wait for half of their time, so three files fit on two cores.
  maxWorkers: 3,
  setupFiles: ['test/package-by-name.ts'],
}

/** The night files of these folders start no real peers, so they can share a process. */
const SIMULATED_NIGHT = '{sim,testnet/in-process}/**/*.night.test.ts'

const projects: ProjectConfig[] = [
  { name: 'quick', include: ['**/!(*.slow|*.io|*.real|*.night|*.alone).test.ts'], ...sharedProcess },
  { name: 'slow', include: ['**/*.slow.test.ts'], ...sharedProcess },
  // A new process takes longer to load and warm up a peer's code than most of these files take to run.
  { name: 'io', include: ['**/*.io.test.ts'], ...ownProcess, isolate: false },
  { name: 'real', include: ['**/*.real.test.ts'], ...ownProcess },
  { name: 'night-sim', include: [SIMULATED_NIGHT], ...sharedProcess },
  // LangGraph's suite takes `describe` and `expect` from the globals.
  {
    name: 'night',
    include: ['**/*.night.test.ts'],
    exclude: [SIMULATED_NIGHT],
    ...ownProcess,
    globals: true,
  },
  { name: 'alone', include: ['**/*.alone.test.ts'], ...ownProcess, maxWorkers: 1 },
]

export default defineConfig({
  test: {
    exclude: NOT_OURS,
    // `minimal` prints only failures, each with what its test has logged.
    reporters: ['minimal', new SummaryReporter()],
    pool: 'forks',
    tags: [{ name: 'night', description: 'long sweeps, further seeds and rare corners' }],
    // Node loads the files itself. Vite would compile each, and make every use of an import a call of a getter.
    // So there is no `vi.mock`: a test replaces a function of Node.js, and calls `syncBuiltinESMExports`.
    experimental: { viteModuleRunner: false, nodeLoader: false },
    setupFiles: ['test/property-seed.ts'],
    // For the hundreds of programs and threads that tests start, too: most of a start is loading and compiling.
    env: { NODE_COMPILE_CACHE: join(import.meta.dirname, 'node_modules/.cache/compiled') },
    // Real processes and real disks on a shared two-core machine: a hung test ends, a slow one does not fail.
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 20_000 } },
    // One project after the other, because a simulation beside real peers would take their CPU.
    projects: projects.map((test, groupOrder) => ({
      extends: true,
      test: { ...test, sequence: { groupOrder } },
    })),
  },
})
