// Splits each large file of the bundle in two, because V8's compiled code can be kept only for scripts, not for modules
// (node/platform/code-cache.ts). The script is a function that takes the imports and returns the exports. The module
// calls it.

import type { Plugin } from 'rolldown'

const IMPORT = /^import (?:([\w$]+)(?:, )?)?(?:\{(.*)\}|\* as ([\w$]+))?(?: from )?".+";\n/gm
const EXPORT = /^export \{(.*)\};$/m
const ON_DEMAND = /\bimport\("\.\/[^"]+"\)/g

/** `names` are those of groups.ts. */
export const cachedCode = (names: readonly string[]): Plugin => ({
  name: 'cached-code',
  renderChunk(code, { name }) {
    if (!names.includes(name)) return null
    // Imports and exports become copies. So a module that rolldown initialises on demand must be in another file, and ready.
    if (code.includes('__esmMin')) this.error(`${name} has a module that is initialised on demand`)
    const imports = [...code.matchAll(IMPORT)]
    const imported = imports.flatMap(([, whole, parts, all]) =>
      [whole ?? [], all ?? [], ...words(parts, -1)].flat(),
    )
    const [exportLine, exportList] = EXPORT.exec(code)!
    const exported = [...new Set(words(exportList, 0))].filter((each) => !imported.includes(each)).join(', ')
    const onDemand: string[] = []
    const body = code
      .replace(IMPORT, '')
      .replace(EXPORT, () => `return { ${exported} };`)
      .replace(ON_DEMAND, (call) => `onDemand$[${onDemand.push(`() => ${call}`) - 1}]()`)
      .replaceAll('createRequire(import.meta.url)', 'createRequire(moduleUrl$)')
    const source = `(function (moduleUrl$, onDemand$, ${imported.join(', ')}) {\n"use strict";\n${body}\n})\n`
    const script = this.getFileName(this.emitFile({ type: 'asset', name: `${name}-script.js`, source }))
    return [
      'import { evaluate as evaluate$ } from "./code-cache.js";\n',
      ...imports.map(([line]) => line),
      ...imported.filter((each) => each.startsWith('init_')).map((init) => `${init}();\n`),
      `const { ${exported} } = evaluate$(new URL("./${script}", import.meta.url))`,
      `(import.meta.url, [${onDemand.join(', ')}], ${imported.join(', ')});\n${exportLine}\n`,
    ].join('')
  },
})

/** The first or last word of each item in a list such as `a as b, c`. */
const words = (list: string | undefined, at: 0 | -1): string[] =>
  list?.split(',').map((item) => item.trim().split(' ').at(at)!) ?? []
