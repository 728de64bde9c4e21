// Loads the native addons of the built package. Their code in JavaScript is bundled, and calls `loadAddon` in place of
// its own loader (build/addons.ts).

import { existsSync, readdirSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { UnsupportedPlatformError } from '../api/errors.ts'
import { PACKAGE_ROOT } from '../entries.ts'
import { PLATFORM, thisSystem, whyNotLoaded } from './system.ts'

/** Has one folder for each platform, unless `mesh slim` has removed some. */
export const PREBUILDS = join(fileURLToPath(PACKAGE_ROOT), 'dist', 'prebuilds')

/** Throws UnsupportedPlatformError, which says why no peer can run here. */
export function loadAddon(name: string): unknown {
  // It would abort the process at the first call of a function of libuv that it lacks.
  if (process.versions['bun'] !== undefined)
    throw new UnsupportedPlatformError(
      'actor-mesh does not run on Bun, which lacks functions that its storage engine needs. Start your app with node',
    )
  try {
    return createRequire(PACKAGE_ROOT)(join(PREBUILDS, PLATFORM, `${name}.node`))
  } catch (cause) {
    const installed = existsSync(PREBUILDS) ? readdirSync(PREBUILDS) : []
    const why = whyNotLoaded((cause as Error).message, thisSystem(), installed)
    throw new UnsupportedPlatformError(why, { cause })
  }
}
