// `mesh actors restart`: starts an actor again with its state, also one that has used up its restarts.

import type { RestartOptions } from '../../node/api/actor-options.ts'
import { ControlError } from '../../node/ops/control/wire.ts'
import { advised } from '../helpers/advice.ts'
import { argument, type CommandRun, type CommandSpec, type CommonOptions } from '../helpers/command.ts'
import { waitFor } from '../helpers/interrupts.ts'
import { wrap } from '../helpers/output.ts'
import { parseActor } from '../helpers/parse.ts'

export const restartCommand: CommandSpec = {
  usage: 'restart <actor>',
  summary: 'Start an actor again with its state.',
  details:
    '<actor> is <type>/<name>. Its running calls end first, and its earlier failures are forgotten. A long method stops at its next checkpoint. If it was sent, it becomes a dead letter, whose retry continues it.',
  options: (command) => {
    command.option(
      '--force',
      'interrupt its running calls, which then run again; this counts as a failed start',
    )
  },
  async run(run) {
    const { type, name } = parseActor(argument(run, 0))
    const actor = `${type}/${name}`
    await waitFor(run, restart(run, type, name), `${actor} may still be restarted in the next 30 seconds`, [
      advised(run, 'explain', actor),
      'says what it is doing',
    ])
    run.print({ restarted: actor }, () => `${actor} starts again with its state\n`)
    return undefined
  },
}

/** A restart waits only 30 s for its turn. The next checkpoint of a computation may take longer, so the restart is then repeated. */
async function restart(run: CommandRun, type: string, name: string): Promise<void> {
  const { dataDir, force, json } = run.options<CommonOptions & RestartOptions>()
  const control = run.services.control(dataDir)
  for (;;)
    try {
      await control.send('POST /v1/restart', { type, name, force })
      return
    } catch (error) {
      if (!(error instanceof ControlError) || error.code !== 'CALL_TIMEOUT') throw error
      const { calls } = await control.send('POST /v1/explain', { type, name })
      const computation = calls?.running.find(({ isComputing }) => isComputing)
      if (computation === undefined) throw error
      if (!json) run.io.err(wrap(`Waiting for the next checkpoint of ${computation.method}, or for its end.`))
    }
}
