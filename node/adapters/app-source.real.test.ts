// What an app's module may be written in. Real processes load it, because vitest has a loader of its own.

import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { project } from './test-support/project.ts'

/** Prints the result of `Probe.see`, and the digest. */
const MAIN = `import { resolve } from 'node:path'
import { AppSource } from '${import.meta.resolve('./app-source.ts')}'
import { sourceDigestOf } from '${import.meta.resolve('../loader/source-digest.ts')}'
import { whyNotImported } from '${import.meta.resolve('../kernel/type/actors-module.ts')}'
const result = await new AppSource(resolve('src/mesh.ts')).load().then(
  async (app) => ({ digest: sourceDigestOf({ ...app }), seen: await app.actors.Probe.see() }),
  (error) => ({ error: whyNotImported(error) }),
)
console.log(JSON.stringify(result))`

function app(top: string, seen: string, files: Readonly<Record<string, string>> = {}) {
  const made = project({
    'package.json': '{}',
    'main.mjs': MAIN,
    'src/mesh.ts': `${top}
      import { Actor } from 'actor-mesh'
      export class Probe extends Actor { static async see() { return ${seen} } }`,
    ...files,
  })
  // The result is the first line, so a warning of Node.js fails the test.
  return { ...made, load: async () => JSON.parse(await made.run(['main.mjs']).prints(/^\{.*\n/)) }
}

const tsconfig = (compilerOptions: object, rest = {}): string => JSON.stringify({ compilerOptions, ...rest })

test('all of TypeScript loads, and stack traces have the lines of the source', async () => {
  const { load } = app(
    `import { type Unused, Shape, mail } from './mail.js'
    enum Size { Small, Large }
    namespace Limits { export let most = 3 }
    const twice = (method: any, { kind }: any) => function (this: any) { return kind + 2 * method.call(this) }
    class Box implements Shape { constructor(private n: number) {} @twice size() { return this.n } }
    const place = () => new Error().stack!.match(/mesh.ts:\\d+/)![0]
    let closed = false
    { using file = { [Symbol.dispose]() { closed = true } } }
    const awaited = await Promise.resolve(import.meta.env.SSR)`,
    '[Size.Large, Limits.most, new Box(2).size(), mail, place(), closed, awaited]',
    {
      'tsconfig.json': tsconfig({ jsx: 'preserve', jsxImportSource: 'tags' }),
      'src/mail.tsx': 'export interface Shape {}; export const mail = <b>hi</b>',
      'node_modules/tags/jsx-runtime.js': 'exports.jsx = (tag, { children }) => tag + children',
    },
  )
  expect((await load()).seen).toEqual([1, 3, 'method4', 'bhi', 'mesh.ts:6', true, true])
})

test('aliases and workspace packages resolve, each by its own tsconfig.json', async () => {
  const { load, folder } = app(
    "import a from '$lib/a'; import b from '#b/b'; import c from 'shared/c'; import d from 'raw'",
    "[a, b, c, d, (await import('$lib/a')).default]",
    {
      'package.json': '{ "type": "commonjs", "imports": { "#b/*": "./src/lib/*" } }',
      'tsconfig.json': '{ "files": [], "references": [{ "path": "./tsconfig.app.json" }], /* as in Vite */ }',
      'tsconfig.app.json': tsconfig({}, { extends: './.kit/tsconfig.json', include: ['src'] }),
      '.kit/tsconfig.json': tsconfig({ paths: { '$lib/*': ['../missing/*', '../src/lib/*'] } }),
      'src/lib/a/index.ts': "import 'server-only'; export default 'a'",
      'src/lib/b.js': "export default 'b'",
      'shared/package.json': '{ "exports": { "./*": "./src/*.ts" } }',
      'shared/tsconfig.json': tsconfig({ baseUrl: 'src', experimentalDecorators: true }),
      'shared/src/c.ts':
        "import { note, noted } from 'note'; class C { c(@note x: 1) {} }; export default noted",
      'shared/src/note.ts':
        'export let noted; export const note = (_: object, key: string) => { noted = key }',
      'node_modules/raw/index.ts': "export { default } from 'loose'",
      'node_modules/loose/package.json': '{ "type": "module", "exports": "./index.js" }',
      'node_modules/loose/index.js': "import 'server-only'; export { default } from './d'",
      'node_modules/loose/d.js': "export default 'd'",
    },
  )
  symlinkSync(join(folder, 'shared'), join(folder, 'node_modules/shared'), 'junction')
  expect((await load()).seen).toEqual(['a', 'b', 'c', 'd', 'a'])
})

test('JSON and CommonJS have the exports that a bundler gives them', async () => {
  const { load } = app(
    `import limits, { most } from './limits.json'
    import same from './limits.json' with { type: 'json' }
    import main, { hasCache } from 'old'
    import * as old from 'old'
    import { plain } from './plain'
    import typed from './typed.cjs'`,
    `[most, limits === same, (await import('./limits.json', { with: { type: 'json' } })).default.most,
      main, old.hidden, hasCache, plain, typed, require('./late').late, __dirname.slice(-3)]`,
    {
      'src/limits.json': '{ "most": 3 }',
      'src/plain.js': "module.exports = { plain: require('./limits.json').most }",
      'src/typed.cts': "import path = require('node:path'); export = path.extname('a.cts')",
      'src/late.ts': "export const late: string = 'late'",
      'node_modules/old/index.js':
        "Object.assign(exports, { __esModule: true, default: 'main', hidden: 1, hasCache: !!require.cache })",
      'node_modules/old/index.ts': "throw new Error('the source beside the build')",
    },
  )
  expect(await load()).toEqual({
    digest: expect.any(String),
    seen: [3, true, 3, 'main', 1, true, 3, '.cts', 'late', 'src'],
  })
})

test('the digest and the kept output follow the contents of the files, and not their place', async () => {
  const files = { 'src/n.ts': 'export const n = 1', 'node_modules/.keep': '' }
  const copy = () => app("import { n } from './n'", 'n', files)
  const here = copy()
  const first = await here.load()
  expect(await copy().load()).toEqual(first)
  here.save('src/n.ts', 'export const n = 2')
  const second = await here.load()
  expect([second.seen, second.digest === first.digest]).toEqual([2, false])
})

test('an error has its line also where a framework formats stack traces', async () => {
  const { load } = app(
    `Error.prepareStackTrace = (error, frames) => [error, ...frames].join('\\n at ')
    enum Size { Small, Large }
    throw new Error('size ' + Size.Large)`,
    '1',
  )
  expect((await load()).error).toMatch(/size 1 \(.*mesh\.ts:3\)/)
})

test('an error has no place within this package', async () => {
  const { load } = app(`import './missing.ts'`, '1')
  expect((await load()).error).toMatch(/missing\.ts' imported from \S+mesh\.ts$/)
})

test('a tsconfig.json without its base is refused with advice', async () => {
  const { load } = app('', '1', { 'tsconfig.json': '{ "extends": "./base.json" }' })
  expect((await load()).error).toMatch(/base\.json.*install or generate what it extends/)
})

test('a link that gets another target is an edit, and the next load follows it', async () => {
  const entry = (name: string) => `import { Actor } from 'actor-mesh'
    import { file } from './file.ts'
    import { folder } from './folder/index.ts'
    export class Probe extends Actor { static see() { return ['${name}', file, folder].join() } }`
  const { folder, run } = project({
    'one.ts': entry('one'),
    'two.ts': entry('two'),
    'a.ts': "export const file = 'a'",
    'b.ts': "export const file = 'b'",
    'x/index.ts': "export const folder = 'x'",
    'y/index.ts': "export const folder = 'y'",
    'main.mjs': `import { rmSync, symlinkSync } from 'node:fs'
      import { resolve } from 'node:path'
      import { AppSource } from '${import.meta.resolve('./app-source.ts')}'
      const source = new AppSource(resolve('mesh.ts'))
      const seen = []
      const replace = (app) => seen.push(app.actors.Probe.see())
      replace(await source.load())
      const look = source.follow({ replace, node: { closed: new Promise(() => {}) } }, { ...console, info() {} })
      for (const [link, target] of [['file.ts', 'b.ts'], ['folder', 'y'], ['mesh.ts', 'two.ts']]) {
        rmSync(link)
        symlinkSync(target, link)
        await look()
      }
      console.log(seen.join(' '))`,
  })
  for (const [link, target] of Object.entries({ 'mesh.ts': 'one.ts', 'file.ts': 'a.ts', folder: 'x' }))
    symlinkSync(target, join(folder, link))
  expect(await run(['main.mjs']).prints(/.+\n/)).toBe('one,a,x one,b,x one,b,y two,b,y\n')
})
