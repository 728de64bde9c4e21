// `mesh restore`: makes a new mesh from a moment of an archive, or from a backup file.

import { statSync } from 'node:fs'
import type { RestoreOutcome } from '../node/api/admin.ts'
import { commandLine } from '../node/api/command-line.ts'
import { restoreMesh } from '../node/on-demand.ts'
import { advised } from './helpers/advice.ts'
import {
  gapText,
  iso,
  type KeyOptions,
  lacksLine,
  readerKeyOf,
  withProgress,
} from './helpers/archive-text.ts'
import { withSource } from './helpers/backup-files.ts'
import { argument, type CommandRun, type CommandSpec } from './helpers/command.ts'
import { errorJson, UsageError } from './helpers/errors.ts'
import { EXIT } from './helpers/exit-codes.ts'
import { count, duration, wrap } from './helpers/output.ts'
import { parseCount } from './helpers/parse.ts'
import { parseTime } from './helpers/parse-time.ts'

interface Options extends KeyOptions {
  readonly at?: number
  readonly timeline?: number
  readonly takeOver: boolean
}

export const restoreCommand: CommandSpec = {
  usage: 'restore <backup>',
  summary: 'Create a new mesh from an archive or a backup file.',
  details: `It fills an empty --data-dir, which is then the first peer of that mesh. <backup> is a backup file, - for standard input, or the address of an archive: a directory, or s3://bucket/prefix.

To restore only some actors of a running mesh, use "mesh actors restore".`,
  options: (command) => {
    command
      .option(
        '--at <time>',
        'the restore point, such as 2026-03-01T14:30:00Z, or 15m for 15 minutes ago (default: the newest)',
        (text) => parseTime(text, '--at'),
      )
      .option(
        '--timeline <n>',
        'the timeline to restore, to get the last changes of a mesh that was taken over',
        (text) => parseCount(text, '--timeline', 1, 1_000_000),
      )
      .option(
        '--take-over',
        'the former mesh is gone for good, and the new one may keep writing to its archive',
        false,
      )
      .option(
        '--key-file <file>',
        'a file with the key of the backup; it also proves that nobody has tampered with the backup (default: MESH_ARCHIVE_KEY_FILE)',
      )
  },
  run: restore,
}

/** How far the clocks of the former hosts may have been ahead of this one. */
const SKEW_MS = 60_000

async function restore(run: CommandRun): Promise<undefined> {
  const { at } = run.options<Options>()
  // With a wrong time zone, the restore would bring back just what it was meant to undo.
  if (at !== undefined && at > Date.now() + SKEW_MS)
    throw new UsageError(
      `--at: ${iso(at)} is in the future. Check the time zone, or leave it out for the newest restore point`,
    )
  return withSource(run, argument(run, 0), (source) => restoreFrom(run, source))
}

async function restoreFrom(run: CommandRun, source: string): Promise<undefined> {
  const options = run.options<Options>()
  const { dataDir, at, timeline, takeOver, json } = options
  // The first process of a container ignores signals for which it has no listener.
  const unlisten = run.io.onSignal(() => {
    const message = `interrupted. Run the command again: it replaces what is in ${dataDir}`
    run.io.err(json ? errorJson({ code: 'INTERRUPTED', message }) : `mesh: ${message}\n`)
    run.io.exit(EXIT.interrupted)
  })
  const restored = await withProgress(run, 'restoring', (onProgress) =>
    restoreMesh({ url: source, ...readerKeyOf(run) }, dataDir, { at, timeline, takeOver, onProgress }),
  ).finally(unlisten)
  run.print({ dataDir, ...restored }, () => restoredText(run, restored, source))
  return undefined
}

/** Each command names the new directory, because the default one may be the original's. */
function restoredText(run: CommandRun, restored: RestoreOutcome, address: string): string {
  const options = run.options<Options>()
  const { dataDir, keyFile, takeOver } = options
  const archive = takeOver ? { '--archive': address, '--archive-key-file': keyFile } : {}
  const start = commandLine('mesh node', [], { '--data-dir': dataDir, ...archive })
  const isFile = statSync(address, { throwIfNoEntry: false })?.isFile()
  const ofArchive = takeOver
    ? 'With that --archive on all hosts, it goes on in the same archive, in a timeline of its own.'
    : `It is a copy, and writes nothing to ${address}. Give it another --archive, or none. If the former mesh is gone for good, start it with that address, and run "${advised(run, 'archive take-over')}".`
  return [
    `${dataDir} is a new mesh with ${count(restored.actors, 'actor')}, as of ${iso(restored.at)}.\n`,
    earlierText(restored, options.at),
    lacksLine(restored.lacks),
    ...(restored.warnings ?? []).map((warning) => wrap(`Warning: ${warning}.`)),
    `Start its first peer with\n  ${start} --actors <module>\n`,
    `and invite the others with "${advised(run, 'members invite')}", or give them the mesh.secret of that directory.\n`,
    `It is paused: no alarm, job, workflow, stored send or half-done call runs until "${advised(run, 'resume')}".\n`,
    isFile ? '' : wrap(ofArchive),
  ].join('')
}

function earlierText({ at, gap }: RestoreOutcome, wanted: number | undefined): string {
  if (wanted === undefined || wanted <= at) return ''
  const why = gap ? `the archive has a gap ${gapText(gap)}` : 'no restore point was written in between'
  return wrap(`That is ${duration(wanted - at)} before ${iso(wanted)}, because ${why}.`)
}
