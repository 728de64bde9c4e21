// Half of what a peer's process needs to load its code is compiling it, and all peers of a testnet load the same code. So
// they share the compile cache of Node.js. It does not lie in the temporary directory, where other users could replace it.

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { entryUrl } from '../node/entries.ts'
import { cacheFolderFor } from '../node/loader/paths.ts'

/** The value of NODE_COMPILE_CACHE for a peer. Undefined if there is no safe place. */
export function compileCache(): string | undefined {
  const folder = cacheFolderFor(fileURLToPath(entryUrl('peer-process')))
  return process.env['NODE_COMPILE_CACHE'] ?? (folder && join(folder, 'testnet'))
}

/** The next peer is the first to fill the cache. Others that began beside it would each compile everything, too. */
export function isCompileCacheCold(): boolean {
  const folder = compileCache()
  return folder !== undefined && !existsSync(folder)
}
