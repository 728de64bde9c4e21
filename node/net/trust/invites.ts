// Makes, lists and withdraws invites. mesh/registry/access.ts counts their uses.

import { randomBytes } from 'node:crypto'
import { isOpenInvite } from '../../../mesh/registry/access.ts'
import { MeshError } from '../../api/errors.ts'
import {
  DEFAULT_INVITE,
  type InviteOptions,
  type InviteStatus,
  MAX_INVITE_USES,
} from '../../api/membership.ts'
import { checkDefined, checkNames, millisecondsOf } from '../../api/option-names.ts'
import { isHost } from '../../driver/rights.ts'
import { encodeInvite, idOfInvite } from '../transport/invite.ts'
import { createSecret, SigningKey } from '../transport/secret.ts'
import { checkAdmin, checkRoleName, commit, refsOf, type TrustParts } from './commands.ts'

/** An invite should fit into a line or two, and a few addresses are enough to find the mesh. */
const MAX_ADDRESSES = 8
const MAX_SPARE = 3
const MAX_DURATION_MS = 10 * 365 * 24 * 3600_000

export async function makeInvite(parts: TrustParts, options: InviteOptions = {}): Promise<string> {
  const { driver, network, authorizer } = parts
  checkNames(options, DEFAULT_INVITE, 'options')
  checkDefined(
    options,
    Object.keys(DEFAULT_INVITE),
    'options',
    'for the default, which admits one host within a day',
  )
  const {
    role = DEFAULT_INVITE.role,
    uses = DEFAULT_INVITE.uses,
    expiresInMs: expiresIn = DEFAULT_INVITE.expiresInMs,
  } = options
  const expiresInMs = millisecondsOf(expiresIn, 'expiresInMs')
  if (!Number.isInteger(uses) || uses < 1 || uses > MAX_INVITE_USES)
    throw new MeshError('BAD_INPUT', `uses is ${uses}: give a whole number from 1 to ${MAX_INVITE_USES}`)
  if (typeof expiresInMs !== 'number' || !(expiresInMs >= 1 && expiresInMs <= MAX_DURATION_MS))
    throw new MeshError(
      'BAD_INPUT',
      `expiresInMs is ${expiresInMs}: give a number of milliseconds from 1 to ten years`,
    )
  checkRoleName(role)
  const meshId = driver.pointer?.meshId
  if (meshId === undefined)
    throw new MeshError(
      'MESH_UNAVAILABLE',
      'this peer is not in a mesh yet. It is still looking for a member',
    )
  await checkAdmin(driver, 'making an invite')
  const [id, at] = [randomBytes(4).toString('hex'), driver.wall]
  const { secret, publicKey: key } = new SigningKey(createSecret())
  await commit(driver, { kind: 'invite', id, key, role, uses, at, endsAt: at + Math.ceil(expiresInMs) })
  const addresses = network.entrances((peer) => isHost(driver, peer)).slice(0, MAX_ADDRESSES)
  // Without a peer ID, the new peer could not tell that it has reached one of these.
  const spare = network
    .entrances((peer) => !isHost(driver, peer))
    .filter((address) => /\/p2p\/12D3KooW\w+$/.test(address))
    .slice(0, MAX_SPARE)
  return encodeInvite({
    meshId,
    meshKey: authorizer.meshKey,
    id,
    secret,
    addresses,
    ...(spare.length > 0 && { spare }),
  })
}

export function inviteStatuses({ driver }: Pick<TrustParts, 'driver'>): readonly InviteStatus[] {
  const refOf = refsOf(driver)
  return (driver.registry?.access.invites ?? []).map((invite) => {
    const { id, role, by, uses, usedBy, endsAt } = invite
    const ending = usedBy.length >= uses ? 'used' : 'expired'
    const status = isOpenInvite(invite, driver.wall) ? 'open' : ending
    return { id, role, status, by: refOf(by), uses, usedBy: usedBy.map(refOf), expiresAt: endsAt }
  })
}

export async function withdrawInvite({ driver }: TrustParts, invite: string): Promise<void> {
  const id = idOfInvite(invite) ?? invite
  await checkAdmin(driver, 'withdrawing an invite')
  // The text is left out of the message, because it may be an invite.
  if (!driver.registry?.access.invites.some((each) => each.id === id))
    throw new MeshError(
      'BAD_INPUT',
      'the mesh has no such invite. "mesh members invites" lists them with their IDs',
    )
  await commit(driver, { kind: 'withdraw', id })
}
