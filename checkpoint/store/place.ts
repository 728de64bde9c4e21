// The file that records where a store is and how it was last closed, so that a copy of the directory is recognised.
// Original and copy together could break each other's promises.
//
// - [no-copy-beside-original] A copy is not opened while its original is still in its place. Otherwise two disks each
//   keep a part of one promise.
// - [copied-store-is-marked] If its peer was alone in its mesh, a copy counts as the store itself, because it has made no
//   promise to another peer. In a larger mesh, its votes are marked as those of a copy until the registry has admitted it
//   [copied-store-needs-all].
// - [stopped-means-complete] `stopped` is on the disk only while the store is closed and has written everything that it
//   promised. A copy made then is complete.
// - [damage-is-no-copy] corestore takes a directory for a copy if its file `CORESTORE` does not describe itself. But a
//   copy has the same content as before. If the content has changed, the file is damaged, and the store is still the
//   original.

import { readFile, realpath } from 'node:fs/promises'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import type { Copied, StoreHardState } from '../mesh-types.ts'
import { anything, object, text } from '../shapes.ts'
import { StoreCopiedError } from './errors.ts'
import { readIfThere, replaceFile } from './files.ts'

interface StoreLocation {
  readonly store: string
  readonly path: string
  readonly stopped: boolean
  /** The CRC-32 of `CORESTORE` [damage-is-no-copy]. */
  readonly marker: unknown
}

const FILE = 'place.info'
/** The original of a copy may not have been upgraded yet (old-formats/0.5-directory.ts). */
const FILE_OF_0_4 = 'place.json'
/** `stopped` is read leniently, so that a bad value cannot disable [no-copy-beside-original]. */
const content = object<Omit<StoreLocation, 'stopped'> & { readonly stopped: unknown }>({
  store: text(),
  path: text(),
  stopped: anything,
  marker: anything,
})

export async function writePlace(directory: string, facts: Omit<StoreLocation, 'path'>): Promise<void> {
  const place: StoreLocation = { ...facts, path: await realpath(directory) }
  await (await replaceFile(join(directory, FILE), Buffer.from(`${JSON.stringify(place)}\n`))).close()
}

/** [damage-is-no-copy]. */
export async function isMarkerDamaged(directory: string): Promise<boolean> {
  const place = await readPlace(directory)
  if (typeof place?.marker !== 'number' || place.path !== (await realpath(directory))) return false
  return place.marker !== (await markerIn(join(directory, 'logs')))
}

/** Only while that corestore is closed: it locks the file, and on Windows a lock keeps readers out. */
export async function markerIn(logs: string): Promise<number> {
  return crc32((await readIfThere(join(logs, 'CORESTORE'))) ?? '')
}

/**
 * Decides by [no-copy-beside-original] and [copied-store-is-marked] what a store in `directory` is. Throws
 * {@link StoreCopiedError} while its original is there.
 */
export async function judgeCopy(directory: string, hardState: StoreHardState): Promise<Copied | undefined> {
  const place = await readPlace(directory)
  if (place && place.path !== (await realpath(directory))) {
    const original = (await readPlace(place.path)) ?? (await readPlace(place.path, FILE_OF_0_4))
    if (original?.store === hardState.storeId) throw new StoreCopiedError(directory, place.path)
  }
  if (isAlone(hardState)) return undefined
  return place?.stopped === true && hardState.copied !== 'torn' ? 'whole' : 'torn'
}

/** Undefined if there is no readable file. */
async function readPlace(directory: string, file = FILE): Promise<StoreLocation | undefined> {
  try {
    const place = content(JSON.parse(await readFile(join(directory, file), 'utf8')))
    return { ...place, stopped: place.stopped === true }
  } catch {
    return undefined
  }
}

/** True if the store knows of no other peer in its mesh. */
function isAlone({ pointer, peers, storeId }: StoreHardState): boolean {
  const isOwn = pointer?.replicas.every(({ store }) => store === storeId) ?? true
  return isOwn && Object.values(peers).every((addresses) => addresses.length === 0)
}
