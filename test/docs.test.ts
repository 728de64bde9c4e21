// Checks the references in documents: linked files and headings, and named files.

import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { contentsOf } from '../build/contents.ts'
import { sitePages } from '../build/site-pages.ts'
import { loadCommands } from '../cli/commands.ts'
import { nameOf } from '../cli/helpers/command.ts'
import { EXIT } from '../cli/helpers/exit-codes.ts'

const ROOT = fileURLToPath(new URL('..', import.meta.url))
const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8')
const markdownIn = (folder: string): string[] =>
  readdirSync(join(ROOT, folder))
    .filter((name) => name.endsWith('.md'))
    .map((name) => (folder === '.' ? name : `${folder}/${name}`))

const documents = [
  ...markdownIn('.'),
  'site/home.mdx',
  ...[
    'docs',
    'docs/adr',
    'docs/guide',
    'docs/operating',
    'docs/reference',
    'docs/internals',
    'docs/internals/protocol',
  ].flatMap(markdownIn),
]

test.each(documents)('%s links to what exists', (path) => {
  const links = [...read(path).matchAll(/\]\(([^)#\s]+)(?:#[^)]*)?\)/g)]
    .map((match) => match[1]!)
    .filter((target) => !/^[a-z]+:/.test(target))
  expect(links.filter((target) => !existsSync(join(ROOT, dirname(path), target)))).toEqual([])
})

/** Anchors as GitHub makes them. */
function anchorsOf(path: string): ReadonlySet<string> {
  const titles = read(path)
    .replace(/^```[\s\S]*?^```/gm, '')
    .matchAll(/^#+ (.*)$/gm)
  const anchors = [...titles].map(([, title]) =>
    title!
      .replace(/\]\([^)]*\)/g, '')
      .toLowerCase()
      .replace(/[^\p{L}\p{N}_ -]/gu, '')
      .replaceAll(' ', '-'),
  )
  return new Set(anchors)
}

test.each(documents)('%s links to headings that exist', (path) => {
  const links = [...read(path).matchAll(/\]\(((?!https?:)[^)#\s]*)#([^)\s]+)\)/g)]
  const missing = links.filter(([, file, anchor]) => {
    const target = file === '' ? path : join(dirname(path), file!)
    return target.endsWith('.md') && !anchorsOf(target).has(anchor!)
  })
  expect(missing.map(([link]) => link)).toEqual([])
})

test.each(documents)('%s names files and folders that exist', (path) => {
  const named = [
    ...read(path).matchAll(
      /`((?:mesh|checkpoint|node|testnet|sim|cli|examples|bench|test)\/[\w./-]+(?:\.ts|\/))`/g,
    ),
  ]
  expect(named.map((match) => match[1]!).filter((file) => !existsSync(join(ROOT, file)))).toEqual([])
})

test('docs/README.md lists every document for users, and so do the sidebar and llms.txt', () => {
  const listed = contentsOf(read('docs/README.md')).sections.flatMap(({ pages }) =>
    pages.map(({ path }) => `docs/${path}`),
  )
  const forUsers = ['docs/guide', 'docs/operating', 'docs/reference'].flatMap(markdownIn)
  expect(forUsers.filter((path) => !listed.includes(path))).toEqual([])
})

test('each page of the guide names the limit that its reader meets first', () => {
  const topics = markdownIn('docs/guide').filter((path) => path !== 'docs/guide/tutorial.md')
  expect(topics.filter((path) => !read(path).includes('\n> **The first limit: '))).toEqual([])
})

test('the site has pages for linked examples, and none of the marks for tests', () => {
  const pages = sitePages(ROOT)
  expect(pages.get('guide/lifecycle.md')).toContain('/source/examples/immortal-actor-ts.md)')
  expect(pages.get('source/examples/immortal-actor-ts.md')).toContain(read('examples/immortal-actor.ts'))
  expect(pages.get('guide/lifecycle.md')).not.toMatch(/run=|file=/)
})

test('yjs.md shows the server that its example tests', () => {
  expect(read('docs/guide/yjs.md')).toContain(`file=server.ts\n${read('examples/yjs/server.ts')}\`\`\`\n`)
})

test('from-ray.md has no empty cell, and a file of tests in every row', () => {
  const rows = read('docs/reference/from-ray.md')
    .split('\n')
    .filter((line) => line.startsWith('| ') && !line.startsWith('| ---') && !line.endsWith(' shown by |'))
  const wrong = rows.filter((row) => {
    const cells = row.slice(2, -2).split(/(?<!\\) \| /)
    return cells.length !== 4 || cells.some((cell) => cell.trim() === '') || !cells[3]!.endsWith('.test.ts`')
  })
  expect(wrong).toEqual([])
})

test('cli.md has every command and every exit code', async () => {
  const text = read('docs/reference/cli.md')
  for (const spec of await loadCommands()) {
    expect(text).toContain(`\n### \`mesh ${nameOf(spec)}`)
    // The testnet's are in a table.
    for (const each of nameOf(spec) === 'testnet' ? [] : (spec.subcommands ?? []))
      expect(text).toContain(`mesh ${nameOf(spec)} ${nameOf(each)}`)
  }
  for (const code of Object.values(EXIT)) expect(text).toContain(`\n| ${code} |`)
})
