// `mesh stop`: ends an actor for good.

import { argument, type CommandSpec } from './helpers/command.ts'
import { findActor } from './helpers/peers.ts'

export const stopCommand: CommandSpec = {
  usage: 'stop <actor>',
  summary: 'End an actor for good, with its state.',
  details: '<actor> is <type>/<name>. Later calls fail, until `mesh create` makes a new actor of this name.',
  async run(run) {
    const { type, name } = await findActor(run, argument(run, 0))
    await run.services.control(run.options().dataDir).send('POST /v1/stop', { type, name })
    run.print({ stopped: `${type}/${name}` }, () => `${type}/${name} is stopped\n`)
    return undefined
  },
}
