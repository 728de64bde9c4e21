// The files of an app change while its peer runs [worker-runs-peers-code].

import { execFile, spawnSync } from 'node:child_process'
import {
  linkSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { checkUnchanged, newCode } from '../../loader/known-code.ts'

function folderWith(files: Readonly<Record<string, string>>): string {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'changed-')))
  onTestFinished(() => rmSync(root, { recursive: true, force: true }))
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true })
    writeFileSync(join(root, name), text)
  }
  return root
}

const APP = {
  'package.json': '{ "type": "module" }',
  'one/rate.js': 'export const rate = 1\n//# sourceMappingURL=rate.js.map', // as in a bundle
  'one/legacy.cjs': 'Object.assign(exports, { zero: 0 })',
  'one/unit.json': '{ "unit": "euros" }',
  'one/lazy.js': 'export const fee = 1',
  'one/actors.ts': `
    import { Actor } from '${import.meta.resolve('../../index.ts')}'
    import { rate } from './rate.js'
    import tax from 'tax'
    import legacy from './legacy.cjs'
    import data from './unit.json' with { type: 'json' }
    export class Till extends Actor {
      static options = { isolation: { worker: import.meta.url } }
      state = { amount: legacy.zero + tax }
      add(n: number) { return (this.state.amount += n * rate) + ' ' + data.unit }
      async fee() { return (await import('./lazy.js')).fee }
    }
    export class Other extends Till {}`,
  'tsconfig.json': '{}',
  'node_modules/tax/index.js': 'module.exports = require("./zero")',
  'node_modules/tax/zero.js': 'module.exports = 0',
  'two/actors.ts': 'throw new Error("the next release")',
}

/** Runs `work` in a process whose peer has the classes that `load` gives. Resolves with what `work` passes to `say`. */
async function run(root: string, load: string, work: string): Promise<string[]> {
  writeFileSync(
    join(root, 'main.js'),
    `import fs from 'node:fs'
    import { createNode } from '${import.meta.resolve('../../index.ts')}'
    import { importApp } from '${import.meta.resolve('../../kernel/type/actors-module.ts')}'
    const { Till, Other } = ${load}
    const node = await createNode({ dataDir: './data', actors: { Till, Other } })
    const say = async (call) => console.log('said', await call.catch((error) => error.message))
    ${work}
    await node.leave()`,
  )
  const { stdout } = await promisify(execFile)(process.execPath, ['main.js'], { cwd: root })
  return Array.from(stdout.matchAll(/^said (.*)/gm), ([, text]) => text!)
}

const refusal = (file: string) => expect.stringMatching(`${file} has changed since .* Restart the peer`)

test('a peer whose loader has imported the app gives that code to its workers', async () => {
  const root = folderWith(APP)
  symlinkSync('one', join(root, 'current'))
  const said = await run(
    root,
    `(await importApp('${pathToFileURL(root)}/current/actors.ts?v=1')).actors`,
    `fs.rmSync('current')
    fs.symlinkSync('two', 'current')
    fs.rmSync('one/actors.ts')
    fs.writeFileSync('one/rate.js', 'export const ra')
    fs.writeFileSync('one/unit.json', '{ "unit": "cents" }')
    fs.writeFileSync('one/lazy.js', 'export const fee = 100')
    await say(node.actor(Till, 'a').add(20))
    await say(node.actor(Till, 'a').fee())`,
  )
  expect(said).toEqual(['20 euros', refusal('lazy.js')])
}, 120_000)

test('any other peer gives them what an earlier worker has loaded, or they refuse until the restart', async () => {
  const root = folderWith(APP)
  const load = "await import('./one/actors.ts')"
  const before = await run(
    root,
    load,
    `await say(node.actor(Till, 'a').add(20))
    fs.writeFileSync('one/rate.js', 'export const rate = 100')
    await say(node.actor(Till, 'b').add(20))
    await node.actor(Other, 'sent').send.add(1)
    await say(node.actor(Other, 'c').add(20))`,
  )
  expect(before).toEqual(['20 euros', '20 euros', refusal('rate.js')])
  const after = await run(
    root,
    load,
    `while ((await node.actor(Other, 'sent').add(0)) === '0 euros');
    await say(node.actor(Other, 'sent').add(0))`,
  )
  expect(after).toEqual(['100 euros'])
}, 120_000)

