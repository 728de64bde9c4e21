// `mesh delete`: ends an actor and forgets it.

import { argument, type CommandSpec } from './helpers/command.ts'
import { findActor } from './helpers/peers.ts'

export const deleteCommand: CommandSpec = {
  usage: 'delete <actor>',
  summary: 'End an actor with its state, and free its name.',
  details:
    '<actor> is <type>/<name>. It is no longer listed, and the next call makes a new actor of this name.',
  async run(run) {
    const { type, name } = await findActor(run, argument(run, 0))
    await run.services.control(run.options().dataDir).send('POST /v1/delete', { type, name })
    run.print({ deleted: `${type}/${name}` }, () => `${type}/${name} is deleted\n`)
    return undefined
  },
}
