// `mesh actors state`: shows the state of an actor.

import { withNames } from '../../mesh/peer-names.ts'
import { argument, type CommandSpec, type CommonOptions } from '../helpers/command.ts'
import { wrap } from '../helpers/output.ts'
import { parseActor, parseRecord } from '../helpers/parse.ts'
import { peerNames } from '../helpers/peers.ts'
import { partAt, valueText } from '../helpers/state-text.ts'

interface Options extends CommonOptions {
  readonly record?: string
  readonly path?: string
}

export const stateCommand: CommandSpec = {
  usage: 'state <actor>',
  summary: 'Show the state of an actor.',
  details:
    '<actor> is <type>/<name>. The state comes from its log, so this works on any peer, also for actors that are busy, stopped or do not start. Large values are shortened; --json prints everything.',
  options: (command) => {
    command
      .option('--record <n>', 'as of an earlier record; "mesh actors history" lists them')
      .option('--path <path>', 'only a part, such as orders[3].lines')
  },
  async run(run) {
    const { dataDir, record, path } = run.options<Options>()
    const asOf = record === undefined ? undefined : parseRecord(record)
    const { type, name } = parseActor(argument(run, 0))
    const found = await run.services.control(dataDir).send('POST /v1/state', { type, name, record: asOf })
    const state = path === undefined ? found.state : partAt(found.state, path)
    const nameOf = await peerNames(run)
    run.print({ ...found, state }, () => {
      const at = found.at === undefined ? '' : `, ${new Date(found.at).toISOString()}`
      const title = wrap(`${type}/${name}, record ${found.record}${at}`)
      return [
        title,
        valueText(state),
        ...[...found.taskQueue, ...found.notes].map((note) => wrap(withNames(note, nameOf))),
      ].join('')
    })
    return undefined
  },
}
