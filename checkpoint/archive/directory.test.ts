import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { chown, mkdir, readdir, stat, symlink, truncate, utimes, writeFile } from 'node:fs/promises'
import { join, sep } from 'node:path'
import { describe, expect, test } from 'vitest'
import { temporaryDirectory } from '../store/test-support/temporary-directory.ts'
import { DirectoryObjects } from './directory.ts'
import { MOST_READ_BYTES, StoreUnavailable } from './object-store.ts'
import { conformsToObjectStore, namesIn, textOf } from './test-support/conformance.ts'

const BYTES = Buffer.from('bytes')

test('a share that is not mounted gets no directory in its place', async () => {
  const path = join(await temporaryDirectory(), 'mesh', 'shop')
  await expect(new DirectoryObjects(path).put('a', BYTES)).rejects.toThrow(
    'mesh is not there. Mount its disk',
  )
})

describe.each([true, false])('a directory, with hard links: %s', (hasLinks) => {
  conformsToObjectStore(async () => {
    const path = join(await temporaryDirectory(), 'not-yet')
    return () => new DirectoryObjects(path, { hasLinks })
  })

  test('only a put creates it; its files are private, and only a .gitignore stays after the last object', async () => {
    const top = await temporaryDirectory()
    const store = new DirectoryObjects(join(top, 'archive'), { hasLinks })
    await Promise.all([store.get('a/b'), store.list(''), store.remove(['a/b'])])
    expect(await readdir(top)).toEqual([])
    for (const name of ['a/b/c', 'a/b/c', 'a/d']) await store.put(name, BYTES)
    const modeOf = async (name: string) => (await stat(join(store.address, name))).mode & 0o777
    expect(await Promise.all(['', 'a', 'a/b', 'a/b/c'].map(modeOf))).toEqual([0o700, 0o700, 0o700, 0o600])
    await store.remove(['a/b/c'])
    expect(await readdir(join(store.address, 'a'))).toEqual(['d'])
    await store.remove(['a/d'])
    expect(await readdir(store.address)).toEqual(['.gitignore'])
  })
})

test.runIf(process.geteuid?.() === 0)('root adds nothing to the archive of another user', async () => {
  const path = await temporaryDirectory()
  await new DirectoryObjects(path).put('a/b', BYTES)
  await chown(join(path, 'a'), 65_534, 65_534)
  await expect(new DirectoryObjects(path).put('c/d', BYTES)).rejects.toThrow('belongs to the user 65534')
  expect(await readdir(path)).toEqual(['a'])
})

test('foreign files stay; leftovers of writers go when they are old; neither is listed', async () => {
  const path = await temporaryDirectory()
  await mkdir(join(path, 'lost+found'))
  for (const name of ['.DS_Store', 'lost+found/1', '.unfinished-old', '.unfinished-new'])
    await writeFile(join(path, name), 'x')
  for (const name of ['.DS_Store', '.unfinished-old']) await utimes(join(path, name), 1, 1)
  const store = new DirectoryObjects(path)
  expect(await namesIn(store)).toEqual([])
  await store.put('a', BYTES)
  expect((await readdir(path)).sort()).toEqual(['.DS_Store', '.unfinished-new', 'a', 'lost+found'])
})

test('[only-plain-files]: nothing is read, listed, written or removed through a link, and a FIFO blocks nothing', async () => {
  const [path, outside] = [await temporaryDirectory(), await temporaryDirectory()]
  await mkdir(join(outside, 'empty'))
  await writeFile(join(outside, 'secret'), 'x')
  await symlink(outside, join(path, 'folder'))
  await symlink(join(outside, 'secret'), join(path, 'file'))
  await symlink('/dev/zero', join(path, 'device'))
  await symlink(path, join(path, 'circle'))
  execFileSync('mkfifo', [join(path, 'fifo')])
  const store = new DirectoryObjects(path)
  const names = ['folder/secret', 'folder/empty/new', 'file', 'device', 'fifo', 'fifo/a']
  for (const name of names) {
    expect(await store.get(name)).toBeUndefined()
    await expect(store.put(name, BYTES)).rejects.toThrow('is in the way')
  }
  expect([await namesIn(store), await namesIn(store, 'folder/')]).toEqual([[], []])
  await store.remove(names)
  expect((await readdir(outside, { recursive: true })).sort()).toEqual(['empty', 'secret'])
  expect(await readdir(path)).toHaveLength(5)
})

test('the directory itself may be a link, and a huge file is not read whole', async () => {
  const [real, link] = [await temporaryDirectory(), join(await temporaryDirectory(), 'link')]
  await symlink(real, link)
  const store = new DirectoryObjects(link)
  await store.put('a', BYTES)
  await truncate(join(real, 'a'), 2 ** 34)
  expect((await store.get('a'))?.length).toBe(MOST_READ_BYTES)
})

test('without links, the claim of a killed writer is taken over', async () => {
  const path = await temporaryDirectory()
  const claim = join(path, `.unfinished-${createHash('sha256').update(`${sep}a`).digest('hex')}`)
  await mkdir(claim)
  await writeFile(join(claim, '.unfinished-killed'), 'other')
  const store = new DirectoryObjects(path, { hasLinks: false })
  expect(await store.put('a', BYTES)).toBe(true)
  expect(textOf(await store.get('a'))).toBe('bytes')
  expect((await readdir(path)).sort()).toEqual(['.unfinished-killed', 'a'])
})

test('a file in the place of the directory is no empty archive', async () => {
  const path = join(await temporaryDirectory(), 'file')
  await writeFile(path, '')
  const store = new DirectoryObjects(path)
  await expect(store.list('')).rejects.toThrow(StoreUnavailable)
  await expect(store.get('a')).rejects.toThrow(StoreUnavailable)
  await expect(store.put('a', BYTES)).rejects.toThrow('must be a directory')
})
