// The one source of Temporal. Some builds of Node 26 lack the global, such as that of conda-forge, and get a polyfill.

import { createRequire } from 'node:module'
import { PACKAGE_ROOT } from '../entries.ts'

const require = createRequire(PACKAGE_ROOT)

/** The global, if this Node.js or the app has set one. */
export const globalTemporal = (): typeof Temporal | undefined => globalThis.Temporal

/** The Temporal of Node.js, or else the polyfill, which is loaded at the first use and sets no global. */
export function temporal(): typeof Temporal {
  return globalTemporal() ?? require('temporal-polyfill').Temporal
}

export type Instant = Temporal.Instant
export type PlainDateTime = Temporal.PlainDateTime
export type ZonedDateTime = Temporal.ZonedDateTime
