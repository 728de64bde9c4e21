import { expect, test } from 'vitest'
import { bootId, peerId } from '../ids.ts'
import { Reach } from '../membership/reach.ts'
import type { PeerVerdict } from '../membership/verdict.ts'
import { CutOffHosts } from './cut-off.ts'

/** Whether the head recovers a host that has lacked links to some of its replicas `a` and `b` for `ms`. */
function isRecovered(
  unreached: string[],
  verdicts: Record<string, Partial<PeerVerdict>>,
  ms = 1000,
): boolean {
  const boot = bootId(peerId('host'), '1')
  const replicas = [{ peer: 'host', unreached }, { peer: 'a' }, { peer: 'b' }]
  const env = { now: 0 }
  const membership = {
    reach: () => new Reach(replicas as never),
    verdict: (peer: string) => ({ peer: 'good', link: 'good', isStable: true, ...verdicts[peer] }),
  }
  const plan = { owners: () => ({ betterFor: () => 'a' }) }
  const state = {
    journals: { recent: () => [{ boot, replicas, status: { kind: 'open' } }] },
    shards: new Map([['Counter/x', { owner: boot }]]),
  }
  const hosts = new CutOffHosts({ env, membership, plan } as never)
  hosts.has(state as never, boot)
  env.now = ms
  return hosts.has(state as never, boot)
}

test('a host without links to its suspect replicas is cut off only if they answer the head', () => {
  const answering = { isStable: false }
  const silent = { isStable: false, link: 'degraded' } as const
  expect(isRecovered(['a', 'b'], { a: answering, b: answering })).toBe(true)
  expect(isRecovered(['a', 'b'], { a: silent, b: silent })).toBe(false)
})

test('a replica that is down does not count towards the quorum of a host', () => {
  expect(isRecovered(['a'], {})).toBe(false)
  expect(isRecovered(['a'], { b: { peer: 'down', link: 'down', isStable: false } })).toBe(true)
})

test('a host gets a moment for its other links when a partition heals', () => {
  expect(isRecovered(['a', 'b'], {}, 200)).toBe(false)
})
