// `mesh rotate`: gives the mesh a new secret while it runs.

import { join } from 'node:path'
import type { Command } from 'commander'
import type { RotateOutcome } from '../node/api/membership.ts'
import type { PeerRef } from '../node/api/status.ts'
import type { CommandSpec, CommonOptions } from './helpers/command.ts'
import { count, wrap } from './helpers/output.ts'
import { parseLongDuration } from './helpers/parse.ts'

export interface GraceOptions extends CommonOptions {
  readonly grace?: number
}

export const graceOption = (command: Command): Command =>
  command.option(
    '--grace <duration>',
    'how long peers that have left can still return without an invite (default: 7d)',
    (text) => (text === '0' ? 0 : parseLongDuration(text, '--grace')),
  )

export const rotateCommand: CommandSpec = {
  usage: 'rotate',
  summary: 'Give the mesh a new secret, while it runs.',
  details:
    'From then on, the old secret and all invites admit nobody. Members are known by their keys: they stay, and get the new secret from each other.',
  options: graceOption,
  async run(run) {
    const { dataDir, grace } = run.options<GraceOptions>()
    const outcome = await run.services.control(dataDir).send('POST /v1/rotate', { graceMs: grace })
    run.print(outcome, () => rotationText(outcome, dataDir))
    return undefined
  },
}

export const namesOf = (peers: readonly PeerRef[]): string => peers.map(({ name }) => name).join(', ')

export function rotationText({ away, left, withdrawn }: RotateOutcome, dataDir: string): string {
  const invites = withdrawn > 0 ? `, and ${count(withdrawn, 'open invite')} ended with it` : ''
  const returns = [...Map.groupBy(left, ({ until }) => until)]
  return [
    `The mesh has a new secret. The old one admits no new peer${invites}.`,
    `If you start new peers with --secret-file, give them a copy of ${join(dataDir, 'mesh.secret')}.`,
    ...(away.length > 0 ? [`Away, and told when they are back: ${namesOf(away)}.`] : []),
    ...returns.map(
      ([until, peers]) =>
        `Left, and can return without an invite until ${new Date(until).toISOString()}: ${namesOf(peers)}.`,
    ),
  ]
    .map((line) => wrap(line))
    .join('')
}
