// Loads a module that is none of the app's own, as if the process had no hook for loading.
//
// In older releases of Node.js, a hook that only passes on still changes each CommonJS module that is imported: its
// `require` has no `cache`, and cannot load an ES module. Beside a hook of `module.register`, as tsx has, the import even
// fails. Those releases have a format of their own that leads to the usual loader.

import { readFileSync } from 'node:fs'
import type { LoadHookSync } from 'node:module'

const MENDED_IN: Readonly<Record<string, string>> = { 22: '22.22.3', 23: '24', 24: '24.11.1', 25: '25.1.0' }

const { node } = process.versions
const IS_MENDED = node.localeCompare(MENDED_IN[node.split('.')[0]!] ?? node, 'en', { numeric: true }) >= 0

export const usualLoad: LoadHookSync = (url, context, next) => {
  if (IS_MENDED || !url.startsWith('file:') || ![...(context.conditions ?? ['import'])].includes('import'))
    return next(url, context)
  try {
    const loaded = next(url, context)
    if (loaded.format !== 'commonjs') return loaded
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ERR_INVALID_RETURN_PROPERTY_VALUE') throw error
  }
  return { format: 'commonjs-sync', source: readFileSync(new URL(url)), shortCircuit: true }
}
