// `mesh restart`: starts an actor again with its state, also one that has used up its restarts.

import { argument, type CommandSpec } from './helpers/command.ts'
import { findActor } from './helpers/peers.ts'

export const restartCommand: CommandSpec = {
  usage: 'restart <actor>',
  summary: 'Start an actor again with its state, also one that is halted.',
  details:
    '<actor> is <type>/<name>. Its running calls end first, and its earlier failures are forgotten. If a call hangs, use `mesh kill`.',
  async run(run) {
    const { type, name } = await findActor(run, argument(run, 0))
    await run.services.control(run.options().dataDir).send('POST /v1/restart', { type, name })
    run.print({ restarted: `${type}/${name}` }, () => `${type}/${name} starts again with its state\n`)
    return undefined
  },
}
