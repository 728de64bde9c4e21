import { expect, test } from 'vitest'
import { peerId } from '../ids.ts'
import { defaultMeshSettings } from '../settings.ts'
import { MembershipEnv } from './env.ts'
import type { Links } from './links.ts'
import type { Reach } from './reach.ts'
import { Verdicts } from './verdict.ts'
import type { MembershipView } from './view.ts'

test('a slow link that is needed stays good while a lossy one works for a moment', () => {
  const [self, far] = [peerId('self'), peerId('far')]
  const env = new MembershipEnv(defaultMeshSettings.membership, Math.random)
  const table = new Map([[far, { peer: far, liveness: 'alive', connected: true, since: 0 }]])
  const reach = { lacksLinks: true, isCutOff: () => false, areApart: () => true }
  const verdicts = new Verdicts(
    env,
    { self: { peer: self }, table } as unknown as MembershipView,
    { isSlow: () => true } as unknown as Links,
    () => reach as unknown as Reach,
  )
  verdicts.tick()
  expect(verdicts.of(far).link).toBe('good')
  reach.lacksLinks = false
  env.now += env.settings.holdDownMs - 1
  verdicts.tick()
  expect(verdicts.of(far).link).toBe('good')
  env.now += 1
  expect(verdicts.of(far).link).toBe('down')
})
