// The lease says which mesh owns an archive (ADR 0076). A platform starts the new container of a shop before it stops the
// old one. Without a lease, the new one would restore the archive at once, and lack all that the old one answers after that.
//
//     lease 41    mesh A                    renewed every five seconds, or fifteen at rest, each time under the next number
//     lease 42    mesh A, free, complete    A has stopped, and all that it has answered is in the archive
//     lease 43    founder B, complete       B restores
//     lease 44    mesh B
//
// - [highest-lease-counts] The lease is the object with the highest number, and only lower ones are removed. A writer puts
//   the next number, which fails if that is taken, and then lists: the number may have been used and removed long ago.
// - [steady-holder-lists-rarely] A number is removed only when KEPT later ones exist. So a holder that has renewed a moment ago
//   need not list: had anybody written since, its put would have failed. It lists once in KEPT renewals all the same, in case
//   its clocks have stood still.
// - [resting-lease-lasts-longer] A mesh without changes renews less often, and its lease says so. Its holder may then fail for
//   as long as any other.
// - [expiry-needs-no-clock] A lease has expired when one observer has seen the same number for its term. Only the time in
//   which the store answers counts, because the holder could not renew in an outage either. No two clocks are compared.
// - [unread-lease-proves-nothing] In a slow store, a listed lease is renewed and removed before the read arrives. So a lease
//   that cannot be read counts as damaged only if a second listing still shows it as the highest.
// - [founder-holds-lease] A founder takes the lease before it reads the moment to restore, and renews it just before its mesh
//   exists. So no other mesh has owned the archive in between.

import type { Cipher } from '../../../../checkpoint/archive/cipher.ts'
import {
  type ObjectStore,
  pagesIn,
  StoreRefusal,
  StoreUnavailable,
} from '../../../../checkpoint/archive/object-store.ts'
import { BadObject, PartStore } from '../../../../checkpoint/archive/parts.ts'
import { Timelines } from '../../../../checkpoint/archive/timelines.ts'
import { flag, list, object, optional, text } from '../../../../checkpoint/shapes.ts'
import { MeshError } from '../../../api/errors.ts'
import type { Clock } from '../../../ports/ports.ts'
import { Signal, sleep, within } from '../../../ports/timing.ts'

export const RENEW_MS = 5000
/** Three renewals may fail before the lease expires. After a crash, a successor waits this long. */
export const LEASE_MS = 4 * RENEW_MS
/** The pause between two renewals at rest. They are nearly all that an idle mesh asks of its bucket. */
export const RESTING_RENEW_MS = 3 * RENEW_MS
export const RESTING_LEASE_MS = LEASE_MS + RESTING_RENEW_MS - RENEW_MS
/** Old leases are removed in batches of this many, and as many stay. A successor needs five minutes to write them. */
const KEPT = 64
/** The most that a bucket removes in one request. A process leaves the rest if removals have failed for longer. */
const MOST_REMOVED = 1000
const LOOK_MS = 500
/** Only the holder's own peers compete with a renewal. If this many attempts fail, the store lists new objects too late. */
const ATTEMPTS = 4
/** A deployment adds two former holders. A mesh that has dropped out of the list is still known by its timeline. */
const FORMER_HOLDERS = 256

interface LeaseRecord {
  /** The end of the ID of a mesh, or of a founder whose mesh does not exist yet. */
  readonly holder: string
  /** The former holders, oldest first. */
  readonly formers: readonly string[]
  /** The holder has given the lease back. */
  readonly isFree: boolean
  /** The last mesh has stopped in order, and the archive has all its changes. */
  readonly isComplete: boolean
  /** The next renewal comes after `RESTING_RENEW_MS` [resting-lease-lasts-longer]. */
  readonly isResting?: boolean | undefined
}
const HOLDER_LENGTH = 12
/** Limited in length, because each renewal copies the IDs that it has read, which a forger could make huge. */
const holderId = text(HOLDER_LENGTH)
const holding = object<LeaseRecord>({
  holder: holderId,
  formers: list(holderId),
  isFree: flag,
  isComplete: flag,
  isResting: optional(flag),
})

export const holderOf = (id: string): string => id.slice(-HOLDER_LENGTH)
/** Names count down, so that the newest is listed first, also among thousands in a bucket that allows no deletions. */
const FIRST_NAME = 999_999_999_999
/** Only a forged object gets this high. A lease with a higher number would not be listed, so the archive would look vacant. */
const LAST_NUMBER = 99_999_999_999
const nameOf = (number: number): string => `leases/${FIRST_NAME - number}`

