// Finds an actor in this peer's copy of the registry, and does what a call or a watch needs first if it is not there.

import { type ActorKey, type BootId, peerOfBoot } from '../../../mesh/ids.ts'
import { knownNames } from '../../../mesh/peer-names.ts'
import { calledEpoch, isReplaced, lastOf } from '../../../mesh/registry/life-numbers.ts'
import type { ActorEntry, LifeNumbers } from '../../../mesh/registry/types.ts'
import { ActorDiedError, type Executed } from '../../api/errors.ts'
import type { MeshHandle } from '../../driver/mesh-handle.ts'
import { missingRegistryKeepers } from '../../driver/presence.ts'
import { diedError } from './call-errors.ts'
import type { CallServices } from './call-services.ts'
import type { Target } from './target.ts'

/** `entry` is that of the actor's group. */
export type Located =
  | { readonly kind: 'home'; readonly entry: ActorEntry; readonly home: BootId }
  | { readonly kind: 'nowhere'; readonly entry: ActorEntry | undefined; readonly why: string }
  /** Neither the actor nor its shard exists yet. */
  | { readonly kind: 'missing' }
  /** Stopped or dead. This counts only after catching up with the head (outgoing-call C4). */
  | { readonly kind: 'over'; readonly entry: ActorEntry }

export type Absent = Extract<Located, { readonly kind: 'missing' | 'over' }>

const NOT_HEARD = 'it was just created, and this peer does not know it yet'

export const HAS_ENDED = 'it was stopped or deleted, and this peer waits for news of that'

export function notConnected(mesh: MeshHandle, home: BootId): string {
  const why = `its host ${knownNames(mesh)(peerOfBoot(home))} is not connected`
  if (missingRegistryKeepers(mesh).length === 0) return why
  return `${why}, and the registry has no majority to recover it; "mesh status" says which peers to start`
}

export function locate(mesh: MeshHandle, key: ActorKey): Located {
  const { registry } = mesh
  if (registry === undefined || !mesh.admitted)
    return { kind: 'nowhere', entry: undefined, why: 'this peer is not admitted to the mesh yet' }
  const entry = registry.actors.groupOf(key)
  if (entry === undefined) return { kind: 'missing' }
  if (entry.status.kind === 'stopped' || entry.status.kind === 'dead') return { kind: 'over', entry }
  if (entry.home === null) return { kind: 'nowhere', entry, why: whyNoHome(mesh, key) }
  return { kind: 'home', entry, home: entry.home }
}

/** What a frame says about the life that it is meant for. */
export interface Address extends LifeNumbers, Pick<ActorEntry, 'restarts'> {
  /** Then the frame brings the arguments of the constructor. */
  readonly mayBeAbsent: boolean
}

/** `meant`: the incarnation to which the call belongs already. */
export function addressOf({ registry }: MeshHandle, group: ActorEntry, meant?: number): Address {
  const mayBeAbsent = group.census !== undefined
  const incarnation = mayBeAbsent ? (meant ?? registry!.forgotten.next.incarnation) : group.incarnation
  return { incarnation, epoch: calledEpoch(group), restarts: group.restarts, mayBeAbsent }
}

/** That life was deleted, or another one has its name. */
export const hasEnded = ({ registry }: MeshHandle, key: ActorKey, incarnation: number): boolean =>
  registry !== undefined && isReplaced(registry, key, incarnation)

/** A send is for the life after this one, whose host may not know yet that it ends (outbox S5). */
export const isForNextLife = (entry: ActorEntry, meant = 0): boolean =>
  entry.status.kind === 'stopping' && meant > lastOf(entry)

function whyNoHome(mesh: MeshHandle, key: ActorKey): string {
  const why = mesh.whyNoHome(key)
  return why === '' ? 'it has no home at the moment; the head is choosing one' : `it has no home: ${why}`
}

/**
 * Creates an actor that is missing, and catches up with the head if it seems to be over. Resolves with the error if it
 * really is, with a reason to wait, or with undefined if the caller should look again. Throws if it cannot be created.
 */
export async function createOrConfirm(
  { mesh, creation }: CallServices,
  target: Target,
  located: Absent,
  timeoutMs: number,
  executed: Executed,
): Promise<ActorDiedError | string | undefined> {
  if (located.kind === 'missing') {
    const why = await creation.create(target)
    return why || (mesh.registry?.actors.groupOf(target.key) ? undefined : NOT_HEARD)
  }
  const { entry } = located
  try {
    await mesh.catchUp(timeoutMs)
  } catch {
    return 'it seems to have ended, but there is no head to confirm that'
  }
  const now = mesh.registry?.actors.get(entry.key)
  const isOver = now?.incarnation === entry.incarnation && now.status.kind === entry.status.kind
  return isOver ? new ActorDiedError(diedError(now).message, { executed }) : undefined
}
