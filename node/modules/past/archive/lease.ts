// The lease says which mesh owns an archive (ADR 0076). A platform starts the new container of a shop before it stops the
// old one. Without a lease, the new one would restore the archive at once, and lack all that the old one answers after that.
//
//     lease 41    mesh A                    renewed every five seconds, each time under the next number
//     lease 42    mesh A, free, complete    A has stopped, and all that it has answered is in the archive
//     lease 43    founder B, complete       B restores
//     lease 44    mesh B
//
// - [highest-lease-counts] The lease is the object with the highest number, and only lower ones are removed. A writer puts
//   the next number, which fails if that is taken, and then lists: the number may have been used and removed long ago.
// - [expiry-needs-no-clock] A lease has expired when one observer has seen the same number for LEASE_MS. Only the time in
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
import { flag, list, object, text } from '../../../../checkpoint/shapes.ts'
import { MeshError } from '../../../api/errors.ts'
import type { Clock } from '../../../ports/ports.ts'
import { Signal, sleep } from '../../../ports/timing.ts'

export const RENEW_MS = 5000
/** Three renewals may fail before the lease expires. After a crash, a successor waits this long. */
export const LEASE_MS = 4 * RENEW_MS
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
}
const HOLDER_LENGTH = 12
/** Limited in length, because each renewal copies the IDs that it has read, which a forger could make huge. */
const holderId = text(HOLDER_LENGTH)
const holding = object<LeaseRecord>({
  holder: holderId,
  formers: list(holderId),
  isFree: flag,
  isComplete: flag,
})

export const holderOf = (id: string): string => id.slice(-HOLDER_LENGTH)
/** Names count down, so that the newest is listed first, also among thousands in a bucket that allows no deletions. */
const FIRST_NAME = 999_999_999_999
/** Only a forged object gets this high. A lease with a higher number would not be listed, so the archive would look vacant. */
const LAST_NUMBER = 99_999_999_999
const ENOUGH_LISTED = 100
const nameOf = (number: number): string => `leases/${FIRST_NAME - number}`

/** One process's view of the lease. Its methods reject with StoreUnavailable, and must not overlap. */
export class ArchiveLease {
  /** The lease as of the last request. Undefined if there is no lease, or if it cannot be read. */
  seen: LeaseRecord | undefined
  readonly #store: PartStore
  readonly #clock: Clock
  #number = 0
  #quietMs = 0
  #lookedAt: number | undefined

  constructor(objects: ObjectStore, key: Cipher | undefined, clock: Clock) {
    this.#store = new PartStore(objects, '', key)
    this.#clock = clock
  }

  /** Whether there is no lease, or its holder has given it back or let it expire. */
  get isVacant(): boolean {
    return this.#number === 0 || this.seen?.isFree === true || this.#quietMs >= LEASE_MS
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
  async write(id: string, { isFree = false, isComplete = false } = {}): Promise<boolean> {
    const [holder, number] = [holderOf(id), this.#number + 1]
    if (number > LAST_NUMBER)
      throw new StoreRefusal(
        'somebody has used up the numbers of its lease. Remove the objects below leases/',
      )
    const before = this.seen ? [...this.seen.formers, this.seen.holder] : []
    const formers = before.filter((each) => each !== holder).slice(-FORMER_HOLDERS)
    const value = { holder, formers, isFree, isComplete }
    this.#lookedAt = undefined
    const numbers = (await this.#store.putValue(nameOf(number), value)) && (await this.#numbers())
    if (!numbers || numbers.some((each) => each > number)) return this.look().then(() => false) // [highest-lease-counts]
    this.seen = value
    this.#number = number
    this.#quietMs = 0
    // Keep the previous lease for readers that have just listed it. The next renewal repeats a removal that fails.
    const old = numbers.filter((each) => each < number - 1)
    if (old.length > 0) void this.#store.objects.remove(old.map(nameOf)).catch(() => {}) // [cleaning-stops-no-upload]
    return true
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

  async #highest(): Promise<number> {
    return (await this.#numbers()).reduce((a, b) => Math.max(a, b), 0)
  }

  async #numbers(): Promise<number[]> {
    const numbers: number[] = []
    for await (const page of pagesIn(this.#store.objects, 'leases/')) {
      const names = page.flatMap(({ name }) => /^leases\/(9\d{11})$/.exec(name)?.slice(1) ?? [])
      for (const name of names) numbers.push(FIRST_NAME - Number(name))
      // Stop early only if the list is sorted. A directory lists in any order, so its highest number may come last.
      if (numbers.length >= ENOUGH_LISTED && numbers.every((each, n) => n === 0 || each < numbers[n - 1]!))
        break
    }
    return numbers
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
    for (await ended.wait(RENEW_MS); !isOver; await ended.wait(RENEW_MS)) renew().catch(() => {})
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
    await renew(true).catch(() => {}) // If the lease cannot be freed, it expires.
    throw error
  } finally {
    isOver = true
    ended.raise()
  }
}
