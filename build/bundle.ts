// Bundles the entries with everything that they import, except the packages that users install. Code that several
// entries share goes into files of its own, so each class exists once in a thread. Nothing is minified.

import { isBuiltin } from 'node:module'
import { isAbsolute, join } from 'node:path'
import { build, type Plugin } from 'rolldown'
import { ENTRIES } from '../node/entries.ts'
import { addonsTo } from './addons.ts'
import { cachedCode } from './cached-code.ts'
import { groups } from './groups.ts'
import { patches } from './patches.ts'
import { INSTALLED, ROOT } from './project.ts'

/** Resolves with the files whose code is in the bundle. `note` gets each file before it is read. */
export async function bundle(dir: string, note: (file: string) => void): Promise<readonly string[]> {
  const { output } = await build({
    cwd: ROOT,
    input: ENTRIES,
    platform: 'node',
    external: [...INSTALLED],
    // For Node.js, mutative has CommonJS, whose unused parts would stay.
    resolve: { alias: { mutative$: 'mutative/dist/mutative.esm.mjs' } },
    // mutative has a second build for production. Users get only the one that we test.
    transform: { define: { 'process.env.NODE_ENV': '"development"' } },
    preserveEntrySignatures: 'strict',
    plugins: [
      cachedCode(['execution', 'protocol', 'peer']),
      addonsTo(join(dir, 'prebuilds')),
      patches(),
      cheapBuiltins,
      oneLoader,
      { name: 'note', load: (id) => void (isAbsolute(id) && note(id)) },
    ],
    // An import that is not found would otherwise fail only where users run it.
    onLog: (level, log, handle) => handle(level === 'warn' ? 'error' : level, log),
    output: {
      dir,
      assetFileNames: '[name]-[hash].js',
      codeSplitting: { groups: groups() },
      // V8 keeps the text of a module, with two bytes for each character if a single one needs them.
      charset: 'ascii',
      keepNames: true,
      comments: { legal: true, jsdoc: false, annotation: false },
    },
  })
  return output.flatMap((each) => (each.type === 'chunk' ? each.moduleIds.filter(isAbsolute) : []))
}

const IMPORT = /^import (?:([\w$]+)(?:, )?)?(\{.*\})? from ("[\w:/]+");$/gm

/** An `import` of a module of Node.js reads all its exports, and some load more: for node:http, all of `fetch`, with 13 MiB. */
const cheapBuiltins: Plugin = {
  name: 'cheap-builtins',
  renderChunk: (code) =>
    code.replace(IMPORT, (line, whole: string | undefined, parts: string | undefined, name: string) =>
      !isBuiltin(JSON.parse(name))
        ? line
        : [whole, parts?.replaceAll(' as ', ': ')]
            .flatMap((names) =>
              names === undefined ? [] : `const ${names} = globalThis.process.getBuiltinModule(${name});`,
            )
            .join(' '),
    ),
}

/**
 * For an app in CommonJS, tsx compiles our files to CommonJS, but leaves `import()` as it is. What is loaded on demand
 * would then get a second class Actor. `node -e` has a global `require`, which is not ours.
 */
const oneLoader: Plugin = {
  name: 'one-loader',
  renderChunk: (code) =>
    code.replace(
      /\bimport\(("\.\/[^"]+")\)/g,
      '(typeof require === "function" && require !== globalThis.require ? (async () => require($1))() : $&)',
    ),
}
