// Which of the processes on a data directory should hold it. The lock makes that safe; this only makes it sensible.
//
//     a server holds, and anything attaches       nothing changes: an attached server runs actors anyway
//     a script holds, and a server attaches       the script steps down
//
// A process that has not said that it is a server runs actors only as the holder. So among those, the newest release holds:
//
//     v1 holds, and another v1 attaches           nothing changes
//     v2 attaches                                 v1 steps down, so that v2's pages find their new methods
//     a script with a few classes attaches        nothing changes, whatever its release
//     v1 attaches again, for a rollback           it takes over when v2 leaves
//
// Names of releases have no order, so the newer of two is the one that this directory has met later.

import cluster from 'node:cluster'
import { hash } from 'node:crypto'
import { join } from 'node:path'
import { list, object, text } from '../../checkpoint/shapes.ts'
import type { Capabilities } from '../../mesh/capabilities.ts'
import { IS_SERVER } from '../api/as-server.ts'
import type { NodeOptions } from '../api/node.ts'
import { sourceDigestOf } from '../loader/source-digest.ts'
import { readOrDiscard, writeCheckedFile } from '../net/transport/checked-file.ts'

/** A process, as far as succession is concerned. */
export interface SuccessionCandidate {
  readonly pid: number
  readonly uid: number | undefined
  /** Wall-clock milliseconds. */
  readonly startedAt: number
  readonly releaseName: string | undefined
  /** A digest of that name or else of the files that we have loaded, and of the methods, versions and indexes of its classes. */
  readonly release: string
  /** The version of each class that it would run. */
  readonly versions: ReadonlyMap<string, number>
  /** Those of {@link DUTIES} that it has. */
  readonly duties: readonly string[]
  /** It runs actors while it is attached, too. */
  readonly isServer: boolean
}

/** Options whose lack would be felt if their process took the place of one that has them. */
const DUTIES = [
  'release',
  'keep',
  'services',
  'jobs',
  'listen',
  'announce',
  'archive',
  'labels',
  'resources',
  'control',
  'dashboard',
] as const satisfies readonly (keyof NodeOptions)[]

export function candidateOf(
  options: NodeOptions,
  releaseName: string | undefined,
  classes: Capabilities,
): SuccessionCandidate {
  const hosted = options.host === false ? [] : Object.entries(classes).sort(([a], [b]) => (a < b ? -1 : 1))
  const given = { ...options, release: releaseName ?? sourceDigestOf(options), keep: options.keep !== false }
  return {
    pid: process.pid,
    uid: process.getuid?.(),
    startedAt: Date.now(),
    releaseName,
    release: hash('sha256', JSON.stringify([given.release, hosted]), 'base64url').slice(0, 16),
    versions: new Map(hosted.map(([type, { version }]) => [type, version])),
    duties: DUTIES.filter((name) => given[name]),
    isServer: options.host ?? (IS_SERVER in options || options.keep === true || cluster.isWorker),
  }
}

/** Whether `a` can do all that `b` does, and as the same user. */
const covers = (a: SuccessionCandidate, b: SuccessionCandidate): boolean =>
  a.uid === b.uid &&
  b.duties.every((duty) => a.duties.includes(duty)) &&
  b.versions.entries().every(([type, version]) => (a.versions.get(type) ?? -1) >= version)

/** Whether the holder should step down for that process. `releases`: oldest first. */
export function outranks(
  other: SuccessionCandidate,
  holder: SuccessionCandidate,
  releases: readonly string[],
): boolean {
  if (holder.isServer || !covers(other, holder)) return false
  if (other.isServer) return true
  if (releases.indexOf(other.release) > releases.indexOf(holder.release)) return true
  // An older release that has more is no reason: the new one may have dropped a class on purpose.
  // But a holder without any is a script that has found the lock free during a restart.
  const isOlder =
    (holder.versions.size > 0 || other.versions.size === 0) &&
    holder.duties.includes('release') &&
    (holder.releaseName === undefined || other.releaseName !== holder.releaseName) &&
    other.release !== holder.release
  return !isOlder && !covers(holder, other)
}

/**
 * Those that may follow the holder, the best first. One that would run no actors or keep no copies would only be in the way,
 * and a script under `sudo` would leave files that the server cannot open.
 */
export function lineOf(
  others: readonly SuccessionCandidate[],
  holder: SuccessionCandidate,
  releases: readonly string[],
): readonly SuccessionCandidate[] {
  const merit = (each: SuccessionCandidate): number =>
    4 * Number(each.isServer) + 2 * Number(outranks(each, holder, releases)) + Number(covers(each, holder))
  return others
    .filter(({ uid }) => uid === holder.uid)
    .filter(({ versions }) => versions.size > 0 || holder.versions.size === 0)
    .filter(({ duties }) => duties.includes('keep') || !holder.duties.includes('keep'))
    .sort(
      (a, b) =>
        merit(b) - merit(a) ||
        releases.indexOf(b.release) - releases.indexOf(a.release) ||
        b.startedAt - a.startedAt,
    )
}

const KEPT_RELEASES = 100
const content = object<{ readonly releases: readonly string[] }>({ releases: list(text()) })

/** The releases that a directory has met, oldest first. Only its holder uses the file, whose loss can cost a needless hand-over. */
export class KnownReleases {
  all: readonly string[] = []
  readonly #file: string
  #written = Promise.resolve()

  constructor(dataDir: string) {
    this.#file = join(dataDir, 'releases.info')
  }

  async read(): Promise<void> {
    this.all = (await readOrDiscard(this.#file, content, () => {}).catch(() => undefined))?.releases ?? []
  }

  meet({ release }: SuccessionCandidate): void {
    if (this.all.includes(release)) return
    this.all = [...this.all, release].slice(-KEPT_RELEASES)
    this.#written = this.#written
      .then(() => writeCheckedFile(this.#file, { releases: this.all }))
      .catch(() => {})
  }

  /** Resolves when the file is written, or has failed. */
  close(): Promise<void> {
    return this.#written
  }
}
