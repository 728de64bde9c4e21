// The files in a peer's data directory, and errors about the directory in words.

import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { isError } from '../checkpoint/realms.ts'
import { count, list, record, text } from '../checkpoint/shapes.ts'
import { codeOf, reasonOf, StoreError, type StoreErrorCode } from '../checkpoint/store/errors.ts'
import { hasOlderFormat } from '../checkpoint/store/facts-journal.ts'
import { replaceFile } from '../checkpoint/store/files.ts'
import { openHypercoreStore } from '../checkpoint/store/hypercore-store.ts'
import type { LogStore } from '../checkpoint/store/port.ts'
import { FEATURES, quoted } from '../mesh/features.ts'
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
  /** Features that a release needs to read this directory, and to take part in its mesh. */
  readonly usedFeatures: readonly string[]
  /** Adds to them, for good. */
  rememberFeatures(used: readonly string[]): Promise<void>
  /** The last ports, by the configured listen address. */
  lastPorts(): Promise<Readonly<Record<string, number>>>
  rememberPorts(ports: Readonly<Record<string, number>>): Promise<void>
}

const byAddress = record(text(), count)
const FEATURES_FILE = 'features.json'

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
  await refuseOlder(path)
  let used = await readFeatures(path)
  let written = Promise.resolve()
  const store = await openStore(path, moved)
  const ports = join(path, 'listen.json')
  return {
    path,
    identity: join(path, 'identity.key'),
    secret: join(path, 'mesh.secret'),
    access: join(path, 'access.json'),
    keyId: join(path, 'key.id'),
    store,
    get usedFeatures() {
      return used
    },
    rememberFeatures: async (features) => {
      if (features.every((feature) => used.includes(feature))) return
      used = [...new Set([...used, ...features])]
      const write = async (): Promise<void> =>
        (await replaceFile(join(path, FEATURES_FILE), Buffer.from(`${JSON.stringify(used)}\n`))).close()
      written = written.then(write, write)
      await written
    },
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

/** Runs before anything else in the directory is touched, because a newer release may have changed any format. */
async function readFeatures(path: string): Promise<readonly string[]> {
  const file = join(path, FEATURES_FILE)
  let used: readonly string[]
  try {
    used = list(text())(JSON.parse(await readFile(file, 'utf8')))
  } catch (cause) {
    if (codeOf(cause) === 'ENOENT') return []
    throw new DataDirectoryError(
      'DATA_DIR_UNREADABLE',
      `cannot read ${file}: ${reasonOf(cause)}. Make it readable, or copy it from another peer of the mesh`,
      { cause },
    )
  }
  const unknown = used.filter((feature) => !FEATURES.includes(feature))
  if (unknown.length === 0) return used
  throw new DataDirectoryError(
    'DATA_DIR_TOO_NEW',
    `${path} was written by a newer release of actor-mesh, and needs ${quoted(unknown)}, which this release lacks. Nothing was changed. Start the peer with that release or a later one`,
  )
}

async function refuseOlder(path: string): Promise<void> {
  if (!(await hasOlderFormat(join(path, 'store', 'facts')))) return
  throw new DataDirectoryError(
    'DATA_DIR_UNREADABLE',
    `${path} was written by an older release of actor-mesh, whose files this one cannot read: start the peer with that release, or use a new data directory`,
  )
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