interface LeaseWrite extends Partial<Pick<LeaseRecord, 'isFree' | 'isComplete' | 'isResting'>> {
  /** Asked after the put: whether this process has renewed a moment ago [steady-holder-lists-rarely]. */
  readonly isSteady?: () => boolean
}

/** One process's view of the lease. Its methods reject with StoreUnavailable, and must not overlap. */
export class ArchiveLease {
  /** The lease as of the last request. Undefined if there is no lease, or if it cannot be read. */
  seen: LeaseRecord | undefined
  readonly #store: PartStore
  readonly #clock: Clock
  #number = 0
  #quietMs = 0
  #lookedAt: number | undefined
  /** The lowest number of a removal that has not succeeded. */
  #unremoved: number | undefined

  constructor(objects: ObjectStore, key: Cipher | undefined, clock: Clock) {
    this.#store = new PartStore(objects, '', key)
    this.#clock = clock
  }

  /** Whether there is no lease, or its holder has given it back or let it expire. */
  get isVacant(): boolean {
    const mayRest = this.seen === undefined || this.seen.isResting
    const termMs = mayRest ? RESTING_LEASE_MS : LEASE_MS
    return this.#number === 0 || this.seen?.isFree === true || this.#quietMs >= termMs
  }

  async look(): Promise<void> {
    const since = this.#lookedAt
    this.#lookedAt = undefined
    let number = await this.#highest()
    const isSame = number === this.#number && since !== undefined
    if (!isSame) number = await this.#readFrom(number)
    this.#number = number
    this.#lookedAt = this.#clock.now()
    // Count at most `RENEW_MS`, or a hanging request or a pause of this process would expire the lease [expiry-needs-no-clock].
    this.#quietMs = isSame ? this.#quietMs + Math.min(RENEW_MS, this.#lookedAt - since) : 0
  }

  /** Replaces the lease in `seen`. Resolves with false if another writer was faster, and then `seen` has that writer's lease. */
  async write(
    id: string,
    { isFree = false, isComplete = false, isResting, isSteady }: LeaseWrite = {},
  ): Promise<boolean> {
    const holder = holderOf(id)
    const number = this.#number + 1
    if (number > LAST_NUMBER)
      throw new StoreRefusal(
        'somebody has used up the numbers of its lease. Remove the objects below leases/',
      )
    const before = this.seen ? [...this.seen.formers, this.seen.holder] : []
    const formers = before.filter((each) => each !== holder).slice(-FORMER_HOLDERS)
    const value = { holder, formers, isFree, isComplete, ...(isResting && { isResting }) }
    this.#lookedAt = undefined
    const endsBatch = number % KEPT === 0
    if (!(await this.#store.putValue(nameOf(number), value))) return this.look().then(() => false)
    const highest = !endsBatch && isSteady?.() ? number : await this.#highest()
    // The batch of such a number has been removed already.
    if (highest > number + KEPT) void this.#store.objects.remove([nameOf(number)]).catch(() => {})
    if (highest > number) return this.look().then(() => false) // [highest-lease-counts]
    this.seen = value
    this.#number = number
    this.#quietMs = 0
    if (endsBatch) void this.#removeUpTo(number - KEPT) // [cleaning-stops-no-upload]
    return true
  }

  /** Removes the batch that ends with `last`, by its numbers [listings-avoid-markers]. The next batch repeats a failure. */
  async #removeUpTo(last: number): Promise<void> {
    const first = Math.max(1, this.#unremoved ?? last - KEPT + 1, last - MOST_REMOVED + 1)
    if (first > last) return
    this.#unremoved = first
    const names = Array.from({ length: last - first + 1 }, (_, n) => nameOf(first + n))
    await this.#store.objects.remove(names).then(
      () => {
        this.#unremoved = undefined
      },
      () => {},
    )
  }

  /** Tries to `write` while `mayWrite` accepts the lease in `seen`. Resolves with false once `mayWrite` refuses. */
  async writeIf(mayWrite: () => boolean, ...what: Parameters<ArchiveLease['write']>): Promise<boolean> {
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      if (!mayWrite()) return false
      if (await this.write(...what)) return true
    }
    throw new StoreUnavailable('its lease keeps changing, or it does not list the objects that it has')
  }

