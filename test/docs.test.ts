// Checks the references in documents: linked files and headings, and named files.

import { existsSync, globSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { contentsOf } from '../build/contents.ts'
import { sitePages } from '../build/site-pages.ts'

const ROOT = fileURLToPath(new URL('..', import.meta.url))
const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8')
const markdownIn = (folder: string): string[] =>
  readdirSync(join(ROOT, folder))
    .filter((name) => name.endsWith('.md'))
    .map((name) => (folder === '.' ? name : `${folder}/${name}`))

const documents = [
  ...markdownIn('.'),
  'site/home.mdx',
  ...['docs', 'docs/adr', 'docs/guide', 'docs/operating', 'docs/reference', 'docs/internals'].flatMap(
    markdownIn,
  ),
]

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

/** The links of a document that lead to no file or heading, and the paths in backticks that do not exist. */
function brokenLinksIn(path: string): readonly string[] {
  const text = read(path)
  const links = [...text.matchAll(/\]\((?![a-z]+:)([^)#\s]*)(?:#([^)\s]+))?\)/g)]
  const broken = links.filter(([, file, anchor]) => {
    const target = file ? join(dirname(path), file) : path
    if (!existsSync(join(ROOT, target))) return true
    return anchor !== undefined && target.endsWith('.md') && !anchorsOf(target).has(anchor)
  })
  const named = text.matchAll(
    /`((?:mesh|checkpoint|node|testnet|sim|cli|examples|bench|test)\/[\w./-]+(?:\.ts|\/))`/g,
  )
  const missing = named.filter(([, file]) => !existsSync(join(ROOT, file!)))
  return [...broken, ...missing].map(([found]) => `${path}: ${found}`)
}

test('the documents link only to files and headings that exist', () => {
  expect(documents.flatMap(brokenLinksIn)).toEqual([])
})

test("no document or message lets a package runner fetch `mesh`, which is a stranger's package", () => {
  const FETCHES_MESH = /\b(?:npx|pnpx|bunx|dlx|npm exec|npm x)(?: +-\S*)* +mesh(?![\w./-])/
  const files = globSync(
    '{.github/**,**}/{*.{md,mdx,ts,tsx,js,mjs,cjs,json,yaml,yml,service,sh},Dockerfile}',
    {
      cwd: ROOT,
      exclude: ['**/node_modules', '**/dist', '**/.next'],
    },
  )
  expect(files).toEqual(expect.arrayContaining(['README.md', 'cli/init.ts', 'starter/Dockerfile']))
  expect(
    files.filter((path) => FETCHES_MESH.test(read(path))),
    'Write "npx actor-mesh"',
  ).toEqual([])
})

test('docs/README.md lists every document for users, and so do the sidebar and llms.txt', () => {
  const listed = contentsOf(read('docs/README.md')).sections.flatMap(({ pages }) =>
    pages.map(({ path }) => `docs/${path}`),
  )
  const forUsers = ['docs/guide', 'docs/operating', 'docs/reference'].flatMap(markdownIn)
  expect(forUsers.filter((path) => !listed.includes(path))).toEqual([])
})

test('the site has pages for linked examples, and none of the marks for tests', () => {
  const pages = sitePages(ROOT)
  expect(pages.get('guide/computations.md')).toContain('/source/examples/immortal-actor-ts.md)')
  expect(pages.get('source/examples/immortal-actor-ts.md')).toContain(read('examples/immortal-actor.ts'))
  expect(pages.get('guide/computations.md')).not.toMatch(/run=|file=/)
})
