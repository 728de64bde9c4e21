// The one source of Temporal. Some builds of Node 26 lack the global, such as that of conda-forge, and get a polyfill.

import { createRequire } from 'node:module'

export type TemporalApi = typeof Temporal

/** The global, if this Node.js or the app has set one. */
export const globalTemporal = (): TemporalApi | undefined => globalThis.Temporal

let require: NodeJS.Require | undefined

/** The calendars of the small polyfill. Another peer may have stored a date of any calendar. */
const COMMON_CALENDARS = ['iso8601', 'gregory']

/** The Temporal of Node.js, or else the polyfill, which is loaded at the first use and sets no global. */
export function temporal(calendar = 'iso8601'): TemporalApi {
  require ??= createRequire(import.meta.url) // Wherever the build moves this file, it finds the same packages.
  return (
    globalTemporal() ??
    (COMMON_CALENDARS.includes(calendar) ? require('temporal-polyfill') : require('temporal-polyfill/full'))
      .Temporal
  )
}
