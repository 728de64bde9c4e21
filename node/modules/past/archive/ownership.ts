// How a running mesh keeps the lease of its archive (lease.ts), and what it does when it has lost it. The only server of
// a shop is frozen for a minute, and the platform starts another one, which restores the archive. When the first one
// wakes up, each order that it takes is missing from the mesh that lives on.
//
// - [superseded-mesh-takes-no-writes] A mesh that has owned its archive, and finds another owner, refuses changes. The
//   registry records that, so it holds on all hosts, and after a restart while the store is away.
// - [only-a-successor-supersedes] Only a lease or a later timeline that was read, and names another mesh, shows a successor. So
//   a store that is slow or away supersedes no mesh. Nor does a foreign archive supersede a mesh that has never owned it, such as
//   a copy for staging.
// - [no-lease-no-write] With the option `restore`, a successor starts by itself, and a server that is cut off from the store never
//   hears of it. So such a peer begins a write only within `LEASE_MS` from the beginning of a renewal that has succeeded: its own,
//   or the archiver's. A founder counts the same time from a later point, when it has seen that renewal [expiry-needs-no-clock].
// - [newest-timeline-regains-lease] A mesh takes a vacant lease by itself only if no other mesh has begun a timeline since
//   its own. So a founder that has failed leaves no trace, and a mesh that has had a successor needs a person.

import type { Cipher } from '../../../../checkpoint/archive/cipher.ts'
import { type ObjectStore, StoreUnavailable } from '../../../../checkpoint/archive/object-store.ts'
import { lastKnownOf, mayFollow, type Timelines } from '../../../../checkpoint/archive/timelines.ts'
import { count, flag } from '../../../../checkpoint/shapes.ts'
import type { PeerId } from '../../../../mesh/ids.ts'
import { LAWS_VERSION } from '../../../../mesh/versions.ts'
import { outside } from '../../../api/running-call.ts'
import { requestType } from '../../../driver/mesh-handle.ts'
import { Signal, within } from '../../../ports/timing.ts'
import type { PastParts } from '../parts.ts'
import { ArchiveLease, holderOf, LEASE_MS, RENEW_MS, RESTING_RENEW_MS } from './lease.ts'

/** Asks the archiver for how many milliseconds its last renewal still holds. That saves each other host its own renewals. */
export const LEASE_LEFT = requestType('leaseLeft', flag, count)
/** A peer that knows of less than this rest of the lease renews it itself. A well archiver reports more, and the peer has time for two attempts. */
const LEAST_LEFT_MS = LEASE_MS - 1.5 * RENEW_MS

export interface OwnershipInit extends Pick<PastParts, 'mesh' | 'clock' | 'closed'> {
  readonly objects: ObjectStore | undefined
  /** [no-lease-no-write] */
  readonly needsLease: boolean
  archiver(): PeerId | undefined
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

/** A point in time, by the monotonic clock and by the wall clock. */
interface ClockReading {
  readonly now: number
  readonly wall: number
}

/** A renewal that has succeeded, and the two clocks at its beginning. */
interface Renewal extends ClockReading {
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
  /** The beginning of the newest renewal that is known to have succeeded, at any peer of this mesh. */
  #confirmedAt: ClockReading | undefined
  /** Whether an attempt to advance `#confirmedAt` has failed since, or is overdue. */
  #isFailing = false
  #queue: Promise<unknown> = Promise.resolve()
  #isRunning = false
  #isRecording = false

