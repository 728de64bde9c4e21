// `mesh rewind`: gives an actor the state of an earlier record.

import { argument, type CommandSpec } from './helpers/command.ts'
import { confirm } from './helpers/confirm.ts'
import { parseRecord } from './helpers/parse.ts'
import { findActor } from './helpers/peers.ts'

export const rewindCommand: CommandSpec = {
  usage: 'rewind <actor> <record>',
  summary: 'Give an actor the state of an earlier record.',
  details:
    '<actor> is <type>/<name>, and "mesh history" lists the records. The state is written as a new record. You can undo that as long as the history has the current one. Calls that were answered stay answered.',
  destroys: true,
  async run(run) {
    const record = parseRecord(argument(run, 1))
    const { type, name } = await findActor(run, argument(run, 0))
    const key = `${type}/${name}`
    await confirm(run, `replaces the state of ${key} by that of record ${record}`)
    const { record: written } = await run.services
      .control(run.options().dataDir)
      .send('POST /v1/rewind', { type, name, record })
    run.print(
      { rewound: key, record, written },
      () => `${key} has its state of record ${record} again, as record ${written}\n`,
    )
    return undefined
  },
}
