// The short run of the fuzzer. Its seed is fixed and its rounds are limited, so a faster machine tries no other inputs.

import { expect, test } from 'vitest'
import { Campaign } from './campaign.ts'

test('no decoder is harmed by the kept inputs, the attacks, or a minute of fuzzing', async () => {
  const campaign = await new Campaign({ seed: 1, rounds: 300, forMs: 60_000 }).run()
  expect(campaign.findings).toEqual([])
  // A target whose seeds are refused at once, or whose code has no counters, would test nothing.
  const idle = [...campaign.targets].filter(([, { branches }]) => branches < 10)
  expect(idle).toEqual([])
  expect(campaign.targets.size).toBeGreaterThan(20)
}, 180_000)
