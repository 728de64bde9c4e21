// The first word of a project's name says which script runs it: `npm test` runs "short", `npm run test:long` "long", and
// `npm run test:integrations` "integration". `npx vitest run <file>` runs a file of any project.

import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { defineConfig } from 'vitest/config'
import type { ProjectConfig } from 'vitest/node'
import { CountReporter } from './test/count-reporter.ts'
import { LongestFirst } from './test/longest-first.ts'

/** What happens in one process, on virtual time where time matters, and what only asks what a program says: neighbours do no harm. */
const SIDE_BY_SIDE = [
  'mesh/**/*.test.ts',
  'checkpoint/**/*.test.ts',
  'node/{kernel,modules,loader}/**/!(*.real).test.ts', // those named so use real disks, sockets or threads
  'sim/**/*.test.ts',
  'testnet/check/**/*.test.ts',
  'testnet/in-process/**/*.test.ts',
  'cli/bad-input.test.ts',
  'test/**/*.test.ts',
]

/** Those of them that are long: the simulator's scenarios, and all with many seeds, many processes, large files, or the whole package. */
const LONG_SIDE_BY_SIDE = [
  'sim/*.test.ts',
  'sim/!(mutants)/**/*.test.ts',
  'checkpoint/archive/bucket.test.ts',
  'checkpoint/store/{damage,hypercore-store,hypercore-store.crash}.test.ts',
  'mesh/membership/simulation.test.ts',
  'node/kernel/activation/exactly-once.test.ts',
  'cli/bad-input.test.ts',
  'testnet/in-process/{checkpoint-crashes,finishing,many-workflows,reruns,restored-steps,transaction-crashes}.test.ts',
  'test/fuzz/*.test.ts',
  'test/{package,snippets}.test.ts',
]

/** Small meshes that start many processes or threads, which takes a second or two each, or that wait for real time-outs. */
const LONG_MESHES = [
  'cli/{archive,check,node-http,node-processes,process,rescue,self-restore,servers}.test.ts',
  'cli/{actors/migrate,actors/restore,members/members,testnet/*}.test.ts',
  'node/**/*.real.test.ts',
  'node/attach/*.test.ts',
  'node/ops/dash/{dash,states}.test.ts',
  'node/peer/{founder,founding,directory/moved-directory}.test.ts',
  'node/web/client/browser.test.ts',
  'node/net/trust/{roles,trust}.test.ts',
  'testnet/{archive,backup,culprits,definition,faults,history,isolation,kv,live-list,missing-links,task-queue,testnet,upgrade}.test.ts',
  'testnet/{disk,packets}/*.test.ts',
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
const IN_CONTEXT = ['node/peer/other-realm.test.ts']

/** The adapters, `mesh dev` and the examples. They run each week, and before a release. */
const INTEGRATIONS = [
  'test/better-auth/*.test.ts',
  'node/adapters/langgraph/{runs,saver,saver.real,validation}.test.ts',
  'node/adapters/{process-peer,next/runtime}.test.ts',
  'cli/dev.test.ts',
  'examples/{arena,basket,chat,deploy,examples,postgres-table,starter,tracker,training,tutorial,workflows,yjs}.test.ts',
]

/** Suites that other projects publish for their adapters. They are not counted among our tests. */
const FOREIGN_SUITES = ['test/better-auth/suites.test.ts', 'node/adapters/langgraph/validation.test.ts']

/** Replaces modules, which files that share a process have loaded already. */
const WITH_MOCKS = ['checkpoint/store/{windows,write-ahead-file}.test.ts']

/** Examples that are projects have an `npm test` of their own, which a long test in examples/ runs. */
const OF_PROJECTS = ['examples/*/server.test.ts']

const sideBySide = {
  // Files share a process: it starts, loads and compiles once.
  isolate: false,
  maxWorkers: availableParallelism(),
  // Most of what the simulator allocates is garbage a moment later: with room for it, it is not copied first.
  execArgv: ['--max-semi-space-size=64'],
  sequence: { groupOrder: 0 },
}

/** Node loads the files itself. Vite would compile each, and make every use of an import a call of a getter. */
const native = { experimental: { viteModuleRunner: false, nodeLoader: false } }

/** Small meshes of real processes wait half of their time: three of them fit on two cores. */
const smallMeshes = { maxWorkers: 3, sequence: { groupOrder: 1 } }

const projects: ProjectConfig[] = [
  {
    name: 'short, side by side',
    include: SIDE_BY_SIDE,
    exclude: [...LONG_SIDE_BY_SIDE, ...WITH_MOCKS, ...ALONE, ...INTEGRATIONS],
    ...sideBySide,
    ...native,
  },
  {
    name: 'short, with mocks',
    include: WITH_MOCKS,
    maxWorkers: availableParallelism(),
    sequence: { groupOrder: 0 },
  },
  {
    name: 'short, small meshes',
    include: ['{node,cli,testnet,examples,bench}/**/*.test.ts'],
    exclude: [
      ...SIDE_BY_SIDE,
      ...LONG_MESHES,
      ...ALONE,
      ...IN_CONTEXT,
      ...INTEGRATIONS,
      ...OF_PROJECTS,
      '**/node_modules/**',
    ],
    ...smallMeshes,
  },
  {
    name: 'short, in a context',
    include: IN_CONTEXT,
    pool: 'vmThreads',
    maxWorkers: 1,
    sequence: { groupOrder: 3 },
  },
  { name: 'long, side by side', include: LONG_SIDE_BY_SIDE, ...sideBySide, ...native },
  { name: 'long, small meshes', include: LONG_MESHES, exclude: INTEGRATIONS, ...smallMeshes },
  { name: 'long, alone', include: ALONE, maxWorkers: 1, sequence: { groupOrder: 2 } },
  // LangGraph's suite takes `describe` and `expect` from the globals.
  { name: 'integration', include: INTEGRATIONS, globals: true, maxWorkers: 2, sequence: { groupOrder: 4 } },
]

export default defineConfig({
  resolve: { tsconfigPaths: true }, // Examples import the package by its name.
  test: {
    reporters: ['default', new CountReporter(FOREIGN_SUITES)],
    pool: 'forks',
    setupFiles: ['test/property-seed.ts'],
    sequence: { sequencer: LongestFirst },
    // For the hundreds of programs and threads that tests start, too: most of a start is loading and compiling.
    env: { NODE_COMPILE_CACHE: join(import.meta.dirname, 'node_modules/.cache/compiled') },
    // Real processes and real disks on a shared two-core machine: a hung test ends, a slow one does not fail.
    testTimeout: 120_000,
    hookTimeout: 120_000,
    projects: projects.map((test) => ({ extends: true, test })),
  },
})
