// `mesh members rotate-secret`: gives the mesh a new secret while it runs.

import { join } from 'node:path'
import type { RotateOutcome } from '../../node/api/membership.ts'
import type { PeerRef } from '../../node/api/status.ts'
import type { CommandSpec } from '../helpers/command.ts'
import { count, wrap } from '../helpers/output.ts'

export const rotateSecretCommand: CommandSpec = {
  usage: 'rotate-secret',
  summary: 'Give the mesh a new secret, while it runs.',
  details:
    'From then on, nobody can join with the old secret or with an existing invite. Members stay, because they are identified by their keys. Only this peer has the new secret.',
  async run(run) {
    const { dataDir } = run.options()
    const outcome = await run.services.control(dataDir).send('POST /v1/rotate')
    run.print(outcome, () =>
      outcome.hasNewSecret
        ? rotationText(outcome, dataDir)
        : wrap(
            'Another admin has changed the secret right after this one, and has the current one. The log says who.',
          ),
    )
    return undefined
  },
}

export const namesOf = (peers: readonly PeerRef[]): string => peers.map(({ name }) => name).join(', ')

export function rotationText({ hasNewSecret, withdrawn, admins }: RotateOutcome, dataDir: string): string {
  const secret = [
    'The mesh has a new secret. The old one admits no new peer.',
    `Its only copy is ${join(dataDir, 'mesh.secret')}. Keep another one, and give it to peers that you start with --secret-file.`,
    `The admins are ${namesOf(admins)}. Expel any that you do not know.`,
  ]
  return [
    ...(hasNewSecret ? secret : []),
    ...(withdrawn > 0 ? [`${count(withdrawn, 'open invite')} ended.`] : []),
  ]
    .map((line) => wrap(line))
    .join('')
}
