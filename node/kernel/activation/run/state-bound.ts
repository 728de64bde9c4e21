// Keeps an actor light enough for each host that may get it (checkpoint/records/weight.ts).
//
// - [state-has-a-bound] A change that would make an actor heavier than its bound is refused before its record. Otherwise the actor
//   would end its host, and then each peer that takes it over.
// - [bound-of-smallest-host] The bound is that of the smallest host of the class. So no host leaves its successor too much.
// - [heavy-state-may-shrink] Only growth is refused. So a state from a larger peer or an older release opens, can be read, changed,
//   made smaller, and deleted. Hooks are not checked, because an actor that cannot start could not shrink either. Nor are
//   restores and imports, which bring stored data back.

import { decodePatch } from '../../../../checkpoint/records/large-value.ts'
import type { Bytes } from '../../../../checkpoint/records/rope.ts'
import type { TaskQueue, TaskQueueChange } from '../../../../checkpoint/records/task-queue.ts'
import {
  MOST_PER_BYTE,
  NO_WEIGHT,
  sumOf,
  type Weight,
  weightAddedBy,
  weightOfItems,
} from '../../../../checkpoint/records/weight.ts'
import { capabilityAt } from '../../../../mesh/capabilities.ts'
import { hasLabels } from '../../../../mesh/placement/candidates.ts'
import { possibleHostsOf } from '../../../../mesh/registry/migrations.ts'
import { MeshError } from '../../../api/errors.ts'
import { LEAST_STATE_BYTES } from '../../../limits/runtime-limits.ts'
import type { CallFrame } from '../../messages/frames.ts'
import { hasBound, type StateBound, shareOf, weightOfActor } from '../../storage/read/heavy-states.ts'
import type { Declaration } from '../../type/known-types.ts'
import { isReserved } from '../../type/reserved.ts'
import type { ActorParts, HostedActor } from '../calls/live-actor-init.ts'

const MIB = 2 ** 20
/** Sends and alarms with smaller arguments are limited by their number. So a full actor can still report that it is full. */
const SMALL_TASK_BYTES = 1024
const LEAST_BOUND: StateBound = { stateBytes: LEAST_STATE_BYTES, arrayBytes: LEAST_STATE_BYTES }

/** `host`: the name of the peer that sets the bound. Undefined for this peer. */
export interface NamedBound extends StateBound {
  readonly host?: string
}

/** Announces this peer's bound with each class of the app [bound-of-smallest-host]. */
export const declareBound =
  (limits: StateBound): Declaration =>
  ({ name }) =>
    hasBound(limits) && !isReserved(name) ? { bound: [limits.stateBytes, limits.arrayBytes] } : {}

/** [bound-of-smallest-host]. The entry of a host that 0.6 has admitted has no bound. */
export function boundOf({
  info,
  services: { mesh, limits },
}: Pick<HostedActor, 'info' | 'services'>): NamedBound {
  let least: NamedBound = limits
  for (const peer of mesh.registry ? possibleHostsOf(mesh.registry, info.name) : []) {
    const { bound, options } = capabilityAt(peer, info.name) ?? {}
    if (bound === undefined || peer.removed || !hasLabels(peer.labels, options?.labels ?? {})) continue
    const [stateBytes, arrayBytes] = bound
    if (stateBytes >= least.stateBytes && arrayBytes >= least.arrayBytes) continue
    least = {
      stateBytes: Math.min(stateBytes, least.stateBytes),
      arrayBytes: Math.min(arrayBytes, least.arrayBytes),
      host: peer.name,
    }
  }
  return least
}

/** The bytes of large arguments that `changes` add to `taskQueue`. */
function bytesOfNewTasks(changes: readonly TaskQueueChange[], taskQueue: TaskQueue): number {
  let sum = 0
  for (const change of changes) {
    let bytes = 0
    if (change[0] === 'send') bytes = change[5].length + change[6].length
    else if (change[0] === 'set') bytes = change[5].length - (taskQueue.alarm(change[1])?.args.length ?? 0)
    if (bytes > SMALL_TASK_BYTES) sum += bytes
  }
  return sum
}