  constructor(init: OwnershipInit) {
    this.#init = init
    this.#ended = new Signal(init.clock)
    init.mesh.answer(LEASE_LEFT, async () => {
      if (this.#leftMs < LEAST_LEFT_MS) await this.#queue // Peers that start together need not all renew.
      return Math.floor(this.#leftMs)
    })
  }

  /** Whether this peer lacks the lease, but has not failed to get it, as after a start or a freeze. Calls wait then, and do not fail. */
  get isConfirming(): boolean {
    return (
      this.#init.needsLease && !this.#isFailing && this.#leftMs === 0 && !this.#init.mesh.quota.isSuperseded
    )
  }

  /** [no-lease-no-write]. Not before the first attempt has ended, or each start would report a lapse. */
  readonly #hasLapsed = (): boolean =>
    this.#init.needsLease && (this.#confirmedAt !== undefined || this.#isFailing) && this.#leftMs === 0

  /** How long no founder can take the lease, as far as this peer knows. */
  get #leftMs(): number {
    return this.#confirmedAt ? Math.max(0, LEASE_MS - this.#ageOf(this.#confirmedAt)) : 0
  }

  /** Stops or allows writes, and records that in the registry. Call it when the registry has changed, and after each round. */
  follow(): void {
    const { mesh, objects, isArchiver, hasLaterTimeline } = this.#init
    const { isSuperseded = false, peers } = mesh.registry ?? {}
    const isFound = this.#standing === 'superseded' || hasLaterTimeline() === true
    // The registry's flag counts only while some peer has an archive: without one, this mesh competes with no other.
    const hasArchive = isSuperseded && peers!.values().some(({ canArchive }) => canArchive)
    mesh.quota.supersede(isFound || hasArchive, this.#hasLapsed) // [superseded-mesh-takes-no-writes]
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
      // A peer that needs the lease never rests: `#leftMs` cannot count on the longer term, which any other renewal ends.
      const isResting = !this.#init.needsLease && last !== undefined && this.#isUnchangedSince(last)
      const renewal = { now: clock.now(), wall: clock.wall(), settledAt: settledAt(), isResting }
      const isSteady = (): boolean => last !== undefined && this.#maySave && this.#ageOf(last) < LEASE_MS
      const isRenewed = await lease.writeIf(() => this.#isOwn(lease.seen?.holder), meshId, {
        isResting,
        isSteady,
      })
      if (isRenewed) this.#renewal = renewal
      this.#standing = isRenewed ? 'owner' : await this.#contend(lease, meshId)
      this.follow()
      if (this.#standing === 'owner') this.#confirm(renewal)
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

  /** Notes that a renewal has succeeded which began at `since`, or later. */
  #confirm(since: ClockReading): void {
    if (this.#init.closed() || LEASE_MS - this.#ageOf(since) <= this.#leftMs) return
    this.follow() // Work may have stopped for a lapse that no listener has heard of. It goes on only if they hear of its end.
    this.#confirmedAt = since
    this.#isFailing = false
    this.follow()
  }

  /** Whether to save requests, because they cost something [steady-holder-lists-rarely]. */
  get #maySave(): boolean {
    return !this.#init.objects!.isMounted
  }

  /** By both clocks, because the monotonic one may stand still while a machine is suspended. */
  #ageOf({ now, wall }: ClockReading): number {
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
    const { clock, closed, needsLease } = this.#init
    this.#isRunning = true
    if (!needsLease) await this.#ended.wait(RENEW_MS)
    for (; !closed(); await this.#ended.wait(RENEW_MS)) {
      if (this.#mayRest) continue
      const before = this.#confirmedAt
      // Ignore a failure: the archiver's rounds report a store that fails.
      const turn = this.#keepLease().catch(() => {})
      if (needsLease) {
        await within(clock, turn, RENEW_MS, undefined)
        this.#isFailing = this.#confirmedAt === before
        if (!closed()) this.follow()
      }
      await turn
      if (closed()) return
    }
  }

  /** One turn of `#run`: renews the lease, unless this peer can leave that to the archiver. */
  async #keepLease(): Promise<void> {
    const { mesh, needsLease, isArchiver, isArchiverWell } = this.#init
    if (needsLease && !isArchiver()) await this.#askArchiver().catch(() => {})
    const isNeeded = needsLease ? this.#leftMs < LEAST_LEFT_MS : !isArchiverWell()
    const standsIn = isNeeded && !mesh.registry?.isSuperseded
    if (isArchiver() || standsIn || this.#standing === 'superseded') await this.#renewInTime()
  }

  /** The rest of the lease counts from the question, because nobody knows how long the answer was on its way. */
  async #askArchiver(): Promise<void> {
    const { mesh, clock, archiver } = this.#init
    const peer = archiver()
    if (peer === undefined || mesh.registry!.version < LAWS_VERSION) return // [write-by-mesh-version]
    const now = clock.now()
    const wall = clock.wall()
    const ageMs = Math.max(0, LEASE_MS - (await mesh.ask(peer, LEASE_LEFT, true, RENEW_MS / 2)))
    this.#confirm({ now: now - ageMs, wall: wall - ageMs })
  }

  /** A hanging request times out only after the lease has expired. So a slow renewal is overtaken by a second one. */
  async #renewInTime(): Promise<void> {
    const { mesh, objects, key, clock, closed } = this.#init
    const renewal = this.renew()
    if ((await within(clock, renewal, 2 * RENEW_MS, undefined)) !== undefined || closed()) return
    const lease = new ArchiveLease(objects!, key(), clock)
    const isHeld = (): boolean => this.#standing === 'owner' && this.#isOwn(lease.seen?.holder)
    const overtake = async (): Promise<void> => {
      const since = { now: clock.now(), wall: clock.wall() }
      await lease.look()
      if (await lease.writeIf(isHeld, mesh.pointer!.meshId)) this.#confirm(since)
    }
    await Promise.allSettled([renewal, overtake()])
  }
}