test('new permissions and times are no new code, but other content under the old times is', async () => {
  const said = await run(
    folderWith(APP),
    "await import('./one/actors.ts')",
    `const { codeOfClass } = await import('${import.meta.resolve('../../loader/known-code.ts')}')
    while (!codeOfClass(Till).fingerprints.has(fs.realpathSync('node_modules/tax/zero.js'))) await new Promise(setImmediate)
    for (const path of fs.globSync(['*.json', 'one/**', 'node_modules/tax/**'])) {
      fs.chmodSync(path, 0o755)
      fs.utimesSync(path, new Date(), new Date())
    }
    await say(node.actor(Till, 'a').add(20))
    await say(node.actor(Till, 'a').fee())
    fs.writeFileSync('node_modules/tax/zero.js', 'module.exports = 9')
    fs.utimesSync('node_modules/tax/zero.js', 1, 1)
    await say(node.actor(Till, 'b').add(20))`,
  )
  expect(said).toEqual(['20 euros', '1', refusal('zero.js')])
}, 120_000)

test.each<[string, boolean, (at: (name: string) => string) => void]>([
  ['a new file beside it', false, (at) => writeFileSync(at('current/log'), '')],
  ['a write', true, (at) => writeFileSync(at('one/rate.js'), '')],
  ['a deletion', true, (at) => rmSync(at('one/rate.js'))],
  ['an older file that is moved over it', true, (at) => renameSync(at('two/rate.js'), at('one/rate.js'))],
  ['a hard link from another project', false, (at) => linkSync(at('one/rate.js'), at('two/linked.js'))],
  [
    'a hard link to an older file in its place',
    true,
    (at) => {
      rmSync(at('one/rate.js'))
      linkSync(at('two/rate.js'), at('one/rate.js'))
    },
  ],
  [
    'a copy of an older folder, with its times and hard links',
    true,
    (at) => {
      rmSync(at('one'), { recursive: true })
      mkdirSync(at('one'))
      linkSync(at('two/rate.js'), at('one/rate.js'))
      utimesSync(at('one'), 1, 1)
    },
  ],
  ['a switched link', true, (at) => renameSync(at('next'), at('current'))],
  [
    'an older folder that is moved into its place',
    true,
    (at) => {
      renameSync(at('one'), at('zero'))
      renameSync(at('two'), at('one'))
    },
  ],
])('whether a file counts as changed after %s: %s', async (_, isChanged, change) => {
  const root = folderWith({ 'one/rate.js': '1', 'two/rate.js': '100' })
  const at = (name: string): string => join(root, name)
  symlinkSync('one', at('current'))
  symlinkSync('two', at('next'))
  const code = newCode()
  await sleep(30) // The times of files are coarse.
  change(at)
  const check = (): void => checkUnchanged(at('current/rate.js'), code)
  if (isChanged) expect(check).toThrow('has changed')
  else expect(check).not.toThrow()
})

test('in a container, writes beside the files of the image change none of those', async ({ skip }) => {
  const root = folderWith({ 'image/app/node_modules/rate.js': '1', 'image/app/node_modules/.cache/old': '' })
  const at = (name: string): string => join(root, name)
  for (const name of ['upper', 'work', 'container']) mkdirSync(at(name))
  const layers = `lowerdir=${at('image')},upperdir=${at('upper')},workdir=${at('work')}`
  skip(spawnSync('mount', ['-t', 'overlay', 'overlay', '-o', layers, at('container')]).status !== 0)
  onTestFinished(() => void spawnSync('umount', [at('container')]))
  const code = newCode()
  await sleep(30)
  mkdirSync(at('container/app/data'))
  writeFileSync(at('container/app/node_modules/.cache/new'), '')
  const check = (): void => checkUnchanged(at('container/app/node_modules/rate.js'), code)
  expect(check).not.toThrow()
  writeFileSync(at('container/app/node_modules/rate.js'), '100')
  expect(check).toThrow('has changed')
})
