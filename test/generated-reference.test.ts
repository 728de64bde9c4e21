// The pages of commands, options and errors that the build writes. They leave nothing out, and explain all that they list.

import { globSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { cliText, VARIABLES } from '../build/cli-reference.ts'
import { Docstrings } from '../build/docstrings.ts'
import { table } from '../build/markdown.ts'
import { optionsText } from '../build/options-reference.ts'
import { storedText } from '../build/stored-reference.ts'
import { WARNINGS } from '../mesh/warning-codes.ts'
import { STORED_KINDS } from '../node/stored-kinds.ts'

const ROOT = dirname(import.meta.dirname)
const docstrings = new Docstrings(ROOT)
afterAll(() => docstrings.close())

const sources = globSync('{mesh,node,cli}/**/*.ts', {
  cwd: ROOT,
  exclude: ['**/*.test.ts', '**/test-support', 'mesh/warning-codes.ts'],
})
  .map((path) => readFileSync(join(ROOT, path), 'utf8'))
  .join('\n')

test('a row without its text is an error, so that the next two tests find it', () => {
  expect(() =>
    table(
      ['option', 'meaning'],
      [
        ['a', 'Of a.'],
        ['b', ''],
      ],
    ),
  ).toThrow('no text for b')
})

test('each option, event, error and warning has its text, and internal settings stay out', () => {
  const text = optionsText(docstrings)
  for (const name of ['dataDir', 'jobs', 'archive.url', 'shards', 'isolation.memoryMb', 'budget.heldBytes'])
    expect(text).toContain(`\n| \`${name}\` |`)
  expect(text).toContain('| `membership.probeTimeoutMs` | 280 |')
  expect(text).toContain('| `peer:lost` | `peerId`, `name`, `liveness` |')
  expect(text).not.toContain('`tickMs`')
})

test('each command, flag and exit code has its text', async () => {
  const text = await cliText(docstrings)
  expect(text).toContain('### `mesh actors restore`\n\n```text\nmesh actors restore <actors>\n```')
  expect(text).toContain('\\<type>/\\<name>')
  expect(text).toContain('| `-y, --yes` |')
  expect(text).toContain('\n| 130 |')
})

test('each stored kind has its fate under each action, and all its notes', () => {
  const chapters = storedText().split('\n## ').slice(1)
  expect(chapters).toHaveLength(Object.keys(STORED_KINDS[0]!.on).length)
  for (const { noun, notes } of STORED_KINDS) {
    for (const chapter of chapters) if (!chapter.includes('Every kind')) expect(chapter).toContain(noun)
    for (const note of Object.values(notes)) expect(chapters.join()).toContain(note)
  }
})

// The compiler checks the other direction.
test('each warning in the catalogue is raised somewhere', () => {
  expect(Object.keys(WARNINGS).filter((code) => !sources.includes(`'${code}'`))).toEqual([])
})

test('the page has the environment variables that the sources name', () => {
  // An error code, a variable that is refused, and one that `mesh node` sets for its own processes.
  const others = ['UNAVAILABLE', 'ENCRYPTION_KEY_FILE', 'PRIMARY_PID']
  const listed = Object.values(VARIABLES).flatMap(Object.keys)
  expect(new Set(sources.match(/\bMESH_[A-Z_]+/g))).toEqual(
    new Set([...listed, ...others.map((name) => `MESH_${name}`)]),
  )
})
