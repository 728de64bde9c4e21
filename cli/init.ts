// `mesh init`: founds a mesh and ends, so that no peer that is started again and again has to be the founder.

import { join, resolve } from 'node:path'
import { DataDirectoryError } from '../node/api/errors.ts'
import type { CommandSpec, CommonOptions } from './helpers/command.ts'
import { nodeLog } from './helpers/node-log.ts'
import { readSecret } from './helpers/secret-files.ts'

interface Options extends CommonOptions {
  readonly secretFile?: string
}

export const initCommand: CommandSpec = {
  usage: 'init',
  summary: 'Found a mesh in the data directory, and end.',
  details:
    'Then every peer can run with the same --join, and none founds a second mesh after losing its disk.',
  options: (command) => {
    command.option('--secret-file <file>', 'a file with the secret of the mesh (default: a new one)')
  },
  async run(run) {
    const options = run.options<Options>()
    const { dataDir, secretFile } = options
    const stored = join(dataDir, 'mesh.secret')
    // Loaded only here, like the node itself.
    const { readMembership } = await import('../node/directory/peer-file.ts')
    if ((await readMembership(dataDir, () => {})).wasMember)
      throw new DataDirectoryError(
        'DATA_DIR_IN_USE',
        `${dataDir} already belongs to a mesh. Start its peer with "mesh node", or use another data directory`,
      )
    const log = nodeLog({ ...run.io, out: run.io.err }, options)
    const node = await run.services.createNode({
      dataDir,
      logger: log.library,
      ...(secretFile !== undefined && {
        secret: readSecret('--secret-file', resolve(run.io.cwd, secretFile), log),
      }),
    })
    const { meshId } = node.status()
    await node.close()
    run.print(
      { dataDir, meshId },
      () => `${dataDir} is the first peer of a new mesh, whose secret is in ${stored}\n`,
    )
    return undefined
  },
}
