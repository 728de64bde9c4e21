import { randomBytes } from 'node:crypto'
import { describe, expect, it } from 'vitest'
import type { ActorKey, LogKey } from '../mesh-types.ts'
import { encodeBlock } from '../records/records.ts'
import { Cipher } from './cipher.ts'
import { MemoryObjects } from './object-store.ts'
import { PartStore } from './parts.ts'
import { emptyLog, LogUpload, StoredLog, sharedKey } from './stored-log.ts'

const KEY = 'ab'.repeat(32) as LogKey
const nameOf = (n: number) => `Note/${String(n).padStart(5, '0')}` as ActorKey
/** Block n has the stamp 10 n, and ten actors of its own beside `Note/busy`. */
const blockAt = (n: number): Uint8Array =>
  encodeBlock(
    [...Array.from({ length: 10 }, (_, each) => nameOf(10 * n + each)), 'Note/busy' as ActorKey].map(
      (actor) => ({
        ...{ actor, incarnation: 1, epoch: 1, sequence: n, kind: 'snapshot' as const, part: 0, parts: 1 },
        bytes: randomBytes(1000),
      }),
    ),
    10 * n,
  )
const blocks = Array.from({ length: 600 }, (_, n) => blockAt(n))
const newKey = () => new Cipher(randomBytes(32))
const joined = (some: readonly Uint8Array[]): string => Buffer.concat(some).toString('base64')

async function all<Item>(source: AsyncIterable<Item>): Promise<Item[]> {
  const items: Item[] = []
  for await (const item of source) items.push(item)
  return items
}

async function stored(key?: Cipher) {
  const objects = new MemoryObjects()
  const store = new PartStore(objects, '1/', key)
  const first = new LogUpload(store, emptyLog(KEY), true)
  await first.add(blocks.slice(0, 70))
  const second = new LogUpload(store, await first.flush(), true)
  await second.add(blocks.slice(70))
  const open = await second.flush()
  return { objects, store, open, finished: await second.finish() }
}

describe('a stored log', () => {
  it.each(['open', 'finished'] as const)('is read by block, by stamp and by name while %s', async (stage) => {
    const made = await stored(newKey())
    const log = new StoredLog(made.store, made[stage])
    expect(joined(await log.read([0, 69, 70, 599]))).toBe(joined([0, 69, 70, 599].map((n) => blocks[n]!)))
    expect(joined((await all(log.scan(3, 590))).flat())).toBe(joined(blocks.slice(3, 590)))
    const stamps = [0, 9, 10, 695, 5989, 5990]
    expect(await Promise.all(stamps.map((stamp) => log.lengthAt(stamp)))).toEqual([1, 1, 2, 70, 599, 600])
    const names = async (from: string, to: string) => (await all(log.names({ from, to }))).flat()
    expect(await names(nameOf(699), nameOf(701))).toEqual([
      [nameOf(699), [69]],
      [nameOf(700), [70]],
    ])
    expect(await names('Note/busy', 'Note/busz')).toEqual([['Note/busy', [...blocks.keys()]]])
    expect(await names('Note/', 'Note0')).toHaveLength(6001)
    expect(await names('A', 'B')).toEqual([])
  })

  it('[ended-log-shares-nothing] is read from shared chunks while it is open, and needs none once it has ended', async () => {
    const objects = new MemoryObjects()
    const store = new PartStore(objects, '1/', newKey())
    const [upload, other] = [KEY, 'cd' as LogKey].map((key) => new LogUpload(store, emptyLog(key), true)) as [
      LogUpload,
      LogUpload,
    ]
    for (let n = 0; n < 100; n += 20) {
      await upload.add(blocks.slice(n, n + 20))
      await other.add([blockAt(n)])
      if (n === 40) await upload.flush()
      else await LogUpload.flushTogether(store, sharedKey(1), [other, upload])
    }
    const [open, claimed] = [await upload.flush(), new Set<string>()]
    expect(joined((await all(new StoredLog(store, open, claimed).scan())).flat())).toBe(
      joined(blocks.slice(0, 100)),
    )
    // Otherwise a forger could have one part stand for any number of logs.
    await expect(new StoredLog(store, open, claimed).frames()).rejects.toThrow('forged')

    const ended = await new LogUpload(store, open, true).finish(async function* (from, to) {
      yield blocks.slice(from, Math.min(to, 30))
    })
    await store.removeAll('logs/shared-1/')
    const log = new StoredLog(store, ended)
    expect(joined((await all(log.scan())).flat())).toBe(joined(blocks.slice(0, 100)))
    expect([ended.shared, await log.lengthAt(705)]).toEqual([undefined, 71])
    expect(ended.bytes).toBe((await objects.list('1/')).reduce((sum, { bytes }) => sum + bytes, 0))
  })

  it('shows no name with a key, and is refused without it, with another one, and if it lacks one', async () => {
    const { objects, finished } = await stored(newKey())
    const read = (from: MemoryObjects, entry = finished, key?: Cipher) =>
      new StoredLog(new PartStore(from, '1/', key), entry).read([0])
    expect(Buffer.concat([...objects.objects.values()]).includes('Note/')).toBe(false)
    await expect(read(objects)).rejects.toThrow('needs its key')
    await expect(read(objects, finished, newKey())).rejects.toThrow('needs its key')
    const plain = await stored()
    await expect(read(plain.objects, plain.finished, newKey())).rejects.toThrow('written without a key')
  })

  it.for([undefined, newKey()])(
    'names each object that is missing, changed or cut short (%#)',
    async (key) => {
      const { objects, store, finished } = await stored(key)
      const readAll = async () => {
        const log = new StoredLog(store, finished)
        await all(log.scan())
        await all(log.names({ from: '', to: '~' }))
      }
      for (const [name, content] of [...objects.objects]) {
        for (const spoiled of [content.with(-1, content.at(-1)! ^ 1), content.subarray(0, -1), undefined]) {
          if (spoiled) objects.objects.set(name, spoiled)
          else objects.objects.delete(name)
          await expect(readAll()).rejects.toMatchObject({ object: name })
        }
        objects.objects.set(name, content)
      }
    },
  )
})
