// `mesh members expel`: removes a peer from the mesh for good, and says what it still knows.

import type { ExpelOutcome } from '../../node/api/membership.ts'
import { advised } from '../helpers/advice.ts'
import { argument, type CommandSpec, type CommonOptions } from '../helpers/command.ts'
import { confirm } from '../helpers/confirm.ts'
import { waitFor } from '../helpers/interrupts.ts'
import { wrap } from '../helpers/output.ts'
import { namesOf, rotationText } from './rotate-secret.ts'

interface Options extends CommonOptions {
  readonly force: boolean
}

export const expelCommand: CommandSpec = {
  usage: 'expel <peer>',
  summary: 'Remove a peer from the mesh for good.',
  details:
    '<peer> is a name or an ID; the peer may be running, lost or gone. Every member cuts its link to it, its actors are recovered, and its replicas are replaced. All invites are revoked. If it was an admin, the mesh also gets a new secret, as by "mesh members rotate-secret". This cannot be undone: the machine can only join as a new peer.',
  destroys: true,
  options: (command) => {
    command.option('--force', 'do it even if some log then lacks a majority of its replicas', false)
  },
  async run(run) {
    const { dataDir, force } = run.options<Options>()
    const request = { peer: argument(run, 0), force }
    await confirm(run, `removes ${request.peer} from the mesh for good, and revokes all invites`)
    const outcome = await waitFor(
      run,
      run.services.control(dataDir).send('POST /v1/expel', request),
      'The expulsion goes on',
      [advised(run, 'members'), 'shows whether the peer is still a member'],
    )
    run.print(outcome, () => describe(outcome, dataDir))
    return undefined
  },
}

function describe(outcome: ExpelOutcome, dataDir: string): string {
  const { peer, invited, away } = outcome
  const remains = [
    'Its disk may have the addresses of the peers, and the names, states, arguments and results of all actors. Change the passwords and tokens in them.',
    ...(away.length > 0
      ? [`Until they have met another member, these peers still trust it: ${namesOf(away)}.`]
      : []),
    ...(invited.length > 0 ? [`It invited these peers, which stay members: ${namesOf(invited)}.`] : []),
    '"mesh members" lists every key that can still open a link. Take its address out of every --join.',
  ]
  return [
    wrap(
      `${peer.name} is expelled. The mesh recovers its actors and replaces its replicas; "mesh wait --for replicas-ok" waits for that.`,
    ),
    rotationText(outcome, dataDir),
    '\nWhat remains:\n',
    ...remains.map((line) => wrap(line, '  ', '- ')),
  ].join('')
}
