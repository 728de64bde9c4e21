import { expect, test } from 'vitest'
import { bootId, peerId } from '../ids.ts'
import { Reach } from '../membership/reach.ts'
import { CutOffHosts } from './cut-off.ts'

function isCutOff(keepersAnswer: boolean): boolean {
  const boot = bootId(peerId('host'), '1')
  const keepers = [
    { peer: 'host', liveness: 'alive', unreached: ['a', 'b'] },
    { peer: 'a', liveness: 'suspect' },
    { peer: 'b', liveness: 'suspect' },
  ]
  const env = { now: 0, self: 'head', reaches: () => true }
  const membership = {
    get: (peer: string) => keepers.find((keeper) => keeper.peer === peer),
    reach: () => new Reach(keepers as never),
    isGone: () => false,
    asks: () => keepersAnswer,
  }
  const plan = { homes: () => ({ betterFor: () => 'a' }) }
  const state = {
    journals: new Map([['journal', { boot, keepers, status: { kind: 'open' } }]]),
    actors: new Map([['Counter/x', { home: boot }]]),
  }
  const hosts = new CutOffHosts({ env, membership, plan } as never)
  hosts.has(state as never, boot)
  env.now = 1000
  return hosts.has(state as never, boot)
}

test('a host without links to its suspect keepers is cut off only if they answer the head', () => {
  expect(isCutOff(true)).toBe(true)
  expect(isCutOff(false)).toBe(false)
})
