// Resolves `actor-mesh` and its subpaths to the sources, for the examples and fixtures that a test imports.
// Node.js alone would take dist/, which is a second copy of each class, and may be stale.

import { registerHooks } from 'node:module'
import { afterAll } from 'vitest'
import { entryUrl, PACKAGE_ROOT, type PackageEntry, SUBPATHS } from '../node/entries.ts'

const sources = new Map([['actor-mesh', entryUrl('index')]])
for (const entry of Object.keys(SUBPATHS) as PackageEntry[])
  sources.set(`actor-mesh/${entry}`, entryUrl(entry))

const hooks = registerHooks({
  resolve(specifier, context, next) {
    // An app in a temporary folder has a package of its own, or tests how the loader of apps finds the package.
    const source = context.parentURL?.startsWith(PACKAGE_ROOT.href) ? sources.get(specifier) : undefined
    return next(source ?? specifier, context)
  },
})
// In a shared process, vitest runs this module again for each file.
afterAll(() => hooks.deregister())
