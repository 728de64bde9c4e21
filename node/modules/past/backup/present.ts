// Finds the moment that is the present, for a backup or for a restore of actors. Every stamp is a consistent cut (ADR 0076),
// so no host pauses. Only the choice of the stamp needs care.
//
// - [present-has-answered-calls] The moment has every call that was answered before the search began. So the hosts first
//   write what relaxed durability have deferred, and the stamp is taken after their answers, which carry their clocks.
// - [nothing-deferred-before-stamp] From their flush until the stamp is taken, the hosts answer relaxed calls only when those are
//   durable. Otherwise the moment could lack an answered call, and have a later one that was synced.

import { anything, flag, object, optional, text } from '../../../../checkpoint/shapes.ts'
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
/** Relaxed durability is suspended for this long at most, in case the peer that has asked is lost. */
const SUSPENSION_MS = 10_000

interface Flush {
  /** Default: all types. */
  readonly type?: string | undefined
  /** Names the search that suspends relaxed durability, until it sends `isOver`. */
  readonly by?: string | undefined
  readonly isOver?: boolean | undefined
}

/** A host answers when all its changes so far are durable. */
export const FLUSH = requestType(
  'flush',
  object<Flush>({ type: optional(text()), by: optional(text()), isOver: optional(flag) }),
  anything,
)

/** A host's part in the search for the present. */
export class Flushes {
  readonly #parts: PastParts
  readonly #suspensions = new Map<string, { readonly type: string | undefined; readonly until: number }>()

  constructor(parts: PastParts) {
    this.#parts = parts
    parts.mesh.answer(FLUSH, async ({ type, by, isOver }) => {
      this.#dropExpired()
      if (by !== undefined && isOver) this.#suspensions.delete(by)
      else if (by !== undefined) this.#suspensions.set(by, { type, until: parts.clock.now() + SUSPENSION_MS })
      if (!isOver) await this.#flush(type)
      return true
    })
  }

  /** [nothing-deferred-before-stamp] */
  readonly mustSync = (type: string): boolean => {
    if (this.#suspensions.size === 0) return false
    this.#dropExpired()
    return this.#suspensions.values().some((each) => (each.type ?? type) === type)
  }

  #dropExpired(): void {
    const now = this.#parts.clock.now()
    for (const [by, { until }] of this.#suspensions) if (until <= now) this.#suspensions.delete(by)
  }

  async #flush(type: string | undefined): Promise<void> {
    const { host } = this.#parts.hosting()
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
  }
}

/**
 * With `type`, only the calls of that type are certain to be in the moment. All that this peer requests afterwards is beyond the
 * moment. With `maySkip`, silent writers are skipped [replicas-stand-in], and a moment without `type` may have `lacks`. Rejects
 * with MESH_UNAVAILABLE, which is worth another try.
 */
export async function presentMoment(parts: PastParts, maySkip: boolean, type?: string): Promise<Moment> {
  const stamp = await presentStamp(parts, maySkip, type)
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

/** A stamp beyond all calls of `type` that were answered before it. Rejects with MESH_UNAVAILABLE. */
async function presentStamp(parts: PastParts, maySkip: boolean, type: string | undefined): Promise<number> {
  const { mesh, clock } = parts
  await mesh.catchUp()
  // A writer that is skipped cannot store its deferred changes. They are lost with it, as in any crash.
  const { unanswered = [], lacking = [] } = maySkip ? await takeWatermark(parts, true) : {}
  const skipped = [...unanswered, ...lacking].flatMap((key) => mesh.registry!.journals.get(key)?.boot ?? [])
  const by = `${mesh.boot} ${mesh.stamps.pass()}`
  const flush = (peer: PeerId) =>
    mesh.ask(peer, FLUSH, { type, by }, FLUSH_MS).catch((cause: unknown) => {
      if (skipped.some((boot) => peerOfBoot(boot) === peer)) return
      throw new MeshError(
        'MESH_UNAVAILABLE',
        `the last changes at ${knownNames(mesh)(peer)} may not be stored (${reasonOf(cause)}). Try again when "mesh status" has no warnings`,
        { cause },
      )
    })
  const owners = ownersIn(mesh.registry!, type)
  const until = clock.now() + SUSPENSION_MS
  try {
    await Promise.all(owners.map(flush)) // [present-has-answered-calls]
    await takeWatermark(parts, maySkip) // Only for its answers, which advance this peer's clock beyond the stamps of all writers.
    // [nothing-deferred-before-stamp]
    if (clock.now() >= until || ownersIn(mesh.registry!, type).some((peer) => !owners.includes(peer)))
      throw new MeshError('MESH_UNAVAILABLE', 'the hosts have changed just now, or were slow. Try again')
    return mesh.stamps.pass()
  } finally {
    for (const peer of owners) mesh.ask(peer, FLUSH, { type, by, isOver: true }, FLUSH_MS).catch(() => {})
  }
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
