// Finds the moment that is the present, for a backup or for a restore of actors. Every stamp is a consistent cut (ADR 0076),
// so no host pauses. Only the choice of the stamp needs care.
//
// - [present-has-answered-calls] The moment has every call that was answered before the search began. So the hosts first
//   write what relaxed durability have deferred, and the stamp is taken after their answers, which carry their clocks.

import { anything, object, optional, text } from '../../../../checkpoint/shapes.ts'
import { reasonOf } from '../../../../checkpoint/store/errors.ts'
import { type PeerId, peerOfBoot, typeOfActor } from '../../../../mesh/ids.ts'
import { knownNames } from '../../../../mesh/peer-names.ts'
import type { RegistryState } from '../../../../mesh/registry/types.ts'
import { lacksText } from '../../../api/archive.ts'
import { hasCode, MeshError } from '../../../api/errors.ts'
import { requestType } from '../../../driver/mesh-handle.ts'
import { DEAD_LETTERS } from '../../../kernel/task-queue/failed-work.ts'
import { isAppOutbox } from '../../../kernel/type/reserved.ts'
import { Backoff, sleep } from '../../../ports/timing.ts'
import { type Moment, MomentGone, momentAt, pastOfMesh } from '../archive/moment.ts'
import { ACKNOWLEDGED_MS, takeWatermark, watermarkBeyond } from '../archive/watermark.ts'
import type { PastParts } from '../parts.ts'

const FLUSH_MS = 3000
/** Without a majority, no recovery is under way. So a peer that is cut off waits only as long as a call does. */
const CUT_OFF_MS = 30_000

/** A host answers when all its changes so far are durable: those of `type`, or of all types. */
export const FLUSH = requestType(
  'flush',
  object<{ type?: string | undefined }>({ type: optional(text()) }),
  anything,
)

export function serveFlushes({ mesh, hosting }: PastParts): void {
  mesh.answer(FLUSH, async ({ type }) => {
    const { host } = hosting()
    // A backup keeps the dead letters from their last snapshot on. Write a new snapshot, because the last one may still have the
    // letters of a deleted actor [backup-omits-deleted].
    const letters = type === undefined ? host.awake(DEAD_LETTERS) : undefined
    if (letters?.isLeaving === false) letters.live?.log.writeSnapshot().catch(() => {})
    const writes = [host.flushed(type)]
    for (const [actor, { isLeaving, live, log }] of type === undefined ? host.residents.awake : []) {
      if (actor !== DEAD_LETTERS && !isAppOutbox(actor)) continue
      if (actor !== DEAD_LETTERS && !isLeaving) live?.taskQueue.snapshotWithoutDelivered()
      if (log.now) writes.push(log.now.whenDurable(log.now.sequence))
    }
    await Promise.allSettled(writes)
    return true
  })
}

/**
 * With `type`, only the calls of that type are certain to be in the moment. All that this peer requests afterwards is beyond the
 * moment. With `maySkip`, silent writers are skipped [replicas-stand-in], and a moment without `type` may have `lacks`. Rejects
 * with MESH_UNAVAILABLE, which is worth another try.
 */
export async function presentMoment(parts: PastParts, maySkip: boolean, type?: string): Promise<Moment> {
  const { mesh } = parts
  await mesh.catchUp()
  // A writer that is skipped cannot store its deferred changes. They are lost with it, as in any crash.
  const { unanswered = [], lacking = [] } = maySkip ? await takeWatermark(parts, true) : {}
  const skipped = [...unanswered, ...lacking].flatMap((key) => mesh.registry!.journals.get(key)?.boot ?? [])
  const flush = (peer: PeerId) =>
    mesh.ask(peer, FLUSH, { type }, FLUSH_MS).catch((cause: unknown) => {
      if (skipped.some((boot) => peerOfBoot(boot) === peer)) return
      throw new MeshError(
        'MESH_UNAVAILABLE',
        `the last changes at ${knownNames(mesh)(peer)} may not be stored (${reasonOf(cause)}). Try again when "mesh status" has no warnings`,
        { cause },
      )
    })
  await Promise.all(ownersIn(mesh.registry!, type).map(flush)) // [present-has-answered-calls]
  await takeWatermark(parts, maySkip) // Only for its answers, which advance this peer's clock beyond the stamps of all writers.
  const stamp = mesh.stamps.pass()
  const moment = await momentOnDisks(parts, stamp, maySkip).catch((cause: unknown) => {
    throw cause instanceof MomentGone
      ? new MeshError('MESH_UNAVAILABLE', `${cause.message}. Try again`, { cause })
      : cause
  })
  if (moment.stamp < stamp)
    throw new MeshError('MESH_UNAVAILABLE', 'a host was recovered just now. Try again')
  const lacks = moment.lacks.filter((each) => (type === undefined ? !maySkip : each.type === type))
  if (lacks.length === 0) return moment
  throw new MeshError(
    'MESH_UNAVAILABLE',
    `the mesh lacks ${lacksText(lacks)}. Try again when "mesh status" has no warnings`,
  )
}

/** The moment at `stamp`, or shortly before, from live and retained logs. Rejects with MESH_UNAVAILABLE or MomentGone. */
export async function momentOnDisks(parts: PastParts, stamp: number, maySkip: boolean): Promise<Moment> {
  return momentAt(pastOfMesh(parts, await watermarkBeyond(parts, stamp, maySkip)), stamp)
}

/** Repeats `find` while the mesh is unavailable, as during a recovery. After `ACKNOWLEDGED_MS`, `find` may skip the lost host. */
export async function patiently<Found>(
  { clock, checkOpen, mesh }: PastParts,
  patienceMs: number,
  find: (maySkip: boolean) => Promise<Found>,
): Promise<Found> {
  const began = clock.now()
  for (const pause = new Backoff(50, 1000); ; await sleep(clock, pause.next())) {
    checkOpen()
    try {
      return await find(clock.now() >= began + ACKNOWLEDGED_MS)
    } catch (error) {
      const until = began + (mesh.isCutOff ? CUT_OFF_MS : patienceMs)
      if (!hasCode(error, 'MESH_UNAVAILABLE') || clock.now() >= until) throw error
    }
  }
}

/** The peers that own shards. The writers of open journals would not do: a host between two journals can defer changes. */
function ownersIn({ shards, boots }: RegistryState, type: string | undefined): readonly PeerId[] {
  const owners = new Set<PeerId>()
  for (const { key, owner } of shards.values())
    if (owner && boots.get(owner)?.status === 'live' && (type === undefined || typeOfActor(key) === type))
      owners.add(peerOfBoot(owner))
  return [...owners]
}
