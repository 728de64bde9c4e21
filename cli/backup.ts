// `mesh backup`: writes the whole mesh, as a consistent cut, into one file.

import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { keyOf, lacksLine } from './helpers/archive-text.ts'
import { argument, type CommandSpec } from './helpers/command.ts'
import { confirm } from './helpers/confirm.ts'
import { EXIT } from './helpers/exit-codes.ts'
import { waitFor } from './helpers/interrupts.ts'

export const backupCommand: CommandSpec = {
  usage: 'backup <file>',
  summary: 'Write a backup of the whole mesh, while it runs.',
  details:
    'Any peer can do it. The file has every actor with its alarms and sends, and the key-value store. It is encrypted with the key of the peer\'s archive, or with --key-file. The secret of the mesh and the identities of its peers are not in it. "mesh restore" creates a new mesh from the file, and "mesh actors restore --source" restores individual actors. It exits with 1 if the file was written without the journals of a lost peer.',
  destroys: true,
  options: (command) => {
    command.option(
      '--key-file <file>',
      'a file with the key that encrypts the backup (default: that of the archive)',
    )
  },
  async run(run) {
    const file = resolve(run.io.cwd, argument(run, 0))
    const { dataDir } = run.options()
    const key = keyOf(run)
    if (existsSync(file)) await confirm(run, `overwrites ${file}`)
    const backup = await waitFor(
      run,
      run.services.control(dataDir).send('POST /v1/backup', { file, ...key }),
      `The node goes on with the backup, and replaces ${file} only once that is whole`,
    )
    const { actors, bytes, at, lacks } = backup
    run.print(
      backup,
      () =>
        `${file}: ${actors} actors as of ${new Date(at).toISOString()}, ${bytes} bytes\n${lacksLine(lacks)}`,
    )
    return lacks ? EXIT.failed : EXIT.ok
  },
}
