// `mesh upgrade`: shows how far an upgrade of actor-mesh has got, and finalizes it.

import { MeshError } from '../node/api/errors.ts'
import type { UpgradeStatus } from '../node/api/upgrade.ts'
import type { CommandRun, CommandSpec } from './helpers/command.ts'
import { confirm } from './helpers/confirm.ts'
import { facts } from './helpers/output.ts'
import { upgradeFacts } from './helpers/upgrade-text.ts'

async function upgradeOf(run: CommandRun): Promise<UpgradeStatus> {
  const { upgrade, meshId } = await run.services.control(run.options().dataDir).send('GET /v1/status')
  if (upgrade !== undefined) return upgrade
  throw new MeshError(
    'MESH_UNAVAILABLE',
    meshId === ''
      ? 'the running node has not reached its mesh yet. Try again when it has'
      : 'the running node has not caught up with its mesh yet. Try again in a moment. If it runs actor-mesh 0.6, it has no mesh version to show',
  )
}

const finalizeCommand: CommandSpec = {
  usage: 'finalize',
  summary: 'Raise the mesh version, after which no peer can go back.',
  details:
    'Until then, the mesh stores and sends only what the former release reads, so that you can take a deployment back. Every listed peer has to run this release. Calls go on meanwhile. Needs the role admin.',
  options: (command) => {
    command.option('-y, --yes', 'do not ask before the way back is closed', false)
  },
  async run(run) {
    // A mesh that is waiting may be ready a moment later, so that case asks too.
    if ((await upgradeOf(run)).phase !== 'current')
      await confirm(
        run,
        'closes the way back: older releases of actor-mesh will refuse the peers, their data directories, and all further backups and archives',
      )
    const outcome = await run.services.control(run.options().dataDir).send('POST /v1/upgrade/finalize')
    run.print(
      outcome,
      () => `the mesh is ${outcome.isRaised ? 'now' : 'already'} at version ${outcome.meshVersion}\n`,
    )
    return undefined
  },
}

export const upgradeCommand: CommandSpec = {
  usage: 'upgrade',
  summary: "Show each peer's release of actor-mesh, and the mesh version.",
  subcommands: [finalizeCommand],
  async run(run) {
    const upgrade = await upgradeOf(run)
    run.print(upgrade, () => facts(upgradeFacts(upgrade)))
    return undefined
  },
}
