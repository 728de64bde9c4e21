// `mesh members remove`: takes a peer out of the mesh, so that the others no longer count on its disk.

import type { RemoveOutcome } from '../../node/api/membership.ts'
import { advised } from '../helpers/advice.ts'
import type { CommandSpec } from '../helpers/command.ts'
import { confirm } from '../helpers/confirm.ts'
import { waitFor } from '../helpers/interrupts.ts'
import { wrap } from '../helpers/output.ts'

export const removeCommand: CommandSpec = {
  usage: 'remove [peer]',
  summary: 'Take a peer out of the mesh, whether it runs or not.',
  details:
    '[peer] is a name or an ID; the default is the running node itself. Others take over its replicas, and then it stops. If too few peers remain, the mesh keeps fewer replicas from now on. To replace a machine, start the new one instead: that needs no command. The peer may join again; "mesh members expel" keeps it out.',
  destroys: true,
  async run(run) {
    const client = run.services.control(run.options().dataDir)
    const peer = run.args[0]?.toString() ?? (await client.send('GET /v1/status')).peerId
    await confirm(
      run,
      `takes ${run.args[0] ?? 'this peer'} out of the mesh, which may then keep fewer replicas`,
    )
    const outcome = await waitFor(run, client.send('POST /v1/remove', { peer }), 'The removal goes on', [
      advised(run, 'members'),
      'shows whether the peer is still a member',
    ])
    run.print(outcome, () => describe(outcome))
    return undefined
  },
}

function describe({ peer, copies }: RemoveOutcome): string {
  const rest =
    copies > 1
      ? `The registry has ${copies} replicas.`
      : 'Fewer than three peers keep replicas now, so the mesh depends on one of them. "mesh status" names it.'
  return wrap(`${peer.name} is removed, and its disk is no longer needed. ${rest}`)
}
