// Imports the parts of the package that need native addons, and says why if no peer can run here.

import { existsSync } from 'node:fs'
import { UnsupportedPlatformError } from '../../api/errors.ts'
import { entryUrl, PACKAGE_ROOT } from '../../entries.ts'
import { checkStorageVersion } from './storage-version.ts'
import { IN_A_BUNDLE, thisSystem, whyNotLoaded } from './system.ts'

/** Resolves with what `load` imports. Rejects with UnsupportedPlatformError. */
export async function importNative<Module>(load: () => Promise<Module>): Promise<Module> {
  // Bun would abort the process at the first call of a function of libuv that it lacks.
  if (process.versions['bun'] !== undefined)
    throw new UnsupportedPlatformError(
      'actor-mesh does not run on Bun, which lacks functions that its storage engine needs. Start your app with node',
    )
  if (!existsSync(new URL(entryUrl('worker')))) throw new UnsupportedPlatformError(IN_A_BUNDLE)
  checkStorageVersion(PACKAGE_ROOT)
  try {
    return await load()
  } catch (cause) {
    const why = whyNotLoaded(cause as Error, thisSystem())
    throw why === undefined ? cause : new UnsupportedPlatformError(why, { cause })
  }
}
