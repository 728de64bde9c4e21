import { expect, test } from 'vitest'
import { runRescueSeed } from './rescue-seed.ts'

const SEEDS = Number(process.env.RESCUE_SEEDS ?? 30)
/** A seed with attached processes costs several times as much, so most have theirs only on request. */
const LAST_WITH_PROCESSES = process.env.RESCUE_SEEDS ? SEEDS : 4

test('a registry without its majority is rescued during other faults: one generation, every actor is reported and answers', {
  timeout: 600_000,
}, async () => {
  const wrong: string[] = []
  let attempts = 0
  for (let seed = 1; seed <= SEEDS; seed++) {
    const result = await runRescueSeed(seed, seed > LAST_WITH_PROCESSES ? { hasProcesses: false } : {}).catch(
      (error: Error) => ({
        wrong: [error.message],
        attempts: 0,
      }),
    )
    attempts += result.attempts
    wrong.push(...result.wrong.map((text) => `seed ${seed}: ${text}`))
  }
  expect(wrong).toEqual([])
  expect(attempts).toBeGreaterThan(SEEDS)
})
