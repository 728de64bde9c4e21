// `mesh backup`: writes the whole mesh, as a consistent cut, into one file.

import { stat } from 'node:fs/promises'
import { resolve } from 'node:path'
import type { SentBackup } from '../node/ops/control/file-routes.ts'
import { iso, keyOf, lacksLine } from './helpers/archive-text.ts'
import { PIPE, receiveBackup } from './helpers/backup-files.ts'
import { argument, type CommandRun, type CommandSpec } from './helpers/command.ts'
import { confirm } from './helpers/confirm.ts'
import { InterruptedError, UsageError } from './helpers/errors.ts'
import { EXIT } from './helpers/exit-codes.ts'
import { withInterrupt } from './helpers/interrupts.ts'

export const backupCommand: CommandSpec = {
  usage: 'backup <file>',
  summary: 'Write a backup of the whole mesh, while it runs.',
  details:
    'Any peer can do it. The command writes the file as its own user, whole or not at all; - is standard output. The file has every actor with its alarms and sends, and the key-value store. It is encrypted with the key of the peer\'s archive, or with --key-file. The secret of the mesh and the identities of its peers are not in it. "mesh restore" creates a new mesh from the file, and "mesh actors restore --source" restores individual actors. It exits with 1 if the file was written without the journals of a lost peer.',
  destroys: true,
  options: (command) => {
    command.option(
      '--key-file <file>',
      'a file with the key that encrypts the backup (default: that of the archive)',
    )
  },
  async run(run) {
    const { io } = run
    const isPipe = argument(run, 0) === PIPE
    const file = isPipe ? PIPE : resolve(io.cwd, argument(run, 0))
    const backup = await (isPipe ? intoPipe(run) : intoFile(run, file))
    const { actors, bytes, at, lacks } = backup
    const text = `${isPipe ? 'standard output' : file}: ${actors} actors as of ${iso(at)}, ${bytes} bytes\n${lacksLine(lacks)}`
    if (isPipe) io.err(run.options().json ? `${JSON.stringify({ file, ...backup })}\n` : text)
    else run.print({ file, ...backup }, () => text)
    return lacks ? EXIT.failed : EXIT.ok
  },
}

async function intoFile(run: CommandRun, file: string): Promise<SentBackup> {
  const key = keyOf(run)
  const there = await stat(file).catch(() => undefined)
  if (there?.isFile()) await confirm(run, `overwrites ${file}`)
  else if (there)
    throw new UsageError(`${file} is not a file. Give the name of a new one, or - for standard output`)
  return unlessInterrupted(run, `${file} was not written`, (signal) =>
    receiveBackup(run, file, { ...key, signal, elsewhere: 'Choose a folder' }),
  )
}

async function intoPipe(run: CommandRun): Promise<SentBackup> {
  const { io, services, options } = run
  if (io.isTty)
    throw new UsageError('- is standard output, which is a terminal here. Redirect it, or name a file')
  const key = keyOf(run)
  const backup = await unlessInterrupted(run, 'the output is incomplete', (signal) =>
    services.control(options().dataDir).backup(key, io.bytes, signal),
  )
  await io.synced()
  return backup
}

function unlessInterrupted<Result>(
  run: CommandRun,
  outcome: string,
  work: (signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  return withInterrupt(run, (signal) =>
    work(signal).catch((error: unknown) =>
      Promise.reject(
        signal.aborted ? new InterruptedError(`the backup was interrupted, and ${outcome}`, []) : error,
      ),
    ),
  )
}
