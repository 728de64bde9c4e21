// `mesh resume`: ends the pause of a restored mesh.

import type { CommandSpec } from './helpers/command.ts'
import { confirm } from './helpers/confirm.ts'

export const resumeCommand: CommandSpec = {
  usage: 'resume',
  summary: 'Let a restored mesh run its alarms, jobs and workflows.',
  details:
    'A restored mesh answers calls and delivers sends, but starts no work on its own, so that a test restore does not email anyone. This ends that pause on all peers, for good.',
  options: (command) => {
    command.option('-y, --yes', 'do not ask before the work begins', false)
  },
  async run(run) {
    const control = run.services.control(run.options().dataDir)
    const { paused, admitted } = await control.send('GET /v1/status')
    // A peer that is still joining may not know of the pause yet.
    const resumed = paused || !admitted
    if (resumed) {
      await confirm(
        run,
        'starts the alarms, jobs, workflows, stored sends and half-done calls of the whole mesh, with all that they do outside of it. What is overdue runs at once, and the mesh cannot be paused again',
      )
      await control.send('POST /v1/resume')
    }
    run.print({ resumed }, () =>
      resumed ? 'the mesh is resumed, and what is overdue runs now\n' : 'the mesh is not paused\n',
    )
    return undefined
  },
}
