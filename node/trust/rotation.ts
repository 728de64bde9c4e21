// Changes the secret of the mesh, alone or with an expulsion. The registry orders the change, and the members then fetch
// the secret from this peer, or from each other (doorkeeper.ts).

import type { PeerId } from '../../mesh/ids.ts'
import type { Keeper } from '../../mesh/log-types.ts'
import { isLive } from '../../mesh/membership/facts.ts'
import { isCalled, knownNames, knownPeers, shortId } from '../../mesh/peer-names.ts'
import { majority } from '../../mesh/quorum.ts'
import { isExpelled, isOpenInvite } from '../../mesh/registry/access.ts'
import type { Command } from '../../mesh/registry/types.ts'
import { BadInputError, MeshUnavailableError, NotNeededError } from '../api/errors.ts'
import type { ExpelOptions, ExpelOutcome, RotateOptions, RotateOutcome } from '../api/membership.ts'
import { checkNames } from '../api/option-names.ts'
import type { MeshDriver } from '../driver/driver.ts'
import { until } from '../real-world.ts'
import { checkDuration, commit, refsOf, type TrustParts } from './commands.ts'

const GRACE_MS = 7 * 24 * 3600_000
/** Linked members ask for the secret at once. One that takes longer is reported as away. */
const FETCH_MS = 3000
/** After a peer has joined or was lost, the copies are in order again within this time. */
const COPIES_MS = 10_000

type Change = Pick<Command & { kind: 'rotate' }, 'secret' | 'graceEndsAt'>

export async function rotateSecret(parts: TrustParts, options: RotateOptions = {}): Promise<RotateOutcome> {
  checkNames(options, { graceMs: 0 }, 'options')
  return await changeSecret(parts, options, (change) => ({ kind: 'rotate', ...change }))
}

export async function expelPeer(
  parts: TrustParts,
  target: string,
  options: ExpelOptions = {},
): Promise<ExpelOutcome> {
  const { driver } = parts
  checkNames(options, { graceMs: 0, force: false }, 'options')
  await driver.catchUp()
  const peer = findPeer(driver, target)
  if (options.force !== true && !(await until(() => whyNeeded(driver, peer) === '', COPIES_MS)))
    throw new MeshUnavailableError(whyNeeded(driver, peer), { executed: 'no' })
  const outcome = await changeSecret(parts, options, (change) => ({
    kind: 'expel',
    peer,
    at: Date.now(),
    ...change,
  }))
  const refOf = refsOf(driver)
  const { access, keyId } = driver.registry!
  const invited = access.known.filter(({ invitedBy }) => invitedBy === peer).map((each) => refOf(each.peer))
  return { ...outcome, peer: refOf(peer), invited, isEncrypted: keyId !== undefined }
}

async function changeSecret(
  { driver, network, doorkeeper }: TrustParts,
  { graceMs = GRACE_MS }: RotateOptions,
  command: (change: Change) => Command,
): Promise<RotateOutcome> {
  checkDuration('graceMs', graceMs, 0)
  const { credentials } = doorkeeper
  const now = Date.now()
  const withdrawn = driver.registry?.access.invites.filter((each) => isOpenInvite(each, now)).length ?? 0
  const change = { secret: credentials.propose(), graceEndsAt: now + graceMs }
  // If the head was expelled, its answer does not come any more.
  let isAnswered = false
  const answered = commit(driver, command(change)).finally(() => {
    isAnswered = true
  })
  const isDone = (): boolean => isAnswered || credentials.wanted?.id === change.secret.id
  await Promise.race([answered, until(isDone, Number.POSITIVE_INFINITY)])
  await credentials.save()
  // If another change came right after this one, the members fetch the secret from its maker.
  const isOvertaken = (): boolean => credentials.wanted?.id !== change.secret.id
  const isTold = (peer: PeerId): boolean =>
    isOvertaken() ? network.connected().some((link) => link.peer === peer) : doorkeeper.hasGiven(peer)
  const lacks = (peer: PeerId): boolean =>
    peer !== driver.self && doorkeeper.standing(peer) === 'member' && !isTold(peer)
  await until(() => !network.connected().some(({ peer }) => lacks(peer)), FETCH_MS)
  const { peers, access } = driver.registry!
  const refOf = refsOf(driver)
  const left = access.known.filter(({ peer }) => !peers.has(peer) && lacks(peer))
  return {
    away: [...peers.keys()].filter(lacks).map(refOf),
    left: left.map(({ peer, until = change.graceEndsAt }) => ({ ...refOf(peer), until })),
    withdrawn,
  }
}

function findPeer(driver: MeshDriver, target: string): PeerId {
  const named = knownPeers(driver).filter((each) => isCalled(each, target))
  const all = [...new Set(named.map(({ peer }) => peer as PeerId))]
  const [peer, ...others] = all.filter((each) => !isExpelled(driver.registry!, each))
  if (peer === undefined && all.length > 0) throw new NotNeededError(`${target} was expelled before`)
  if (peer === undefined) throw new BadInputError(`the mesh has no peer ${target}. "mesh members" lists them`)
  if (others.length > 0)
    throw new BadInputError(
      `${target} can mean several peers: name one of ${[peer, ...others].map(shortId).join(', ')}`,
    )
  if (peer === driver.self)
    throw new BadInputError(
      `${target} is this peer, which would know the new secret. Run the command on another one. To end this peer, use "mesh leave"`,
    )
  return peer
}

/** Says why the mesh would stand still without the peer; empty if every log has a majority of other keepers here. */
function whyNeeded(driver: MeshDriver, peer: PeerId): string {
  const { registry, pointer } = driver
  const live = driver.members().filter((member) => isLive(member.liveness) && member.peer !== peer)
  const isHere = ({ store }: Keeper): boolean => live.some(({ description }) => description.store === store)
  const needy = [pointer!, ...registry!.journals.values()]
    .map(({ keepers }) => keepers)
    .filter((keepers) => keepers.some((keeper) => keeper.peer === peer))
    .filter((keepers) => keepers.filter(isHere).length < majority(keepers.length))
  if (needy.length === 0) return ''
  const nameOf = knownNames(driver)
  const missing = needy.flat().filter((keeper) => keeper.peer !== peer && !isHere(keeper))
  const remedy =
    missing.length > 0
      ? `Start ${[...new Set(missing.map((keeper) => nameOf(keeper.peer)))].join(', ')} first`
      : `Add another peer first, or run "mesh leave" on ${nameOf(peer)}`
  return `without ${nameOf(peer)}, some logs would lack a majority of their keepers, so it was not expelled. ${remedy}. With --force it is expelled all the same, and "mesh status" then says how to continue with the copies that are left`
}
