// `mesh fork`: makes a new actor with the state of another.

import { argument, type CommandSpec, type CommonOptions } from './helpers/command.ts'
import { parseRecord } from './helpers/parse.ts'
import { findActor } from './helpers/peers.ts'

interface Options extends CommonOptions {
  readonly record?: string
}

export const forkCommand: CommandSpec = {
  usage: 'fork <actor> <name>',
  summary: 'Make a new actor of the same type with the state of an actor.',
  details: '<actor> is <type>/<name>. The new one has the state and nothing else: no alarms, no sends.',
  options: (command) => {
    command.option('--record <record>', 'the state as of that record; otherwise as it is')
  },
  async run(run) {
    const as = argument(run, 1)
    const { dataDir, record: text } = run.options<Options>()
    const record = text === undefined ? undefined : parseRecord(text)
    const { type, name } = await findActor(run, argument(run, 0))
    await run.services.control(dataDir).send('POST /v1/fork', { type, name, as, record })
    const at = record === undefined ? '' : ` as of record ${record}`
    run.print(
      { forked: `${type}/${name}`, as: `${type}/${as}` },
      () => `${type}/${as} is a copy of ${type}/${name}${at}\n`,
    )
    return undefined
  },
}
