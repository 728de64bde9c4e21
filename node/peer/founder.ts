// What a peer does before it founds a mesh. All disks of a shop are lost, and its containers start again with empty ones.
// A new mesh would greet every customer as a stranger, although the archive has them all. So the founder looks there first,
// and refuses to start, or restores the mesh if its options allow that.
//
//     alone                            looks ──▶ gets the lease ──▶ restores ─────────────────▶ writes the pointer ──▶ starts again
//     with `expect`  wins the vote ──▶ looks ──▶ gets the lease ──▶ restores ──▶ wins again ──▶ writes the pointer ──▶ starts again
//
// The mesh exists from the pointer on. Whoever is killed before that has founded nothing (mesh/founding.ts).
//
// - [no-empty-mesh-beside-archive] A peer founds an empty mesh only if it has seen that its archive has no moment.
// - [restored-peer-awaits-moment] A peer that has restored the mesh is not started before its own timeline has a moment. Until
//   then no call could be archived, and even an orderly stop would lose it.

import { stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { isInBucket, openObjects } from '../../checkpoint/archive/address.ts'
import type { Cipher } from '../../checkpoint/archive/cipher.ts'
import { missingParent } from '../../checkpoint/archive/directory.ts'
import { type ObjectStore, StoreUnavailable } from '../../checkpoint/archive/object-store.ts'
import { BadObject } from '../../checkpoint/archive/parts.ts'
import { idOf, type Timeline, Timelines } from '../../checkpoint/archive/timelines.ts'
import type { FoundingStage } from '../../mesh/founding.ts'
import { lacksText, type Progress } from '../api/archive.ts'
import { commandLine } from '../api/command-line.ts'
import { MeshError } from '../api/errors.ts'
import type { Logger } from '../api/logger.ts'
import type { NodeOptions } from '../api/node.ts'
import { millisecondsOf } from '../api/option-names.ts'
import type { MeshDriver } from '../driver/driver.ts'
import { ArchiveReader, reachOf, readSource, userErrorOf } from '../modules/past/archive/archive-reader.ts'
import type { Archiver } from '../modules/past/archive/archiver.ts'
import { asFounder, type FounderLease, LEASE_MS, RESTING_LEASE_MS } from '../modules/past/archive/lease.ts'
import { realClock, until } from '../ports/real-world.ts'
import type { CheckedArchive } from './archive-option.ts'
import type { DataDirectory } from './directory/data-directory.ts'
import { asRestore } from './directory/restore-marker.ts'
import { fill } from './restoring.ts'

/** A mount or the network of a container may come a few seconds after its process. */
const LOOK_MS = 10_000
const LOOK_AGAIN_MS = 500
const REPORT_EVERY_MS = 5000
/** How long a founder waits for a running mesh to stop: longer than platforms let two containers overlap. */
const OVERLAP_MS = 300_000

export interface FounderParts {
  readonly options: NodeOptions
  readonly archive: CheckedArchive | undefined
  readonly directory: DataDirectory
  readonly driver: MeshDriver
  readonly isVoted: boolean
  readonly logger: Logger
  /** Aborted if the start has failed for another reason. */
  readonly signal: AbortSignal
}

/** The peer has found a mesh to join, or its start has failed. */
class NoFounder extends Error {}

/**
 * Founds the mesh when it is this peer's turn, if ever. Resolves with true if it has restored the mesh instead: then the
 * driver has stopped, and the peer has to start again.
 */
export async function foundOrRestore(parts: FounderParts): Promise<boolean> {
  const { archive, options, directory, driver, logger } = parts
  // Refuse before the vote, which another peer could win and found an empty mesh [marker-comes-first].
  if (directory.wasRestoring && !archive?.restore) throw interrupted(directory.path)
  try {
    await reach('chosen', parts)
    if (archive === undefined) return await foundEmpty(parts)
    const lookOrRefuse = async (): Promise<ArchiveFindings> => {
      const seen = await look(archive, parts)
      if (seen.hasMoment && !archive.restore) throw filledArchive(archive, parts) // [no-empty-mesh-beside-archive]
      return seen
    }
    const first = await lookOrRefuse()
    let reportedAt = Number.NEGATIVE_INFINITY
    const onWait = (): void => {
      goOn(parts)
      if (performance.now() - reportedAt < 3 * LEASE_MS) return
      reportedAt = performance.now()
      logger.warn(
        { code: 'ARCHIVE_IN_USE' },
        `another mesh has the lease of the archive ${archive.url}. This peer starts when that mesh has stopped, or has been silent for ${LEASE_MS / 1000} to ${RESTING_LEASE_MS / 1000} s. A platform has to stop the old server without waiting for this one to be healthy`,
      )
    }
    const waiting = {
      patienceMs: millisecondsOf(options.joinTimeoutMs ?? OVERLAP_MS, 'joinTimeoutMs'),
      onWait,
    }
    const { retentionMs: _, cipher: __, ...source } = archive
    return await readSource(source, first.hasMoment ? 'restored' : 'used', (objects, key) =>
      asFounder({ objects, key, clock: realClock, self: driver.self, ...waiting }, async (claim) => {
        const { hasMoment, last } = first.hasMoment ? first : await lookOrRefuse() // [founder-holds-lease]
        if (!hasMoment) return foundEmpty(parts, claim, last)
        await restore(archive, objects, claim, parts)
        return true
      }),
    )
  } catch (error) {
    if (!isOver(parts)) throw error
    return false
  }
}

async function foundEmpty(parts: FounderParts, claim?: FounderLease, last?: Timeline): Promise<false> {
  const { archive, directory, driver, logger } = parts
  if (directory.wasRestoring) throw interrupted(directory.path)
  if (last) logger.warn(`the first upload to ${archive!.url} never finished, so a new mesh starts there`)
  await winAgain(parts)
  await claim?.confirm()
  goOn(parts)
  driver.found(last && idOf(last))
  return false
}

/** [restored-peer-awaits-moment]. If the archive has a problem, the mesh serves all the same. */
export async function firstMoment(archiver: Archiver, logger: Logger, signal: AbortSignal): Promise<void> {
  const hasEnded = () => (archiver.status?.newest ?? archiver.status?.problem) !== undefined || signal.aborted
  while (!(await until(hasEnded, REPORT_EVERY_MS)))
    logger.warn('still starting: the restored mesh is being uploaded into its own timeline')
}

const isOver = ({ driver, signal }: FounderParts): boolean => driver.pointer !== undefined || signal.aborted

function goOn(parts: FounderParts): void {
  if (isOver(parts)) throw new NoFounder()
}

async function reach(stage: FoundingStage, parts: FounderParts): Promise<void> {
  if (parts.isVoted)
    await until(() => parts.driver.foundingStage === stage || isOver(parts), Number.POSITIVE_INFINITY)
  goOn(parts)
}

function winAgain(parts: FounderParts): Promise<void> {
  parts.driver.prepared()
  return reach('elected', parts)
}

interface ArchiveFindings {
  /** Also if that cannot be ruled out, because of damage or a missing key. */
  readonly hasMoment: boolean
  readonly last?: Timeline | undefined
}

async function look(archive: CheckedArchive, parts: FounderParts): Promise<ArchiveFindings> {
  const joinTimeoutMs = millisecondsOf(parts.options.joinTimeoutMs ?? LOOK_MS, 'joinTimeoutMs')
  const deadline = performance.now() + Math.min(LOOK_MS, joinTimeoutMs)
  for (;;) {
    const objects = await openObjects(archive, { readMs: deadline - performance.now(), writeMs: 0 })
    try {
      await checkMounted(archive.url)
      return await seenIn(objects, archive.cipher)
    } catch (cause) {
      if (cause instanceof BadObject) return { hasMoment: true }
      if (!(cause instanceof StoreUnavailable)) throw userErrorOf(archive.url, 'used', cause)
      if (performance.now() >= deadline)
        throw new MeshError(
          'MESH_UNAVAILABLE',
          `the archive ${archive.url} cannot be read: ${cause.message}. It may contain a mesh, so this peer does not bootstrap a new one. Start again when it can be read`,
          { executed: 'no', cause },
        ) // [no-empty-mesh-beside-archive]
    } finally {
      await objects.close()
    }
    await until(() => isOver(parts), LOOK_AGAIN_MS)
    goOn(parts)
  }
}

/** The last folder is made by the first upload. If more is missing, the archive may be on a disk that is not there. */
async function checkMounted(url: string): Promise<void> {
  if (!isInBucket(url) && !(await stat(dirname(url)).catch(() => undefined)))
    throw missingParent(dirname(url))
}

async function seenIn(objects: ObjectStore, key: Cipher | undefined): Promise<ArchiveFindings> {
  const timelines = new Timelines(objects, key)
  const all = await timelines.all()
  for (const each of all.toReversed()) {
    const { catalog } = await ArchiveReader.of(timelines.storeOf(each), each)
    if (each.damage || catalog.problems.length > 0 || reachOf(catalog).newest !== undefined)
      return { hasMoment: true }
  }
  return { hasMoment: false, last: all.at(-1) }
}

async function restore(
  archive: CheckedArchive,
  objects: ObjectStore,
  claim: FounderLease,
  parts: FounderParts,
): Promise<void> {
  const { directory, driver, logger } = parts
  logger.warn(`this peer has no mesh, so it restores the newest restore point of ${archive.url}`)
  let reportedAt = performance.now()
  const onProgress = ({ doneBytes, totalBytes }: Progress): void => {
    goOn(parts)
    if (performance.now() - reportedAt < REPORT_EVERY_MS) return
    reportedAt = performance.now()
    logger.warn(`still restoring: ${Math.round(doneBytes / 1e6)} of ${Math.round(totalBytes / 1e6)} MB`)
  }
  const beforeFounding = async (): Promise<void> => {
    await winAgain(parts)
    await claim.confirm()
    goOn(parts)
    driver.stop() // It must not take the pointer of another mesh now.
  }
  const { isComplete } = claim
  const { at, actors, lacks } = await asRestore(directory.path, () =>
    fill(directory.store, objects, {
      self: driver.self,
      key: archive.cipher,
      takeOver: true,
      isComplete,
      onProgress,
      beforeFounding,
    }),
  )
  const outlook = isComplete
    ? 'The previous mesh shut down cleanly, so this one continues where it stopped'
    : 'The previous mesh did not shut down cleanly, so its last seconds may be missing. This one is paused: no alarm, job, workflow, stored send or half-done call runs until "mesh resume"'
  logger.warn(
    { code: 'RESTORED' },
    `the mesh is restored with ${actors} actors, as of ${new Date(at).toISOString()}. ${outlook}`,
  )
  if (lacks) logger.warn({ code: 'ARCHIVE_LACKS' }, `the restored mesh lacks ${lacksText(lacks)}`)
}

function filledArchive({ url, cipher }: CheckedArchive, { directory }: FounderParts): MeshError {
  const key = cipher === undefined ? '' : ' --key-file <file>'
  const command =
    commandLine('mesh restore', [url], { '--take-over': true, '--data-dir': directory.path }) + key
  return new MeshError(
    'DATA_DIR_EMPTY',
    `${directory.path} has no mesh, but the archive ${url} has one, so this peer refuses to bootstrap an empty one. If that mesh still runs, join it. If it is gone, run "${command}" and start again, or start with --archive-restore (restore: true, MESH_ARCHIVE_RESTORE=1). To start from scratch on purpose, give the archive another address`,
  )
}

const interrupted = (path: string): MeshError =>
  new MeshError(
    'DATA_DIR_EMPTY',
    `a restore into ${path} was interrupted, so this peer refuses to bootstrap an empty mesh there. Repeat the restore. To start from scratch on purpose, use an empty data directory`,
  )
