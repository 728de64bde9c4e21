// Takes the native addons into the package. As dependencies they would bring binaries for phones and other runtimes, and
// packages whose versions float.

import { cpSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Plugin } from 'rolldown'
import { IN_A_BUNDLE } from '../node/platform/system.ts'
import { manifestOf, ROOT } from './project.ts'

/** Those for which the storage engine has builds for Node.js. */
const PLATFORMS = ['darwin', 'linux', 'win32'].flatMap((os) => [`${os}-arm64`, `${os}-x64`])
const LOADER = join(ROOT, 'node/platform/addons.ts')

/** Replaces the file by which each addon finds its binary, and copies the binaries to `prebuilds`. */
export const addonsTo = (prebuilds: string): Plugin => ({
  name: 'addons',
  transform: {
    filter: { id: /node_modules/, code: /\brequire\.addon\(/ },
    handler(_code, file) {
      const folder = dirname(file)
      const { name } = manifestOf(folder)
      for (const platform of PLATFORMS)
        cpSync(join(folder, 'prebuilds', platform, `${name}.node`), join(prebuilds, platform, `${name}.node`))
      return `module.exports = require(${JSON.stringify(LOADER)}).loadAddon(${JSON.stringify(name)})`
    },
  },
  // A user's bundle in CommonJS has no import.meta.url, and would fail at its import, before an addon can say why.
  renderChunk: (code) =>
    code.includes('import.meta.url')
      ? `if (import.meta.url === undefined) throw new Error(${JSON.stringify(IN_A_BUNDLE)});\n${code}`
      : null,
})
