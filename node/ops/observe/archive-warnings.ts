// Warns when the continuous backup does not do its job. Each host and keeper judges by what it has heard from the archiver.
//
// A store that refuses is reported by the archiver within a round. One that hangs is not, because the archiver is stuck
// in its request. So the age of the newest moment counts, too. That moment also advances while the mesh is at rest.

import type { RegistryState } from '../../../mesh/registry/types.ts'
import { type ArchiveStatus, lacksText } from '../../api/archive.ts'
import type { MeshDriver } from '../../driver/driver.ts'
import { LAPSED, SUPERSEDED } from '../../driver/quota.ts'
import {
  type Archiver,
  archiverOf,
  hostsAndKeepers,
  type MeshView,
} from '../../modules/past/archive/archiver.ts'
import type { Warning } from './lasting-warnings.ts'

/** Far longer than a round, a change of the archiver, or the recovery of a host. */
const BEHIND_MS = 30_000
/** Longer than a deployment usually takes from one peer to the next. */
const MIXED_MS = 120_000
/** How long a gap is news. */
const NEW_GAP_MS = 3600_000

/** These texts have no ages, so that they are the same on all peers, and `mesh status` shows each once. */
const iso = (time: number): string => new Date(time).toISOString()

export class ArchiveWarnings {
  readonly #mesh: MeshView & Pick<MeshDriver, 'wall' | 'quota'>
  readonly #archiver: Pick<Archiver, 'status' | 'address'>
  /**
   * When the archive was last known to be current. It never falls: a new archiver begins with the time of the last manifest,
   * which is old in a mesh at rest.
   */
  #currentAt = Number.NEGATIVE_INFINITY
  #newest: number | undefined
  /** When this peer first saw that its mesh has an archive, in wall-clock milliseconds. */
  #since: number | undefined
  /** When the hosts last had the same settings, or one of them was replaced. */
  #agreedAt = Number.NEGATIVE_INFINITY
  #boots = ''
  /** When each gap was first seen, by its beginning. */
  #gapsSeenAt = new Map<number, number>()

  constructor(
    mesh: MeshView & Pick<MeshDriver, 'wall' | 'quota'>,
    archiver: Pick<Archiver, 'status' | 'address'>,
  ) {
    this.#mesh = mesh
    this.#archiver = archiver
  }

