import { expect, test } from 'vitest'
import { Bench, pointerOf } from '../test-support/role.ts'
import { Election, type ElectionParts } from './election.ts'

/** Whether the peer with the lowest ID tries at once, although the head is alive and has just made progress. */
function tries(hasStoppedHead: boolean): boolean {
  const { env } = new Bench('a', ['b', 'c'])
  const pointer = pointerOf('b', ['a', 'b', 'c'])
  let hasTried = false
  const parts = {
    env,
    pointers: { current: pointer },
    follower: { progressAt: env.now },
    head: { sealed: false, writing: false },
    membership: {
      self: { description: { canHost: true, canKeep: true } },
      doubt: 1,
      get: () => ({ boot: pointer.writer, liveness: 'alive' }),
      hasEnded: () => false,
      isGone: () => false,
      live: () => [],
      reach: () => ({ isCutOff: () => false }),
    },
    candidate: {
      active: false,
      hasStoppedHead,
      campaign: () => {
        hasTried = true
      },
    },
  }
  new Election(parts as unknown as ElectionParts).tick()
  return hasTried
}

test('candidate C11: who has sealed a majority does not wait for the time-out of the head', () => {
  expect([tries(false), tries(true)]).toEqual([false, true])
})
