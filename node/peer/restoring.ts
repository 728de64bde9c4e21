// Makes a data directory from an archive or a backup file. It gives the first peer of a new mesh, in which every actor
// continues from one moment. The new mesh has a new secret and new identities, so it never mixes with the old one.
// A backup of a peer gives the same peer with an empty disk, which gets its replicas from the others.

import { mkdir, readdir, rename, rm } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { BackupFile } from '../../checkpoint/archive/backup-file.ts'
import type { ObjectStore } from '../../checkpoint/archive/object-store.ts'
import { idOf, Timelines } from '../../checkpoint/archive/timelines.ts'
import { Keyring } from '../../checkpoint/records/keyring.ts'
import { openHypercoreStore } from '../../checkpoint/store/hypercore-store.ts'
import type { LogStore } from '../../checkpoint/store/port.ts'
import type { PeerId } from '../../mesh/ids.ts'
import type { JournalEntry } from '../../mesh/registry/types.ts'
import { ArchiveReader, readSource, timeOption, Unrestorable } from '../actors/archive/archive-reader.ts'
import { lengthOf } from '../actors/archive/moment.ts'
import type { Blocks } from '../actors/archive/terms.ts'
import { verifyObjects } from '../actors/archive/verification.ts'
import { isPeerBackup, type PeerBackup, readPeerBackup } from '../actors/backup/peer-backup.ts'
import { foundRestoredMesh } from '../actors/backup/restored-store.ts'
import type { ArchiveAddress, ArchiveVerified } from '../api/archive.ts'
import { BadInputError, DataDirectoryError } from '../api/errors.ts'
import type { NodeOptions, RestoreOptions, RestoreOutcome, VerifyOptions } from '../api/node.ts'
import { checkNames } from '../api/option-names.ts'
import { writeCheckedFile } from '../net/transport/checked-file.ts'
import { createSecret, loadIdentity, peerIdOf, writeSecretFile } from '../net/transport/index.ts'
import { writePrivateFile } from '../net/transport/private-file.ts'
import { ciphersOf } from '../net/trust/encryption-key.ts'
import { realRandom } from '../ports/real-world.ts'
import { withoutNodeOptions } from './checked-options.ts'
import { STRAYS, storeIn } from './directory/own-store.ts'

function keysOf(encryption: NodeOptions['encryption']): Keyring | undefined {
  const ciphers = ciphersOf(encryption)
  return ciphers.length > 0 ? new Keyring(ciphers, () => undefined) : undefined
}

/** Apps call it through on-demand.ts, which describes it. */
export async function verifyArchive(
  source: string | ArchiveAddress,
  options: VerifyOptions = {},
): Promise<ArchiveVerified> {
  checkNames(withoutNodeOptions(options), { encryption: true, onProgress: true }, 'options')
  const keys = keysOf(options.encryption)
  const { spoiled: _, ...verified } = await readSource(source, 'verified', async (objects) => {
    if (await isPeerBackup(objects))
      throw new Unrestorable('it is the backup of one peer', 'Restore it into a spare directory')
    return verifyObjects(objects, { keys }, options)
  })
  return verified
}

/** Apps call it through on-demand.ts, which describes it. */
export async function restoreBackup(
  source: string | ArchiveAddress,
  dataDir: string,
  options: RestoreOptions = {},
): Promise<RestoreOutcome> {
  checkNames(
    withoutNodeOptions(options),
    { encryption: true, at: true, timeline: true, takeOver: true, onProgress: true },
    'options',
  )
  const keys = keysOf(options.encryption)
  const at = timeOption(options.at)
  if (options.timeline !== undefined && !(Number.isSafeInteger(options.timeline) && options.timeline > 0))
    throw new BadInputError(`timeline is ${options.timeline}: give its number, from 1`)
  const path = resolve(dataDir)
  await checkEmpty(path)
  const made = ['store.restoring', 'identity.key', 'mesh.secret', 'key.id'].map((name) => join(path, name))
  const [begun, identity, secret, keyId] = made as [string, string, string, string]
  try {
    return await readSource(source, 'restored', async (objects) => {
      const peer = (await isPeerBackup(objects)) ? await readPeerBackup(objects, keys) : undefined
      if (peer?.keyId !== undefined && keys === undefined)
        throw new Unrestorable('it names an encryption key, but was not made with that key')
      if (peer) await writePrivateFile(identity, peer.identity)
      if (peer?.keyId !== undefined) await writeCheckedFile(keyId, { ids: [peer.keyId] })
      const self = peerIdOf(await loadIdentity(identity))
      const store = await openHypercoreStore({ directory: begun, random: realRandom.id })
      const filling = peer
        ? comeBack(store, self, peer)
        : fill(store, self, objects, keys, { ...options, at })
      const restored = await filling.finally(() => store.close())
      const own = peer ? peer.secret : createSecret()
      if (own) await writeSecretFile(secret, own)
      await rename(begun, storeIn(path)) // Before that there is nothing that a peer would start with.
      return restored
    })
  } catch (error) {
    for (const each of made) await rm(each, { recursive: true, force: true })
    throw error
  }
}

async function checkEmpty(path: string): Promise<void> {
  await mkdir(path, { recursive: true, mode: 0o700 })
  const found = (await readdir(path)).find((name) => !STRAYS.has(name))
  if (found !== undefined)
    throw new DataDirectoryError(
      'DATA_DIR_IN_USE',
      `${path} is not empty (it has ${found}), and a backup needs a new directory. Choose one with --data-dir`,
    )
}

async function fill(
  store: LogStore,
  self: PeerId,
  objects: ObjectStore,
  keys: Keyring | undefined,
  { at, timeline, takeOver, onProgress }: Omit<RestoreOptions, 'at'> & { readonly at: number | undefined },
): Promise<RestoreOutcome> {
  const isFile = objects instanceof BackupFile
  if (isFile && (takeOver || timeline !== undefined))
    throw new Unrestorable(
      'it is a backup file, which has no timelines',
      'Leave out the options for an archive',
    )
  const reader = await ArchiveReader.open(objects, { keys }, { at, timeline })
  const moment = await reader.moment(at)
  const last = takeOver ? (await new Timelines(objects, {}).all()).at(-1) : undefined
  const bytesPerBlock = ({ key }: JournalEntry): number =>
    reader.log(key).entry.bytes / reader.log(key).entry.length
  const journals = [...moment.registry.journals.values()]
  const totalBytes = Math.round(journals.reduce((sum, each) => sum + bytesPerBlock(each) * lengthOf(each), 0))
  let doneBytes = 0
  async function* blocksOf(journal: JournalEntry): Blocks {
    const log = reader.log(journal.key)
    // A file that is damaged anywhere has been handled badly, even if the damage is in an index that is not needed here.
    if (isFile) await log.checkIndex()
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
    randomId: realRandom.id(),
  })
  return { ...restored, ...(moment.gap && { gap: moment.gap }) }
}

async function comeBack(
  store: LogStore,
  self: PeerId,
  { at, pointer, ancestors, peers }: PeerBackup,
): Promise<RestoreOutcome> {
  await store.persist({ pointer, ancestors, peers })
  return { kind: 'peer', peerId: self, meshId: pointer.meshId, at, actors: 0 }
}
