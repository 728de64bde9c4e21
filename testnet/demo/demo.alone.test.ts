// A shorter demo of `mesh testnet`, with the same kills and the same count.

import { expect, onTestFinished, test } from 'vitest'
import { runDemo } from './demo.ts'

test('nothing acknowledged is lost or applied twice when the busiest host and then the head are killed', async () => {
  const leftMs: number[] = []
  const result = await runDemo({
    seconds: 4,
    actors: 20,
    rate: 100,
    teardown: onTestFinished,
    onProgress: (progress) => void leftMs.push(progress.leftMs),
  })
  expect(leftMs[0]).toBeGreaterThan(4000)
  expect(leftMs.at(-1)).toBeLessThan(100)
  expect(result).toMatchObject({ comparison: { lost: [], twice: [] }, reunited: true, ok: true })
  expect(result.acknowledged).toBeGreaterThan(200)
  expect(result.kills.map((kill) => kill.what)).toEqual(['busiest host', 'head'])
}, 120_000)
