// Our syncs rely on how hypercore-storage writes to rocksdb (checkpoint/store/wal-sync.ts). hypercore accepts later
// versions of it, and with one that writes differently, a power failure could take answered calls.

import { createRequire } from 'node:module'
import { MeshError } from '../../api/errors.ts'

const STORAGE = 'hypercore-storage'
/** A package manager may give each of these chains of dependencies a copy of its own. */
const IMPORTERS = [['hypercore'], ['corestore', 'hypercore']]

/** Throws UNSUPPORTED_PLATFORM if the package in the folder `root` gets another version than it has pinned. */
export function checkStorageVersion(root: URL): void {
  const own = createRequire(new URL('package.json', root))
  const pinned: string = own('./package.json').dependencies[STORAGE]
  for (const chain of IMPORTERS) {
    const inHypercore = chain.reduce((from, name) => createRequire(from.resolve(name)), own)
    const { version } = inHypercore(`${STORAGE}/package.json`)
    if (version !== pinned)
      throw new MeshError(
        'UNSUPPORTED_PLATFORM',
        `${STORAGE} ${version} is installed, but actor-mesh knows how to sync only the files of ${pinned}. Add "overrides": { "${STORAGE}": "${pinned}" } to your package.json ("resolutions" for Yarn and pnpm), and install again`,
      )
  }
}
