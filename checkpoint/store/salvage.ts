// Replaces a corestore that has lost something, or that rocksdb can no longer write to. It is never used again, not even if it opens: rocksdb may have kept new
// data and forgotten older data, such as which of its key ranges are taken.
//
// - [keep-damaged-corestore] The damaged corestore is only read, and it is kept as long as a log lacks blocks. It may
//   have their only copy.
// - [salvage-restarts] While `logs.salvage` exists, the new corestore is incomplete. After a crash, the salvage begins
//   again.

import { readdir, rm, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import type { LogKey } from '../mesh-types.ts'
import { exists, type StoreDirectory, syncCorestore, unlessDamage } from './directory.ts'
import { renameWhenFree, syncDirectory } from './files.ts'
import { HypercoreLogs, type Unreadable } from './hypercore-logs.ts'
import type { WalSync } from './wal-sync.ts'

const KEPT = 'logs.damaged-'

/** For a store that is open. The damaged corestore is deleted, because the new one has all that could be read. */
export async function replaceInUse(
  directory: StoreDirectory,
  logs: HypercoreLogs,
  wal: WalSync,
  wanted: Iterable<LogKey>,
): Promise<Unreadable> {
  const unreadable = await logs.moveAll(wanted, directory.scratch, async () => {
    await wal.close()
    await setAside(directory)
    await renameWhenFree(directory.scratch, directory.logs)
  })
  await wal.sync()
  await syncCorestore(directory)
  await rm(await endSalvage(directory), { recursive: true })
  return unreadable
}

/** Makes room for a new corestore. */
export async function setAside(directory: StoreDirectory): Promise<void> {
  if (await exists(directory.salvage))
    await rm(directory.logs, { recursive: true, force: true }) // [salvage-restarts]
  else await renameWhenFree(directory.logs, directory.salvage)
  await syncDirectory(directory.path)
}

/** Copies what can be read of these logs from the corestore that was set aside. */
export async function salvage(
  directory: StoreDirectory,
  wanted: Iterable<LogKey>,
  into: HypercoreLogs,
): Promise<Unreadable> {
  const damaged = await openDamaged(directory.salvage)
  return damaged === undefined ? new Map() : into.copyFrom(damaged, wanted).finally(() => damaged.close())
}

/** Call it when the new corestore is synced, and the hard state says what it lacks [salvage-restarts]. */
export async function endSalvage(directory: StoreDirectory): Promise<string> {
  const numbers = (await keptIn(directory)).map((path) => Number(basename(path).slice(KEPT.length)) || 0)
  const kept = join(directory.path, `${KEPT}${Math.max(0, ...numbers) + 1}`)
  await renameWhenFree(directory.salvage, kept)
  await syncDirectory(directory.path)
  return kept
}

/** Call it only if no log lacks a block [keep-damaged-corestore]. */
export async function removeDamaged(directory: StoreDirectory): Promise<void> {
  for (const path of await keptIn(directory)) await rm(path, { recursive: true, force: true })
}

async function keptIn({ path }: StoreDirectory): Promise<string[]> {
  return (await readdir(path)).filter((name) => name.startsWith(KEPT)).map((name) => join(path, name))
}

/** Undefined if nothing can be read. */
async function openDamaged(path: string): Promise<HypercoreLogs | undefined> {
  const db = join(path, 'db')
  if (!(await exists(db))) return undefined
  // Two marker files could block the open: hypercore's `RECOVERING`, and `CURRENT`, which names the manifest.
  await rm(join(db, 'RECOVERING'), { force: true })
  const manifests = (await readdir(db)).filter((name) => /^MANIFEST-\d+$/.test(name))
  manifests.sort((one, other) => other.localeCompare(one, 'en', { numeric: true }))
  // With `bestEffortsRecovery`, rocksdb goes back to the last state of which it has all files.
  for (const bestEffortsRecovery of [false, true]) {
    for (const manifest of manifests) {
      await writeFile(join(db, 'CURRENT'), `${manifest}\n`)
      const logs = await HypercoreLogs.open(path, { readOnly: true, bestEffortsRecovery }).catch(unlessDamage)
      if (logs !== undefined) return logs
    }
  }
  return undefined
}
