// Checks that the catalogue fits the present sources. `npm run sim:mutants` shows that each bug is found.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { MUTANTS } from './catalogue.ts'
import { applyHunk, type Detector } from './mutant.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8')

test('each patch fits, and the tests that its bug names exist', () => {
  for (const { name, patch, tests } of MUTANTS) {
    for (const hunk of patch) expect.soft(() => applyHunk(read(hunk.file), hunk), name).not.toThrow()
    // A loop may fill in the part after a comma.
    const missing = tests.filter(({ file, title = '' }) => !read(file).includes(title.split(',')[0]!))
    expect.soft(missing, name).toEqual([])
  }
})

test('every bug names a directed test, because any change gives a seed another run', () => {
  const isDirected = ({ file, title = '' }: Detector): boolean =>
    !/^sim\/swarm(\.|\/rescue-seed)/.test(file) && !/seed \d/.test(title)
  expect(MUTANTS.filter(({ tests }) => !tests.some(isDirected)).map(({ name }) => name)).toEqual([])
})

test('the guarantee that a bug breaks is in the documents', () => {
  const promises = read('docs/guarantees.md')
  const unknown = MUTANTS.filter(({ guarantee = '' }) => !promises.includes(`- **${guarantee}`))
  expect(unknown.map(({ name }) => name)).toEqual([])
})

test('each bug has a name of its own', () => {
  expect(new Set(MUTANTS.map(({ name }) => name)).size).toBe(MUTANTS.length)
})
