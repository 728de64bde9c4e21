// A worker has to load the app's module again, perhaps after a `git pull`. The new code would then run on a state that the
// peer has not migrated, and the peer would store the result under the old version.
//
// - [worker-runs-peers-code] A worker takes each file from its peer's memory. It reads a file that the peer does not have only
//   if the file's times or its fingerprint show that it has not changed since the peer got the class. Otherwise the import fails.
//
// The peer has the app's own files if our loader has imported them. If Node.js alone has, the peer learns them from its workers.

import { hash } from 'node:crypto'
import { existsSync, lstatSync, readFileSync, realpathSync, statSync } from 'node:fs'
import type { ResolveFnOutput } from 'node:module'
import { dirname } from 'node:path'
import type { Compiled, CompileInput } from './compile.ts'
import { foldersAbove } from './paths.ts'

export type SourceFile = CompileInput & Partial<Compiled>

/** Where an import has led. */
export interface Resolution extends Pick<ResolveFnOutput, 'url' | 'format'> {
  /** The URL of the file. It differs from `url` if the loader has put a module in between… */
  readonly target: string
  /** …which has this text. */
  readonly source: string | undefined
}

/** Plain data, which can be sent to a worker. */
export interface KnownCode {
  /** When the peer got the code, in milliseconds since the epoch. */
  readonly since: number
  /** The query of the module's URL. All own files get it, so that Node.js reads them again for a new one. */
  readonly query: string
  /** By path. */
  readonly files: Map<string, SourceFile>
  /** By importer, specifier and conditions. */
  readonly resolutions: Map<string, Resolution>
  /** By path, of files that have not changed between `since` and the time when they were read. */
  readonly fingerprints: Map<string, string>
}

/** What a worker has added to its copy of a `KnownCode`. */
export type LearnedCode =
  | { readonly file: SourceFile }
  | { readonly request: string; readonly resolution: Resolution }
  | { readonly path: string; readonly fingerprint: string }

export const newCode = (query = ''): KnownCode => ({
  since: Date.now(),
  query,
  files: new Map(),
  resolutions: new Map(),
  fingerprints: new Map(),
})

export function learn(code: KnownCode, learned: LearnedCode): void {
  if ('file' in learned) code.files.set(learned.file.file, learned.file)
  else if ('path' in learned) code.fingerprints.set(learned.path, learned.fingerprint)
  else code.resolutions.set(learned.request, learned.resolution)
}

/** For each URL that our loader has imported, the code of the latest app that led to it. */
export const codeByUrl = new Map<string | undefined, KnownCode>()

const codeByClass = new WeakMap<object, KnownCode>()

/** The code of a class that our loader has not imported. Its `since` is the time of the first call for that class. */
export function codeOfClass(type: object): KnownCode {
  const code = codeByClass.get(type) ?? newCode()
  codeByClass.set(type, code)
  return code
}

/** With the real path, because a link to an equal file in another release would lead on to the other files of that release. */
function fingerprintOf(path: string): string | undefined {
  try {
    return hash('sha256', realpathSync.native(path) + hash('sha256', readFileSync(path)), 'base64')
  } catch {
    return undefined
  }
}

/** Gives `code` the file's fingerprint, if the file's times still show that it is unchanged. Returns what `code` has learned. */
export function noteContent(path: string, code: KnownCode): LearnedCode | undefined {
  const fingerprint = code.fingerprints.has(path) ? undefined : fingerprintOf(path)
  if (fingerprint === undefined || findChange(path, code.since) !== undefined) return undefined
  const learned = { path, fingerprint }
  learn(code, learned)
  return learned
}

/** The file, or a folder or a link on the way there, whose times allow that it has changed. */
function findChange(path: string, since: number): string | undefined {
  const paths = new Set([path, existsSync(path) ? realpathSync.native(path) : path])
  return [...paths].flatMap((each) => [each, ...foldersAbove(each)]).find((each) => hasChanged(each, since))
}

/** Throws if `path` may no longer lead to what it had when the peer got `code`. Call it after reading the file. */
export function checkUnchanged(path: string, { since, fingerprints }: KnownCode): void {
  const changed = findChange(path, since)
  const known = fingerprints.get(path)
  if (changed !== undefined && (known === undefined || known !== fingerprintOf(path)))
    throw new Error(
      `${changed} has changed since this peer loaded its code, and a worker must run the same code as its peer. Restart the peer. To avoid this, deploy each release into a folder of its own`,
    )
}

function hasChanged(path: string, since: number): boolean {
  const entry = lstatSync(path, { throwIfNoEntry: false })
  if (entry === undefined) return true
  const isLate = (ms: number): boolean => Math.floor(ms) > since
  // Tools set `mtime` as they like, but each write, link and rename sets `ctime`.
  if (!isLate(entry.ctimeMs)) return false
  const folder = statSync(dirname(path))
  // A new file in a folder sets both times of that folder. Moving the folder sets only its `ctime`, and writes to its parent.
  // In a container, the first write anywhere below a folder of the image copies that folder, which sets only its `ctime`, too.
  // But the copy is born late. So is any other new folder, whose entries then have late times of their own.
  if (entry.isDirectory())
    return entry.ctimeMs !== entry.mtimeMs && isLate(folder.mtimeMs) && !isLate(entry.birthtimeMs)
  // pnpm and Bun link one file into many projects, so an installation in any of them sets its `ctime`. Only an installation in this
  // project sets the `ctime` of its folder.
  return entry.nlink === 1 || isLate(entry.mtimeMs) || isLate(folder.ctimeMs)
}
