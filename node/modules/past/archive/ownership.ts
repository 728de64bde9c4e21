// How a running mesh keeps the lease of its archive (lease.ts), and what it does when it has lost it. The only server of
// a shop is frozen for a minute, and the platform starts another one, which restores the archive. When the first one
// wakes up, each order that it takes is missing from the mesh that lives on.
//
// - [superseded-mesh-takes-no-writes] A mesh that has owned its archive, and finds another owner, refuses changes. The
//   registry records that, so it holds on all hosts, and after a restart while the store is away.
// - [only-a-successor-supersedes] Only a lease or a later timeline that was read, and names another mesh, shows a successor. So
//   a store that is slow or away stops no call. Nor does a foreign archive stop a mesh that has never owned it, such as a copy
//   for staging.
// - [newest-timeline-regains-lease] A mesh takes a vacant lease by itself only if no other mesh has begun a timeline since
//   its own. So a founder that has failed leaves no trace, and a mesh that has had a successor needs a person.

import type { Cipher } from '../../../../checkpoint/archive/cipher.ts'
import { type ObjectStore, StoreUnavailable } from '../../../../checkpoint/archive/object-store.ts'
import { lastKnownOf, mayFollow, type Timelines } from '../../../../checkpoint/archive/timelines.ts'
import { outside } from '../../../api/running-call.ts'
import { Signal, within } from '../../../ports/timing.ts'
import type { PastParts } from '../parts.ts'
import { ArchiveLease, holderOf, LEASE_MS, RENEW_MS, RESTING_RENEW_MS } from './lease.ts'

export interface OwnershipInit extends Pick<PastParts, 'mesh' | 'clock' | 'closed'> {
  readonly objects: ObjectStore | undefined
  /** Throws if this peer lacks the key that others have. */
  key(): Cipher | undefined
  /** Throws like `key`. */
  timelines(): Timelines
  isArchiver(): boolean
  /** The number of the last manifest, if this peer is the archiver and has no problem. While it stays, the mesh is at rest. */
  settledAt(): number | undefined
  /** Whether the archiver has lately reported that all is well. If not, the other peers renew the lease, too. */
  isArchiverWell(): boolean
  /** Whether a later timeline follows the one that this peer writes. Undefined if it writes none. */
  hasLaterTimeline(): boolean | undefined
  /** Called when this mesh has got the lease, which it did not have before. */
  gained(): void
}

/** A renewal that has succeeded, and the two clocks at its beginning. */
interface Renewal {
  readonly now: number
  readonly wall: number
  readonly settledAt: number | undefined
  readonly isResting: boolean
}

export class Ownership {
  readonly #init: OwnershipInit
  readonly #ended: Signal
  #lease: ArchiveLease | undefined
  /** The result of this peer's last renewal. `foreign`: another mesh has the lease, and this mesh has never had it. */
  #standing: 'unknown' | 'owner' | 'foreign' | 'superseded' | 'released' = 'unknown'
  /** Undefined unless it is the last thing that this peer has done with the lease. */
  #renewal: Renewal | undefined
  #queue: Promise<unknown> = Promise.resolve()
  #isRunning = false
  #isRecording = false

  constructor(init: OwnershipInit) {
    this.#init = init
    this.#ended = new Signal(init.clock)
  }

  /** Stops or allows writes, and records that in the registry. Call it when the registry has changed, and after each round. */
  follow(): void {
    const { mesh, objects, isArchiver, hasLaterTimeline } = this.#init
    const { isSuperseded = false, peers } = mesh.registry ?? {}
    const isFound = this.#standing === 'superseded' || hasLaterTimeline() === true
    // The registry's flag counts only while some peer has an archive: without one, this mesh competes with no other.
    const hasArchive = isSuperseded && peers!.values().some(({ canArchive }) => canArchive)
    mesh.quota.supersede(isFound || hasArchive) // [superseded-mesh-takes-no-writes]
    if (objects && mesh.admitted && !this.#isRunning) void outside(() => this.#run())
    const isRegained = this.#standing === 'owner' && hasLaterTimeline() === false
    if (this.#isRecording || !(isSuperseded ? isRegained : isFound) || !isArchiver()) return
    this.#isRecording = true
    const recorded = (): void => {
      this.#isRecording = false
    }
    mesh.command({ kind: 'superseded', isSuperseded: isFound }).then(recorded, recorded)
  }

  stop(): void {
    this.#ended.raise()
  }

  /** Renews the lease, or finds out why not. Resolves with whether this mesh has it. Rejects like `Timelines.all`. */
  renew(): Promise<boolean> {
    return this.#serially(async (lease, meshId, last) => {
      const { clock, settledAt } = this.#init
      const before = this.#standing
      // The later timeline may be that of a rescued copy, which has the same mesh ID. Renewing here would keep the lease from it.
      if (before === 'released' || this.#init.hasLaterTimeline()) return false
      const isResting = last !== undefined && this.#isUnchangedSince(last)
      const renewal = { now: clock.now(), wall: clock.wall(), settledAt: settledAt(), isResting }
      const isSteady = (): boolean => last !== undefined && this.#maySave && this.#ageOf(last) < LEASE_MS
      const isRenewed = await lease.writeIf(() => this.#isOwn(lease.seen?.holder), meshId, {
        isResting,
        isSteady,
      })
      if (isRenewed) this.#renewal = renewal
      this.#standing = isRenewed ? 'owner' : await this.#contend(lease, meshId)
      this.follow()
      if (this.#standing === 'owner' && before !== 'owner' && before !== 'unknown') this.#init.gained()
      return this.#standing === 'owner'
    })
  }

  /** Takes the lease for `mesh archive take-over`. Rejects with MESH_UNAVAILABLE if its holder keeps renewing it. */
  acquire(): Promise<void> {
    return this.#serially((lease, meshId) => lease.acquire(meshId))
  }

  /** Gives the lease back for good. The archive must have every change of the mesh, and no further change may follow. */
  release(): Promise<void> {
    return this.#serially(async (lease, meshId) => {
      this.#standing = 'released'
      await lease.look()
      await lease.writeIf(() => this.#isOwn(lease.seen?.holder), meshId, { isFree: true, isComplete: true })
    })
  }

