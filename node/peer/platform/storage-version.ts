// Our syncs rely on how hypercore-storage writes to rocksdb (checkpoint/store/wal-sync.ts), and our store on private parts of
// hypercore. These packages accept later versions of each other. With one that writes differently, a power failure could take
// answered calls. One that migrates the files would leave no way back (checkpoint/store/hypercore-format.test.ts).

import { createRequire } from 'node:module'
import { MeshError } from '../../api/errors.ts'

/** Each imports the next, and the package imports them all. A package manager may give each importer a copy of its own. */
const CHAIN = ['corestore', 'hypercore', 'hypercore-storage', 'rocksdb-native']

/** Throws UNSUPPORTED_PLATFORM if the package in the folder `root` gets another version than it has pinned. */
export function checkStorageVersion(root: URL): void {
  const own = createRequire(new URL('package.json', root))
  const pinned: Readonly<Record<string, string>> = own('./package.json').dependencies
  const others = new Map<string, string>()
  for (const first of CHAIN.keys()) {
    let from = own
    for (const name of CHAIN.slice(first)) {
      from = createRequire(from.resolve(name))
      const { version } = from('./package.json') // The main file of each lies beside it.
      if (version !== pinned[name]) others.set(name, version)
    }
  }
  if (others.size === 0) return
  const found = Array.from(others, ([name, version]) => `${name} ${version}`).join(' and ')
  const overrides = Array.from(others.keys(), (name) => `"${name}": "${pinned[name]}"`).join(', ')
  throw new MeshError(
    'UNSUPPORTED_PLATFORM',
    `${found} ${others.size === 1 ? 'is' : 'are'} installed, but actor-mesh can keep its files safe only with the versions that it has pinned. Add "overrides": { ${overrides} } to your package.json ("resolutions" for Yarn and pnpm), and install again`,
  )
}
