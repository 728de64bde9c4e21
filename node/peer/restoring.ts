// Makes a data directory from an archive or a backup file. It gives the first peer of a new mesh, in which every actor
// continues from one moment. The new mesh has a new ID and new identities, so it never mixes with the old one.
//
// A restore holds the lock of the store, as a peer does, and writes the pointer last. Until then the directory is in no mesh,
// and directory/restore-marker.ts keeps a start from founding one there.

import { existsSync } from 'node:fs'
import { readdir, rm, rmdir } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { BackupFile } from '../../checkpoint/archive/backup-file.ts'
import type { Cipher } from '../../checkpoint/archive/cipher.ts'
import type { ObjectStore } from '../../checkpoint/archive/object-store.ts'
import { idOf, Timelines } from '../../checkpoint/archive/timelines.ts'
import { lockDirectory } from '../../checkpoint/store/directory.ts'
import { syncDirectory } from '../../checkpoint/store/files.ts'
import { hardStateFilesIn } from '../../checkpoint/store/format.ts'
import type { LogStore } from '../../checkpoint/store/port.ts'
import type { JournalEntry } from '../../mesh/registry/types.ts'
import type { RestoreOptions, RestoreOutcome, VerifyOptions } from '../api/admin.ts'
import type { ArchiveAddress, ArchiveVerified } from '../api/archive.ts'
import { MeshError } from '../api/errors.ts'
import { checkOptions, FLAG, FUNCTION } from '../api/option-names.ts'
import { refuseOtherOrOldFormat } from '../driver/other-format.ts'
import {
  ArchiveReader,
  readSource,
  timeOption,
  Unrestorable,
} from '../modules/past/archive/archive-reader.ts'
import { asFounder, type FounderLease } from '../modules/past/archive/lease.ts'
import { lengthOf } from '../modules/past/archive/moment.ts'
import type { BlockStream } from '../modules/past/archive/terms.ts'
import { verifyObjects } from '../modules/past/archive/verification.ts'
import { foundRestoredMesh, type RestoredStoreInit } from '../modules/past/backup/restored-store.ts'
import { createSecret, loadIdentity, peerIdOf, writeSecretFile } from '../net/transport/index.ts'
import { realClock, realRandom } from '../ports/real-world.ts'
import { hasBegun, openOwnStore, storeIn } from './directory/own-store.ts'
import { makePrivate, refuseOtherOwner, STRAYS } from './directory/ownership.ts'
import { IDENTITY_FILE, PEER_FILE, PeerFile, readMembership } from './directory/peer-file.ts'
import { isRestoring, markRestoring, tidyAfterRestore, unmarkRestoring } from './directory/restore-marker.ts'

/** Apps call it through on-demand.ts, which describes it. */
export async function verifyArchive(
  source: string | ArchiveAddress,
  options: VerifyOptions = {},
): Promise<ArchiveVerified> {
  checkOptions(options, { onProgress: FUNCTION }, 'options')
  const { spoiled: _, ...verified } = await readSource(source, 'verified', (objects, key) =>
    verifyObjects(objects, key, options),
  )
  return verified
}

/** Apps call it through on-demand.ts, which describes it. */
export async function restoreMesh(
  source: string | ArchiveAddress,
  dataDir: string,
  options: RestoreOptions = {},
): Promise<RestoreOutcome> {
  checkOptions(options, { at: true, timeline: true, takeOver: FLAG, onProgress: FUNCTION }, 'options')
  const at = timeOption(options.at, Date.now())
  if (options.timeline !== undefined && !(Number.isSafeInteger(options.timeline) && options.timeline > 0))
    throw new MeshError('BAD_INPUT', `timeline is ${options.timeline}: give its number, from 1`)
  const path = resolve(dataDir)
  const isNew = await checkUnused(path)
  const wasInterrupted = isRestoring(path)
  const warnings: string[] = []
  await markRestoring(path) // [marker-comes-first]
  const store = await openOwnStore(path, {
    moved: false,
    isReplaceable: wasInterrupted,
    warn: (text) => warnings.push(text),
  }).catch(async (error: unknown) => {
    if (!isNew && !wasInterrupted) await unmarkRestoring(path)
    throw error
  })
  let restored: RestoreOutcome
  try {
    if (!(await tidyAfterRestore(path, store))) throw hasMesh(path)
    restored = await readSource(source, 'restored', (objects, key, ofSource) => {
      warnings.push(...ofSource)
      return beginMesh(path, store, objects, { ...options, key, at })
    })
  } catch (error) {
    await store.close().catch(() => {})
    const mayEmpty = isNew && store.hardState.pointer === undefined
    // If the emptying fails, the marker stays, and keeps a start from using the remains.
    await (mayEmpty ? empty(path) : Promise.resolve())
      .then(() => (wasInterrupted ? undefined : unmarkRestoring(path)))
      .catch(() => {})
    throw error
  }
  try {
    const peerFile = new PeerFile(path, await loadIdentity(join(path, IDENTITY_FILE)), undefined)
    await peerFile.save({ id: restored.meshId, addresses: [] }) // [lost-store-never-founds]
    await unmarkRestoring(path)
  } finally {
    await store.close()
  }
  await makePrivate(path)
  return { ...restored, ...(warnings.length > 0 && { warnings }) }
}

