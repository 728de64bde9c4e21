import { mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { fingerprinting } from './fingerprints.ts'
import { newCode } from './known-code.ts'

const USED = {
  'main.ts': `\uFEFFimport /* the rate */ './commented.mjs'\r
    export * from './view.tsx'\r
    // import './in-comment.mjs'\r
    const text: Array<string> = ["import './in-text.mjs'"]\r
    export const later = () => import(/* on demand */ './lazy.mjs')`,
  'commented.mjs': "import './divided.ts'",
  'divided.ts': "export const half = [1][0]! / 2\nimport './last.mjs'",
  'last.mjs': '',
  'lazy.mjs': '',
  'view.tsx': "export const view = () => <p>it's (1</p>\nimport './loader.cjs'",
  'loader.cjs': "const load = require; load('./' + 'computed.cjs')",
  'computed.cjs': '',
}
const UNUSED = { 'in-comment.mjs': '', 'in-text.mjs': '' }

test('the files that a module imports or has required get fingerprints, and those that it only mentions do not', () => {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'fingerprints-')))
  onTestFinished(() => rmSync(root, { recursive: true, force: true }))
  for (const [name, text] of Object.entries({ ...USED, ...UNUSED })) writeFileSync(join(root, name), text)
  createRequire(import.meta.url)(join(root, 'loader.cjs'))
  const code = { ...newCode(), since: Number.POSITIVE_INFINITY }
  Array.from(fingerprinting(join(root, 'main.ts'), [code]))
  const noted = Array.from(code.fingerprints.keys(), (path) => basename(path))
  expect(noted.sort()).toEqual(Object.keys(USED).sort())
})
