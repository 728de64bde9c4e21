// Runs tests on request, so that vitest starts once and not for each planted bug. Every request gets new worker
// processes. They load the sources with Node itself, which is faster than Vite and leaves no cache to invalidate.

import { relative } from 'node:path'
import { createVitest } from 'vitest/node'

export interface TestRequest {
  readonly files: readonly string[]
  /** A regular expression for the names of the tests. */
  readonly pattern: string
  /** Stop after this many failed tests; 0: never. */
  readonly bail: number
}

export interface TestReply {
  /** The tests that ran. `failure` has the errors of a failed one. */
  readonly tests: readonly { file: string; title: string; tags: readonly string[]; failure?: string }[]
  /** Errors outside of any test. */
  readonly errors: readonly string[]
}

const vitest = await createVitest('test', { watch: false, reporters: [{}] })
await vitest.standalone()

const textOf = ({ name, message }: { name?: string; message: string }): string => `${name}: ${message}`

async function run({ files, pattern, bail }: TestRequest): Promise<TestReply> {
  vitest.state.filesMap.clear()
  vitest.state.idMap.clear()
  vitest.setGlobalTestNamePattern(new RegExp(pattern))
  for (const { config } of [vitest, ...vitest.projects]) config.bail = bail
  const all = await vitest.globTestSpecifications()
  const chosen = all.filter(({ moduleId }) => files.includes(relative('.', moduleId)))
  const { testModules, unhandledErrors } = await vitest.runTestSpecifications(chosen)
  const tests = testModules.flatMap(({ moduleId, children }) =>
    [...children.allTests('passed'), ...children.allTests('failed')].map((test) => {
      const { state, errors } = test.result()
      const failure = state === 'failed' && { failure: errors.map(textOf).join('\n') }
      return { file: relative('.', moduleId), title: test.name, tags: test.tags, ...failure }
    }),
  )
  const errors = [...testModules.flatMap((module) => module.errors()), ...(unhandledErrors as Error[])]
  return { tests, errors: errors.map(textOf) }
}

process.on('message', async (request: TestRequest) => process.send!(await run(request)))
process.on('disconnect', () => process.exit())
