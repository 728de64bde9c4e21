// An archive without a key, whose objects were written by somebody who wants to harm its readers.

import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test, vi } from 'vitest'
import type { LogKey } from '../mesh-types.ts'
import { encode } from '../records/codec.ts'
import { encodeBlock } from '../records/records.ts'
import { MAX_BLOCK_BYTES } from '../store/port.ts'
import { temporaryDirectory } from '../store/test-support/temporary-directory.ts'
import { type ArchivedLog, Catalog, manifestsIn } from './catalog.ts'
import { Cipher } from './cipher.ts'
import { MemoryObjects } from './object-store.ts'
import { type ArchivePart, BadObject, hashOf, PartStore } from './parts.ts'
import { emptyLog, type LogEntry, LogUpload, logsIn, type StoredFrame, StoredLog } from './stored-log.ts'
import { ForgingStore, manyItems, objectWith, plainPart } from './test-support/forgery.ts'
import { Timelines } from './timelines.ts'

const KEY = 'ab'.repeat(32) as LogKey
const SUMMARY = {
  meshId: KEY,
  spans: [],
  clockSteps: [],
  position: { mark: KEY, depth: 0, generation: 0, blocks: 0 },
}
const newStore = () => new ForgingStore(new MemoryObjects(), '1/', undefined)
const archived = (entry: LogEntry): ArchivedLog => ({ ...entry, class: 'journal', ordinal: 1 })
const manifestName = (n: number) => `manifests/${String(n).padStart(10, '0')}`

async function logOf(store: PartStore, blocks: readonly Uint8Array[]): Promise<LogEntry> {
  const upload = new LogUpload(store, emptyLog(KEY), false)
  await upload.add(blocks)
  return upload.flush()
}

async function stepsOf(store: PartStore, entry: LogEntry): Promise<number[]> {
  const steps: number[] = []
  for await (const blocks of new StoredLog(store, entry).scan()) steps.push(blocks.length)
  return steps
}

test.each([
  ['empty Maps', () => manyItems(2 ** 20)],
  ['a long text', () => encode('a'.repeat(2 ** 25))],
])('[bound-before-unpacking]: a marker and a frame of %s are refused', async (_, content) => {
  const store = newStore()
  await store.objects.put('timelines/1', objectWith(plainPart(content())))
  expect((await new Timelines(store.objects, undefined).all())[0]?.damage?.why).toContain('too much memory')
  const withKey = new Timelines(store.objects, new Cipher(randomBytes(32)))
  await expect(withKey.all()).rejects.toThrow('without a key')
  store.forge = content
  await expect(stepsOf(store, await logOf(store, [Uint8Array.of(1)]))).rejects.toThrow('too much memory')
})

test('the largest and the smallest blocks are read, however well they compress, a few megabytes at a time', {
  tags: 'night',
}, async () => {
  const store = newStore()
  const large = Array<Uint8Array>(3).fill(new Uint8Array(MAX_BLOCK_BYTES))
  expect(await stepsOf(store, await logOf(store, large))).toEqual([1, 1, 1])
  const small = Array<Uint8Array>(40_000).fill(Uint8Array.from(encodeBlock([])))
  expect((await stepsOf(store, await logOf(store, small))).reduce((sum, step) => sum + step)).toBe(40_000)
})

test('a catalog of a day, and the page of an actor that is in every block, are read', {
  tags: 'night',
}, async () => {
  const store = newStore()
  const frames = Array.from({ length: 43_200 }, (_, n): StoredFrame => {
    return [[`logs/${KEY}/${n}-${'0'.repeat(16)}`, 0, 100, randomBytes(16)], n + 1, n]
  })
  await new Catalog(store).commit(SUMMARY, [archived({ ...emptyLog(KEY), frames })])
  expect((await Catalog.read(store)).logs.get(KEY)?.frames.length).toBe(frames.length)
  const [page] = await store.writeValues(`logs/${KEY}/pages`, [Array.from({ length: 1e6 }, (_, n) => n)])
  expect(await store.read(page!, (value) => (value as number[]).length)).toBe(1e6)
})

test('a process with a small heap survives many manifests that each fit, and a block with a huge header', {
  tags: 'night',
}, async () => {
  const directory = await temporaryDirectory()
  const script = join(directory, 'read.mjs')
  const from = (file: string) => JSON.stringify(new URL(file, import.meta.url))
  await writeFile(
    script,
    `import { randomBytes } from 'node:crypto'
    import { Catalog } from ${from('./catalog.ts')}
    import { MemoryObjects } from ${from('./object-store.ts')}
    import { PartStore } from ${from('./parts.ts')}
    import { emptyLog, LogUpload, StoredLog } from ${from('./stored-log.ts')}
    import { manyItems } from ${from('./test-support/forgery.ts')}
    const store = new PartStore(new MemoryObjects(), '', undefined)
    // The random bytes pay for the Maps, which stay in memory as further items of a tuple.
    const clockSteps = [[1, 1, randomBytes(100_000), Array(20_000).fill(new Map())]]
    const catalog = new Catalog(store)
    for (let n = 0; n < 60; n++) await catalog.commit({ ...${JSON.stringify(SUMMARY)}, clockSteps }, [])
    console.log((await Catalog.read(store)).problems[0].why)
    const header = manyItems(2 ** 22)
    const block = Buffer.concat([Uint8Array.of(${encodeBlock([])[0]}), header.subarray(1, 5), header])
    block.writeUInt32BE(header.length, 1)
    const upload = new LogUpload(store, emptyLog('a'), false)
    await upload.add([block])
    await new StoredLog(store, await upload.flush()).names({ from: '', to: '~' }).next().catch(({ why }) => console.log(why))`,
  )
  const { stdout } = await promisify(execFile)(process.execPath, ['--max-old-space-size=128', script])
  expect(stdout.match(/too much memory/g)).toHaveLength(2)
})

