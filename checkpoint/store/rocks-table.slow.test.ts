// A table with damaged files fails, or is as it was after one of its writes. It never just lacks a row.

import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { extname, join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { RocksTable } from './rocks-table.ts'

const WRITES = 3
/** Each write has rows all over the table, in several of RocksDB's blocks. */
const KEYS = Array.from({ length: 300 * WRITES }, (_, n) => `k${1000 + n}`)
const keysOf = (isMeant: (write: number) => boolean) => KEYS.filter((_, n) => isMeant(n % WRITES))

const root = mkdtempSync(join(tmpdir(), 'table-'))
afterAll(() => rmSync(root, { recursive: true }))
const copy = (from: string, to: string) => cpSync(join(root, from), join(root, to), { recursive: true })
const filesOf = (name: string) => readdirSync(join(root, name)).filter((file) => !/^(LO|OPTIONS)/.test(file))

// Each opening moves the write-ahead log into a sorted file.
beforeAll(async () => {
  for (const name of ['own', 'other'])
    for (let write = 0; write < WRITES; write++) {
      const table = new RocksTable(join(root, name))
      await table.write(keysOf((each) => each === write).map((key) => [key, Buffer.alloc(100, name)]))
      await table.close()
      if (name === 'own' && write === 1) copy('own', 'older')
    }
})

const kindOf = (file: string) => extname(file) || file.split('-')[0]
function sameIn(name: string, file: string): Buffer {
  const alike = filesOf(name).filter((each) => kindOf(each) === kindOf(file))
  return readFileSync(join(root, name, alike.includes(file) ? file : alike.at(-1)!))
}

const DAMAGES: Record<string, (bytes: Buffer, file: string) => Uint8Array | undefined> = {
  deleted: () => undefined,
  emptied: () => Buffer.of(),
  halved: (bytes) => bytes.subarray(0, bytes.length >> 1),
  'a little shorter': (bytes) => bytes.subarray(0, bytes.length * 0.8),
  flipped: (bytes) => bytes.map((byte, n) => (n === bytes.length >> 1 ? byte ^ 1 : byte)),
  'partly zeroed': (bytes) => bytes.fill(0, bytes.length >> 1),
  older: (_, file) => sameIn('older', file),
  'that of another table': (_, file) => sameIn('other', file),
}

test.each(Object.keys(DAMAGES).flatMap((damage) => ['closed', 'open'].map((when) => [damage, when])))(
  'no row is silently missing if a file is %s while the table is %s',
  async (damage, when) => {
    const sound = Array.from({ length: WRITES + 1 }, (_, n) => keysOf((write) => write < n).join())
    const allowed = ['failed', ...(when === 'open' ? sound.slice(-1) : sound)]
    for (let n = 0; n < filesOf('own').length; n++) {
      copy('own', 'damaged')
      const table = new RocksTable(join(root, 'damaged'))
      if (when === 'open') await table.get(['a'])
      const file = filesOf('damaged')[n]!
      const path = join(root, 'damaged', file)
      const bytes = DAMAGES[damage]!(readFileSync(path), file)
      if (bytes === undefined) rmSync(path)
      else writeFileSync(path, bytes)
      const shown = (key: string, value: Uint8Array) => (Buffer.alloc(100, 'own').equals(value) ? key : '?')
      const listed = await table.range('k', 'l', KEYS.length).then(
        (rows) => rows.map((row) => shown(...row)).join(),
        () => 'failed',
      )
      const got = await table.get(KEYS).then(
        (values) => values.flatMap((value, at) => (value ? shown(KEYS[at]!, value) : [])).join(),
        () => 'failed',
      )
      await table.clear()
      expect.soft([allowed.includes(listed), allowed.includes(got)], file).toEqual([true, true])
    }
  },
)
