// Runs the code in the documents, and checks the claims in its comments. snippets.ts explains how blocks are marked.

import { expect, test } from 'vitest'
import { failureOfNode, failureOfProgram, SnippetFolder } from './snippet-folder.ts'
import { snippetsOf } from './snippets.ts'

/** In these documents, every block of TypeScript must belong to a program. */
const DOCUMENTS: readonly { readonly path: string; readonly complete: boolean }[] = [
  ...[
    'how-it-works',
    'choosing-actors',
    'computations',
    'kv',
    'budgets',
    'state',
    'calls',
    'transactions',
    'watches',
    'rooms',
    'sends-and-alarms',
    'workflows',
    'lists',
    'lifecycle',
    'placement',
    'pools',
    'history',
    'gateway',
    'client',
    'apps',
    'frameworks',
    'login',
    'socket-servers',
    'yjs',
    'langgraph',
    'indexes',
    'relations',
    'consumers',
  ].map((page) => ({
    path: `docs/guide/${page}.md`,
    complete: true,
  })),
  { path: 'site/home.mdx', complete: true },
  { path: 'README.md', complete: false },
  { path: 'docs/guide/testing.md', complete: false },
  { path: 'docs/operating/observing.md', complete: true },
  { path: 'docs/operating/networks.md', complete: true },
  { path: 'docs/operating/one-machine.md', complete: true },
  { path: 'docs/operating/upgrades.md', complete: true },
]

const folder = new SnippetFolder()
const documents = DOCUMENTS.map((document) => ({ ...document, ...folder.add(document.path) }))

test.each(documents.filter(({ complete }) => complete))(
  '$path has no code that does not run',
  ({ loose }) => {
    expect(loose).toEqual([])
  },
)

test('the code in the documents has the right types', async () => {
  expect(await folder.typeErrors()).toBe('')
})

test.each(documents.flatMap(({ programs }) => programs))('$path: $name', async (program) => {
  expect(await failureOfProgram(program)).toBe('')
})

test('a document at the root finds its imports and claims too', () => {
  const text = "```ts run=a\nimport { a } from './examples/program.ts'\na() // → 1\n```"
  const [program] = snippetsOf(text, 'README.md', () => 'dist/x/README/a').programs
  expect(program!.files.get('main.ts')!.split('\n')).toEqual([
    "import * as claims from '../../../../test/claims.ts'",
    "import { a } from '../../../../examples/program.ts'",
    'claims.equal(3, a(), 1)',
  ])
})

const programOf = (text: string): string =>
  snippetsOf(text, 'docs/some.md', () => 'dist/x/some/a').programs[0]!.files.get('main.ts')!

test('blocks with one name form one module, and each line keeps its number', () => {
  const text = '# title\n```ts run=a\none()\n```\n<!-- run=a\ntwo()\n-->\n```ts\nnone()\n```'
  expect(programOf(text)).toBe('\n\none()\n\n\ntwo()')
  expect(snippetsOf(text, 'docs/some.md', () => 'x').loose).toEqual([9])
})

test('comments become checks, imports lead to the source', () => {
  const text =
    "# title\n```ts run=a\nimport { a } from 'actor-mesh'\nawait a.b() // → { c: 1 }\nconst d = e() // → 2\nf() // throws G\n```"
  expect(programOf(text).split('\n')).toEqual([
    "import * as claims from '../../../../test/claims.ts'",
    '',
    "import { a } from '../../../../node/index.ts'",
    'claims.equal(4, await a.b(), { c: 1 })',
    'const d = e(); claims.equal(5, d, 2)',
    'await claims.throws(6, async () => { f() }, "G")',
  ])
})

test.each([
  ['claims.equal(1, 2, 3)', 'line 1 says otherwise'],
  ["await claims.throws(1, async () => {}, 'X')", 'and it does not'],
  ["await claims.throws(1, async () => { throw new Error('y') }, 'X')", 'says that it throws X'],
])('a wrong claim fails: %s', async (code, message) => {
  const module = new URL('./claims.ts', import.meta.url).href
  const program = `const claims = await import('${module}'); ${code}`
  expect(await failureOfNode(['--input-type=module', '-e', program])).toContain(message)
})
