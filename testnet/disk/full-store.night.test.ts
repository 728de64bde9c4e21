// The store on a real file system that has not a byte left, again and again.

import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { openHypercoreStore } from '../../checkpoint/store/hypercore-store.ts'
import { temporaryDirectory } from '../../checkpoint/store/test-support/temporary-directory.ts'
import type { LogKey } from '../../mesh/ids.ts'
import { canMount, SmallDisk } from '../test-support/small-disk.ts'

test.skipIf(!canMount()).each([300, 20_000, 100_000, 200_000])(
  '[write-awaits-room]: blocks of %i bytes wait for room, and none is lost',
  async (bytes) => {
    const disk = new SmallDisk(await temporaryDirectory(), 100)
    const options = {
      directory: join(disk.path, 'store'),
      random: () => randomBytes(16).toString('hex'),
      writeBufferBytes: 256 * 1024,
      maxAheadBytes: 256 * 1024,
    }
    const store = await openHypercoreStore(options)
    const written = new Map<LogKey, Buffer[]>()
    let isOver = false
    const write = async (): Promise<void> => {
      for (let n = 0; !isOver; n++) {
        const key = await store.createLog()
        const blocks = Array.from({ length: 5 }, () => randomBytes(bytes))
        await store.persist({ logs: { [key]: { key, class: 'journal', ordinal: n } } })
        for (const block of blocks) await store.append(key, block)
        await store.sync()
        if (n % 2 === 0) while ((await store.moveToFile(key, blocks.length)) === 'more');
        if (n % 3 === 0) written.set(key, blocks)
        else await store.drop(key)
        if (n % 5 === 0) await store.purge().catch((error) => expect(String(error)).toContain('no room'))
        await delay(bytes / 10_000)
      }
    }
    const disturb = async (): Promise<void> => {
      for (let round = 0; round < 5; round++) {
        const before = written.size
        await expect.poll(() => written.size, { interval: 7, timeout: 20_000 }).toBeGreaterThan(before)
        disk.occupy()
        await delay(250)
        disk.vacate()
      }
      isOver = true
    }
    await Promise.all([write(), write(), write(), disturb()])
    await store.close()

    const again = await openHypercoreStore(options)
    expect(again.repairs).toEqual([])
    for (const [key, blocks] of written)
      expect(Buffer.concat(await again.read(key, 0, 9)).equals(Buffer.concat(blocks))).toBe(true)
    await again.close()
  },
)
