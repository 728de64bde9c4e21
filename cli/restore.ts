// `mesh restore`: brings back what a backup has, or one actor of it.

import { resolve } from 'node:path'
import { readKeys } from '../node/adapters/secret-files.ts'
import { restoreBackup } from '../node/peer/on-demand.ts'
import { argument, type CommandSpec, type CommonOptions, type Run } from './helpers/command.ts'
import { confirm } from './helpers/confirm.ts'
import { UsageError } from './helpers/errors.ts'
import { findActor } from './helpers/peers.ts'

interface Options extends CommonOptions {
  readonly encryptionKeyFile?: string
}

export const restoreCommand: CommandSpec = {
  usage: 'restore <backup> [actor]',
  summary: 'Restore a backup, or one actor of it.',
  details: `"mesh restore <backup>" fills an empty --data-dir. A backup of a mesh becomes the first peer of a new mesh. A backup of a peer (mesh backup --peer) becomes that peer again.

"mesh restore <backup> <actor>" gives one actor of the running mesh the state that it has in the backup.

<actor> is <type>/<name>. Its state is written as a new record, and calls that were answered stay answered.`,
  destroys: true,
  options: (command) => {
    command.option(
      '--encryption-key-file <file>',
      'the key of an encrypted backup, as for "mesh node"; it shows that nobody has changed the backup',
    )
  },
  async run(run) {
    const actor = run.args[1]
    if (typeof actor !== 'string') return restoreAll(run)
    if (run.options<Options>().encryptionKeyFile !== undefined)
      throw new UsageError(
        'for one actor, the running node uses its own keys. Leave --encryption-key-file out',
      )
    return restoreActor(run, actor)
  },
}

async function restoreAll(run: Run): Promise<undefined> {
  const { dataDir, encryptionKeyFile: keyFile } = run.options<Options>()
  const options =
    keyFile === undefined
      ? {}
      : { encryption: readKeys('--encryption-key-file', resolve(run.io.cwd, keyFile)) }
  const start = `mesh node --data-dir ${dataDir}${keyFile === undefined ? '' : ` --encryption-key-file ${keyFile}`}`
  const restored = await restoreBackup(resolve(run.io.cwd, argument(run, 0)), dataDir, options)
  run.print({ dataDir, ...restored }, () =>
    restored.kind === 'peer'
      ? `${dataDir} is peer ${restored.peerId} again: start it with "${start}", and it gets its data from the others\n`
      : `${dataDir} is a new mesh with ${restored.actors} actors, as of ${new Date(restored.at).toISOString()}. Start its first peer with
  ${start} --actors <module>
and invite the others with "mesh invite": the mesh has a new secret.
It is paused: no alarm, job, workflow, consumer or daemon runs until "mesh resume".\n`,
  )
  return undefined
}

async function restoreActor(run: Run, actor: string): Promise<undefined> {
  const { type, name } = await findActor(run, actor)
  const backup = resolve(run.io.cwd, argument(run, 0))
  const { dataDir } = run.options<CommonOptions>()
  await confirm(run, `replaces the state of ${type}/${name} by that in ${backup}`)
  await run.services.control(dataDir).send('POST /v1/restore-actor', { file: backup, type, name })
  const key = `${type}/${name}`
  run.print({ restored: key, backup }, () => `${key} has its state from ${backup} again\n`)
  return undefined
}
