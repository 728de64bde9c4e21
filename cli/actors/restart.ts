// `mesh actors restart`: starts an actor again with its state, also one that has used up its restarts.

import type { RestartOptions } from '../../node/api/actor-options.ts'
import { argument, type CommandSpec, type CommonOptions } from '../helpers/command.ts'
import { parseActor } from '../helpers/parse.ts'

export const restartCommand: CommandSpec = {
  usage: 'restart <actor>',
  summary: 'Start an actor again with its state.',
  details: '<actor> is <type>/<name>. Its running calls end first, and its earlier failures are forgotten.',
  options: (command) => {
    command.option('--force', 'interrupt its running calls; this counts as a failed start')
  },
  async run(run) {
    const { type, name } = parseActor(argument(run, 0))
    const { dataDir, force } = run.options<CommonOptions & RestartOptions>()
    await run.services.control(dataDir).send('POST /v1/restart', { type, name, force })
    run.print({ restarted: `${type}/${name}` }, () => `${type}/${name} starts again with its state\n`)
    return undefined
  },
}
