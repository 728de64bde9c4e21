// `mesh kill`: interrupts an actor, which starts again with its state.

import { argument, type CommandSpec, type CommonOptions } from './helpers/command.ts'
import { findActor } from './helpers/peers.ts'

interface Options extends CommonOptions {
  readonly restart: boolean
}

export const killCommand: CommandSpec = {
  usage: 'kill <actor>',
  summary: 'Interrupt an actor at once. It starts again with its state.',
  details:
    '<actor> is <type>/<name>. Running calls are interrupted, and acknowledged ones are kept. It counts as a restart. With --no-restart, later calls fail.',
  options: (command) => {
    command.option('--no-restart', 'end the actor for good')
  },
  async run(run) {
    const { type, name } = await findActor(run, argument(run, 0))
    const { dataDir, restart } = run.options<Options>()
    await run.services.control(dataDir).send('POST /v1/kill', { type, name, restart })
    const text = restart ? 'is killed, and starts again' : 'is killed'
    run.print({ killed: `${type}/${name}`, restart }, () => `${type}/${name} ${text}\n`)
    return undefined
  },
}
