// The files in a peer's data directory, and errors about the directory in words.

import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { isError } from '../checkpoint/realms.ts'
import { count, record, text } from '../checkpoint/shapes.ts'
import { StoreError, type StoreErrorCode } from '../checkpoint/store/errors.ts'
import { openHypercoreStore } from '../checkpoint/store/hypercore-store.ts'
import type { LogStore } from '../checkpoint/store/port.ts'
import { type DataDirectoryCode, DataDirectoryError } from './api/errors.ts'
import { realRandom } from './real-world.ts'

export interface DataDirectory {
  readonly path: string
  readonly identity: string
  readonly secret: string
  /** The file with the members of the mesh, and its earlier secrets. */
  readonly access: string
  /** The file with the IDs of the encryption keys with which the peer was last admitted. */
  readonly keyId: string
  readonly store: LogStore
  /** The last ports, by the configured listen address. */
  lastPorts(): Promise<Readonly<Record<string, number>>>
  rememberPorts(ports: Readonly<Record<string, number>>): Promise<void>
}

const byAddress = record(text(), count)

/** Creates or opens the directory, and holds the store's lock from then on. Throws {@link DataDirectoryError}. */
export async function openDataDirectory(path: string, moved = false): Promise<DataDirectory> {
  try {
    await mkdir(path, { recursive: true, mode: 0o700 })
  } catch (cause) {
    const why = isError(cause) ? cause.message : String(cause)
    throw new DataDirectoryError(
      'DATA_DIR_UNREADABLE',
      `cannot use the data directory ${path}: ${why}. Choose another with --data-dir.`,
      { cause },
    )
  }
  const store = await openStore(path, moved)
  const ports = join(path, 'listen.json')
  return {
    path,
    identity: join(path, 'identity.key'),
    secret: join(path, 'mesh.secret'),
    access: join(path, 'access.json'),
    keyId: join(path, 'key.id'),
    store,
    lastPorts: async () => {
      try {
        return byAddress(JSON.parse(await readFile(ports, 'utf8')))
      } catch {
        // The file is missing or unreadable, so any free port will do.
        return {}
      }
    },
    rememberPorts: (value) => writeFile(ports, `${JSON.stringify(value)}\n`),
  }
}

const CODES: Partial<Record<StoreErrorCode, DataDirectoryCode>> = {
  DIRECTORY_IN_USE: 'DATA_DIR_IN_USE',
  STORE_COPIED: 'DATA_DIR_COPIED',
}

async function openStore(path: string, moved: boolean): Promise<LogStore> {
  try {
    return await openHypercoreStore({ directory: join(path, 'store'), random: realRandom.id, moved })
  } catch (cause) {
    if (!(cause instanceof StoreError)) throw cause
    throw new DataDirectoryError(CODES[cause.code] ?? 'DATA_DIR_UNREADABLE', cause.message, { cause })
  }
}
