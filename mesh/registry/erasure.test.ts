// When an automatic erasure begins, and when its peers purge.

import { expect, test } from 'vitest'
import { peerId } from '../ids.ts'
import { RETAINED_MS as DAY, deferredUntil, dueErasure } from './erasure.ts'
import { noErasure } from './state.ts'
import type { Erasure, RegistryState } from './types.ts'

const WEEK = 7 * DAY

test.each<[string, Partial<Erasure>, number, number, object | undefined]>([
  ['nothing was deleted', {}, 9 * WEEK, WEEK, undefined],
  ['it is too early', { neededAt: 0 }, 6 * DAY - 1, WEEK, undefined],
  ['it begins a day early', { neededAt: 0 }, 6 * DAY, WEEK, { purgeAt: WEEK }],
  ['never more than that', { neededAt: 0 }, 27 * DAY - 1, 4 * WEEK, undefined],
  ['or than a seventh', { neededAt: 0 }, 5999, 7000, undefined],
  ['a deletion in the future is from a wrong clock', { neededAt: WEEK }, 0, WEEK, {}],
  ['what was left is overdue already', { left: 1 }, WEEK, WEEK, {}],
])('[purge-waits-for-promise]: %s', (_, erasure, wall, everyMs, due) => {
  const state = { erasure: { ...noErasure(0), ...erasure } } as RegistryState
  expect(dueErasure(state, wall, everyMs)).toEqual(due && { kind: 'erase', at: 0, ...due })
})

test('a peer does not wait if it owes an earlier purge, or if the time is from a wrong clock', () => {
  const [owing, other] = [peerId('owing'), peerId('other')]
  const erasure = { ...noErasure(0), deferred: { until: 9 * WEEK, except: [owing] } }
  expect(deferredUntil(erasure, other, 9 * WEEK - DAY, WEEK)).toBe(9 * WEEK)
  expect(deferredUntil(erasure, owing, 9 * WEEK - DAY, WEEK)).toBeUndefined()
  expect(deferredUntil(erasure, other, 9 * WEEK, WEEK)).toBeUndefined()
  expect(deferredUntil(erasure, other, WEEK, WEEK)).toBeUndefined()
})
