// `mesh recover`: recovers a lost peer's actors although a majority of their copies is gone for good.

import { isShard, parseActorKey } from '../mesh/ids.ts'
import { withNames } from '../mesh/peer-names.ts'
import type { RecoverOutcome } from '../node/api/node.ts'
import { argument, type CommandSpec, type CommonOptions } from './helpers/command.ts'
import { EXIT } from './helpers/exit-codes.ts'
import { count, wrap } from './helpers/output.ts'
import { type NameOf, peerNames } from './helpers/peers.ts'
import { describeReports } from './reports.ts'

interface Options extends CommonOptions {
  readonly acceptLoss: boolean
}

/** Before the loss is accepted, the command names at most this many actors. */
const MAX_NAMED = 20

export const recoverCommand: CommandSpec = {
  usage: 'recover <boot>',
  summary: 'Continue without the lost copies of the actors of a lost peer.',
  details: `For when a majority of the disks that kept these actors is gone for good. <boot> is the name or ID of the lost peer, or one of its starts; "mesh status" says which peers wait for copies. The actors continue from the copies that are left, and each is reported. Without --accept-loss the command only names the actors.`,
  options: (command) => {
    command.option('--accept-loss', 'do it, and lose the changes that only the missing copies have', false)
  },
  async run(run) {
    const { dataDir, acceptLoss } = run.options<Options>()
    const outcome = await run.services
      .control(dataDir)
      .send('POST /v1/recover', { target: argument(run, 0), acceptLoss })
    const nameOf = await peerNames(run, [outcome.peer])
    run.print(outcome, () => describe(outcome, nameOf))
    return outcome.done ? undefined : EXIT.usage
  },
}

function describe({ boot, peer, actors, waitingFor, done, reports }: RecoverOutcome, nameOf: NameOf): string {
  if (done) return describeReports(reports, nameOf, true)
  const more = actors.length > MAX_NAMED ? `, and ${actors.length - MAX_NAMED} more` : ''
  const named = actors.slice(0, MAX_NAMED).join(', ')
  const shards = actors.map(parseActorKey).filter(isShard).length
  const unnamed = shards > 0 ? ` and all others of ${count(shards, 'shard')}` : ''
  return [
    `${nameOf(peer.peerId)}${waitingFor === '' ? ' is to be recovered with loss' : `: ${waitingFor}`}`,
    `${count(actors.length - shards, 'actor')}${unnamed} concerned${actors.length > 0 ? `: ${named}${more}` : ''}`,
    'Each would continue from its last record on a keeper that is here. Later calls are lost, acknowledged or not.',
    'If one of the missing peers may return with its disk, start it instead: with a majority nothing is lost.',
    `Nothing was done. To proceed: mesh recover ${boot} --accept-loss`,
  ]
    .map((line) => wrap(withNames(line, nameOf)))
    .join('')
}
