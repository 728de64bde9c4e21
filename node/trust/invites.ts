// Makes, lists and withdraws invites. mesh/registry/access.ts counts their uses.

import { randomBytes } from 'node:crypto'
import { isOpenInvite } from '../../mesh/registry/access.ts'
import { BadInputError, MeshUnavailableError } from '../api/errors.ts'
import { DEFAULT_INVITE, type InviteOptions, type InviteStatus, MAX_INVITE_USES } from '../api/membership.ts'
import { checkNames } from '../api/option-names.ts'
import { until } from '../real-world.ts'
import { encodeInvite, idOfInvite } from '../transport/invite.ts'
import { secretOfInvite } from '../transport/secret.ts'
import { checkDuration, commit, refsOf, type TrustParts } from './commands.ts'

/** An invite should fit into a line or two, and a few addresses are enough to find the mesh. */
const MAX_ADDRESSES = 8
/** A new secret may be on its way to this peer. */
const SECRET_MS = 3000

export async function makeInvite(parts: TrustParts, options: InviteOptions = {}): Promise<string> {
  const { driver, network, doorkeeper } = parts
  checkNames(options, DEFAULT_INVITE, 'options')
  const { uses = DEFAULT_INVITE.uses, expiresInMs = DEFAULT_INVITE.expiresInMs } = options
  if (!Number.isInteger(uses) || uses < 1 || uses > MAX_INVITE_USES)
    throw new BadInputError(`uses is ${uses}: give a whole number from 1 to ${MAX_INVITE_USES}`)
  checkDuration('expiresInMs', expiresInMs, 1)
  const meshId = driver.pointer?.meshId
  if (meshId === undefined)
    throw new MeshUnavailableError('this peer is not in a mesh yet. It is still looking for a member')
  const [id, at] = [randomBytes(4).toString('hex'), Date.now()]
  await commit(driver, { kind: 'invite', id, uses, at, endsAt: at + expiresInMs })
  await until(() => doorkeeper.present !== undefined, SECRET_MS)
  if (doorkeeper.present === undefined)
    throw new MeshUnavailableError(
      'this peer lacks the present secret of the mesh. "mesh rotate" makes a new one',
    )
  const addresses = network.entrances().slice(0, MAX_ADDRESSES)
  return encodeInvite({ meshId, id, secret: secretOfInvite(doorkeeper.present, id), addresses })
}

export function inviteStatuses({ driver }: TrustParts): readonly InviteStatus[] {
  const refOf = refsOf(driver)
  return (driver.registry?.access.invites ?? []).map((invite) => {
    const { id, by, uses, usedBy, endsAt } = invite
    const ending = usedBy.length >= uses ? 'used' : 'expired'
    const status = isOpenInvite(invite, Date.now()) ? 'open' : ending
    return { id, status, by: refOf(by), uses, usedBy: usedBy.map(refOf), expiresAt: endsAt }
  })
}

export async function withdrawInvite({ driver }: TrustParts, invite: string): Promise<void> {
  const id = idOfInvite(invite) ?? invite
  await driver.catchUp()
  // The text is left out of the message, because it may be an invite.
  if (!driver.registry?.access.invites.some((each) => each.id === id))
    throw new BadInputError('the mesh has no such invite. "mesh invites" lists them with their IDs')
  await commit(driver, { kind: 'withdraw', id })
}
