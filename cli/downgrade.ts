// `mesh downgrade`: prepares the data directory of a stopped peer for release 0.1.0.

import { resolve } from 'node:path'
import type { CommandSpec } from './helpers/command.ts'

export const downgradeCommand: CommandSpec = {
  usage: 'downgrade',
  summary: 'Prepare the data directory of a stopped peer for release 0.1.0.',
  details:
    'It refuses if the mesh has used something that 0.1.0 lacks. Nothing is lost, and this release can still open the directory.',
  async run(run) {
    const dataDir = resolve(run.io.cwd, run.options().dataDir)
    const { downgradeDataDirectory } = await import('../node/data-directory.ts')
    await downgradeDataDirectory(dataDir)
    run.print({ dataDir }, () => `release 0.1.0 can open ${dataDir} now\n`)
    return undefined
  },
}
