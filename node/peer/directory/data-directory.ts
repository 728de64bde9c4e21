// The files in a peer's data directory, and errors about the directory in words.

import { join } from 'node:path'
import { count, record, text } from '../../../checkpoint/shapes.ts'
import type { LogStore } from '../../../checkpoint/store/port.ts'
import type { DiskWatch } from '../../driver/disk-watch.ts'
import { readOrDiscard, writeCheckedFile } from '../../net/transport/checked-file.ts'
import { isStoreGone, openOwnStore, storeIsGone } from './own-store.ts'
import { type DirectoryHistory, IDENTITY_FILE, readMembership } from './peer-file.ts'
import { isRestoring, tidyAfterRestore } from './restore-marker.ts'

export interface DataDirectory extends DirectoryHistory {
  readonly path: string
  readonly identity: string
  readonly secret: string
  /** The file with the members of the mesh, and its secrets. */
  readonly access: string
  readonly store: LogStore
  /** A restore into it was interrupted. */
  readonly wasRestoring: boolean
  /** The last ports, by the configured listen address. */
  readonly lastPorts: Readonly<Record<string, number>>
  rememberPorts(ports: Readonly<Record<string, number>>): Promise<void>
}

export interface DirectoryOpening {
  readonly disk: DiskWatch
  readonly moved: boolean
  readonly writeBufferBytes?: number
  readonly onGone: (error: Error) => void
  /** The peer was told where to find a mesh. */
  readonly isJoining: boolean
  /** The address of its archive, for advice. */
  readonly archive?: string | undefined
  readonly warn: (text: string) => void
}

const byAddress = record(text(), count)

/** Opens the directory, and holds the store's lock from then on. Throws an error with a DATA_DIR_ code. */
export async function openDataDirectory(
  path: string,
  { disk, isJoining, archive, warn, ...forStore }: DirectoryOpening,
): Promise<DataDirectory> {
  const ports = join(path, 'listen.info')
  const lastPorts = (await readOrDiscard(ports, byAddress, warn)) ?? {}
  const past = await readMembership(path, warn)
  const { wasMember, hasOthers } = past
  // Fails before an empty store is created where the operator would put the old one back.
  if (wasMember && !hasOthers && !isJoining && (await isStoreGone(path))) throw storeIsGone(path, archive)
  const isReplaceable = hasOthers || (!wasMember && isRestoring(path))
  const store = disk.around(await openOwnStore(path, { ...forStore, isReplaceable, warn }))
  const wasRestoring = await tidyAfterRestore(path, store).catch(async (error: unknown) => {
    await store.close()
    throw error
  })
  return {
    path,
    identity: join(path, IDENTITY_FILE),
    secret: join(path, 'mesh.secret'),
    access: join(path, 'access.info'),
    store,
    wasRestoring,
    ...past,
    lastPorts,
    rememberPorts: async (value) => {
      if (JSON.stringify(value) !== JSON.stringify(lastPorts)) await disk.wait(writeCheckedFile(ports, value))
    },
  }
}
