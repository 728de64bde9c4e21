// Checks the project against its own rules (structure.ts), and the rules against planted violations.

import { globSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { parseSource, type SourceFile } from './source-file.ts'
import {
  checkAdapters,
  checkAdvisedCommands,
  checkAll,
  checkBannedNames,
  checkConfinement,
  checkFileCycles,
  checkFolderCycles,
  checkImportDirection,
  checkKernelTests,
  checkModuleExports,
  checkPurity,
  checkRooms,
  type Violation,
} from './structure.ts'

const ROOT = dirname(import.meta.dirname)

test('the project breaks none of its rules', () => {
  const sources = '{bench,build,checkpoint,cli,examples,mesh,node,sim,test,testnet}/**/*.{ts,js,mjs}'
  const paths = globSync(sources, { cwd: ROOT, exclude: ['**/node_modules', '**/dist'] })
  const project = paths.map((path) => parseSource(path, readFileSync(join(ROOT, path), 'utf8')))
  expect(project.flatMap(({ imports }) => imports).length).toBeGreaterThan(1000)
  expect(checkAll(project)).toEqual([])
})

const at = parseSource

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
  ...['past/backup', 'queries/feed', 'release-check/x'].flatMap((from) =>
    ['workflows', 'connections', 'pools'].map((to): [string, typeof checkRooms, SourceFile[]] => [
      `${from} knows ${to} by name, and not as a stored kind`,
      checkRooms,
      [at(`node/modules/${from}/x.ts`, `import '../../${to}/a.ts'`)],
    ]),
  ),
  [
    'the inside of a module',
    checkModuleExports,
    [at('sim/x.ts', "import { a } from '../node/modules/kv/a.ts'")],
  ],
  [
    'an adapter needs more than the public entry',
    checkAdapters,
    [at('node/adapters/langgraph/x.ts', "import '../../index.ts'\nimport './y.ts'\nimport '../../api/a.ts'")],
  ],
  [
    'even if only for a type',
    checkAdapters,
    [at('node/adapters/better-auth/x.ts', "import type { A } from '../../kernel/a.ts'")],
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
  ['node: in the protocol', checkPurity, [at('mesh/x.ts', "import { hash } from 'node:crypto'")]],
  ['a package in the protocol', checkPurity, [at('mesh/x.ts', "import { z } from 'zod'")]],
  ['async', checkPurity, [at('mesh/x.ts', 'export async function f() {}')]],
  ['a promise', checkPurity, [at('mesh/x.ts', 'const p: Promise<void> = g()')]],
  ['a timer', checkPurity, [at('mesh/x.ts', 'setTimeout(f, 10)')]],
  ['the clock', checkPurity, [at('mesh/x.ts', 'const now = Date.now()')]],
  ['the clock in a template', checkPurity, [at('mesh/x.ts', 'const t = `at $' + '{Date.now()}`')]],
  ['a name in a command', checkAdvisedCommands, [at('node/x.ts', 'f(`Run "mesh explain $' + '{key}"`)')]],
  ['one that is added', checkAdvisedCommands, [at('cli/x.ts', "f('Try: mesh node --data-dir ' + dir)")]],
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
  ['a file beside a module', checkBannedNames, [at('cli/x.ts', "new URL('./y.js', import.meta.url)")]],
  ['the global Temporal', checkBannedNames, [at('node/x.ts', 'globalThis.Temporal.Now.instant()')]],
  ['a promise hook', checkBannedNames, [at('node/x.ts', 'promiseHooks.onInit(note)')]],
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
  ['imports down the arrow', at('cli/x.ts', "import { a } from '../mesh/ids.ts'\nimport b from 'zod'")],
  [
    'a test of the protocol',
    at('mesh/x.test.ts', "import { test } from 'vitest'\ntest('x', async () => {})"),
  ],
])('is accepted: %s', (_name, file) => {
  expect(checkAll([file])).toEqual([])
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
    const i = require('./i.ts')
    /* import './comment.ts' */`
  expect(at('x.ts', text).imports.toSorted()).toEqual([
    './a.ts',
    './c.ts',
    './d.ts',
    './e.ts',
    './f.ts',
    './g.ts',
    './i.ts',
  ])
})
