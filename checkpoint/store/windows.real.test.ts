// The store under the rules that Windows has for open files. They are imitated here, because Wine lacks those for locks.

import { fstatSync, readdirSync, readFileSync, statSync } from 'node:fs'
import fs, { open, readFile } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { isDamage, lockDirectory } from './directory.ts'
import { replaceFile } from './files.ts'
import { openHypercoreStore } from './hypercore-store.ts'
import { temporaryDirectory } from './test-support/temporary-directory.ts'

/** What Linux knows about each descriptor that this process has for the file. */
function descriptorsOf(path: string): string[] {
  const file = statSync(path, { throwIfNoEntry: false })
  return readdirSync('/proc/self/fd').flatMap((fd) => {
    try {
      const { dev, ino } = fstatSync(Number(fd))
      return dev === file?.dev && ino === file.ino ? [readFileSync(`/proc/self/fdinfo/${fd}`, 'utf8')] : []
    } catch {
      return [] // It was closed meanwhile.
    }
  })
}

const real = { ...fs }
const refuse = (code: string, what: string) => Promise.reject(Object.assign(new Error(what), { code }))
Object.assign(fs, {
  async open(path: string, flags: string, mode?: number) {
    const sync = () => refuse('EPERM', `${path} is open only for reading`)
    return Object.assign(await real.open(path, flags, mode), /[wa+]/.test(flags) || { sync, datasync: sync })
  },
  rename: (from: string, to: string) =>
    descriptorsOf(to).length > 0 ? refuse('EPERM', `${to} is open`) : real.rename(from, to),
  readFile: (path: string, encoding: 'utf8') =>
    /^lock:/m.test(descriptorsOf(path).join(''))
      ? refuse('EBUSY', `${path} is locked`)
      : real.readFile(path, encoding),
})
syncBuiltinESMExports()

function directoryOnWindows(): Promise<string> {
  vi.spyOn(process, 'platform', 'get').mockReturnValue('win32')
  onTestFinished(() => void vi.restoreAllMocks())
  return temporaryDirectory()
}

describe.runIf(process.platform === 'linux')('on Windows', () => {
  it('a store opens, rewrites its hard state, closes and opens again', async () => {
    const directory = await directoryOnWindows()
    const start = () => openHypercoreStore({ directory, random: () => 'ab'.repeat(16) })
    const store = await start()
    const hardState = statSync(join(directory, 'hard-state')).ino
    const ahead = statSync(join(directory, 'write-ahead')).ino
    for (const address of ['x'.repeat(5_000_000), 'last'])
      await store.persist({ peers: { ['other' as never]: [address] } })
    await store.close()
    expect(statSync(join(directory, 'hard-state')).ino).not.toBe(hardState)
    expect(statSync(join(directory, 'write-ahead')).ino).not.toBe(ahead)
    const again = await start()
    await again.close()
    expect(again.hardState.peers).toEqual({ other: ['last'] })
  })

  it('the lock is on a descriptor that may do more than append', async () => {
    const path = await directoryOnWindows()
    const lock = await lockDirectory({ path })
    const descriptors = descriptorsOf(join(path, 'lock'))
    await lock.close()
    expect(descriptors).toEqual([expect.stringMatching(/^flags:\s+\d+2$/m)]) // O_RDWR
  })

  it('a file is replaced once another program lets go of it, and otherwise the error says what to do', async () => {
    const path = join(await directoryOnWindows(), 'file')
    const scanner = await open(path, 'w')
    let now = 0
    const clock = vi.spyOn(performance, 'now').mockImplementation(() => (now += 1000))
    await expect(replaceFile(path, Buffer.from('new'))).rejects.toThrow('virus scanner')
    clock.mockImplementation(() => {
      if (clock.mock.calls.length === 3) void scanner.close()
      return 0
    })
    clock.mockClear()
    await (await replaceFile(path, Buffer.from('new'))).close()
    expect(await readFile(path, 'utf8')).toBe('new')
  })
})

it.each([
  ['Failed to WriteFile: db/000004.log: Es steht nicht genug Speicherplatz zur Verfügung.', false],
  ['Failed to create lock file: db/LOCK: Zugriff verweigert', false],
  ['NewRandomAccessFile failed to Create/Open: db/000009.sst: Access is denied.', false],
  ['Failed to open NewSequentialFile db/CURRENT: it is being used by another process.', false],
  [
    'NewRandomAccessFile failed to Create/Open: db/000009.sst: The system cannot find the file specified.',
    true,
  ],
])('rocksdb on Windows says "%s", which is damage: %s', (message, expected) => {
  expect(isDamage(Object.assign(new Error(message), { code: 'EIO' }))).toBe(expected)
})
