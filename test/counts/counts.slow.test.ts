// Holds what a request costs, so that a feature cannot make every call dearer unseen. If a count has to change, take the new
// one from `npx node --no-opt --no-maglev test/counts/main.ts`, and give the reason in the commit.

import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import type { RequestCounts } from './main.ts'

const EXPECTED: Readonly<Record<string, RequestCounts>> = {
  read: { activations: 0, messages: 3.5, allocatedKiB: 74 },
  change: { activations: 1, messages: 5.8, allocatedKiB: 291 },
  page: { activations: 0, messages: 6.8, allocatedKiB: 352 },
  transaction: { activations: 2, messages: 16.8, allocatedKiB: 779 },
  scan: { activations: 0, messages: 21, allocatedKiB: 2370 },
}

/** Any change of the protocol gives the shards other owners, and so a few more or fewer calls have to travel. */
const TOLERANCE = 0.1

test('requests to sleeping actors cost the expected activations, messages and allocated bytes', async () => {
  const program = ['--no-opt', '--no-maglev', join(import.meta.dirname, 'main.ts')]
  const counts: typeof EXPECTED = JSON.parse((await promisify(execFile)(process.execPath, program)).stdout)
  expect(Object.keys(counts)).toEqual(Object.keys(EXPECTED))
  for (const [request, expected] of Object.entries(EXPECTED))
    for (const [name, wanted] of Object.entries(expected)) {
      const found = counts[request]![name as keyof RequestCounts]
      // A gain fails too, or a later loss could hide in it.
      expect
        .soft(Math.abs(found - wanted), `${name} of a ${request}: ${found}, not ${wanted}`)
        .toBeLessThanOrEqual(wanted * TOLERANCE)
    }
})