  /** To be called every second or so; `now` in monotonic milliseconds. */
  look(now: number): readonly Warning[] {
    const { registry, self, wall, quota } = this.#mesh
    const { status } = this.#archiver
    if (quota.isSuperseded) return [TAKEN_OVER]
    const isTold = registry !== undefined && hostsAndKeepers(registry).some(({ peer }) => peer === self)
    if (!isTold || (status === undefined && archiverOf(this.#mesh) === undefined)) {
      this.#since = undefined
      return []
    }
    if (this.#since === undefined) [this.#since, this.#currentAt, this.#agreedAt] = [wall, now, now]
    if (status?.newest !== undefined && status.newest !== this.#newest)
      this.#currentAt = Math.max(this.#currentAt, now - Math.max(0, wall - status.newest))
    this.#newest = status?.newest
    const isLate = now - this.#currentAt > BEHIND_MS
    return [
      ...(quota.isReadOnly ? [LEASE_LAPSED] : []),
      ...behind(archiverOf(this.#mesh)?.name, status, isLate),
      ...(isLate ? firstUpload(status) : []),
      ...lacking(status),
      ...uncleaned(status),
      ...this.#newGaps(status, this.#since, now),
      ...this.#disagreements(registry, now),
    ]
  }

  #newGaps(status: ArchiveStatus | undefined, since: number, now: number): readonly Warning[] {
    const gaps = (status?.gaps ?? []).filter(({ to }) => to > since - NEW_GAP_MS)
    this.#gapsSeenAt = new Map(gaps.map(({ from }) => [from, this.#gapsSeenAt.get(from) ?? now]))
    return gaps
      .filter(({ from }) => now - this.#gapsSeenAt.get(from)! < NEW_GAP_MS)
      .map(({ from, to, why }) => ({
        key: `archive gap ${from}`,
        code: 'ARCHIVE_GAP',
        text: `the archive has a gap from ${iso(from)} to ${iso(to)}, because ${why}. The restore points before and after it are usable`,
        over: 'the gap in the archive is no longer recent. "mesh archive" lists it until it expires',
      }))
  }

  #disagreements(registry: RegistryState, now: number): readonly Warning[] {
    const { status, address } = this.#archiver
    const peers = hostsAndKeepers(registry).filter(({ leaving }) => !leaving)
    const lacking = peers.filter(({ canHost, canArchive }) => canHost && !canArchive).map(({ name }) => name)
    const texts: string[] = []
    if (lacking.length > 0 && archiverOf(this.#mesh) !== undefined)
      texts.push(
        `the option archive (--archive) is missing on ${lacking.sort().join(', ')}. The backup stops whenever no peer with that option runs: give it to all hosts`,
      )
    if (address !== undefined && status !== undefined && address !== status.address)
      texts.push(
        `${registry.peers.get(this.#mesh.self)!.name} has the archive ${address}, but the archiver writes to ${status.address}, and only that one is current. Give all peers the same address`,
      )
    if (this.#isDeploying(registry) || texts.length === 0) this.#agreedAt = now
    return (now - this.#agreedAt > MIXED_MS ? texts : []).map((text) => ({
      key: 'archive settings',
      code: 'ARCHIVE_DIFFERS',
      text,
      over: 'the hosts have the same archive, or are being replaced',
    }))
  }

  /** A deployment that adds or changes the option passes through a mixture. */
  #isDeploying(registry: RegistryState): boolean {
    const boots = hostsAndKeepers(registry)
      .map(({ boot }) => boot)
      .join()
    const hasChanged = boots !== this.#boots
    this.#boots = boots
    return hasChanged
  }
}

function behind(
  archiver: string | undefined,
  status: ArchiveStatus | undefined,
  isLate: boolean,
): readonly Warning[] {
  const why = whyBehind(archiver, status, isLate)
  if (why === undefined) return []
  const reach =
    status?.newest === undefined ? 'is not being written' : `has nothing after ${iso(status.newest)}`
  return [
    {
      key: 'archive',
      code: 'ARCHIVE_BEHIND',
      text: `the archive ${status ? `${status.address} ` : ''}${reach}: ${why}`,
      over: 'uploads to the archive work again',
    },
  ]
}

function whyBehind(
  archiver: string | undefined,
  status: ArchiveStatus | undefined,
  isLate: boolean,
): string | undefined {
  if (archiver === undefined)
    return isLate
      ? 'no live peer can write it. Start a host with the option archive (--archive). If you have removed that on purpose, a restart of this peer ends the warning'
      : undefined
  if (status?.problem !== undefined) return status.problem
  if (!isLate || status?.firstUpload !== undefined) return undefined
  return `${archiver} is catching up, or its store is slow or does not answer. If this persists, check the store and the network to it`
}

const TAKEN_OVER: Warning = {
  key: 'archive taken over',
  code: 'ARCHIVE_TAKEN_OVER',
  text: SUPERSEDED,
  over: 'this mesh owns its archive again, and accepts writes',
}

const LEASE_LAPSED: Warning = {
  key: 'archive lease',
  code: 'ARCHIVE_TAKEN_OVER',
  text: LAPSED,
  over: 'this mesh has renewed the lease of its archive, or has found its successor',
}

const lacking = (status: ArchiveStatus | undefined): readonly Warning[] =>
  status?.lacks === undefined
    ? []
    : [
        {
          key: 'archive lacks',
          code: 'ARCHIVE_LACKS',
          text: `the archive goes on, but lacks ${lacksText(status.lacks)}. Start the lost peers again, or give their data up with "mesh rescue"`,
          over: 'the newest restore point of the archive is complete again',
        },
      ]

const uncleaned = (status: ArchiveStatus | undefined): readonly Warning[] =>
  status?.uncleaned === undefined
    ? []
    : [
        {
          key: 'archive not cleaned',
          code: 'ARCHIVE_NOT_CLEANED',
          text: `expired objects stay in the archive ${status.address}, also those with erased data: ${status.uncleaned}. Uploads continue`,
          over: 'expired objects are being deleted from the archive again',
        },
      ]

const firstUpload = (status: ArchiveStatus | undefined): readonly Warning[] =>
  status?.firstUpload === undefined
    ? []
    : [
        {
          key: 'first upload',
          code: 'ARCHIVE_BEGINS',
          text: `the first upload to the archive ${status.address} is at ${Math.floor(100 * status.firstUpload)} %. Nothing can be restored from it until that is complete`,
          over: 'the first upload to the archive has ended',
        },
      ]
