import { expect, test } from 'vitest'
import { ByteSemaphore } from './byte-semaphore.ts'

test('[sizes-take-turns]: small work overtakes a flood of large work, of which only one runs at a time', async () => {
  const semaphore = new ByteSemaphore(100)
  const begun: number[] = []
  let [running, most] = [0, 0]
  const run = (bytes: number) =>
    semaphore.run(bytes, async () => {
      begun.push(bytes)
      running += bytes
      most = Math.max(most, running)
      await null
      running -= bytes
      throw new Error('a failure frees the room, too')
    })
  await Promise.allSettled([500, 501, 502, 503, 1, 1].map(run))
  expect(begun).toEqual([500, 501, 1, 1, 502, 503])
  expect(most).toBeLessThan(600)
})
