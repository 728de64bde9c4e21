// The names by which the API of each release differs from the present one, as far as the recorded app uses it.

import commits from '../commits.json' with { type: 'json' }
import type { Release } from '../installed.ts'

/** A release, or the code of this repository. */
export type Code = Release | 'present'

const RELEASES = Object.keys(commits) as readonly Release[]

/** A mesh that a release has run. */
export interface Origin {
  readonly title: string
  readonly release: Release
  /** The release that has founded the mesh, if that is an earlier one. */
  readonly founder?: Release
  /** The version under which the work is recorded. */
  readonly meshVersion: number
}

export const isBefore = (code: Code, release: Release): boolean =>
  code !== 'present' && RELEASES.indexOf(code) < RELEASES.indexOf(release)

const foundedBy = (release: Release): Origin => ({
  title: release,
  release,
  meshVersion: Math.max(1, 1 + RELEASES.indexOf(release) - RELEASES.indexOf('0.6')),
})

/** The meshes whose data directories and archives open. A new line in commits.json adds the next release. */
export const ORIGINS: readonly Origin[] = [
  ...RELEASES.slice(RELEASES.indexOf('0.4')).map(foundedBy),
  { title: '0.7, not finalized', release: '0.7', founder: '0.6', meshVersion: 1 },
  { title: '0.7, finalized', release: '0.7', founder: '0.6', meshVersion: 2 },
]

export const originNamed = (name: string): Origin => ORIGINS.find(({ title }) => title === name)!

export function methodOptions(
  code: Code,
  reads: readonly string[],
  transactions: readonly string[] = [],
): object {
  if (isBefore(code, '0.6')) return { readOnly: reads, transactions }
  const methods = [
    ...reads.map((name) => [name, { read: true }]),
    ...transactions.map((name) => [name, { transaction: true }]),
  ]
  return { methods: Object.fromEntries(methods) }
}

/** The options of `createNode` for an archive. 0.4 encrypts the records with the same key. */
export function archiveOptions(code: Code, url: string, key: string | undefined): object {
  if (key === undefined) return { archive: url }
  return code === '0.4' ? { archive: url, encryption: { key } } : { archive: { url, key } }
}

const BEFORE_ADMIN: Readonly<Record<string, string>> = {
  'admin.status': 'status',
  'admin.backup': 'backup',
  'admin.members.invite': 'invite',
  'admin.deadLetters.list': 'deadLetters',
  'admin.workflows.list': 'workflows',
}

/** `path`: that of a method of the present node, such as `admin.status`. */
export const pathIn = (code: Code, path: string): string =>
  (isBefore(code, '0.6') && BEFORE_ADMIN[path]) || path
