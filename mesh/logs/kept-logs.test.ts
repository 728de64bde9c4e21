// Forgetting the names of retired logs, by a store that has just started: the registry it has applied so far is older than
// what is on its disk.

import { expect, test } from 'vitest'
import { doorWithoutKeys } from '../door.ts'
import { Env } from '../env.ts'
import { bootId, type LogKey, logKey, peerId, storeId } from '../ids.ts'
import type { LogHardState } from '../log-types.ts'
import { defaultMeshSettings } from '../settings.ts'
import { Bench, noOpinions } from '../test-support/role.ts'
import { KeptLogs } from './kept-logs.ts'

const key = (name: string): LogKey => logKey(name.repeat(32))
const journal = (name: string, ordinal: number): LogHardState => ({
  key: key(name),
  class: 'journal',
  ordinal,
})
const gone = (name: string, ordinal: number): LogHardState => ({
  ...journal(name, ordinal),
  retired: true,
  dropped: true,
})

function started(logs: readonly LogHardState[], journalLowWaterMark: number) {
  const env = new Env({
    stamp: () => 0,
    self: peerId('a'),
    boot: bootId(peerId('a'), '1'),
    store: storeId('1'),
    settings: { ...defaultMeshSettings, retiredNames: 1 },
    codec: {
      encode: () => new Uint8Array(),
      decode: () => undefined,
      whyUnreadable: () => undefined,
      livesIn: () => [],
    },
    random: { id: () => '', number: () => 0 },
    door: doorWithoutKeys(() => undefined),
    opinions: noOpinions,
  })
  const hardState = {
    storeId: storeId('1'),
    boots: [],
    peers: {},
    journalLowWaterMark,
    logs: Object.fromEntries(logs.map((each) => [each.key, each])),
  }
  const kept = new KeptLogs(env, hardState, new Map())
  const isForgotten = (name: string, ordinal: number) =>
    kept.isForgotten(key(name), 'journal', ordinal, undefined)
  return { env, kept, isForgotten }
}

test('[forget-only-below-mark] a name is kept until the low-water mark is above its ordinal', () => {
  const { env, kept, isForgotten } = started([gone('aa', 3), gone('bb', 7)], 0)
  kept.forgetRetired(5, () => [])
  expect(kept.get(key('aa'))).toBeUndefined()
  expect(isForgotten('aa', 3)).toBe(true)
  expect(kept.get(key('bb'))?.hardState.retired).toBe(true)
  expect(env.takeEffects()).toMatchObject([
    { type: 'persist', patch: { journalLowWaterMark: 5, logs: { [key('aa')]: null } } },
  ])
})

test('[forget-only-below-mark] a journal that was forgotten is not taken up again because an older registry has it', () => {
  const { kept, isForgotten } = started([gone('aa', 3)], 9)
  kept.forgetRetired(5, () => [journal('bb', 4)])
  expect(kept.get(key('bb'))).toBeUndefined()
  expect(isForgotten('bb', 4)).toBe(true)
  expect(isForgotten('cc', 8)).toBe(true)
  expect(isForgotten('cc', 9)).toBe(false)
})

test('[forget-only-below-mark] what this store keeps and never heard of is on its disk before the low-water mark is', () => {
  const { env, kept, isForgotten } = started([gone('aa', 3)], 0)
  kept.forgetRetired(5, () => [journal('bb', 4)])
  expect(isForgotten('bb', 4)).toBe(false)
  expect(env.takeEffects()).toMatchObject([
    { patch: { logs: { [key('bb')]: journal('bb', 4) } } },
    { patch: { journalLowWaterMark: 5 } },
  ])
})

test('[forget-only-below-mark] a journal that was made here has its ordinal on the disk before the low-water mark is above it, and keeps it', () => {
  const { env, kept, isForgotten } = started([gone('aa', 3), journal('bb', -1)], 0)
  kept.forgetRetired(5, () => [journal('bb', 4)])
  expect(env.takeEffects()).toMatchObject([
    { patch: { logs: { [key('bb')]: journal('bb', 4) } } },
    { patch: { journalLowWaterMark: 5 } },
  ])
  kept.hold(key('bb'), 'journal', -1)
  kept.forgo(key('bb'))
  expect(kept.get(key('bb'))?.hardState.ordinal).toBe(4)
  expect(isForgotten('bb', 4)).toBe(false)
})

test('[forget-only-below-mark] a journal that is just being written down for the first time has its ordinal on the disk with the low-water mark', () => {
  const { env, kept } = started([gone('aa', 3)], 0)
  kept.hold(key('bb'), 'journal', -1)
  kept.forgetRetired(5, () => [journal('bb', 4)])
  expect(env.takeEffects()).toMatchObject([
    { patch: { logs: { [key('bb')]: journal('bb', -1) } } },
    { patch: { journalLowWaterMark: 5, logs: { [key('bb')]: journal('bb', 4) } } },
  ])
})

test('[sync-before-reply]: a seal that comes while a log is being given up is not lost with it', () => {
  const { env, kept } = started([journal('bb', -1)], 0)
  kept.forgo(key('bb'))
  const [dropping] = env.takeEffects()
  kept.open(key('bb'), 'journal', 4)
  if (dropping?.type !== 'drop') throw new Error('it is not being dropped')
  env.completed(dropping.op, undefined)
  expect(env.takeEffects()).toEqual([])
})

test('an ordinal that arrives while a journal is being recorded is on disk before its blocks are acknowledged', () => {
  const bench = new Bench('a', [])
  const kept = new KeptLogs(
    bench.env,
    { storeId: bench.env.store, boots: [], peers: {}, logs: {} },
    new Map(),
  )
  const onDisk: unknown[] = []
  kept.hold(key('aa'), 'journal', -1)
  kept.hold(key('aa'), 'journal', 7, () => onDisk.push(bench.hardState.get(key('aa'))?.ordinal))
  bench.settle()
  expect(onDisk).toEqual([7])
})

test('a start deletes the journals that were created but never opened', () => {
  const { env, kept } = started([journal('aa', -1), journal('bb', 3)], 0)
  kept.tidy()
  expect(env.takeEffects()).toMatchObject([{ type: 'drop', log: key('aa') }])
})
