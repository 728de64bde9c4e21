// Which parts of a release have passed. Each has a note in the repository's .git/release/, which all its worktrees share.
//
// A note holds while the tree and the version of Node.js are the same as in the run that passed. Only the text of a document
// that the run did not read may differ. A new or removed file repeats every part, because a part may have listed its folder.

import { execFileSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'

/** What is released. */
export interface Source {
  readonly repository: string
  readonly commit: string
}

export interface Note {
  readonly part: string
  readonly seconds: number
  /** The paths of the documents that the part did not read. */
  readonly unread: readonly string[]
}

interface File {
  readonly mode: string
  /** Git's hash of the contents. */
  readonly blob: string
  readonly path: string
}

export const git = (cwd: string, ...args: string[]): string =>
  execFileSync('git', args, { cwd, encoding: 'utf8', maxBuffer: 2 ** 28 }).trim()

function filesOf({ repository, commit }: Source): readonly File[] {
  const entries = git(repository, 'ls-tree', '-r', '-z', commit).matchAll(/(\d+) \w+ (\w+)\t([^\0]+)\0/g)
  return [...entries].map(([, mode, blob, path]) => ({ mode: mode!, blob: blob!, path: path! }))
}

export const documentsOf = (source: Source): readonly string[] =>
  filesOf(source)
    .map(({ path }) => path)
    .filter((path) => /^docs\/|\.mdx?$/.test(path))

/** A hash of all that the outcome of a part can depend on. */
function fingerprintOf(source: Source, { unread }: Note): string {
  const files = filesOf(source).map((file) => (unread.includes(file.path) ? { ...file, blob: '' } : file))
  return hash('sha256', JSON.stringify([process.version, files]))
}

const pathOf = ({ repository }: Source, part: string): string =>
  join(resolve(repository, git(repository, 'rev-parse', '--git-common-dir')), 'release', hash('sha1', part))

export function writeNote(source: Source, note: Note): void {
  const path = pathOf(source, note.part)
  mkdirSync(dirname(path), { recursive: true })
  const text = JSON.stringify({ fingerprint: fingerprintOf(source, note), ...note }, null, 2)
  writeFileSync(`${path}.draft`, text, { flush: true })
  renameSync(`${path}.draft`, path)
}

/** Undefined unless the part has passed, with a note that holds for this source. */
export function noteOf(source: Source, part: string): Note | undefined {
  const path = pathOf(source, part)
  if (!existsSync(path)) return undefined
  const { fingerprint, ...note }: Note & { fingerprint: string } = JSON.parse(readFileSync(path, 'utf8'))
  return fingerprint === fingerprintOf(source, note) ? note : undefined
}
