// What a crash or damage may have left in a directory of 0.5. test/releases/recorded/ has the directories of the real releases.

import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { storeId } from '../../mesh/ids.ts'
import { FORMAT_OF_0_5 } from '../format.ts'
import { StoreDamagedError } from '../store/errors.ts'
import { hardStateFilesIn } from '../store/format.ts'
import { readHardState, snapshotFileOf } from '../store/hard-state-journal.ts'
import { temporaryDirectory } from '../store/test-support/temporary-directory.ts'
import { upgradeFiles } from './0.5-directory.ts'

const hardStateOf05 = (version: number): Buffer =>
  snapshotFileOf(
    { hardState: { storeId: storeId(`store ${version}`), boots: [], logs: {}, peers: {} }, version },
    FORMAT_OF_0_5,
  )

async function directoryWith(hardStates: readonly Buffer[], blockFileNames: readonly string[] = []) {
  const dataDir = await temporaryDirectory()
  const blockFiles = join(dataDir, 'store/segments')
  const files = hardStateFilesIn(join(dataDir, 'store'))
  await mkdir(blockFiles, { recursive: true })
  for (const [n, file] of files.entries()) await writeFile(file, hardStates[n]!)
  for (const name of blockFileNames) await writeFile(join(blockFiles, name), '')
  return { dataDir, blockFiles, files }
}

test('finished block files get their present names, and of two files for one log the larger stays', async () => {
  const [finished, growing, enlarged] = ['a', 'b', 'c'].map((digit) => digit.repeat(64))
  const { dataDir, blockFiles } = await directoryWith(
    [hardStateOf05(1), hardStateOf05(1)],
    [`${finished}.3.900`, `${growing}.5`, `${growing}.8.draft`, `${enlarged}.9.2000`, `${enlarged}.10`],
  )
  await upgradeFiles(dataDir, FORMAT_OF_0_5)
  expect((await readdir(blockFiles)).sort()).toEqual([
    `${finished}.3.3.900`,
    `${growing}.5`,
    `${growing}.8.draft`,
    `${enlarged}.10`,
  ])
})

test.each([
  [1, 2],
  [2, 1],
])('the newer file of the hard state counts: versions %i and %i', async (...versions) => {
  const { dataDir, files } = await directoryWith(versions.map(hardStateOf05))
  await upgradeFiles(dataDir, FORMAT_OF_0_5)
  for (const file of files)
    expect(await readHardState([file], 2)).toMatchObject({
      hardState: { storeId: 'store 2', meshVersion: 2 },
    })
})

test('a directory whose hard state is damaged twice stays as it is', async () => {
  const cut = hardStateOf05(1).subarray(0, -1)
  const name = `${'a'.repeat(64)}.3.900`
  const { dataDir, blockFiles, files } = await directoryWith([cut, cut], [name])
  await expect(upgradeFiles(dataDir, FORMAT_OF_0_5)).rejects.toThrow(StoreDamagedError)
  for (const file of files) expect(await readFile(file)).toEqual(cut)
  expect(await readdir(blockFiles)).toEqual([name])
})
