// The public types of the archive: the continuous backup of a mesh (docs/operating/backup.md).

import type { ArchiveAddress } from '../../checkpoint/archive/address.ts'
import { MeshError } from './errors.ts'

export type { ArchiveAddress }

/** The default of `retentionDays`. */
export const RETENTION_DAYS = 7
export const DAY_MS = 24 * 3600_000

/** Throws BAD_INPUT. */
export function retentionMsOf(days: number): number {
  if (typeof days === 'number' && days > 0)
    return Math.min(Math.round(days * DAY_MS) || 1, Number.MAX_SAFE_INTEGER)
  throw new MeshError('BAD_INPUT', `retentionDays of archive is ${days}: give a number above 0, such as 30`)
}

/** The option `archive` of `createNode`. */
export interface ArchiveOptions extends ArchiveAddress {
  /**
   * How far back the mesh can be restored, at least; fractions are allowed. The archive remembers the longest that any peer has
   * had, and only `admin.archive.setRetention` shortens it. The newest state is always kept. Default: that of the archive, or 7 for a new one.
   */
  readonly retentionDays?: number
  /**
   * A peer that would bootstrap a mesh, although the archive has one, waits until that mesh has stopped, restores its newest
   * restore point and takes the archive over. Unless that stop was orderly, the mesh is then paused. Default false: it rejects with
   * DATA_DIR_EMPTY. Never give it to a copy with the address of its origin. Because of such successors, a peer with this option
   * refuses writes while its mesh has not renewed the archive's lease for 20 seconds.
   */
  readonly restore?: boolean
}

/** A period without restore points. Both of its ends can be restored. Wall-clock milliseconds. */
export interface ArchiveGap {
  readonly from: number
  readonly to: number
  readonly why: string
}

/**
 * A type whose journals were out of reach, as when the only copy is on a dead peer. Some of its actors may be older than the
 * moment, or missing. A transaction with them can be half there, and a send from or to them lost or repeated.
 */
export interface Lack {
  readonly type: string
  /** The last restore point of the archive that has all of the type, in wall-clock milliseconds. Undefined if there is none. */
  readonly wholeAt?: number | undefined
}

/** Follows "lacks" in a sentence. */
export function lacksText(lacks: readonly Lack[]): string {
  const named = lacks.map(({ type, wholeAt }) =>
    wholeAt === undefined ? type : `${type} (whole at ${new Date(wholeAt).toISOString()})`,
  )
  return `changes of ${named.join(', ')}, whose journals were out of reach. Those actors may be older or missing, a transaction with them half there, and their sends lost or repeated`
}

/** Which restore points an archive has. Times are wall-clock milliseconds. */
export interface ArchiveReach {
  /** Undefined until the first upload is complete. */
  readonly oldest?: number | undefined
  /** Every call that was answered before it is in the archive, apart from `lacks`. Undefined until the first upload is complete. */
  readonly newest?: number | undefined
  /** Oldest first. A status has only the last ten. */
  readonly gaps: readonly ArchiveGap[]
  /** What its logs take. */
  readonly bytes: number
}

/** The archive of a running mesh, as its archiver has last reported it. */
export interface ArchiveStatus extends ArchiveReach {
  /** Without credentials. */
  readonly address: string
  /** ID of the peer that uploads. Undefined until this peer knows of one. */
  readonly archiver?: string | undefined
  /** The number of the mesh's timeline at that address. Undefined until it has one. */
  readonly timeline?: number | undefined
  /** The number of its newest manifest. */
  readonly manifest?: number | undefined
  /** While the first upload runs: the share of the blocks that it has sent, from 0 to 1. */
  readonly firstUpload?: number | undefined
  /** How long it keeps its restore points. Undefined until it has a manifest. */
  readonly retentionDays?: number | undefined
  /** Why objects that have expired are still there. The upload goes on. */
  readonly uncleaned?: string | undefined
  /** What the newest restore point lacks. Left out if that is complete. */
  readonly lacks?: readonly Lack[] | undefined
  /** Why the upload does not get on, and what to do. */
  readonly problem?: string | undefined
}

/** An object of an archive that cannot be used. */
export interface ArchiveProblem {
  /** Its name below the address. */
  readonly object: string
  /** Follows the name in a sentence, such as "is missing". */
  readonly why: string
}

/** What a verification has found in the timeline of one mesh. */
export interface VerifiedTimeline extends ArchiveReach {
  /** 0 for a backup file. */
  readonly timeline: number
  readonly meshId: string
  readonly objects: number
  /** What its newest restore point lacks. Left out if that is complete. */
  readonly lacks?: readonly Lack[]
}

/** The result of reading a whole archive. */
export interface ArchiveVerified {
  readonly address: string
  /** Oldest first. */
  readonly timelines: readonly VerifiedTimeline[]
  /** Empty if all that it claims can be restored. */
  readonly problems: readonly ArchiveProblem[]
}

/** How far a restore or a verification has come. Bytes are counted as they are stored, and the total is an estimate. */
export interface Progress {
  readonly doneBytes: number
  readonly totalBytes: number
}
