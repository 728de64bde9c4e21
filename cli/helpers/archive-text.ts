// What the commands say about an archive, and how they read its key.

import { resolve } from 'node:path'
import { readKey } from '../../node/adapters/secret-files.ts'
import {
  type ArchiveGap,
  type ArchiveStatus,
  type Lack,
  lacksText,
  type Progress,
} from '../../node/api/archive.ts'
import type { CommandRun, CommonOptions } from './command.ts'
import { duration, megabytes, wrap } from './output.ts'

const REWRITE_MS = 200
const PLAIN_MS = 10_000
const KEY_VARIABLE = 'MESH_ARCHIVE_KEY_FILE'

export interface KeyOptions extends CommonOptions {
  readonly keyFile?: string
}

/** The option `key`, if --key-file is given. */
export function keyOf(run: CommandRun): { readonly key?: string } {
  const file = run.options<KeyOptions>().keyFile
  return file === undefined ? {} : { key: readKey('--key-file', resolve(run.io.cwd, file)) }
}

/**
 * The same for a command that reads an archive or a backup without a peer. It falls back on the variable of the peers,
 * because a reader without a key would accept a forged archive that is not encrypted.
 */
export function readerKeyOf(run: CommandRun): { readonly key?: string } {
  const file = run.io.env[KEY_VARIABLE]
  if (file === undefined || run.options<KeyOptions>().keyFile !== undefined) return keyOf(run)
  return { key: readKey(KEY_VARIABLE, resolve(run.io.cwd, file)) }
}

export const iso = (time: number): string => new Date(time).toISOString()

export const size = (bytes: number): string =>
  bytes < 1e6 ? `${Math.ceil(bytes / 1e3)} kB` : megabytes(bytes)

export const gapText = ({ from, to, why }: ArchiveGap): string => `from ${iso(from)} to ${iso(to)}: ${why}`

export const lacksLine = (lacks: readonly Lack[] | undefined): string =>
  lacks ? wrap(`warning: the restore point lacks ${lacksText(lacks)}.`) : ''

/** The newest moment with its age, or why there is none. */
function newestText({ newest, firstUpload }: ArchiveStatus): string {
  if (newest !== undefined) return `${iso(newest)} (${duration(Math.max(0, Date.now() - newest))} ago)`
  return firstUpload === undefined
    ? 'none known yet'
    : `none yet, the first upload is at ${Math.floor(100 * firstUpload)} %`
}

/** For `facts`. */
export function archiveFacts(archive: ArchiveStatus): readonly (readonly [string, string])[] {
  const { address, bytes, oldest, gaps, lacks } = archive
  return [
    ['archive', bytes > 0 ? `${address}, ${size(bytes)}` : address],
    ['  newest', newestText(archive)],
    ...(lacks ? [['  lacks', `changes of ${lacks.map(({ type }) => type).join(', ')}`] as const] : []),
    ...(oldest === undefined ? [] : [['  oldest', iso(oldest)] as const]),
    ...gaps.map((gap) => ['  gap', gapText(gap)] as const),
  ]
}

/** Shows how far the work is: in one line on a terminal, else now and then on stderr, and not at all with --json. */
export async function withProgress<Result>(
  run: CommandRun,
  doing: string,
  work: (onProgress: (progress: Progress) => void) => Promise<Result>,
): Promise<Result> {
  const { io } = run
  if (run.options().json) return work(() => {})
  let shownAt = io.isTty ? Number.NEGATIVE_INFINITY : performance.now()
  let isShown = false
  const erase = (): void => void (isShown && io.steer('\u001b[1A\u001b[J'))
  return work(({ doneBytes, totalBytes }) => {
    if (performance.now() - shownAt < (io.isTty ? REWRITE_MS : PLAIN_MS)) return
    shownAt = performance.now()
    const percent = Math.min(100, Math.floor((100 * doneBytes) / Math.max(1, totalBytes)))
    const line = `${doing}: ${size(doneBytes)} of ${size(totalBytes)} (${percent} %)\n`
    if (!io.isTty) return io.err(line)
    erase()
    io.out(line)
    isShown = true
  }).finally(erase)
}
