// Opens the store of a data directory, also if it is gone or damaged.
//
// - [lost-store-never-founds] A member without its store never founds a mesh: callers would get empty actors in place
//   of theirs.
// - [lost-store-gets-new-id] If it knows of other members, it continues with a new store, which has another ID and has
//   promised nothing.
// - [keep-damaged-store] A damaged store is never deleted, and the only store of a mesh is not even moved.

import { existsSync } from 'node:fs'
import { mkdir, readdir, realpath } from 'node:fs/promises'
import { join } from 'node:path'
import {
  codeOf,
  reasonOf,
  StoreDamagedError,
  StoreError,
  type StoreErrorCode,
} from '../../../checkpoint/store/errors.ts'
import { renameWhenFree } from '../../../checkpoint/store/files.ts'
import { openHypercoreStore } from '../../../checkpoint/store/hypercore-store.ts'
import type { LogStore } from '../../../checkpoint/store/port.ts'
import { isDiskFull, untilRoom } from '../../../checkpoint/store/room.ts'
import { type ErrorCode, MeshError } from '../../api/errors.ts'
import { realRandom } from '../../ports/real-world.ts'
import { STRAYS } from './ownership.ts'
import { isRestoring } from './restore-marker.ts'

export const storeIn = (dataDir: string): string => join(dataDir, 'store')

export interface StoreOpening {
  readonly moved: boolean
  readonly writeBufferBytes?: number
  readonly onGone?: (error: Error) => void
  /** All that the store has is also with other members [lost-store-gets-new-id], or in the backup of an unfinished restore. */
  readonly isReplaceable: boolean
  readonly warn: (text: string) => void
}

const CODES: Partial<Record<StoreErrorCode, Extract<ErrorCode, `DATA_DIR_${string}`>>> = {
  DIRECTORY_IN_USE: 'DATA_DIR_IN_USE',
  STORE_COPIED: 'DATA_DIR_COPIED',
}

/** Throws an error with a DATA_DIR_ code. */
export async function openOwnStore(
  dataDir: string,
  { isReplaceable, warn, ...options }: StoreOpening,
): Promise<LogStore> {
  const directory = storeIn(dataDir)
  // A start that lacks descriptors has too low a limit, so it fails with that advice.
  const open = () =>
    untilRoom(() => openHypercoreStore({ directory, random: realRandom.id, ...options }), isDiskFull)
  try {
    return await open().catch(async (error: unknown) => {
      if (!(error instanceof StoreDamagedError) || !isReplaceable) throw error // [keep-damaged-store]
      const aside = await setAside(directory, error)
      warn(`${error.what}. It is kept in ${aside}: delete that once "mesh status" has no warning`)
      return open()
    })
  } catch (cause) {
    if (!(cause instanceof StoreError)) throw cause
    throw new MeshError(CODES[cause.code] ?? 'DATA_DIR_UNREADABLE', cause.message, { cause })
  }
}

/** In one step, so that a crash leaves no half of a store. A link to the store stays as it is. */
async function setAside(directory: string, damage: StoreDamagedError): Promise<string> {
  try {
    const real = await realpath(directory)
    const aside = `${real}.damaged-${new Date().toISOString().replace(/\W/g, '')}`
    await renameWhenFree(real, aside)
    await mkdir(real, { mode: 0o700 })
    return aside
  } catch (cause) {
    throw unreadable(
      `${damage.what}, and it cannot be set aside (${reasonOf(cause)}). Move all that is in ${directory} elsewhere, and start again: the peer then gets its replicas from the others`,
      cause,
    )
  }
}

/** Whether a peer or a restore has begun to use the directory. */
export const hasBegun = (dataDir: string): boolean =>
  existsSync(join(storeIn(dataDir), 'segments')) || isRestoring(dataDir)

export async function isStoreGone(dataDir: string): Promise<boolean> {
  try {
    return (await readdir(storeIn(dataDir))).every((name) => STRAYS.has(name))
  } catch (error) {
    return codeOf(error) === 'ENOENT' // The opening explains other errors.
  }
}

/** What a person can do if no peer has a store of the mesh. `archive`: its address, if the peer has one. */
export const withoutAnyStore = (archive: string | undefined): string =>
  archive === undefined
    ? 'put the store back, or use an empty data directory: for "mesh restore" of an archive or a backup, or for a new mesh'
    : `put the store back, or restore the archive ${archive} into an empty data directory: by "mesh restore" with --take-over, or by a start with --archive-restore`

/** [lost-store-never-founds] */
export const storeIsGone = (dataDir: string, archive?: string): MeshError =>
  unreadable(
    `${dataDir} is of a member of a mesh, but its store is gone, and it knows of no other member. If one runs, start this peer with an invite. Otherwise ${withoutAnyStore(archive)}`,
  )

const unreadable = (text: string, cause?: unknown): MeshError =>
  new MeshError('DATA_DIR_UNREADABLE', text, { cause })
