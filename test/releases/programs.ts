// The programs in the documents and examples of the releases since 0.6, taken from git. Users have copied them, so they have to
// keep working with the present code. They are never edited to fit.

import { execFileSync } from 'node:child_process'
import { globSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { SnippetFolder, type WrittenProgram } from '../snippet-folder.ts'
import commits from './commits.json' with { type: 'json' }
import { LAST_RELEASE, PRESENT, type Release } from './installed.ts'

const ALL = Object.keys(commits) as Release[]

/** Without package.json, so that the name `actor-mesh` leads to the present package. */
const TAKEN = [
  ':(glob)**/*.md',
  ':(glob)**/*.mdx',
  ':(glob)examples/*.ts',
  ':(glob)examples/yjs/server.ts',
  ':(exclude)*.test.ts',
]

export interface ReleasedPrograms {
  readonly release: Release
  readonly folder: SnippetFolder
  readonly programs: readonly WrittenProgram[]
  /** The folder with the examples that documents import. */
  readonly examples: string
}

function programsOf(release: Release): ReleasedPrograms {
  const folder = new SnippetFolder()
  const base = join(folder.path, 'released')
  mkdirSync(base)
  const tar = execFileSync('git', ['archive', commits[release], '--', ...TAKEN], {
    cwd: PRESENT,
    maxBuffer: 2 ** 28,
  })
  execFileSync('tar', ['-x'], { cwd: base, input: tar })
  const documents = globSync(['README.md', 'docs/**/*.md', 'site/*.mdx'], { cwd: base }).sort()
  const programs = documents.flatMap((path) => folder.add(path, base).programs)
  return { release, folder, programs, examples: join(base, 'examples') }
}

export const releasedPrograms = (): readonly ReleasedPrograms[] =>
  ALL.slice(ALL.indexOf('0.6')).map(programsOf)

/** `test:ci` runs the last release's programs of these documents, which most users begin with. The night runs all others. */
export const isQuick = (release: Release, { path }: WrittenProgram): boolean =>
  release === LAST_RELEASE && /^README|\/(state|sends-and-alarms|transactions|client)\.md$/.test(path)
