// Runs one detector in a sandbox and returns its result. Only a broken promise counts as a catch: a failed assertion,
// or a failed run of the simulator. A crash or a hang only shows that the patch broke the program.

import { join } from 'node:path'
import { EXEC_ARGV } from '../swarm/pool.ts'
import type { Detector } from './mutant.ts'
import type { Sandbox } from './sandbox.ts'
import type { FailedSeed } from './seeds.ts'

/** The one test, the seed of the simulator, or the seed of a random program that failed. */
export type Witness = Required<Detector> | number | { readonly program: number }

export const isTest = (witness: Witness): witness is Required<Detector> =>
  typeof witness !== 'number' && 'file' in witness

export type Seen =
  | { readonly kind: 'nothing'; readonly after: string }
  | {
      readonly kind: 'violation'
      readonly witness: Witness
      /** The tags of the test that has failed (vitest.config.ts). */
      readonly tags?: readonly string[]
      readonly by: string
      readonly after: string
      readonly what: string
    }
  /** The program crashed or did not end. */
  | { readonly kind: 'crash'; readonly by: string; readonly what: string }

/** Time for a seed on a slow and busy machine. Most take a tenth of it. */
const SEED_TIMEOUT_MS = 5000
const TEST_TIMEOUT_MS = 300_000
/** An error about wrong use of a store, which has stopped its peer. */
const FAILED_DISK = /^(Error: )?peer-\d+ failed:/
const FELL_OVER =
  /\b(TypeError|ReferenceError|SyntaxError|RangeError)\b|timed out in \d+ms|Cannot find (module|package)/

/** A patched module that cannot be loaded would make every test fail. */
export async function loads(sandbox: Sandbox, files: readonly string[]): Promise<string | undefined> {
  const script = files.map((file) => `await import(${JSON.stringify(join(sandbox.root, file))})`).join(';')
  const { code, output } = await sandbox.node(['--input-type=module', '--eval', script], 30_000)
  return code === 0 ? undefined : output
}

/** The first seed with a broken promise. */
export async function trySeeds(sandbox: Sandbox, seeds: number): Promise<Seen> {
  let steps = 0
  let crash: Seen | undefined
  for (let first = 1; first <= seeds;) {
    const { failed, ended } = await runSeeds(sandbox, first, seeds)
    for (const { seed, outcome, problems, steps: own } of failed) {
      first = seed + 1
      steps += own
      const what = problems.join('\n')
      const broken = problems.find((problem) => !FAILED_DISK.test(problem) && !FELL_OVER.test(problem))
      if (outcome === 'crash' || broken === undefined) crash ??= { kind: 'crash', by: `seed ${seed}`, what }
      else
        return {
          kind: 'violation',
          witness: seed,
          by: `seed ${seed}: ${outcome}, ${said(broken)}`,
          after: `${seed} seeds, ${steps} events`,
          what,
        }
    }
    if (!ended) return { kind: 'crash', by: `a seed from ${first} on`, what: 'it did not end in time' }
    const last = failed.at(-1)
    if (last === undefined || last.outcome === 'crash') break
  }
  return crash ?? { kind: 'nothing', after: `${seeds} seeds` }
}

/** The subject of a problem: its first line without times, peers and logs. */
export const said = (problem: string): string =>
  problem
    .split('\n', 1)[0]!
    .replace(/^[\d.]+ /, '')
    .replace(/peer-\d+(\/[0-9a-f]+)?(#[\w.]+)?/g, '…')
    .replace(/\b[0-9a-f]{6,64}\b/g, '…')
    .slice(0, 80)

async function runSeeds(sandbox: Sandbox, first: number, last: number) {
  const script = 'sim/mutants/seeds.ts'
  const timeoutMs = 30_000 + SEED_TIMEOUT_MS * (last - first + 1)
  const { code, output } = await sandbox.node([...EXEC_ARGV, script, String(first), String(last)], timeoutMs)
  const lines = output.split('\n').filter((line) => line.startsWith('{'))
  return { failed: lines.map((line) => JSON.parse(line) as FailedSeed), ended: code === 0 }
}

/** The first random program with a finding (sim/programs/). */
export async function tryPrograms(sandbox: Sandbox, count: number, first = 1): Promise<Seen> {
  const range = ['--first', String(first), '--seeds', String(count)]
  const args = [...EXEC_ARGV, 'sim/programs/main.ts', ...range, '--no-shrink', '--upgrade-every', '0']
  const { code, output } = await sandbox.node(args, 30_000 + SEED_TIMEOUT_MS * count)
  if (code === 0) return { kind: 'nothing', after: `${count} programs` }
  const [, seed, what = output] = /^seed (\d+): (.*)/m.exec(output) ?? []
  if (seed === undefined || FELL_OVER.test(what))
    return { kind: 'crash', by: `program ${seed ?? 'unknown'}`, what }
  const after = `${Number(seed) - first + 1} programs`
  return {
    kind: 'violation',
    witness: { program: Number(seed) },
    by: `program ${seed}: ${what}`,
    after,
    what,
  }
}

/** Runs the tests that a mutant names, up to the first failure. */
export async function runTests(sandbox: Sandbox, { file, title = '' }: Detector): Promise<Seen> {
  const { tests, errors } = await sandbox.test(
    { files: [file], pattern: pattern(title), bail: 1 },
    TEST_TIMEOUT_MS,
  )
  const failed = tests.find(({ failure }) => failure !== undefined)
  if (failed?.failure !== undefined) {
    const { title: by, failure: what, tags } = failed
    if (FELL_OVER.test(what) || FAILED_DISK.test(what)) return { kind: 'crash', by, what }
    return { kind: 'violation', witness: { file, title: by }, tags, by, after: counted(tests.length), what }
  }
  if (errors.length > 0 || tests.length === 0)
    return { kind: 'crash', by: title || file, what: errors.join('\n') || 'no such test ran' }
  return { kind: 'nothing', after: counted(tests.length) }
}

/** The tests and seeds that pass on the sandbox's current sources. Each runs once, however many bugs it found. */
export async function passing(
  sandbox: Sandbox,
  witnesses: readonly Witness[],
): Promise<ReadonlySet<Witness>> {
  const passed = new Set<Witness>()
  for (const seed of new Set(witnesses.filter((each) => typeof each === 'number'))) {
    const { failed, ended } = await runSeeds(sandbox, seed, seed)
    if (ended && failed.length === 0) passed.add(seed)
  }
  for (const witness of witnesses)
    if (typeof witness !== 'number' && 'program' in witness) {
      const { kind } = await tryPrograms(sandbox, 1, witness.program)
      if (kind === 'nothing') passed.add(witness)
    }
  const named = witnesses.filter(isTest)
  if (named.length === 0) return passed
  const files = [...new Set(named.map(({ file }) => file))]
  const request = { files, pattern: named.map(({ title }) => `${pattern(title)}$`).join('|'), bail: 0 }
  const { tests } = await sandbox.test(request, TEST_TIMEOUT_MS * files.length)
  for (const witness of named) {
    const own = tests.filter(({ file, title }) => file === witness.file && title === witness.title)
    if (own.length > 0 && own.every(({ failure }) => failure === undefined)) passed.add(witness)
  }
  return passed
}

const counted = (tests: number): string => (tests === 1 ? '1 test' : `${tests} tests`)

/** Finds the title as vitest prints it, with values in place of `%s`, `%d` and `$name` in tables of tests. */
const pattern = (title: string): string =>
  title.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&').replace(/%[sd]|\\\$\w+/g, '.*')
