// Imports the parts of the package that need native addons, and says why if no peer can run here.

import { existsSync } from 'node:fs'
import { MeshError } from '../../api/errors.ts'
import { refuseOtherRuntimes } from '../../api/runtimes.ts'
import { entryUrl, PACKAGE_ROOT } from '../../entries.ts'
import { checkStorageVersion } from './storage-version.ts'
import { IN_A_BUNDLE, thisSystem, whyNotLoaded } from './system.ts'

/** Resolves with what `load` imports. Rejects with UNSUPPORTED_PLATFORM. */
export async function importNative<Module>(load: () => Promise<Module>): Promise<Module> {
  refuseOtherRuntimes()
  if (!existsSync(new URL(entryUrl('worker')))) throw new MeshError('UNSUPPORTED_PLATFORM', IN_A_BUNDLE)
  checkStorageVersion(PACKAGE_ROOT)
  try {
    return await load()
  } catch (cause) {
    const why = whyNotLoaded(cause as Error, thisSystem())
    throw why === undefined ? cause : new MeshError('UNSUPPORTED_PLATFORM', why, { cause })
  }
}
