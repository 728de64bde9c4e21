// Replaces a corestore that has lost something. It is never used again, not even if it opens: rocksdb may have kept new
// data and forgotten older data, such as which of its key ranges are taken.
//
// V1 the damaged corestore is only read, and it is kept as long as a log lacks blocks. It may have their only copy.
// V2 while it has the name `logs.salvage`, the new one counts for nothing. After a crash, the work begins again.

import { readdir, rename, rm, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import type { LogKey } from '../mesh-types.ts'
import { exists, type StoreDirectory, unlessDamage } from './directory.ts'
import { DamagedCopyError } from './errors.ts'
import { replaceFile, syncDirectory } from './files.ts'
import { HypercoreLogs, type OpenLog } from './hypercore-logs.ts'
import { decodeProof } from './hypercore-proof.ts'

const KEPT = 'logs.damaged-'
/** Limits the memory of a copy. */
const RUN_BYTES = 4 * 1024 * 1024

/** Asks the next opening to replace the corestore. */
export async function condemn(directory: StoreDirectory, reason: string): Promise<void> {
  await (await replaceFile(directory.condemned, Buffer.from(`${reason}\n`))).close()
}

/** Makes room for a new corestore. */
export async function setAside(directory: StoreDirectory): Promise<void> {
  if (await exists(directory.salvage))
    await rm(directory.logs, { recursive: true, force: true }) // V2
  else await rename(directory.logs, directory.salvage)
  await syncDirectory(directory.path)
}

/** Copies each of these logs from the corestore that was set aside, up to its first unreadable block. */
export async function salvage(
  directory: StoreDirectory,
  wanted: Iterable<LogKey>,
  into: HypercoreLogs,
): Promise<void> {
  const damaged = await openDamaged(directory.salvage)
  if (damaged === undefined) return
  try {
    for (const log of wanted) {
      const key = Buffer.from(log, 'hex')
      const source = await damaged.find(key).catch(unlessDamage)
      if (source !== undefined) await copy(key, source, into)
    }
  } finally {
    await damaged.close()
  }
}

/** Call it when the new corestore is synced, and the facts say what it lacks (V2). */
export async function endSalvage(directory: StoreDirectory): Promise<string> {
  const numbers = (await keptIn(directory)).map((path) => Number(basename(path).slice(KEPT.length)) || 0)
  const kept = join(directory.path, `${KEPT}${Math.max(0, ...numbers) + 1}`)
  await rename(directory.salvage, kept)
  await syncDirectory(directory.path)
  return kept
}

/** Call it only if no log lacks a block (V1). */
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
  // Two notes without data of their own would keep it shut: hypercore's wish to write, and the name of the manifest.
  await rm(join(db, 'RECOVERING'), { force: true })
  const manifests = (await readdir(db)).filter((name) => /^MANIFEST-\d+$/.test(name))
  manifests.sort((one, other) => other.localeCompare(one, 'en', { numeric: true }))
  // With its best efforts, rocksdb goes back to the last state of which it has all files.
  for (const bestEffortsRecovery of [false, true]) {
    for (const manifest of manifests) {
      await writeFile(join(db, 'CURRENT'), `${manifest}\n`)
      const logs = await HypercoreLogs.open(path, { readOnly: true, bestEffortsRecovery }).catch(unlessDamage)
      if (logs !== undefined) return logs
    }
  }
  return undefined
}

async function copy(key: Buffer, source: OpenLog, into: HypercoreLogs): Promise<void> {
  let target: OpenLog | undefined
  for (let end = source.length; (target?.length ?? 0) < end; ) {
    const run = await source.prove(target?.length ?? 0, end, RUN_BYTES).catch((error: unknown) => {
      if (!(error instanceof DamagedCopyError)) throw error
      end = Math.min(end, error.index) - 1 // A block's signature is stored in the next one.
      return []
    })
    const proofs = run.map(decodeProof)
    const last = proofs.at(-1)
    if (last === undefined) continue
    target ??= await into.adopt(key, last)
    target.ingest(proofs)
    await target.settle()
  }
  await target?.close()
}