  /** Waits until the lease is vacant, or is that of `id`, and takes it. Rejects with MESH_UNAVAILABLE if another holder lives. */
  async acquire(id: string, { patienceMs = 0, onWait }: LeaseWaitOptions = {}): Promise<void> {
    const deadline = this.#clock.now() + patienceMs
    await this.look()
    for (;;) {
      const mayTake = this.isVacant || this.seen?.holder === holderOf(id)
      if (mayTake && (await this.write(id, { isComplete: this.seen?.isComplete === true }))) return
      const before = this.#number
      onWait?.()
      await sleep(this.#clock, LOOK_MS)
      const isLate = this.#clock.now() >= deadline
      await this.look().catch((error: unknown) => (isLate ? Promise.reject(error) : undefined))
      if (isLate && this.#number !== before && !this.isVacant) throw inUse(this.#store.objects.address)
    }
  }

  /** Puts the lease `listed`, or a later one, into `seen`, and resolves with its number [unread-lease-proves-nothing]. */
  async #readFrom(listed: number): Promise<number> {
    for (let attempt = 0, number = listed; attempt < ATTEMPTS; attempt++) {
      const record = number === 0 ? undefined : await this.#read(number)
      const highest = record === undefined && number > 0 ? await this.#highest() : number
      if (highest === number) {
        this.seen = record
        return number
      }
      number = highest
    }
    throw new StoreUnavailable('it answers so slowly that its lease is renewed before it can be read')
  }

  /** In a sorted store it reads one name, which comes before all removed ones [listings-avoid-markers]. */
  async #highest(): Promise<number> {
    const { objects } = this.#store
    let highest = 0
    for await (const page of pagesIn(objects, 'leases/', { firstPage: 1 })) {
      const names = page.flatMap(({ name }) => /^leases\/(9\d{11})$/.exec(name)?.slice(1) ?? [])
      for (const name of names) highest = Math.max(highest, FIRST_NAME - Number(name))
      if (highest > 0 && objects.isSorted) break
    }
    return highest
  }

  #read(number: number): Promise<LeaseRecord | undefined> {
    return this.#store.getValue(nameOf(number), holding).then(
      ({ value }) => value,
      (error: unknown) => (error instanceof BadObject ? undefined : Promise.reject(error)),
    )
  }
}

export interface LeaseWaitOptions {
  /** How long to wait for a holder that renews its lease. If it does not renew, the wait lasts until the lease expires. */
  readonly patienceMs?: number
  /** Called twice a second during the wait. It can end the wait by throwing. */
  readonly onWait?: () => void
}

const inUse = (address: string): MeshError<'MESH_UNAVAILABLE'> =>
  new MeshError(
    'MESH_UNAVAILABLE',
    `the archive ${address} belongs to a mesh that is still running. Stop that mesh first, or join it. A platform has to stop the old server without waiting for the new one to be healthy. For a copy, run "mesh restore" without --take-over, and give it another archive or none`,
    { executed: 'no' },
  )

/** The lease in the hands of a founder. */
export interface FounderLease {
  /** The last mesh has stopped in order, so the newest moment has all its changes. */
  readonly isComplete: boolean
  /** Renews the lease just before the mesh exists [founder-holds-lease]. Rejects with MESH_UNAVAILABLE if the lease is lost. */
  confirm(): Promise<void>
}

/** Holds the lease for the peer `self` while `found` runs, and frees it if `found` fails. Later the new archiver renews it. */
export async function asFounder<Result>(
  init: LeaseWaitOptions & { objects: ObjectStore; key: Cipher | undefined; clock: Clock; self: string },
  found: (claim: FounderLease) => Promise<Result>,
): Promise<Result> {
  const { objects, key, clock, self } = init
  await new Timelines(objects, key).all() // Fail for a wrong key before the lease is written with it [one-key-per-address].
  const lease = new ArchiveLease(objects, key, clock)
  await lease.acquire(self, init)
  let { isComplete } = lease.seen!
  let writing: Promise<unknown> = Promise.resolve()
  const renew = (isFree = false): Promise<boolean> => {
    const isOwn = (): boolean => lease.seen?.holder === holderOf(self)
    const done = writing.then(() => lease.writeIf(isOwn, self, { isFree, isComplete }))
    writing = done.catch(() => {})
    return done
  }
  const ended = new Signal(clock)
  let isOver = false
  const keepRenewing = async (): Promise<void> => {
    for (await ended.wait(RENEW_MS); !isOver; await ended.wait(RENEW_MS)) await renew().catch(() => {})
  }
  const confirm = async (): Promise<void> => {
    isComplete = false // From now on, the new mesh may answer calls that the archive lacks.
    if (!(await renew())) throw inUse(objects.address)
  }
  void keepRenewing()
  try {
    return await found({ isComplete, confirm })
  } catch (error) {
    isOver = true
    await within(clock, renew(true), LEASE_MS, false).catch(() => {}) // If the lease cannot be freed, it expires.
    throw error
  } finally {
    isOver = true
    ended.raise()
  }
}
