// `mesh leave`: hands the actors of the running node over, and stops it.

import type { CommandSpec } from './helpers/command.ts'
import { EXIT } from './helpers/exit-codes.ts'
import { waitFor } from './helpers/interrupts.ts'

export const leaveCommand: CommandSpec = {
  usage: 'leave',
  summary: 'Hand over the actors of the running node, and stop it.',
  details:
    'Like Ctrl-C in its terminal. The peer keeps its vote and its replicas, and returns with its data directory. "mesh members remove" takes it out of the mesh.',
  async run(run) {
    const client = run.services.control(run.options().dataDir)
    const { name } = await client.send('GET /v1/status')
    const { handedOver } = await waitFor(
      run,
      client.send('POST /v1/leave'),
      `${name} still hands its actors over, and then stops`,
    )
    run.print({ left: name, handedOver }, () =>
      handedOver
        ? `${name} has handed its actors over, and stopped\n`
        : `${name} has stopped without handing its actors over. The others recover them from their replicas\n`,
    )
    return handedOver ? EXIT.ok : EXIT.notHandedOver
  },
}
