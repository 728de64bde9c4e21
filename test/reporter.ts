// What a test run prints beside its failures: its progress, the slowest files, and the files that have skipped tests.
// The last lines are for programs: `failed: …` for each failure, and `N passed, 0 failed`. Test files that did not load,
// and uncaught errors, count as failed. In a release, so does each test of a line `skipped: …` (.ci/run).

import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Reporter, TestModule, TestSpecification, Vitest } from 'vitest/node'

type Errors = readonly { readonly message: string }[]

/** The seconds that each file took in its last run, the slowest first. Git ignores this file. */
const TIMES_FILE = 'test-times.json'
/** `.ci/run` picks its ten slowest files from those of its runs. */
const SLOWEST_SHOWN = 10
/** Often enough that a long run does not look hung, and seldom enough that `.ci/run` fits on a screen or two. */
const PROGRESS_EVERY_MS = 60_000

const print = (text: string): void => void process.stdout.write(`${text}\n`)

export class SummaryReporter implements Reporter {
  #vitest!: Vitest
  #progress: NodeJS.Timeout | undefined
  #endedFiles = 0

  onInit(vitest: Vitest): void {
    this.#vitest = vitest
  }

  onTestRunStart(files: readonly TestSpecification[]): void {
    this.#endedFiles = 0
    const report = (): void => print(`${this.#endedFiles} of ${files.length} files have run`)
    this.#progress = setInterval(report, PROGRESS_EVERY_MS).unref()
  }

  onTestModuleEnd(): void {
    this.#endedFiles++
  }

  /** Runs after the summary of vitest's own reporter. */
  onTestRunEnd(modules: readonly TestModule[], unhandled: Errors): void {
    clearInterval(this.#progress)
    const ours = modules.filter((module) => !isForeign(module))
    // With `-t`, only a part of each file runs, and all other tests count as skipped.
    if (this.#vitest.config.testNamePattern === undefined) {
      this.#recordTimes(modules)
      for (const module of ours) printSkipped(module, this.#vitest.config.tagsFilter)
    }
    for (const module of modules.filter(isForeign))
      print(`not counted: ${countOf(module, 'passed')} tests of others in ${module.relativeModuleId}`)
    const failed = [...unhandled.map((error) => failure('uncaught', [error])), ...modules.flatMap(failuresOf)]
    for (const line of failed) print(line)
    const passed = ours.reduce((sum, module) => sum + countOf(module, 'passed'), 0)
    print(`${passed} passed, ${failed.length} failed`)
  }

  #recordTimes(modules: readonly TestModule[]): void {
    const { root } = this.#vitest.config
    const path = join(root, TIMES_FILE)
    const earlier: Record<string, number> = existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : {}
    const times = Object.fromEntries(modules.map((module) => [module.relativeModuleId, secondsOf(module)]))
    const all = slowestFirst({ ...earlier, ...times }).filter(([file]) => existsSync(join(root, file)))
    writeFileSync(path, `${JSON.stringify(Object.fromEntries(all), null, 2)}\n`)
    if (modules.length < 2) return
    print(`The slowest files (${TIMES_FILE} has all):`)
    for (const [file, seconds] of slowestFirst(times).slice(0, SLOWEST_SHOWN))
      print(`${seconds.toFixed(1).padStart(7)} s  ${file}`)
    print('')
  }
}

/** A suite that another project publishes for its adapters is not among our tests. */
const isForeign = (module: TestModule): boolean => module.relativeModuleId.includes('/upstream-suite.')

const countOf = (module: TestModule, state: 'passed' | 'skipped'): number =>
  [...module.children.allTests(state)].length

/** A test that has all its tools, has run, and cannot tell ends with `skip('inconclusive: <why>')`. */
function printSkipped(module: TestModule, tagsFilter: readonly string[] = []): void {
  const file = module.relativeModuleId
  let skipped = 0
  for (const test of module.children.allTests()) {
    const result = test.result()
    const isFilteredOut = tagsFilter.includes(test.tags.includes('night') ? '!night' : 'night')
    if (result.state !== 'skipped' || isFilteredOut) continue
    if (result.note?.startsWith('inconclusive: ')) print(`${result.note}, in ${file}`)
    else skipped++
  }
  if (skipped > 0) print(`skipped: ${skipped} in ${file}`)
}

const slowestFirst = (times: Readonly<Record<string, number>>) =>
  Object.entries(times).sort(([, a], [, b]) => b - a)

/** With the time for its imports, rounded to a tenth. */
function secondsOf(module: TestModule): number {
  const { collectDuration, duration } = module.diagnostic()
  return Math.round((collectDuration + duration) / 100) / 10
}

function failuresOf(module: TestModule): readonly string[] {
  const file = module.relativeModuleId
  const tests = [...module.children.allTests('failed')]
  // A file that fails without a failing test did not load, or one of its hooks failed.
  if (tests.length === 0 && module.state() === 'failed') return [failure(file, module.errors())]
  return tests.map((test) => failure(`${file} > ${test.fullName}`, test.result().errors))
}

/** The whole message, because the end of a long run may be all that is kept of it. */
const failure = (what: string, errors: Errors = []): string =>
  `failed: ${what}: ${errors[0]?.message.replaceAll('\n', ' ⏎ ').slice(0, 3000) ?? ''}`