test.each<[string, (part: ArchivePart) => ArchivePart]>([
  ['a path that leads out', ([, ...rest]) => ['../../etc/passwd', ...rest]],
  ['an absolute path', ([, ...rest]) => ['/etc/passwd', ...rest]],
  ['a foreign name', ([, ...rest]) => ['notes', ...rest]],
  ['a length of gigabytes', ([name, offset, , hash]) => [name, offset, 2 ** 32, hash]],
  ['an offset of terabytes', ([name, , length, hash]) => [name, 2 ** 42, length, hash]],
])('a manifest whose part has %s is refused', async (_, forge) => {
  const store = newStore()
  const entry = await logOf(store, [Uint8Array.of(1)])
  await new Catalog(store).commit(SUMMARY, [archived({ ...entry, inventory: forge(entry.frames[0]![0]) })])
  expect(await Catalog.read(store)).toMatchObject({ summary: undefined, problems: [{ why: 'is damaged' }] })
})

test.each([
  { logs: [{ ...archived(emptyLog('../../2' as LogKey)), kept: 0 }] },
  { spans: [{ from: Number.MAX_SAFE_INTEGER }] },
  { base: 1 },
])('a manifest with %j is refused', async (forged) => {
  const store = newStore()
  const sound = { ...SUMMARY, base: 2e9, previous: new Uint8Array(), logs: [], removed: [] }
  await store.putValue(manifestName(2e9), { ...sound, ...forged })
  const { summary, problems, chain } = await Catalog.read(store)
  expect([summary, problems.length, chain]).toEqual([undefined, 1, []])
})

test('a table of frames that repeats a part, or claims other blocks, is refused', async () => {
  const store = newStore()
  const entry = await logOf(store, [Uint8Array.of(1)])
  const [[part]] = entry.frames as [StoredFrame]
  const tables: StoredFrame[][] = [[1, 2].map((end) => [part, end, 0]), [[part, 2, 0]], [[part, 1, 0]], []]
  for (const frames of tables)
    await expect(stepsOf(store, { ...entry, length: 2, frames })).rejects.toThrow(BadObject)
})

test('thousands of bad manifests are neither all kept nor all read', async () => {
  const store = newStore()
  for (let n = 1; n <= 10_000; n++) await store.objects.put(`1/${manifestName(n)}`, Uint8Array.of(1))
  const get = vi.spyOn(store.objects, 'get')
  expect((await Catalog.read(store)).newest).toBe(10_000)
  expect(get.mock.calls.length).toBeLessThan(1000)
  expect((await manifestsIn(store)).length).toBeLessThan(5000)
})

test('[remove-only-own]: the removal of a timeline leaves foreign objects, also among its logs', async () => {
  const objects = new MemoryObjects()
  const timelines = new Timelines(objects, undefined)
  const timeline = (await timelines.begin([], { meshId: KEY, at: 0 }))!
  const store = timelines.storeOf(timeline)
  await new Catalog(store).commit(SUMMARY, [archived(await logOf(store, [Uint8Array.of(1)]))])
  const foreign = [
    '1/logs/app/today',
    `1/logs/${KEY}/notes`,
    '1/manifests/old/0000000007',
    `10/${manifestName(1)}`,
    'timelines/01',
    `timelines/${'9'.repeat(30)}`,
  ]
  for (const name of foreign) await objects.put(name, Uint8Array.of(1))
  expect([await timelines.all(), await manifestsIn(store), await logsIn(store)]).toEqual([
    [timeline],
    [1],
    new Set([KEY]),
  ])
  await timelines.remove(timeline)
  expect([...objects.objects.keys()]).toEqual(foreign)
})

test('with a key, a plain marker as 0.4 wrote it counts only if encrypted manifests name its mesh', async () => {
  const key = new Cipher(randomBytes(32))
  const timelineOf = async (meshId: string, manifestsKey?: Cipher | 'none') => {
    const objects = new MemoryObjects()
    const part = plainPart(encode({ meshId, at: 1 }))
    await objects.put('timelines/1', Buffer.concat([hashOf(part), part]))
    if (manifestsKey !== 'none')
      await new Catalog(new PartStore(objects, '1/', manifestsKey)).commit(SUMMARY, [])
    return (await new Timelines(objects, key).all())[0]
  }
  expect(await timelineOf(KEY, key)).toEqual({ number: 1, meshId: KEY, at: 1, oldRelease: '0.4' })
  expect(await timelineOf('another', key)).toMatchObject({ meshId: KEY, damage: expect.any(BadObject) })
  expect(await timelineOf(KEY, 'none')).toMatchObject({ meshId: '', damage: expect.any(BadObject) })
  await expect(timelineOf(KEY)).rejects.toThrow('without a key')
})
