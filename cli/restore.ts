// `mesh restore`: brings back a moment of an archive, what a backup has, or one actor of it.

import { statSync } from 'node:fs'
import { checkAddress } from '../checkpoint/archive/address.ts'
import type { RestoreOutcome } from '../node/api/node.ts'
import { restoreBackup } from '../node/on-demand.ts'
import { quote } from '../node/peer/shell-quote.ts'
import { gapText, iso, type KeyOptions, keyOf, sourceOf, withProgress } from './helpers/archive-text.ts'
import { argument, type CommandSpec, type CommonOptions, type Run } from './helpers/command.ts'
import { confirm } from './helpers/confirm.ts'
import { UsageError } from './helpers/errors.ts'
import { EXIT } from './helpers/exit-codes.ts'
import { count, duration, wrap } from './helpers/output.ts'
import { parseActor, parseCount, parseTime } from './helpers/parse.ts'

interface Options extends KeyOptions {
  readonly at?: number
  readonly timeline?: number
  readonly takeOver: boolean
}

export const restoreCommand: CommandSpec = {
  usage: 'restore <backup> [actor]',
  summary: 'Restore a mesh from its archive or a backup, or one actor.',
  details: `"mesh restore <backup>" fills an empty --data-dir. <backup> is a backup file, or the address of an archive: a directory, or s3://bucket/prefix. The result is the first peer of a new mesh. A backup of a peer (mesh backup --peer) becomes that peer again.

"mesh restore <backup> <actor>" gives one actor of the running mesh the state that it has in the backup.

<actor> is <type>/<name>. Its state is written as a new record, and calls that were answered stay answered.`,
  destroys: true,
  options: (command) => {
    command
      .option(
        '--at <time>',
        'the moment to restore, such as 2026-03-01T14:30:00Z, or 15m for so long ago (default: the newest)',
        (text) => parseTime(text, '--at'),
      )
      .option('--timeline <n>', 'which one, if two meshes have written to the address at once', (text) =>
        parseCount(text, '--timeline', 1, 1_000_000),
      )
      .option(
        '--take-over',
        'the former mesh is gone for good, and the new one may go on in its archive',
        false,
      )
      .option(
        '--key-file <file>',
        'a file with the key of the backup; it shows that nobody has changed the backup',
      )
  },
  async run(run) {
    const actor = run.args[1]
    if (typeof actor !== 'string') return restoreAll(run)
    const { at, timeline, takeOver, keyFile } = run.options<Options>()
    if (at !== undefined)
      throw new UsageError(
        `to take one actor back to a time, use "mesh actors restore ${quote(actor)} --at <time>"`,
      )
    if (timeline !== undefined || takeOver)
      throw new UsageError('--timeline and --take-over are for a whole mesh. Leave them out, or the actor')
    if (keyFile !== undefined)
      throw new UsageError(
        `with another key than that of the running node, use "mesh actors restore ${quote(actor)} --source <backup> --key-file <file>"`,
      )
    return restoreActor(run, actor)
  },
}

/** How far the clocks of the former hosts may have been ahead of this one. */
const SKEW_MS = 60_000

async function restoreAll(run: Run): Promise<undefined> {
  const options = run.options<Options>()
  const { dataDir, at, timeline, takeOver, json } = options
  // With a wrong time zone, the restore would bring back just what it was meant to undo.
  if (at !== undefined && at > Date.now() + SKEW_MS)
    throw new UsageError(
      `--at: ${iso(at)} is in the future. Check the time zone, or leave it out for the newest moment`,
    )
  const source = sourceOf(run, argument(run, 0))
  // The first process of a container ignores signals for which it has no listener.
  const unlisten = run.io.onSignal(() => {
    if (!json) run.io.err(`mesh: interrupted. Run the command again: it replaces what is in ${dataDir}\n`)
    run.io.exit(EXIT.interrupted)
  })
  const restored = await withProgress(run, 'restoring', (onProgress) =>
    restoreBackup({ url: source, ...keyOf(run) }, dataDir, { at, timeline, takeOver, onProgress }),
  ).finally(unlisten)
  run.print({ dataDir, ...restored }, () => restoredText(restored, checkAddress({ url: source }), options))
  return undefined
}

function restoredText(restored: RestoreOutcome, address: string, options: Options): string {
  const { dataDir, keyFile, takeOver } = options
  const start = `mesh node --data-dir ${quote(dataDir)}`
  const key = keyFile === undefined ? '' : ` --archive-key-file ${quote(keyFile)}`
  if (restored.kind === 'peer')
    return `${dataDir} is peer ${restored.peerId} again: start it with "${start}", and it gets its data from the others\n`
  const isFile = statSync(address, { throwIfNoEntry: false })?.isFile()
  const ofArchive = takeOver
    ? 'With that --archive on all hosts, it goes on in the same archive, in a timeline of its own.'
    : `It is a copy, and writes nothing to ${address}. Give it another --archive, or none. If the former mesh is gone for good, start it with that address, and run "mesh archive take-over".`
  return [
    `${dataDir} is a new mesh with ${count(restored.actors, 'actor')}, as of ${iso(restored.at)}.\n`,
    earlierText(restored, options.at),
    `Start its first peer with\n  ${start} --actors <module>${takeOver ? ` --archive ${quote(address)}${key}` : ''}\n`,
    'and invite the others with "mesh members invite", or give them the mesh.secret of that directory.\n',
    'It is paused: no alarm, job, workflow or consumer runs until "mesh resume".\n',
    isFile ? '' : wrap(ofArchive),
  ].join('')
}

function earlierText({ at, gap }: RestoreOutcome, wanted: number | undefined): string {
  if (wanted === undefined || wanted <= at) return ''
  const why = gap ? `the archive has a gap ${gapText(gap)}` : 'no later moment up to that time was written'
  return wrap(`That is ${duration(wanted - at)} before ${iso(wanted)}, because ${why}.`)
}

async function restoreActor(run: Run, actor: string): Promise<undefined> {
  const { type, name } = parseActor(actor)
  const backup = sourceOf(run, argument(run, 0))
  const { dataDir } = run.options<CommonOptions>()
  await confirm(run, `replaces the state of ${type}/${name} by that in ${backup}`)
  await run.services.control(dataDir).send('POST /v1/restore-actor', { file: backup, type, name })
  const key = `${type}/${name}`
  run.print({ restored: key, backup }, () => `${key} has its state from ${backup} again\n`)
  return undefined
}
