import { linkSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { slim } from './slim.ts'
import { cli, tempDir } from './test-support/run-cli.ts'

const PLATFORMS = ['darwin-arm64', 'linux-x64', 'win32-x64']

/** An app, and a copy of the package at `place`. Its files are hard links to one in a store. */
function installed(place: string): { readonly root: string; readonly prebuilds: string } {
  const root = tempDir()
  const prebuilds = join(root, place, 'dist/prebuilds')
  mkdirSync(join(root, 'app/packages/shop'), { recursive: true })
  writeFileSync(join(root, 'stored'), 'binary')
  for (const platform of PLATFORMS) {
    mkdirSync(join(prebuilds, platform), { recursive: true })
    linkSync(join(root, 'stored'), join(prebuilds, platform, 'engine.node'))
  }
  return { root, prebuilds }
}

test.each([
  ['npm', 'app/node_modules/actor-mesh', 'app'],
  ['pnpm', 'app/node_modules/.pnpm/actor-mesh@0.1.0/node_modules/actor-mesh', 'app'],
  ['Yarn', 'app/.yarn/unplugged/actor-mesh-1/node_modules/actor-mesh', 'app'],
  ['a workspace', 'app/node_modules/actor-mesh', 'app/packages/shop'],
])('leaves one platform, and the store as it was: %s', (_name, place, cwd) => {
  const { root, prebuilds } = installed(place)
  const again = () => slim(prebuilds, join(root, cwd), 'linux-x64')
  expect(again()).toMatchObject({ removed: ['darwin-arm64', 'win32-x64'], removedBytes: 12 })
  expect(readdirSync(prebuilds, { recursive: true })).toEqual(['linux-x64', 'linux-x64/engine.node'])
  expect(readFileSync(join(root, 'stored'), 'utf8')).toBe('binary')
  expect(again()).toMatchObject({ removed: [], removedBytes: 0 })
})

test.each([
  ['a shared store', 'store/links/actor-mesh/1/node_modules/actor-mesh', 'app'],
  ['a shared store below the working directory', 'store/links/actor-mesh/1/node_modules/actor-mesh', '.'],
  ['another project', 'app2/node_modules/actor-mesh', 'app'],
  ['the source', 'app/actor-mesh', 'app'],
])('refuses a link to %s', (_name, place, cwd) => {
  const { root, prebuilds } = installed(place)
  const link = join(root, 'app/node_modules/actor-mesh')
  mkdirSync(join(root, 'app/node_modules'))
  symlinkSync(join(root, place), link)
  expect(() => slim(join(link, 'dist/prebuilds'), join(root, cwd), 'linux-x64')).toThrow(
    'other projects may need it',
  )
  expect(readdirSync(prebuilds)).toEqual(PLATFORMS)
})

test('a platform without binaries does not make it remove all', () => {
  const { root, prebuilds } = installed('app/node_modules/actor-mesh')
  expect(() => slim(prebuilds, join(root, 'app'), 'linux')).toThrow(`only for ${PLATFORMS.join(', ')}`)
  expect(readdirSync(prebuilds)).toEqual(PLATFORMS)
})

test("a file manager's own file is no platform", () => {
  const { root, prebuilds } = installed('app/node_modules/actor-mesh')
  writeFileSync(join(prebuilds, '.DS_Store'), '')
  expect(slim(prebuilds, join(root, 'app'), 'linux-x64').removed).toEqual(['darwin-arm64', 'win32-x64'])
})

test('in the source, the command is refused with exit code 2', async () => {
  expect(await cli(['slim'])).toMatchObject({ code: 2, err: expect.stringContaining('nothing was removed') })
})
