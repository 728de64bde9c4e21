// Turns a data directory of 0.6, 0.5 or 0.4 into one of mesh version 2, at its first start. No block is rewritten: the logs, the
// lengths file and the write-ahead file have kept their form.
//
//     1. hard-state        gets the present format. From here on, the old release refuses the directory
//     2. other files       get their present names, and those that a peer can make again are deleted. Not for 0.6
//     3. hard-state.copy   gets the present format. From here on, the directory is no old one any more
//
// - [lock-out-before-change] The old release is locked out before any file that it needs is changed. Otherwise it would take
//   its block files for lost.
// - [upgrade-can-be-repeated] Each step can be repeated, and the copy of the hard state keeps the old format until all are
//   durable. So the start after a crash finishes them.

import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import {
  FORMAT_OF_0_4,
  FORMAT_WITH_VERSION,
  isOldFormat,
  oldReleaseOf,
  VERSION_OF_OLD_FORMATS,
} from '../format.ts'
import { codeOf } from '../store/errors.ts'
import { readIfThere, renameWhenFree, replaceFile, syncDirectory } from '../store/files.ts'
import { hardStateFilesIn } from '../store/format.ts'
import { readHardState, snapshotFileOf } from '../store/hard-state-journal.ts'
import { readPromised } from '../store/lengths-file.ts'

/** 0.4 ended these names with `.json`. Their content has not changed. */
const INFO_FILES = ['peer', 'access', 'listen', join('store', 'place')]
/** The tables are made again from the journals. The rest described processes that have ended, or a key that the registry names. */
const OBSOLETE = ['inventory', 'rows', 'control.json', 'releases.json', 'key.id']

/** The name under which the directory has its `peer.info` before the upgrade, or during it. */
export const PEER_FILES = ['peer.json', 'peer.info']

/** The IDs of the keys with which 0.4 has last run this peer. Empty if it had none. */
export async function keyIdsIn(dataDir: string): Promise<readonly string[]> {
  // A damaged file names no keys, as in 0.4. The registry still does.
  const text = (await readIfThere(join(dataDir, 'key.id')))?.toString() ?? ''
  return text.match(/\b[0-9a-f]{32}\b/g) ?? []
}

/** The caller holds the locks of the directory and of its store. Throws StoreDamagedError before it has changed anything. */
export async function upgradeFiles(dataDir: string, format: number): Promise<void> {
  const store = join(dataDir, 'store')
  const [first, copy] = hardStateFilesIn(store) as [string, string]
  const { hardStateVersion } = await readPromised(join(store, 'lengths'))
  const old = await readHardState([first, copy], hardStateVersion, [format, FORMAT_WITH_VERSION])
  const marks = { meshVersion: VERSION_OF_OLD_FORMATS, upgradedFrom: oldReleaseOf(format) }
  const upgraded = { ...old, hardState: { ...marks, ...old.hardState } } // One file may be a stale copy.

  if (format === FORMAT_OF_0_4) await lockOut04(dataDir)
  await replace(copy, snapshotFileOf(old, format)) // The copy may have been missing or damaged [upgrade-can-be-repeated].
  await replace(first, snapshotFileOf(upgraded)) // [lock-out-before-change]
  if (isOldFormat(format)) await renewFiles(dataDir, format)
  await replace(copy, snapshotFileOf(upgraded))
}

async function renewFiles(dataDir: string, format: number): Promise<void> {
  const store = join(dataDir, 'store')
  await renameBlockFiles(join(store, 'segments'))
  if (format === FORMAT_OF_0_4) for (const name of INFO_FILES) await renameInfoFile(join(dataDir, name))
  for (const name of OBSOLETE) await rm(join(dataDir, name), { recursive: true, force: true })
  for (const directory of [store, dataDir]) await syncDirectory(directory)
}

const replace = async (path: string, bytes: Uint8Array): Promise<void> =>
  (await replaceFile(path, bytes)).close()

/** 0.4 takes any other format for damage, and would set the store aside. But it refuses a feature that it does not know. */
function lockOut04(dataDir: string): Promise<void> {
  const value = { used: [`mesh version ${VERSION_OF_OLD_FORMATS}`] }
  const text = JSON.stringify({ ...value, checksum: crc32(JSON.stringify(value)) })
  return replace(join(dataDir, 'features.json'), Buffer.from(`${text}\n`))
}

async function renameInfoFile(stem: string): Promise<void> {
  try {
    await renameWhenFree(`${stem}.json`, `${stem}.info`)
  } catch (error) {
    if (codeOf(error) !== 'ENOENT') throw error
  }
}

/**
 * A block file had one table, with room for all its blocks. A finished file was named `key.blocks.bytes`, and is now
 * `key.table.blocks.bytes`. To grow, a file was copied into a larger one, and a crash may have left both.
 */
async function renameBlockFiles(directory: string): Promise<void> {
  const files = (await readdir(directory)).flatMap((name) => {
    const [, log, table, numbers = ''] = /^([0-9a-f]{64})\.(\d+)((?:\.\d+){0,2})$/.exec(name) ?? []
    return log === undefined ? [] : { name, log, table: Number(table), numbers }
  })
  for (const ofLog of Map.groupBy(files, ({ log }) => log).values()) {
    const [largest, ...replaced] = ofLog.sort((one, other) => other.table - one.table)
    for (const { name } of replaced) await rm(join(directory, name))
    const { name, log, table, numbers } = largest!
    if (/^\.\d+$/.test(numbers))
      await renameWhenFree(join(directory, name), join(directory, `${log}.${table}.${table}${numbers}`))
  }
  await syncDirectory(directory)
}
