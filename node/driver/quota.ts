// Whether the mesh's data may grow. Each peer measures its own disk (../peer/directory/reserve.ts), and
// gossips a shortage. Nothing is stored, so the state ends by itself, also when the full peer is stopped.
// A mesh that has lost its archive to another one, or may have, has no room at all (../modules/past/archive/ownership.ts).
//
// - [one-full-disk-stops-growth] One full replica is enough. The others could commit without it, but it would fall behind
//   for good, and the next loss would stop everything.

import type { PeerId } from '../../mesh/ids.ts'
import { hasFullDisk, isLost } from '../../mesh/membership/facts.ts'
import type { DiskLevel, Member, PeerDescription } from '../../mesh/membership/types.ts'
import { isAmong, KEEPERS, type Role } from '../../mesh/registry/roles.ts'
import { MeshError } from '../api/errors.ts'

/** Gossip reaches all hosts within this time. They then agree on which work had begun before. */
const SPREAD_MS = 1000
/** What each host may take from the reserve for work that had begun: thousands of ordinary calls, but no import. */
const ALLOWANCE_BYTES = 2 * 1024 * 1024

export const SUPERSEDED =
  'another mesh has taken over the archive, so this one takes no writes: they would be lost. If the other one is its successor, stop this one; "mesh backup" saves what it has. If this one is to go on, stop the other, and run "mesh archive take-over" here. To keep both, start this one with another archive or none'

export const LAPSED =
  'the lease of the archive could not be renewed, so this peer takes no writes: with the option restore (--archive-restore), a successor may have started, and would lack them. Writes go on when the lease is renewed, and "mesh archive" shows what prevents that. To write without the lease, start the peers without that option'

export class Quota {
  readonly #self: PeerId
  readonly #roleOf: (peer: PeerId) => Role | undefined
  readonly #listeners: (() => void)[] = []
  #members: readonly Member[] = []
  #full: readonly Member[] = []
  #isShort = false
  #isSuperseded = false
  #hasLapsed = (): boolean => false
  /** {@link isReadOnly} as the listeners know it. */
  #wasReadOnly = false
  #allowance = ALLOWANCE_BYTES
  #fullSince: number | undefined

  constructor(self: PeerId, roleOf: (peer: PeerId) => Role | undefined) {
    this.#roleOf = roleOf
    this.#self = self
  }

  /** A disk is nearly full, or full. */
  get isShort(): boolean {
    return this.#isShort
  }
  /** The mesh takes no new data, for either reason. */
  get isFull(): boolean {
    return this.#full.length > 0 || this.isReadOnly
  }
  /** The mesh takes no change at all, because it has a successor, or cannot rule one out. */
  get isReadOnly(): boolean {
    return this.#isSuperseded || this.#hasLapsed()
  }
  get isSuperseded(): boolean {
    return this.#isSuperseded
  }
  /** The rest of a reserve is needed for deletions, and for the protocol. */
  get isExhausted(): boolean {
    return this.isReadOnly || this.#full.some(({ description }) => description.disk?.level === 'exhausted')
  }
  get hasAllowance(): boolean {
    return this.#allowance > 0 && !this.isExhausted
  }

  /** Whether work that began at this time of the wall clock may have changed actors before the disk was full. */
  hadBegun(at: number): boolean {
    return this.#full.every(({ description }) => at < description.disk!.since + SPREAD_MS)
  }

  spendAllowance(bytes: number): void {
    this.#allowance -= bytes
  }

  error(): MeshError<'DISK_FULL'> | MeshError<'ARCHIVE_TAKEN_OVER'> {
    if (this.isReadOnly) return new MeshError('ARCHIVE_TAKEN_OVER', this.#isSuperseded ? SUPERSEDED : LAPSED)
    const names = this.#full.map(({ description }) => description.name).join(' and of ')
    return new MeshError(
      'DISK_FULL',
      `the disk of ${names} is full, so the mesh takes no new data. Reads and deletions still work. Delete actors, free space or enlarge the disk, and call again`,
    )
  }

  /** `hasLapsed` is asked at each write, because a process that was frozen may run a call before any timer. */
  supersede(isSuperseded: boolean, hasLapsed = (): boolean => false): void {
    this.#isSuperseded = isSuperseded
    this.#hasLapsed = hasLapsed
    if (this.isReadOnly === this.#wasReadOnly) return
    this.#wasReadOnly = !this.#wasReadOnly
    for (const listener of this.#listeners) listener()
  }

  /** Called whenever {@link isFull} or {@link isReadOnly} has changed. */
  onChange(listener: () => void): void {
    this.#listeners.push(listener)
  }

  /** What this peer tells the others about its disk. */
  describe(level: DiskLevel | undefined, wall: number): PeerDescription['disk'] {
    const now = Math.floor(wall)
    this.#fullSince = level === undefined || level === 'low' ? undefined : (this.#fullSince ?? now)
    return level && { level, since: this.#fullSince ?? now }
  }

  follow(members: readonly Member[]): void {
    if (members === this.#members) return
    const wasFull = this.isFull
    this.#members = members
    const short = members.filter((member) => member.description.disk && this.#getsOurRecords(member))
    this.#isShort = short.length > 0
    this.#full = short.filter(hasFullDisk) // [one-full-disk-stops-growth]
    if (this.isFull === wasFull) return
    this.#allowance = ALLOWANCE_BYTES
    for (const listener of this.#listeners) listener()
  }

  /** A host stores its own journals, even if it is no replica. A mere caller cannot stop the mesh, whatever it says. */
  #getsOurRecords({ peer, liveness, description: { canKeep, canHost } }: Member): boolean {
    if (peer === this.#self) return canKeep || canHost
    return canKeep && !isLost(liveness) && isAmong(this.#roleOf(peer), KEEPERS)
  }
}
