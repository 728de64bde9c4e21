// Checks the project against its own rules (structure.ts), and the rules against planted violations.

import { readdirSync, readFileSync } from 'node:fs'
import { join, relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { RECORD_KINDS } from '../checkpoint/records/records.ts'
import { CHANGE_KINDS } from '../checkpoint/records/task-queue.ts'
import { checkRuleNames } from './rule-names.ts'
import { blank, type SourceFile, type Violation } from './source-text.ts'
import {
  checkAll,
  checkConfinement,
  checkDefaultExports,
  checkFileCycles,
  checkFolderCycles,
  checkImportDirection,
  checkInspection,
  checkKernelTests,
  checkLeftovers,
  checkMentions,
  checkModuleExports,
  checkOwnLocation,
  checkPurity,
  checkRooms,
  checkTypeNames,
  importsOf,
  isTest,
} from './structure.ts'

const ROOT = fileURLToPath(new URL('..', import.meta.url))
const NOT_OURS = new Set([
  'node_modules',
  'dist',
  'coverage',
  'mesh-testnet',
  'mesh-data',
  '.next',
  'next-env.d.ts',
  '.git',
  'package-lock.json',
])
const READ = /\.(ts|mts|js|mjs|json|md|sh|txt|ya?ml)$|^\.ci\/|^(LICENSE|\.npmrc|\.gitignore)$/

function readProject(): readonly SourceFile[] {
  const files: SourceFile[] = []
  const walk = (directory: string): void => {
    for (const entry of readdirSync(directory, { withFileTypes: true })) {
      if (NOT_OURS.has(entry.name)) continue
      const full = join(directory, entry.name)
      const path = relative(ROOT, full).split(sep).join('/')
      if (entry.isDirectory()) walk(full)
      else if (entry.isFile() && READ.test(path)) files.push({ path, text: readFileSync(full, 'utf8') })
    }
  }
  walk(ROOT)
  return files
}

const project = readProject()

test('the checks find all files and their imports', () => {
  const imported = (folder: string) =>
    project.filter(({ path }) => path.startsWith(`${folder}/`)).flatMap(({ text }) => importsOf(text)).length
  for (const folder of ['mesh', 'checkpoint', 'node', 'testnet', 'sim', 'cli'])
    expect(imported(folder), folder).toBeGreaterThan(20)
})

test('the project breaks none of its rules', () => {
  expect(checkAll(project)).toEqual([])
})

// Everybody who wants to understand an actor has to read the kernel. So a feature belongs into a module, and whoever adds to the
// kernel takes something else out. Lower these numbers when you can.
const KERNEL_BUDGET = { lines: 30_637, frameFields: 34, recordKinds: 3, taskQueueChanges: 18 }

test('the kernel keeps within its budget', () => {
  const kernel = project.filter(({ path }) => /^node\/kernel\/.*\.ts$/.test(path) && !isTest(path))
  const frames = kernel.find(({ path }) => path.endsWith('messages/frames.ts'))!.text
  const used: typeof KERNEL_BUDGET = {
    lines: kernel.reduce((sum, { text }) => sum + text.split('\n').length - 1, 0),
    frameFields: /^export interface CallFrame \{.*?^\}/ms.exec(frames)![0].match(/^ {2}readonly /gm)!.length,
    recordKinds: RECORD_KINDS.length,
    taskQueueChanges: CHANGE_KINDS.length,
  }
  for (const [name, most] of Object.entries(KERNEL_BUDGET))
    expect(used[name as keyof typeof used], name).toBeLessThanOrEqual(most)
})

const at = (path: string, text: string): SourceFile => ({ path, text })
const TO_DO = ['TO', 'DO'].join('')
const machine = (name: string) => ['', name, 'main'].join('/')
const alone = ['test', 'only'].join('.')

test.each<[string, (files: readonly SourceFile[]) => Violation[], readonly SourceFile[]]>([
  [
    'mesh needs node',
    checkImportDirection,
    [at('mesh/logs/x.ts', "import { a } from '../../node/driver.ts'")],
  ],
  ['node needs testnet', checkImportDirection, [at('node/x.ts', "import { a } from '../testnet/index.ts'")]],
  ['a test of node does', checkImportDirection, [at('node/x.test.ts', "import '../testnet/index.ts'")]],
  ['more than its tests', checkImportDirection, [at('node/x.ts', "import '../testnet/in-process/mesh.ts'")]],
  [
    'checkpoint needs node',
    checkImportDirection,
    [at('checkpoint/x.ts', "import type { A } from '../node/a.ts'")],
  ],
  [
    'testnet needs cli',
    checkImportDirection,
    [at('testnet/demo/x.ts', "export { a } from '../../cli/a.ts'")],
  ],
  ['at run time', checkImportDirection, [at('node/x.ts', "const cli = await import('../cli/main.ts')")]],
  ['in a type', checkImportDirection, [at('mesh/x.ts', "type A = import('../node/a.ts').A")]],
  ['over lines', checkImportDirection, [at('mesh/x.ts', "import {\n  a,\n  b,\n} from '../node/a.ts'")]],
  ['an example is needed', checkImportDirection, [at('node/x.ts', "import { a } from '../examples/a.ts'")]],
  [
    'folders in a circle',
    checkFolderCycles,
    [
      at('mesh/a/x.ts', "import { y } from '../b/y.ts'"),
      at('mesh/b/z.ts', "import type { x } from '../a/q.ts'"),
    ],
  ],
  [
    'a room needs one that is built on it',
    checkRooms,
    [at('node/kernel/call/x.ts', "import type { A } from '../host/a.ts'")],
  ],
  ['a room needs the runtime above it', checkRooms, [at('node/kernel/call/x.ts', "import '../refs.ts'")]],
  [
    'the kernel needs a module',
    checkRooms,
    [at('node/kernel/x.ts', "import type { A } from '../modules/kv/a.ts'")],
  ],
  [
    'the inside of a module',
    checkModuleExports,
    [at('sim/x.ts', "import { a } from '../node/modules/kv/a.ts'")],
  ],
  [
    'a test of the kernel needs a module',
    checkKernelTests,
    [at('node/kernel/x.test.ts', "import '../modules/kv/a.ts'")],
  ],
  [
    'through a test mesh',
    checkKernelTests,
    [
      at('node/kernel/x.test.ts', "import { createTestMesh } from '../../testnet/in-process/index.ts'"),
      at('testnet/in-process/index.ts', "import { Runtime } from '../../node/runtime.ts'"),
      at('node/runtime.ts', "import { a } from './modules/kv/a.ts'"),
    ],
  ],
  ['a room that has no place', checkRooms, [at('node/new/x.ts', "import { a } from '../api/a.ts'")]],
  [
    'types in a circle',
    checkFileCycles,
    [at('node/x.ts', "import type { Y } from './y.ts'"), at('node/y.ts', "import type { X } from './x.ts'")],
  ],
  ['a citation of no rule', checkRuleNames, [at('mesh/x.ts', '// As [sync-first] says.')]],
  ['in a title', checkRuleNames, [at('mesh/x.test.ts', "test('[sync-first] all is well', f)")]],
  ['in a document', checkRuleNames, [at('docs/x.md', 'It is durable (`[sync-first]`).')]],
  ['a rule that only a document states', checkRuleNames, [at('docs/x.md', ' * - [sync-first] It syncs.')]],
  [
    'two rules of one name',
    checkRuleNames,
    ['mesh/x.ts', 'node/y.ts'].map((path) => at(path, '// - [sync-first] It syncs.')),
  ],
  ['a code in place of a name', checkRuleNames, [at('mesh/x.ts', 'sync() // K1')]],
  [
    'two types of one name',
    checkTypeNames,
    [at('mesh/x.ts', 'export class A {}'), at('node/y.ts', 'interface A {}')],
  ],
  ['a comment names a file that is gone', checkMentions, [at('node/x.ts', '// As in gone.ts.')]],
  ['node: in the protocol', checkPurity, [at('mesh/x.ts', "import { hash } from 'node:crypto'")]],
  ['a package in the protocol', checkPurity, [at('mesh/x.ts', "import { z } from 'zod'")]],
  ['async', checkPurity, [at('mesh/x.ts', 'export async function f() {}')]],
  ['a promise', checkPurity, [at('mesh/x.ts', 'const p: Promise<void> = g()')]],
  ['a timer', checkPurity, [at('mesh/x.ts', 'setTimeout(f, 10)')]],
  ['the clock', checkPurity, [at('mesh/x.ts', 'const now = Date.now()')]],
  ['the clock in a template', checkPurity, [at('mesh/x.ts', 'const t = `at $' + '{Date.now()}`')]],
  ['chance', checkPurity, [at('mesh/x.ts', 'const x = Math.random()')]],
  [
    'gossipsub twice',
    checkConfinement,
    ['node/a.ts', 'node/b.ts'].map((path) => at(path, "import { gossipsub } from '@libp2p/gossipsub'")),
  ],
  [
    'hypercore three times',
    checkConfinement,
    [
      at('checkpoint/a.ts', "import Hypercore from 'hypercore'"),
      at('checkpoint/b.ts', "import Corestore from 'corestore'"),
      at('checkpoint/c.ts', "import v from 'hypercore/lib/verifier.js'"),
    ],
  ],
  ['a file beside a module', checkOwnLocation, [at('cli/x.ts', "new URL('./y.js', import.meta.url)")]],
  ['the text of a function', checkInspection, [at('node/x.ts', 'Function.prototype.toString.call(work)')]],
  ['a look at the stack', checkInspection, [at('bin/x.cjs', "new Error().stack.includes('race')")]],
  ['a promise hook', checkInspection, [at('node/x.ts', 'promiseHooks.onInit(note)')]],
  ['a default export', checkDefaultExports, [at('node/x.ts', 'const a = 1\nexport default a')]],
  ['a default by another name', checkDefaultExports, [at('node/x.ts', 'export { a as default }')]],
  ["a machine's path", checkLeftovers, [at('docs/x.md', `see ${machine('work')}`)]],
  ["the owner's home", checkLeftovers, [at('cli/x.ts', `const home = '${machine('root')}'`)]],
  ['a note to self', checkLeftovers, [at('cli/x.ts', `// ${TO_DO}: later`)]],
  ['one test alone', checkLeftovers, [at('cli/x.test.ts', `${alone}('a', () => {})`)]],
  ['skipped tests', checkLeftovers, [at('cli/x.test.ts', `${['test', 'each', 'skip'].join('.')}([])`)]],
])('is reported: %s', (_name, check, files) => {
  const found = check(files)
  expect(found).toHaveLength(1)
  expect(files.map(({ path }) => path)).toContain(
    found[0]?.path.includes('.') ? found[0].path : files[0]?.path,
  )
  expect(check(files.map(({ path }) => at(path, 'export const fine = 1')))).toEqual([])
})

test.each<[string, SourceFile]>([
  [
    'words in comments and texts',
    at('mesh/x.ts', "// async Date\nconst a = 'await' // Promise\n/* setTimeout */"),
  ],
  ['an apostrophe in a pattern', at('mesh/x.ts', "const p = /['\"]/g\nconst q = 'Date'")],
  ['a path in an address', at('docs/x.md', `https://example.org${machine('work')}`)],
  ['a configuration', at('vite.config.ts', 'export default {}')],
  ['imports down the arrow', at('cli/x.ts', "import { a } from '../mesh/ids.ts'\nimport b from 'zod'")],
  [
    'a test of the protocol',
    at('mesh/x.test.ts', "import { test } from 'vitest'\ntest('x', async () => {})"),
  ],
])('is accepted: %s', (_name, file) => {
  expect(checkAll([file])).toEqual([])
})

test('rules and promises are cited by their names from anywhere', () => {
  const files = [
    at('docs/guarantees.md', '## The promises\n\n### One writer\n\nSee `[sync-first]` and [a-link](x.md).'),
    at('mesh/replica.ts', '// - [sync-first] It syncs.\n/**\n * - [seal-last] Part of [one-writer].\n */'),
    at('node/x.ts', "const key = 'K1' // [sync-first], [seal-last]\nconst letter = /[a-z]/"),
  ]
  expect(checkRuleNames(files)).toEqual([])
})

test('imports are read as the compiler reads them', () => {
  const text = `
    import a, { type B } from './a.ts' // from './not.ts'
    import type { C } from './c.ts'
    import './d.ts'
    export type { E } from "./e.ts"
    export { F } from './f.ts'
    const g = await import('./g.ts')
    const h = 'import it from somewhere'
    /* import './comment.ts' */`
  expect([...importsOf(text)].sort()).toEqual(['./a.ts', './c.ts', './d.ts', './e.ts', './f.ts', './g.ts'])
})

test('blanking keeps lines and columns', () => {
  const text = 'const a = `x$' + "{f('}')}y` // z\nconst b = a / 2 / c"
  expect(blank(text, 'comments and strings')).toBe('const a = ` $' + "{f(' ')} `     \nconst b = a / 2 / c")
})
