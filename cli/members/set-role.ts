// `mesh members set-role`: changes what a member may do.

import { argument, type CommandSpec } from '../helpers/command.ts'
import { count, wrap } from '../helpers/output.ts'
import { parseRole } from '../helpers/parse.ts'
import { rotationText } from './rotate-secret.ts'

export const setRoleCommand: CommandSpec = {
  usage: 'set-role <peer> <role>',
  summary: 'Change what a member may do.',
  details:
    'The roles are call, keep, host and admin. Run it on an admin. Taking a permission away revokes all invites, and demoting an admin also rotates the secret. While no admin is running, "mesh members set-role <peer> admin" on most of the running hosts makes one.',
  async run(run) {
    const { dataDir } = run.options()
    const role = parseRole(argument(run, 1))
    const outcome = await run.services
      .control(dataDir)
      .send('POST /v1/role', { peer: argument(run, 0), role })
    const { peer, missingVotes } = outcome
    run.print(outcome, () =>
      missingVotes > 0
        ? wrap(
            `${peer.name} is not an admin yet. Run the same command on ${count(missingVotes, 'more host')}.`,
          )
        : wrap(`${peer.name} has the role ${role}.`) + rotationText(outcome, dataDir),
    )
    return undefined
  },
}
