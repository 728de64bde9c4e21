// The first start on a data directory from before mesh version 2. Its release cannot run beside this one, and must not read the
// directory afterwards. So the start makes sure that the old peers have stopped, before old-formats/0.5-directory.ts changes a file.

import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { releaseOf } from '../../../checkpoint/format.ts'
import { GIVE_OLD_KEYS, whyKeysAreMissing } from '../../../checkpoint/old-formats/0.4-encryption.ts'
import { keyIdsIn, PEER_FILES, upgradeFiles } from '../../../checkpoint/old-formats/0.5-directory.ts'
import { lockDirectory, meaningOf } from '../../../checkpoint/store/directory.ts'
import { DirectoryInUseError, StoreDamagedError } from '../../../checkpoint/store/errors.ts'
import { oldFormatOf } from '../../../checkpoint/store/format.ts'
import { MeshError } from '../../api/errors.ts'
import { howToUpgrade } from '../../driver/other-format.ts'
import { inWords, peerOfAddress, readAddress } from '../../net/transport/addresses.ts'
import { DAMAGED, readCheckedFile } from '../../net/transport/checked-file.ts'
import { decodeIdentity } from '../../net/transport/identity.ts'
import { type Asker, speaksOtherProtocol } from '../../net/transport/other-protocol.ts'
import { heldByOldRelease, isLocked } from './holder-lock.ts'
import { storeIn } from './own-store.ts'
import { type PeerRecord, peerRecord } from './peer-file.ts'

/** For the holder of the directory. Resolves with the release that has written it, or undefined if it needed no upgrade. */
export async function upgradeDirectory(
  dataDir: string,
  reach: Omit<Asker, 'identity'>,
): Promise<string | undefined> {
  const format = await oldFormatOf(storeIn(dataDir))
  if (format === undefined) return undefined
  const release = releaseOf(format)
  await refuseWithoutKeys(dataDir)
  if (await hasAttachedProcess(dataDir)) throw heldByOldRelease(dataDir, format)
  const running = await runningOldPeers(dataDir, reach)
  if (running.length > 0)
    throw new MeshError(
      'DATA_DIR_OTHER_FORMAT',
      `${dataDir} was written by ${release}, which still runs at ${running.join(', ')}. Nothing was changed. That release cannot run beside this one: ${howToUpgrade(format)}`,
    )
  try {
    const lock = await lockDirectory({ path: storeIn(dataDir) })
    await upgradeFiles(dataDir, format).finally(() => lock.close())
    return release
  } catch (cause) {
    const error = meaningOf(cause, storeIn(dataDir))
    if (error instanceof DirectoryInUseError) throw heldByOldRelease(dataDir, format)
    const text =
      error instanceof StoreDamagedError
        ? `${error.what}. Nothing was changed. If the mesh has other peers, join them with a new data directory. Otherwise restore a backup`
        : error.message
    throw new MeshError('DATA_DIR_UNREADABLE', text, { cause })
  }
}

/** Throws if 0.4 has encrypted the directory, and this process lacks a key. */
export async function refuseWithoutKeys(dataDir: string): Promise<void> {
  const why = whyKeysAreMissing(await keyIdsIn(dataDir))
  if (why === undefined) return
  throw new MeshError(
    'DATA_DIR_OTHER_FORMAT',
    `${dataDir} was encrypted by actor-mesh 0.4, and ${why}. Nothing was changed. ${GIVE_OLD_KEYS}`,
  )
}

/** An attached host outlives its holder, and keeps the lock of its own folder (process-folders.ts). */
async function hasAttachedProcess(dataDir: string): Promise<boolean> {
  const folder = join(dataDir, 'processes')
  for (const nonce of await readdir(folder).catch(() => []))
    if (await isLocked(join(folder, nonce))) return true
  return false
}

/** An address of each. A peer that cannot be reached now is refused when it can, and cannot change this peer's data. */
async function runningOldPeers(dataDir: string, reach: Omit<Asker, 'identity'>): Promise<readonly string[]> {
  const record = await peerRecordIn(dataDir)
  const identity = record && (await decodeIdentity(Buffer.from(record.identity, 'base64')))
  if (!identity) return []
  const addresses = (record.mesh?.addresses ?? []).flatMap((text) => readAddress(text) ?? [])
  const asked = [...Map.groupBy(addresses, peerOfAddress).values()].map(async (ofPeer) =>
    (await speaksOtherProtocol({ ...reach, identity }, ofPeer.map(String))) ? inWords(ofPeer[0]!) : [],
  )
  return (await Promise.all(asked)).flat()
}

async function peerRecordIn(dataDir: string): Promise<PeerRecord | undefined> {
  for (const name of PEER_FILES) {
    const record = await readCheckedFile(join(dataDir, name), peerRecord)
    if (record !== undefined && record !== DAMAGED) return record
  }
  return undefined
}
