// `mesh rescue`: continues although a majority of the registry's copies is gone for good.

import type { RescueOutcome } from '../node/api/node.ts'
import type { CommandSpec, CommonOptions } from './helpers/command.ts'
import { EXIT } from './helpers/exit-codes.ts'
import { count, wrap } from './helpers/output.ts'
import { type NameOf, peerNames } from './helpers/peers.ts'
import { describeReports } from './reports.ts'

interface Options extends CommonOptions {
  readonly acceptLoss: boolean
}

export const rescueCommand: CommandSpec = {
  usage: 'rescue',
  summary: 'Continue without a majority of the registry that is lost for good.',
  details: `For when the disks of most peers that kept the registry are gone. First start every peer that still has its disk: the mesh continues from the longest copy among them. Without --accept-loss the command only says what it would do. Run it on one peer only: two rescues that do not know of each other make two meshes, which can never be merged.`,
  options: (command) => {
    command.option('--accept-loss', 'do it, and lose the changes that only the missing peers have', false)
  },
  async run(run) {
    const { dataDir, acceptLoss } = run.options<Options>()
    const outcome = await run.services.control(dataDir).send('POST /v1/rescue', { acceptLoss })
    const nameOf = await peerNames(run, [outcome.holder, ...outcome.keepers])
    run.print(outcome, () => describe(outcome, nameOf))
    return outcome.done ? undefined : EXIT.usage
  },
}

function describe(outcome: RescueOutcome, nameOf: NameOf): string {
  const { holder, keepers, missing, records, done, reports } = outcome
  const copy = `the copy of ${nameOf(holder.peerId)}, which has ${count(records, 'record')} of the newest term`
  if (done)
    return `${wrap(`the registry was rescued from ${copy}`)}\n${describeReports(reports, nameOf, false)}`
  return [
    `${missing.length} of the ${count(keepers.length, 'peer')} that kept the registry are not here: ${missing.map(({ peerId }) => nameOf(peerId)).join(', ')}`,
    `A rescue continues from the longest copy that is here: ${copy}.`,
    'It loses later changes of the registry: actors created, moved or stopped, and peers admitted.',
    'If an actor has lost a majority of its keepers too, its latest acknowledged calls may be lost. Every actor is reported.',
    'If one of the missing peers may return with its disk, start it instead: with a majority nothing is lost.',
    'Nothing was done. To proceed: mesh rescue --accept-loss',
  ]
    .map((line) => wrap(line))
    .join('')
}
