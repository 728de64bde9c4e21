import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { PACKAGE_ROOT } from '../../entries.ts'
import { checkStorageVersion } from './storage-version.ts'

test('the installed version is the pinned one', () => {
  expect(() => checkStorageVersion(PACKAGE_ROOT)).not.toThrow()
})

const PACKAGES = ['corestore', 'hypercore', 'hypercore-storage', 'rocksdb-native']

test.each([
  'hypercore/hypercore-storage',
  'corestore/hypercore/hypercore-storage',
  'corestore/hypercore',
  'hypercore-storage/rocksdb-native',
])('another version at %s is refused', (other) => {
  const root = mkdtempSync(join(tmpdir(), 'storage-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const install = (path: string, version: string): void => {
    const folder = join(root, ...path.split('/').flatMap((name) => ['node_modules', name]))
    mkdirSync(folder, { recursive: true })
    writeFileSync(join(folder, 'index.js'), '')
    writeFileSync(join(folder, 'package.json'), JSON.stringify({ version }))
  }
  writeFileSync(
    join(root, 'package.json'),
    JSON.stringify({ dependencies: Object.fromEntries(PACKAGES.map((name) => [name, '1.0.0'])) }),
  )
  for (const path of [...PACKAGES, dirname(other)]) install(path, '1.0.0')
  install(other, '1.1.0')
  const name = basename(other)
  expect(() => checkStorageVersion(pathToFileURL(`${root}/`))).toThrow(
    new RegExp(`^${name} 1.1.0 is installed.*{ "${name}": "1.0.0" }`),
  )
})