const notEmpty = (path: string, what: string, otherwise = ''): MeshError =>
  new MeshError(
    'DATA_DIR_IN_USE',
    `${path} is not empty (it has ${what}), and a backup needs a new directory. Choose one with --data-dir${otherwise}`,
  )

const hasMesh = (path: string): MeshError =>
  notEmpty(path, 'a mesh', '. If an earlier restore has made that mesh, it is complete: start its peer')

/** True if it is empty, and false if it has only what a refused start or an interrupted restore has left. */
async function checkUnused(path: string): Promise<boolean> {
  await refuseOtherOwner(path, true)
  await refuseOtherOrOldFormat(path)
  const names = existsSync(path) ? await readdir(path) : []
  const found = names.find((name) => !STRAYS.has(name))
  if (found === undefined) return true
  if (!hasBegun(path)) throw notEmpty(path, found)
  if ((await readMembership(path, () => {})).wasMember) throw hasMesh(path)
  return false
}

/** Removes what a failed restore has made, but for its marker. Rejects if another process has begun to use the directory. */
async function empty(path: string): Promise<void> {
  const store = storeIn(path)
  const lock = await lockDirectory({ path: store })
  try {
    // The order is for a crash. A store without its hard state is never taken for a mesh, and an identity without a
    // secret never for that of a member.
    const first = [...hardStateFilesIn(store), ...['mesh.secret', PEER_FILE].map((name) => join(path, name))]
    for (const file of first) {
      await rm(file, { force: true })
      await syncDirectory(dirname(file))
    }
    await rm(join(path, IDENTITY_FILE), { force: true })
    const inStore = (await readdir(store)).filter((name) => name !== 'lock')
    for (const name of [...inStore, 'lock']) await rm(join(store, name), { recursive: true, force: true })
  } finally {
    await lock.close()
  }
  await rmdir(store) // Windows may keep the name of the lock until it is closed.
  await syncDirectory(path)
}

export interface Filling
  extends Omit<RestoreOptions, 'at'>,
    Pick<RestoredStoreInit, 'self' | 'beforeFounding' | 'isComplete'> {
  readonly key: Cipher | undefined
  readonly at?: number | undefined
}

async function beginMesh(
  path: string,
  store: LogStore,
  objects: ObjectStore,
  filling: Omit<Filling, 'self'>,
): Promise<RestoreOutcome> {
  const identity = await loadIdentity(join(path, IDENTITY_FILE))
  const peerFile = new PeerFile(path, identity, undefined)
  const beforeFounding = async (claim?: FounderLease): Promise<void> => {
    await claim?.confirm()
    await peerFile.save(undefined) // Without it, an identity and a secret would pass for those of a member.
    // A refused start has left the secret that it was given, and will be given it again.
    const secret = join(path, 'mesh.secret')
    if (!existsSync(secret)) await writeSecretFile(secret, createSecret())
  }
  const self = peerIdOf(identity)
  const { key, takeOver } = filling
  const restore = (claim?: FounderLease) =>
    fill(store, objects, { ...filling, self, beforeFounding: () => beforeFounding(claim) })
  // `fill` refuses a backup file and an address without an archive, and neither must get a lease.
  const needsLease =
    takeOver && !(objects instanceof BackupFile) && (await new Timelines(objects, key).numbers()).length > 0
  return needsLease ? asFounder({ objects, key, clock: realClock, self }, restore) : restore()
}

/** Makes a store that is in no mesh that of the first peer of a restored one. Rejects like ArchiveReader. */
export async function fill(
  store: LogStore,
  objects: ObjectStore,
  { self, key, at, timeline, takeOver, onProgress, beforeFounding, isComplete }: Filling,
): Promise<RestoreOutcome> {
  const isFile = objects instanceof BackupFile
  if (isFile && (takeOver || timeline !== undefined))
    throw new Unrestorable(
      'it is a backup file, which has no timelines',
      'Leave out the options for an archive',
    )
  const reader = await ArchiveReader.open(objects, key, { at, timeline })
  const moment = await reader.moment(at)
  const last = takeOver ? (await new Timelines(objects, key).all()).at(-1) : undefined
  const bytesPerBlock = (journal: JournalEntry): number => {
    const { bytes, length } = reader.log(journal.key).entry
    return bytes / length
  }
  const journals = [...moment.registry.journals.values()]
  const totalBytes = Math.round(journals.reduce((sum, each) => sum + bytesPerBlock(each) * lengthOf(each), 0))
  let doneBytes = 0
  async function* blocksOf(journal: JournalEntry): BlockStream {
    const log = reader.log(journal.key)
    // A file that is damaged anywhere has been handled badly, even if the damage is in an inventory that is not needed here.
    if (isFile) await log.checkInventory()
    for await (const blocks of log.scan(0, lengthOf(journal))) {
      yield blocks
      doneBytes += bytesPerBlock(journal) * blocks.length
      onProgress?.({ doneBytes: Math.round(doneBytes), totalBytes })
    }
  }
  const succeeds = last && idOf(last)
  const restored = await foundRestoredMesh(store, {
    self,
    moment,
    blocksOf,
    succeeds,
    isComplete,
    beforeFounding,
    randomId: realRandom.id(),
  })
  return { ...restored, ...(moment.gap && { gap: moment.gap }) }
}
