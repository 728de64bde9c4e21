import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { PACKAGE_ROOT } from '../../entries.ts'
import { checkStorageVersion } from './storage-version.ts'

test('the installed version is the pinned one', () => {
  expect(() => checkStorageVersion(PACKAGE_ROOT)).not.toThrow()
})

test.each(['hypercore', 'corestore/hypercore'])('another version inside %s is refused', (importer) => {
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
    JSON.stringify({ dependencies: { 'hypercore-storage': '1.0.0' } }),
  )
  for (const path of ['hypercore', 'corestore', 'hypercore-storage', importer]) install(path, '1.0.0')
  install(`${importer}/hypercore-storage`, '1.1.0')
  expect(() => checkStorageVersion(pathToFileURL(`${root}/`))).toThrow(
    /1.1.0 is installed.*"hypercore-storage": "1.0.0"/,
  )
})
