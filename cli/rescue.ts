// `mesh rescue`: continues although most replicas of the registry, or of a lost peer's actors, are gone for good.

import { withNames } from '../mesh/peer-names.ts'
import type { ActorsRescue, RegistryRescue } from '../node/api/admin.ts'
import { advised } from './helpers/advice.ts'
import type { CommandRun, CommandSpec, CommonOptions } from './helpers/command.ts'
import { EXIT } from './helpers/exit-codes.ts'
import { waitFor } from './helpers/interrupts.ts'
import { count, wrap } from './helpers/output.ts'
import { type NameOf, peerNames } from './helpers/peers.ts'
import { describeReports } from './reports.ts'

interface Options extends CommonOptions {
  readonly acceptLoss: boolean
}

/** Before the loss is accepted, the command names at most this many shards. */
const MAX_NAMED = 20

export const rescueCommand: CommandSpec = {
  usage: 'rescue [peer]',
  summary: 'Recover after a majority of the disks is lost for good.',
  details: `"mesh status" says when you need it, and in which form. First start every peer that still has its disk. Without --accept-loss, the command only says what would be lost.

With a peer, the actors of that lost peer continue from the remaining replicas. Give its name, its ID, or one of its starts.

Without one, the registry continues from its longest replica, and then all actors. Run that on one peer only: two rescues that do not know of each other make two meshes, which can never be merged.`,
  options: (command) => {
    command.option('--accept-loss', 'do it, and lose the changes that only the missing disks have', false)
  },
  async run(run) {
    const [peer] = run.args
    const { done } = await waitFor<{ readonly done: boolean }>(
      run,
      typeof peer === 'string' ? rescueActors(run, peer) : rescueRegistry(run),
      run.options<Options>().acceptLoss ? 'The rescue goes on' : 'Nothing was done',
      [advised(run, 'status'), 'says whether a rescue is still needed'],
    )
    return done ? undefined : EXIT.usage
  },
}

async function rescueRegistry(run: CommandRun): Promise<RegistryRescue> {
  const { dataDir, acceptLoss } = run.options<Options>()
  const outcome = await run.services.control(dataDir).send('POST /v1/rescue-registry', { acceptLoss })
  const nameOf = await peerNames(run, [outcome.holder, ...outcome.replicas])
  run.print(outcome, () => registryText(outcome, nameOf) + proceeding(run, outcome))
  return outcome
}

async function rescueActors(run: CommandRun, target: string): Promise<ActorsRescue> {
  const { dataDir, acceptLoss } = run.options<Options>()
  const outcome = await run.services.control(dataDir).send('POST /v1/rescue-actors', { target, acceptLoss })
  const nameOf = await peerNames(run, [outcome.peer])
  const boot = withNames(outcome.boot, nameOf)
  run.print(outcome, () => actorsText(outcome, nameOf) + proceeding(run, outcome, boot))
  return outcome
}

/** With the data directory, because the default one may belong to another mesh. */
const proceeding = (run: CommandRun, { done }: { readonly done: boolean }, boot?: string): string =>
  done ? '' : `Nothing was done. To proceed: ${advised(run, 'rescue --accept-loss', boot)}\n`

function registryText(outcome: RegistryRescue, nameOf: NameOf): string {
  const { holder, replicas, missing, records, done, reports } = outcome
  const copy = `the replica on ${nameOf(holder.peerId)}, which has ${count(records, 'record')} of the newest term`
  if (done)
    return `${wrap(`the registry was rescued from ${copy}`)}\n${describeReports(reports, nameOf, false)}`
  return [
    `${missing.length} of the ${count(replicas.length, 'peer')} that kept the registry are not here: ${missing.map(({ peerId }) => nameOf(peerId)).join(', ')}`,
    `A rescue continues from the longest available replica: ${copy}.`,
    'It loses later changes of the registry, such as shards moved and peers admitted. Later records in the journals that are here are used.',
    'If an actor has lost a majority of its replicas too, its latest acknowledged calls may be lost. Every actor is reported.',
    'If one of the missing peers may return with its disk, start it instead: with a majority nothing is lost.',
  ]
    .map((line) => wrap(line))
    .join('')
}

function actorsText({ peer, actors, waitingFor, done, reports }: ActorsRescue, nameOf: NameOf): string {
  if (done) return describeReports(reports, nameOf, true)
  const more = actors.length > MAX_NAMED ? `, and ${actors.length - MAX_NAMED} more` : ''
  const named = actors.slice(0, MAX_NAMED).join(', ')
  return [
    `${nameOf(peer.peerId)}${waitingFor === '' ? ' is to be recovered with loss' : `: ${waitingFor}`}`,
    `${count(actors.length, 'shard')} concerned${actors.length > 0 ? `: ${named}${more}` : ''}`,
    'Each would continue from its last record on a replica that is here. Later calls are lost, acknowledged or not.',
    'If one of the missing peers may return with its disk, start it instead: with a majority nothing is lost.',
  ]
    .map((line) => wrap(withNames(line, nameOf)))
    .join('')
}