/** The changes that the earlier calls of a transaction have made. */
export interface EarlierChanges {
  readonly bytes: number
  /** The state after those changes, and what they have added to its weight. */
  readonly after: () => { readonly state: object; readonly growth: Weight }
}

/** False for most changes, which are far too small to reach any bound. They are not decoded for a check. */
export function mayReachBound(
  { entry, log, services }: ActorParts,
  patches: Bytes | undefined,
  tasks: readonly TaskQueueChange[],
  earlierBytes = 0,
): boolean {
  if (!hasBound(services.limits)) return false
  const taskBytes = bytesOfNewTasks(tasks, log.taskQueue)
  if (patches === undefined && taskBytes === 0 && log.absence !== 'provisional') return false
  const mostAdded = ((patches?.length ?? 0) + earlierBytes) * MOST_PER_BYTE + taskBytes
  return (
    shareOf(weightOfActor(log), LEAST_BOUND) + mostAdded / LEAST_STATE_BYTES > 1 && !isReserved(entry.key)
  )
}

/** Throws STATE_FULL [state-has-a-bound], or OVERLOADED if the host has no room for the growth now. */
export function checkGrowth(
  parts: ActorParts,
  patches: Bytes | undefined,
  tasks: readonly TaskQueueChange[],
  earlier?: EarlierChanges,
): void {
  const { entry, log, services } = parts
  const isNew = log.absence === 'provisional'
  if (!mayReachBound(parts, patches, tasks, earlier?.bytes)) return
  const patch = patches && decodePatch(patches, services.makeRef)
  const base = earlier?.after() ?? { state: log.state, growth: NO_WEIGHT }
  const ofState = patch ? sumOf(base.growth, weightAddedBy(patch, base.state)) : base.growth
  const growth = sumOf(ofState, { heap: 0, arrays: bytesOfNewTasks(tasks, log.taskQueue) })
  const after = sumOf(weightOfActor(log), growth)
  const bound = boundOf(parts)
  if (shareOf(growth, bound) <= 0 && !isNew) return // [heavy-state-may-shrink]
  if (shareOf(after, bound) > 1) throw stateFull(entry.key, after, bound)
  if (!services.heavy.mayGrow(after, growth))
    throw new MeshError(
      'OVERLOADED',
      `the large states that are in use at the host of ${entry.key} fill their part of its memory, so this one cannot grow now. Call again after a pause. If it keeps happening, add hosts or memory`,
    )
}

/** The error for arguments whose objects alone would outweigh a state. Found without decoding them. */
export function ifTooManyItems(
  { stateBytes }: StateBound,
  { actor, method, args, init }: CallFrame,
): Error | undefined {
  if ((args.length + (init?.length ?? 0)) * MOST_PER_BYTE <= stateBytes) return undefined
  const weight = weightOfItems(args) + (init ? weightOfItems(init) : 0)
  if (weight <= stateBytes) return undefined
  return new MeshError(
    'TOO_LARGE',
    `the arguments of ${actor}.${method} have so many items that they would take ${Math.ceil(weight / MIB)} MiB of memory, where its host allows ${Math.floor(stateBytes / MIB)} MiB. Send them in several calls, or put numbers into a typed array`,
  )
}

export const textOfBound = ({ stateBytes, arrayBytes, host }: NamedBound): string =>
  `${Math.floor(stateBytes / MIB)} MiB of objects and strings, or ${Math.floor(arrayBytes / MIB)} MiB of typed arrays. That follows from the memory of ${host ?? 'its host'}`

export const STATE_ADVICE =
  'Move its items into actors of their own, or give each host of its class more memory (memoryBytes or --memory, and --max-old-space-size)'

const stateFull = (actor: string, weight: Weight, bound: NamedBound): Error =>
  new MeshError(
    'STATE_FULL',
    `${actor} would take ${Math.ceil(100 * shareOf(weight, bound))}% of what one actor may have: ${textOfBound(bound)}. It can still be read, made smaller and deleted. ${STATE_ADVICE}`,
  )
