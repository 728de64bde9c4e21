// `mesh terminate`: removes a workflow, whatever it is doing.

import { argument, type CommandSpec } from './helpers/command.ts'
import { confirm } from './helpers/confirm.ts'
import { findActor } from './helpers/peers.ts'

export const terminateCommand: CommandSpec = {
  usage: 'terminate <actor> <workflow>',
  summary: 'End a workflow at once, without undoing anything.',
  details:
    '<actor> is <type>/<name>, and "mesh explain" shows the IDs of its workflows. Running steps get their signal. No catch or finally runs.',
  destroys: true,
  async run(run) {
    const { type, name } = await findActor(run, argument(run, 0))
    const id = argument(run, 1)
    const what = `the workflow "${id}" of ${type}/${name}`
    await confirm(run, `ends ${what} without undoing its steps`)
    await run.services.control(run.options().dataDir).send('POST /v1/terminate', { type, name, id })
    run.print({ terminated: id }, () => `${what} is terminated\n`)
    return undefined
  },
}
