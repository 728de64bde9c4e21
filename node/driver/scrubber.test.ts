import { hash } from 'node:crypto'
import { expect, test } from 'vitest'
import { type LogKey, logKey } from '../../mesh/ids.ts'
import { TestClock } from '../../testnet/in-process/test-support/clocks.ts'
import { Background } from '../scheduling/background.ts'
import { Scrubber } from './scrubber.ts'

const BLOCKS = 40
const BLOCK_BYTES = 256 * 1024
/** A round over these takes 17 minutes. */
const LOGS = Array.from({ length: 100 }, (_, n) => logKey(hash('sha256', `${n}`)))
const ROUND_MS = 1_000_000

test('[scrub-follows-the-clock]: processes that each live for a fraction of a round read all logs between them', async () => {
  const clock = new TestClock()
  const unread = new Set(LOGS)
  const store = {
    length: async () => BLOCKS,
    size: async () => BLOCKS * BLOCK_BYTES,
    async read(log: LogKey, from: number) {
      if (from === BLOCKS - 1) unread.delete(log)
      return [new Uint8Array(BLOCK_BYTES)] // The reader owns what a store returns.
    },
  }
  for (const until = clock.now() + 8 * ROUND_MS; clock.now() < until && unread.size > 0;) {
    const scrubber = new Scrubber(store, clock, new Background(clock, 1000), () => LOGS)
    await clock.run(ROUND_MS / 7)
    scrubber.stop()
  }
  expect(unread).toEqual(new Set())
})
