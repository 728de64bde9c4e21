// Prints the last lines of a test run for programs: `failed: …` for each failure, and `N passed, 0 failed`. Test files
// that did not load, and uncaught errors, count as failed. The passed tests of other projects' suites get a line of their own.

import type { Reporter, TestModule } from 'vitest/node'

type Errors = readonly { readonly message: string }[]

export class CountReporter implements Reporter {
  readonly #foreignSuites: readonly string[]

  /** `foreignSuites`: paths from the root of the project. */
  constructor(foreignSuites: readonly string[]) {
    this.#foreignSuites = foreignSuites
  }

  onTestRunEnd(modules: readonly TestModule[], unhandled: Errors): void {
    const isForeign = (module: TestModule): boolean => this.#foreignSuites.includes(module.relativeModuleId)
    const passed = modules.filter((module) => !isForeign(module)).flatMap(passedIn)
    const foreign = modules
      .filter(isForeign)
      .map(
        (module) => `not counted: ${passedIn(module).length} tests of others in ${module.relativeModuleId}\n`,
      )
    const failed = [...unhandled.map((error) => line('uncaught', [error])), ...modules.flatMap(failuresOf)]
    // Comes after the summary of the default reporter.
    process.stdout.write(
      `\n${[...foreign, ...failed].join('')}${passed.length} passed, ${failed.length} failed\n`,
    )
  }
}

const passedIn = (module: TestModule) => [...module.children.allTests('passed')]

function failuresOf(module: TestModule): readonly string[] {
  const file = module.relativeModuleId
  const tests = [...module.children.allTests('failed')]
  // A file that fails without a failing test did not load, or one of its hooks failed.
  if (tests.length === 0 && module.state() === 'failed') return [line(file, module.errors())]
  return tests.map((test) => line(`${file} > ${test.fullName}`, test.result().errors))
}

/** The whole message, because the end of a long run may be all that is kept of it. */
const line = (what: string, errors: Errors = []): string =>
  `failed: ${what}: ${errors[0]?.message.replaceAll('\n', ' ⏎ ').slice(0, 3000) ?? ''}\n`
