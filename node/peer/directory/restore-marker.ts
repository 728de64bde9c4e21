// `store.restoring`: an empty file that says that a restore has begun in a data directory. The power fails during a restore,
// and the machine starts its peer again. Without the marker, the peer would find no mesh, and found an empty one.
//
//     marker ──▶ store ──▶ journals ──▶ secret ──▶ registry ──▶ pointer ──▶ no marker
//     └──── a start refuses, and the restore can be repeated ────┘└── the mesh is whole
//
// - [marker-comes-first] The marker is on the disk before a restore writes anything else. It stays until the store has a
//   pointer, or until the attempt that made the marker has undone its writes. A repetition that fails leaves it.

import { existsSync } from 'node:fs'
import { mkdir, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { openFile, syncDirectory } from '../../../checkpoint/store/files.ts'
import type { LogStore } from '../../../checkpoint/store/port.ts'

const markerIn = (dataDir: string): string => join(dataDir, 'store.restoring')

export const isRestoring = (dataDir: string): boolean => existsSync(markerIn(dataDir))

/** Also creates the directory, whose path is absolute. */
export async function markRestoring(dataDir: string): Promise<void> {
  const highestMade = await mkdir(dataDir, { recursive: true, mode: 0o700 })
  // Made in place: a crash would leave a draft, which is no marker, and for which a repetition would refuse the directory.
  const marker = await openFile(markerIn(dataDir), 'a', 0o600)
  await marker.sync().finally(() => marker.close())
  await syncDirectory(dataDir)
  for (let made = dataDir; highestMade && made.startsWith(highestMade); made = dirname(made))
    await syncDirectory(dirname(made))
}

export async function unmarkRestoring(dataDir: string): Promise<void> {
  await rm(markerIn(dataDir), { recursive: true, force: true })
  await syncDirectory(dataDir)
}

/** Runs a restore into the open store of this directory. `restore` drops its logs if it fails. */
export async function asRestore<Result>(dataDir: string, restore: () => Promise<Result>): Promise<Result> {
  const wasInterrupted = isRestoring(dataDir)
  await markRestoring(dataDir)
  const result = await restore().catch(async (error: unknown) => {
    if (!wasInterrupted) await unmarkRestoring(dataDir) // [marker-comes-first]
    throw error
  })
  await unmarkRestoring(dataDir)
  return result
}

/** Removes what a killed restore has left in a store that was just opened. True if the restore is still to be done. */
export async function tidyAfterRestore(dataDir: string, store: LogStore): Promise<boolean> {
  if (!isRestoring(dataDir)) return false
  for (const log of store.orphans ?? []) await store.drop(log)
  if (store.hardState.pointer === undefined) return true
  await unmarkRestoring(dataDir)
  return false
}
