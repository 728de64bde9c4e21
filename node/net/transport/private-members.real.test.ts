// [private-members-checked], [changed-libp2p-fails-start]. private-members.night.test.ts tries each further member.

import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { temporaryDirectory } from '../../../checkpoint/store/test-support/temporary-directory.ts'
import { hasPinnedLibp2p } from './private-members.ts'
import { dependencies, expectMissed, start } from './test-support/changed-start.ts'

test('the unchanged packages start', async () => {
  expect(await start({ uses: '@libp2p/websockets' })).toEqual({})
})

test('the start fails if libp2p has lost its muxer', () =>
  expectMissed('libp2p', 'muxer', '/libp2p/dist/src/connection.js'))

test('the installed versions are the pinned ones', () => {
  expect(hasPinnedLibp2p()).toBe(true)
})

test.each(['@libp2p/yamux', '@libp2p/utils', '@libp2p/tcp/node_modules/@libp2p/utils'])(
  'another version of %s is not the pinned one',
  async (other) => {
    const root = await temporaryDirectory()
    const install = (path: string, manifest: object): void => {
      mkdirSync(join(root, path), { recursive: true })
      writeFileSync(join(root, path, 'package.json'), JSON.stringify({ ...manifest, dependencies }))
    }
    install('.', {})
    for (const [name, version] of Object.entries(dependencies)) install(`node_modules/${name}`, { version })
    install(`node_modules/${other}`, { version: '99.0.0' })
    expect(hasPinnedLibp2p(pathToFileURL(`${root}/`))).toBe(false)
    install(`node_modules/${other}`, { version: dependencies[other.replace(/.*node_modules./, '')] })
    expect(hasPinnedLibp2p(pathToFileURL(`${root}/`))).toBe(true)
  },
)
