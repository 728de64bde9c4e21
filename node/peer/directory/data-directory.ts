// The files in a peer's data directory, and errors about the directory in words.

import { join } from 'node:path'
import { count, list, object, record, text } from '../../../checkpoint/shapes.ts'
import { hasOlderFormat } from '../../../checkpoint/store/hard-state-journal.ts'
import type { LogStore } from '../../../checkpoint/store/port.ts'
import { FEATURES, quoted } from '../../../mesh/features.ts'
import { DataDirectoryError } from '../../api/errors.ts'
import type { DiskWatch } from '../../driver/disk-watch.ts'
import { readCheckedFile, readOrDiscard, writeCheckedFile } from '../../net/transport/checked-file.ts'
import { isStoreGone, openOwnStore, storeIn, storeIsGone, tidyAfterRestore } from './own-store.ts'
import { IDENTITY_FILE, type Past, readMembership } from './peer-file.ts'

export interface DataDirectory extends Past {
  readonly path: string
  readonly identity: string
  readonly secret: string
  /** The file with the members of the mesh, and its secrets. */
  readonly access: string
  /** The file with the IDs of the encryption keys with which the peer was last admitted. */
  readonly keyId: string
  readonly store: LogStore
  /** A restore into it was interrupted. */
  readonly wasRestoring: boolean
  /** Features that a release needs to read this directory, and to take part in its mesh. */
  readonly usedFeatures: readonly string[]
  /** Adds to them, for good. */
  rememberFeatures(used: readonly string[]): Promise<void>
  /** The last ports, by the configured listen address. */
  readonly lastPorts: Readonly<Record<string, number>>
  rememberPorts(ports: Readonly<Record<string, number>>): Promise<void>
}

export interface DirectoryOpening {
  readonly disk: DiskWatch
  readonly moved: boolean
  readonly writeBufferBytes?: number
  /** The peer was told where to find a mesh. */
  readonly isJoining: boolean
  /** The address of its archive, for advice. */
  readonly archive?: string | undefined
  readonly warn: (text: string) => void
}

const byAddress = record(text(), count)
const features = object<{ readonly used: readonly string[] }>({ used: list(text()) })
const FEATURES_FILE = 'features.json'

/** Opens the directory, and holds the store's lock from then on. Throws {@link DataDirectoryError}. */
export async function openDataDirectory(
  path: string,
  { disk, isJoining, archive, warn, ...forStore }: DirectoryOpening,
): Promise<DataDirectory> {
  await refuseOtherRelease(path)
  let used = (await readOrDiscard(join(path, FEATURES_FILE), features, warn))?.used ?? []
  let written = Promise.resolve()
  const ports = join(path, 'listen.json')
  const lastPorts = (await readOrDiscard(ports, byAddress, warn)) ?? {}
  const past = await readMembership(path, warn)
  const { wasMember, hasOthers } = past
  // Fails before an empty store is created where the operator would put the old one back.
  if (wasMember && !hasOthers && !isJoining && (await isStoreGone(path))) throw storeIsGone(path, archive)
  const store = disk.around(await openOwnStore(path, { ...forStore, hasOthers, warn }))
  const wasRestoring = await tidyAfterRestore(path, store).catch(async (error: unknown) => {
    await store.close()
    throw error
  })
  return {
    path,
    identity: join(path, IDENTITY_FILE),
    secret: join(path, 'mesh.secret'),
    access: join(path, 'access.json'),
    keyId: join(path, 'key.id'),
    store,
    wasRestoring,
    ...past,
    get usedFeatures() {
      return used
    },
    rememberFeatures: async (features) => {
      if (features.every((feature) => used.includes(feature))) return
      used = [...new Set([...used, ...features])]
      const write = (): Promise<void> => writeCheckedFile(join(path, FEATURES_FILE), { used })
      written = written.then(write, write)
      await written
    },
    lastPorts,
    rememberPorts: async (value) => {
      if (JSON.stringify(value) !== JSON.stringify(lastPorts)) await disk.wait(writeCheckedFile(ports, value))
    },
  }
}

/**
 * Runs before anything else in the directory is touched, because a newer release may have changed any format. If the
 * file is lost, the registry has the list too, and the other peers refuse a release that is too old.
 */
export async function refuseOtherRelease(path: string): Promise<void> {
  await refuseOlder(path)
  const found = await readCheckedFile(join(path, FEATURES_FILE), features)
  const unknown = typeof found === 'object' ? found.used.filter((feature) => !FEATURES.includes(feature)) : []
  if (unknown.length === 0) return
  throw new DataDirectoryError(
    'DATA_DIR_TOO_NEW',
    `${path} was written by a newer release of actor-mesh, and needs ${quoted(unknown)}, which this release lacks. Nothing was changed. Start the peer with that release or a later one`,
  )
}

async function refuseOlder(path: string): Promise<void> {
  if (!(await hasOlderFormat(join(storeIn(path), 'hard-state')))) return
  throw new DataDirectoryError(
    'DATA_DIR_UNREADABLE',
    `${path} was written by an older release of actor-mesh, whose files this one cannot read: start the peer with that release, or use a new data directory`,
  )
}
