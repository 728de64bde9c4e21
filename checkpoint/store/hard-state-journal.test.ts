import { open, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { storeId } from '../../mesh/ids.ts'
import { HardStateJournal, readHardState } from './hard-state-journal.ts'
import { temporaryDirectory } from './test-support/temporary-directory.ts'

const DAMAGED = { code: 'STORE_DAMAGED' }

async function created() {
  const directory = await temporaryDirectory()
  const paths = [join(directory, 'one'), join(directory, 'other')] as const
  const hardState = { storeId: storeId('0'.repeat(32)), boots: [], logs: {}, peers: {} }
  return { paths, journal: await HardStateJournal.create(paths, { hardState, version: 0 }) }
}

/** Three versions, each with its number as the low-water mark. `last` is where the third begins. */
async function written() {
  const { paths, journal } = await created()
  for (const journalLowWaterMark of [1, 2, 3]) await journal.append([{ journalLowWaterMark }])
  await journal.close()
  const whole = await readFile(paths[0])
  const flipped = (at: number) => whole.map((byte, i) => (i === at ? byte ^ 1 : byte))
  return { paths, whole, flipped, last: whole.lastIndexOf('AMF6') }
}

test('[sync-both-files] hardStateNotSynced: a change is synced in both files before it is acknowledged', async () => {
  const { paths, journal } = await created()
  const probe = await open(paths[0])
  await probe.close()
  const order: string[] = []
  vi.spyOn(Object.getPrototypeOf(probe), 'datasync').mockImplementation(async () => void order.push('synced'))
  await journal.append([{ boots: [] }]).then(() => order.push('told'))
  vi.restoreAllMocks()
  expect(order).toEqual(['synced', 'synced', 'told'])
  await journal.close()
})

test('a crash between the two files of a new store is no damage', async () => {
  const { paths, journal } = await created()
  await journal.close()
  await rm(paths[1])
  expect(await readHardState(paths, 0)).toMatchObject({ version: 0, damaged: [] })
})

test('[sync-both-files]: either file is enough, wherever the other one is damaged', async () => {
  const { paths, whole, flipped } = await written()
  for (const path of paths) {
    const expected = { hardState: { journalLowWaterMark: 3 }, damaged: [path] }
    for (let at = 0; at < whole.byteLength; at += 5) {
      for (const content of [flipped(at), whole.subarray(0, at)]) {
        await writeFile(path, content)
        expect(await readHardState(paths, 3)).toMatchObject(expected)
      }
    }
    await rm(path)
    expect(await readHardState(paths, 3)).toMatchObject(expected)
    await writeFile(path, whole)
  }
})

test('[sync-both-files]: a torn entry that was not acknowledged is no damage', async () => {
  const { paths, whole, last } = await written()
  for (let size = last; size < whole.byteLength; size += 9) {
    await writeFile(paths[0], Buffer.concat([whole.subarray(0, size), Buffer.alloc(100)]))
    await writeFile(paths[1], whole)
    expect(await readHardState(paths, 2)).toMatchObject({
      hardState: { journalLowWaterMark: 3 },
      damaged: [],
    })
    await writeFile(paths[1], whole.subarray(0, size))
    expect(await readHardState(paths, 2)).toMatchObject({
      hardState: { journalLowWaterMark: 2 },
      damaged: [],
    })
  }
})

test('[newer-file-wins]: refuses two files that have both lost an entry', async () => {
  const { paths, whole, flipped, last } = await written()
  for (let at = 0; at < last; at += 13) {
    for (const path of paths) await writeFile(path, flipped(at))
    await expect(readHardState(paths, 0)).rejects.toMatchObject(DAMAGED)
  }
  for (const path of paths) await writeFile(path, whole.subarray(0, last))
  await expect(readHardState(paths, 3)).rejects.toMatchObject(DAMAGED)
})
