// The names by which the API of each release differs from the present one, as far as the recorded app uses it.

import commits from '../commits.json' with { type: 'json' }
import type { Release } from '../installed.ts'

/** A release, or the code of this repository. */
export type Code = Release | 'present'

const RELEASES = Object.keys(commits) as readonly Release[]

/** The releases whose data directories and archives open. A new line in commits.json adds the next one. */
export const RECORDED_RELEASES = RELEASES.slice(RELEASES.indexOf('0.4'))

export const isBefore = (code: Code, release: Release): boolean =>
  code !== 'present' && RELEASES.indexOf(code) < RELEASES.indexOf(release)

/** The mesh version at which the data of a release opens. */
export const meshVersionOf = (release: Release): number =>
  isBefore(release, '0.6') ? 2 : 1 + RELEASES.indexOf(release) - RELEASES.indexOf('0.6')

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
