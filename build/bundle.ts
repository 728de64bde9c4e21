// Bundles the entries with everything that they import, except the packages that users install. Code that several
// entries share goes into files of its own, so each class exists once in a thread. Nothing is minified.

import { isAbsolute, join, relative, sep } from 'node:path'
import { build, type Plugin } from 'rolldown'
import { ENTRIES } from '../node/entries.ts'
import { addonsTo } from './addons.ts'
import { INSTALLED, ROOT } from './project.ts'

/**
 * Each of these makes one file of the modules and their imports. They would be dozens of small files, which take a short
 * program longer to load than their code.
 */
const GROUPS = Object.entries({
  common: /^node\/(entries|api\/figures)\.ts$/,
  api: /^node\/index\.ts$/,
  control: /^(node\/(control\/client|measure\/summary|printable)|mesh\/(peer-names|resources))\.ts$/,
  commands: /^cli\/(main|status|helpers\/(command|peers))\.ts$/,
}).map(([name, modules]) => ({
  name,
  test: (id: string) => modules.test(relative(ROOT, id).replaceAll(sep, '/')),
}))

const REPLACED = {
  'cbor-extract': join(ROOT, 'build/cbor-texts.cjs'),
  '@chainsafe/as-chacha20poly1305': join(ROOT, 'build/unused-wasm.mjs'),
  '@chainsafe/as-sha256': join(ROOT, 'build/unused-wasm.mjs'),
}

/** Resolves with the files whose code is in the bundle. `note` gets each file before it is read. */
export async function bundle(dir: string, note: (file: string) => void): Promise<readonly string[]> {
  const { output } = await build({
    cwd: ROOT,
    input: ENTRIES,
    platform: 'node',
    external: [...INSTALLED],
    resolve: { alias: REPLACED },
    preserveEntrySignatures: 'strict',
    plugins: [
      addonsTo(join(dir, 'prebuilds')),
      cheapBuiltins,
      oneLoader,
      { name: 'note', load: (id) => void (isAbsolute(id) && note(id)) },
    ],
    // An import that is not found would otherwise fail only where users run it.
    onLog: (level, log, handle) => handle(level === 'warn' ? 'error' : level, log),
    output: {
      dir,
      codeSplitting: { groups: GROUPS },
      // V8 keeps the text of a module, with two bytes for each character if a single one needs them.
      charset: 'ascii',
      keepNames: true,
      comments: { legal: true, jsdoc: false, annotation: false },
    },
  })
  return output.flatMap((each) => (each.type === 'chunk' ? each.moduleIds.filter(isAbsolute) : []))
}

const COSTLY_IMPORT =
  /^import (?:([\w$]+)(?:, )?)?(\{.*\})? from ("(?:node:)?(?:child_process|cluster|crypto|events|fs|http|module|os|path|process|tty|url|util)");$/gm

/** An `import` of these reads all their exports, some of which load more: for node:http, the whole of `fetch`, with 13 MiB. */
const cheapBuiltins: Plugin = {
  name: 'cheap-builtins',
  renderChunk: (code) =>
    code.replace(COSTLY_IMPORT, (_, whole?: string, parts?: string, name?: string) =>
      [whole, parts?.replaceAll(' as ', ': ')]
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
