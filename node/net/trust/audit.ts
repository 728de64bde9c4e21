// Turns committed commands into audit events: changes of membership, actors that were ended, the end of a pause, and a finalized upgrade.

import type { MeshEvent } from '../../../mesh/effect.ts'
import { isHashed, peerOfBoot } from '../../../mesh/ids.ts'
import { memberOf } from '../../../mesh/registry/access.ts'
import type { Audit } from '../../api/membership.ts'
import type { MeshDriver } from '../../driver/driver.ts'
import { refsOf } from './commands.ts'

/** Empty for an automatic command, such as an admission. */
export function auditsOf(
  driver: MeshDriver,
  { by, command }: MeshEvent & { kind: 'deed' },
): readonly Audit[] {
  const refOf = refsOf(driver)
  const said = (action: Audit['action'], what: string, who = refOf(by)): readonly Audit[] => [
    {
      action,
      by: who,
      text: `${who.name} ${what}`,
    },
  ]
  const whom = 'peer' in command ? refOf(command.peer).name : ''
  const secret = 'key' in command ? ', and rotated the secret' : ''
  switch (command.kind) {
    case 'invite':
      return said('invite', `made the invite ${command.id} for the role ${command.role}`)
    case 'withdraw':
      return said('withdraw', `withdrew the invite ${command.id}`)
    case 'redeem': {
      const { role, invitedBy } = memberOf(driver.registry!, command.peer) ?? {}
      const how = invitedBy ? `an invite of ${refOf(invitedBy).name}` : 'the secret'
      return said('join', `got the role ${role} with ${how}`, refOf(command.peer))
    }
    case 'rotate':
      return said('rotate', 'rotated the secret')
    case 'expel':
      return said('expel', `expelled ${whom}${secret}`)
    case 'remove':
      return said('remove', `removed ${whom}`)
    case 'role':
      return said('role', `gave ${whom} the role ${command.role}${secret}`)
    case 'nominate': {
      const hasWon = memberOf(driver.registry!, command.peer)?.role === 'admin'
      return said('role', `voted for ${whom} as an admin${hasWon ? ', which it is now' : ''}`)
    }
    case 'audit':
      return command.calls.flatMap(({ action, actor, by }) =>
        action === 'kill'
          ? said('restart', `killed ${actor}`, refOf(by))
          : said('delete', `deleted ${actor}${action === 'stop' ? ', and kept its name' : ''}`, refOf(by)),
      )
    case 'occupy':
      return said('delete', `deleted ${isHashed(command.shard) ? 'all actors of ' : ''}${command.shard}`)
    case 'acceptLoss':
      return said(
        'accept-loss',
        `accepted the loss of what is missing of ${refOf(peerOfBoot(command.boot)).name}`,
      )
    case 'resume':
      return said('resume', 'resumed the mesh')
    case 'noop':
      return said('finalize', `finalized the upgrade to mesh version ${command.finalize}`)
    default:
      return []
  }
}
