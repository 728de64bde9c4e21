// The lease says which mesh owns an archive (ADR 0096). A platform starts the new container of a shop before it stops the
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
import { MeshUnavailableError } from '../../../api/errors.ts'
import type { Clock } from '../../../ports/ports.ts'
import { Signal, sleep } from '../../../ports/timing.ts'

export const RENEW_MS = 5000
/** Three renewals may fail. It is also what a successor waits after a crash. */
export const LEASE_MS = 4 * RENEW_MS
const LOOK_MS = 500
/** Only peers of the holder compete with a renewal, so more attempts mean that the store lists too late. */
const ATTEMPTS = 4
/** A deployment adds two. A mesh that returns after more is still known by its timeline, until that expires. */
const FORMER_HOLDERS = 256

interface Holding {
  /** The end of the ID of a mesh, or of a founder whose mesh does not exist yet. */
  readonly holder: string
  /** Those before it, oldest first. */
  readonly formers: readonly string[]
  /** The holder has given it back. */
  readonly isFree: boolean
  /** The last mesh has stopped in order, and the archive has all its changes. */
  readonly isComplete: boolean
}
const HOLDER_LENGTH = 12
/** Each renewal repeats what it has read, so a forger must not choose its size. */
const holderId = text(HOLDER_LENGTH)
const holding = object<Holding>({ holder: holderId, formers: list(holderId), isFree: flag, isComplete: flag })

export const holderOf = (id: string): string => id.slice(-HOLDER_LENGTH)
/** Names count down, so that the newest is listed first, also among thousands in a bucket that allows no deletions. */
const FIRST_NAME = 999_999_999_999
/** Only a stranger's object leads here. A lease beyond it would not be listed, so the archive would pass for vacant. */
const LAST_NUMBER = 99_999_999_999
const ENOUGH_LISTED = 100
const nameOf = (number: number): string => `leases/${FIRST_NAME - number}`

/** One process's view of the lease. Its methods reject with StoreUnavailable, and must not overlap. */
export class Lease {
  /** As of the last request. Undefined if there is none, or if it cannot be read. */
  seen: Holding | undefined
  readonly #store: PartStore
  readonly #clock: Clock
  #number = 0
  #quietMs = 0
  #lookedAt: number | undefined

  constructor(objects: ObjectStore, key: Cipher | undefined, clock: Clock) {
    this.#store = new PartStore(objects, '', key)
    this.#clock = clock
  }

  /** Whether there is none, or its holder has given it back or let it expire. */
  get isVacant(): boolean {
    return this.#number === 0 || this.seen?.isFree === true || this.#quietMs >= LEASE_MS
  }

  async look(): Promise<void> {
    const since = this.#lookedAt
    this.#lookedAt = undefined
    const number = (await this.#numbers()).reduce((a, b) => Math.max(a, b), 0)
    const isSame = number === this.#number && since !== undefined
    if (!isSame) this.seen = number === 0 ? undefined : await this.#read(number)
    this.#number = number
    this.#lookedAt = this.#clock.now()
    // [expiry-needs-no-clock]: a request that has hung, or a pause of this process, counts no more than a usual interval.
    this.#quietMs = isSame ? this.#quietMs + Math.min(RENEW_MS, this.#lookedAt - since) : 0
  }

  /** Replaces the lease that was seen last. False if somebody else was faster; then it has looked again. */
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
    // The one before stays for readers that have just listed it. The next renewal repeats a removal that fails.
    const old = numbers.filter((each) => each < number - 1)
    if (old.length > 0) void this.#store.objects.remove(old.map(nameOf)).catch(() => {}) // [cleaning-stops-no-upload]
    return true
  }

  /** Writes for as long as `mayWrite` agrees with what was seen last. False if it does not. */
  async writeIf(mayWrite: () => boolean, ...what: Parameters<Lease['write']>): Promise<boolean> {
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      if (!mayWrite()) return false
      if (await this.write(...what)) return true
    }
    throw new StoreUnavailable('its lease keeps changing, or it does not list the objects that it has')
  }

  /** Waits until the lease is vacant, or is that of `id`, and takes it. Rejects with MESH_UNAVAILABLE if another holder lives. */
  async acquire(id: string, { patienceMs = 0, onWait }: Waiting = {}): Promise<void> {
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

  async #numbers(): Promise<number[]> {
    const numbers: number[] = []
    for await (const page of pagesIn(this.#store.objects, 'leases/')) {
      const names = page.flatMap(({ name }) => /^leases\/(9\d{11})$/.exec(name)?.slice(1) ?? [])
      for (const name of names) numbers.push(FIRST_NAME - Number(name))
      // A directory lists in any order, so its highest number may come last.
      if (numbers.length >= ENOUGH_LISTED && numbers.every((each, n) => n === 0 || each < numbers[n - 1]!))
        break
    }
    return numbers
  }

  #read(number: number): Promise<Holding | undefined> {
    return this.#store.getValue(nameOf(number), holding).then(
      ({ value }) => value,
      (error: unknown) => (error instanceof BadObject ? undefined : Promise.reject(error)),
    )
  }
}

export interface Waiting {
  /** How long to wait for a holder that renews its lease. For one that does not, the wait lasts until the lease expires. */
  readonly patienceMs?: number
  /** Called twice a second during the wait, which it ends by throwing. */
  readonly onWait?: () => void
}

const inUse = (address: string): MeshUnavailableError =>
  new MeshUnavailableError(
    `the archive ${address} belongs to a mesh that is still running. Stop that mesh first, or join it. A platform has to stop the old server without waiting for the new one to be healthy. For a copy, run "mesh restore" without --take-over, and give it another archive or none`,
    { executed: 'no' },
  )

/** The lease in the hands of a founder. */
export interface Claim {
  /** The last mesh has stopped in order, so the newest moment is all that it has ever done. */
  readonly isComplete: boolean
  /** The last step before the mesh exists [founder-holds-lease]. Rejects with MESH_UNAVAILABLE if the lease is lost. */
  confirm(): Promise<void>
}

/** Holds the lease for the peer `self` while it founds a mesh, whose archiver then renews it. Gives it back if that fails. */
export async function asFounder<Result>(
  init: Waiting & { objects: ObjectStore; key: Cipher | undefined; clock: Clock; self: string },
  found: (claim: Claim) => Promise<Result>,
): Promise<Result> {
  const { objects, key, clock, self } = init
  await new Timelines(objects, key).all() // [one-key-per-address]
  const lease = new Lease(objects, key, clock)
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
    isComplete = false // From now on, the new mesh may answer calls.
    if (!(await renew())) throw inUse(objects.address)
  }
  void keepRenewing()
  try {
    return await found({ isComplete, confirm })
  } catch (error) {
    isOver = true
    await renew(true).catch(() => {}) // Otherwise it expires.
    throw error
  } finally {
    isOver = true
    ended.raise()
  }
}