  async #contend(lease: ArchiveLease, meshId: string): Promise<'owner' | 'foreign' | 'superseded'> {
    const { mesh, timelines, isArchiver } = this.#init
    // Read the lease first. Otherwise this peer could find it free, and miss the timeline that its holder has just begun.
    await lease.look()
    const all = await timelines().all() // [one-key-per-address]
    const { seen } = lease
    // A damaged timeline proves no successor, so it is ignored. But if the lease is readable, the timeline may be its holder's.
    const last = seen ? all.at(-1) : lastKnownOf(all)
    const mayBegin = all.length === 0 || (seen === undefined && mayFollow(all, mesh.registry?.succeeds))
    const isNext = last?.meshId === meshId || (mayBegin && isArchiver()) // [newest-timeline-regains-lease]
    const mayTake = (): boolean =>
      this.#isOwn(lease.seen?.holder) || (isNext && lease.seen === seen && (lease.isVacant || !seen))
    if (await lease.writeIf(mayTake, meshId)) return 'owner'
    const hasOtherTimeline = last !== undefined && last.meshId !== meshId
    if (lease.seen === undefined && !hasOtherTimeline && all.length > 0)
      throw new StoreUnavailable('its lease cannot be read') // [only-a-successor-supersedes]
    const wasOwner =
      all.some((each) => each.meshId === meshId) || lease.seen?.formers.some((each) => this.#isOwn(each))
    return wasOwner ? 'superseded' : 'foreign' // [only-a-successor-supersedes]
  }

  /** Whether to save requests, because they cost something [steady-holder-lists-rarely]. */
  get #maySave(): boolean {
    return !this.#init.objects!.isMounted
  }

  /** By both clocks, because the monotonic one may stand still while a machine is suspended. */
  #ageOf({ now, wall }: Renewal): number {
    const { clock } = this.#init
    return Math.max(clock.now() - now, Math.abs(clock.wall() - wall))
  }

  #isUnchangedSince({ settledAt }: Renewal): boolean {
    return this.#maySave && settledAt !== undefined && settledAt === this.#init.settledAt()
  }

  /** Whether a turn of `#run` needs no renewal [resting-lease-lasts-longer]. */
  get #mayRest(): boolean {
    const last = this.#renewal
    if (!last?.isResting || !this.#isUnchangedSince(last)) return false
    return this.#ageOf(last) < RESTING_RENEW_MS - RENEW_MS / 2 // A timer may be a little early.
  }

  /** The IDs of this mesh's peers count too, because a founder holds the lease under its peer ID. */
  #isOwn(holder: string | undefined): boolean {
    const { pointer, self, registry } = this.#init.mesh
    return [pointer!.meshId, self, ...(registry?.peers.keys() ?? [])].some((id) => holderOf(id) === holder)
  }

  #serially<Result>(
    work: (lease: ArchiveLease, meshId: string, last: Renewal | undefined) => Promise<Result>,
  ): Promise<Result> {
    const { mesh, objects, key, clock } = this.#init
    const done = this.#queue.then(() => {
      const cipher = key()
      this.#lease ??= new ArchiveLease(objects!, cipher, clock)
      const last = this.#renewal
      this.#renewal = undefined
      return work(this.#lease, mesh.pointer!.meshId, last)
    })
    this.#queue = done.catch(() => {})
    return done
  }

  /** Renews the lease in a loop of its own, because one round of uploads can take an hour. */
  async #run(): Promise<void> {
    const { mesh, closed, isArchiver, isArchiverWell } = this.#init
    this.#isRunning = true
    for (await this.#ended.wait(RENEW_MS); !closed(); await this.#ended.wait(RENEW_MS)) {
      if (this.#mayRest) continue
      const standsIn = !isArchiverWell() && !mesh.registry?.isSuperseded
      // Ignore a failure: the archiver's rounds report a store that fails.
      if (isArchiver() || standsIn || this.#standing === 'superseded')
        await this.#renewInTime().catch(() => {})
      if (closed()) return
    }
  }

  /** A hanging request times out only after the lease has expired. So a slow renewal is overtaken by a second one. */
  async #renewInTime(): Promise<void> {
    const { mesh, objects, key, clock, closed } = this.#init
    const renewal = this.renew()
    if ((await within(clock, renewal, 2 * RENEW_MS, undefined)) !== undefined || closed()) return
    const lease = new ArchiveLease(objects!, key(), clock)
    const isHeld = (): boolean => this.#standing === 'owner' && this.#isOwn(lease.seen?.holder)
    await Promise.allSettled([renewal, lease.look().then(() => lease.writeIf(isHeld, mesh.pointer!.meshId))])
  }
}
