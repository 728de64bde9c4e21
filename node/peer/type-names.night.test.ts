// One app with one data directory, built several times. Its actors are found under whatever name the class has in that
// build.

import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { rolldown } from 'rolldown'
import { afterEach, expect, test } from 'vitest'

const PACKAGE = new URL('../index.ts', import.meta.url).href
const run = (file: string, cwd: string) => promisify(execFile)(process.execPath, [file], { cwd })

const dirs: string[] = []
afterEach(() => {
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true, force: true })
})

function tempDir(): string {
  const dir = mkdtempSync(join(tmpdir(), 'type-names-'))
  dirs.push(dir)
  return dir
}

function writeApp(dir: string, actors: string): string {
  const file = join(dir, 'app.ts')
  writeFileSync(
    file,
    `import { Actor, createNode } from ${JSON.stringify(PACKAGE)}
    class Cart extends Actor {}
    class Counter extends Actor<{ count: number }> {
      static readonly limit = 10
      override state = { count: 0 }
      increment() {
        if (this.state.count >= Counter.limit) throw new Error('full')
        return ++this.state.count
      }
    }
    const node = await createNode({ dataDir: 'data', actors: ${actors} })
    console.log(Cart.name === 'Cart', await node.actor(Counter, 'visits').increment())
    await node.leave()`,
  )
  return file
}

async function bundle(input: string, minify: boolean): Promise<string> {
  const file = input.replace('.ts', minify ? '.min.mjs' : '.mjs')
  const build = await rolldown({ input, external: [PACKAGE], platform: 'node' })
  await build.write({ file, format: 'esm', minify })
  await build.close()
  return file
}

test('an actor continues after its app was bundled and minified', async () => {
  const cwd = tempDir()
  const app = writeApp(cwd, '{ Counter, Cart }')
  const says = async (file: string) => (await run(file, cwd)).stdout.trim()
  expect(await says(app)).toBe('true 1')
  expect(await says(await bundle(app, false))).toBe('true 2')
  expect(await says(await bundle(app, true))).toBe('false 3')
  await expect(says(await bundle(writeApp(cwd, '[Counter, Cart]'), true))).rejects.toThrow(
    'createNode({ actors: { Counter } }) instead of [Counter]',
  )
})

test('a renamed class: a warning about its actors appears even without a logger', async () => {
  const cwd = tempDir()
  await run(writeApp(cwd, '{ Counter }'), cwd)
  const { stdout, stderr } = await run(writeApp(cwd, '{ Visits: Counter }'), cwd)
  expect(stdout).toBe('true 1\n')
  expect(stderr.split('\n')).toContain(
    'actor-mesh: no peer has the class of some actors any more: Counter (1). Their states are kept until a peer has it; if Visits is that class under a new name, give it the old one: createNode({ actors: { Counter: Visits } }). "mesh actors delete --all Counter" or node.admin.actors.deleteAll discards them',
  )
})
