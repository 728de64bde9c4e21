import { expect, test } from 'vitest'
import type { PeerId } from '../../mesh/ids.ts'
import { sweep } from '../../test/sweep.ts'
import { meshOf } from '../actor-stage.ts'
import { runSlowLinks, type SlowProfile, TRANSFERS } from './run.ts'

/** A modem of 2 Mbit/s with one queue, which needs 8 s for the bytes. */
const MODEM: SlowProfile = {
  peers: 4,
  hasProcesses: false,
  bytesPerSecond: 250_000,
  isUplink: true,
  isFair: false,
  delayMs: 20,
  bytes: 2e6,
  transfers: [],
  failure: undefined,
}

const problemsOf = async (profile: Partial<SlowProfile>): Promise<readonly string[]> =>
  (await runSlowLinks(1, {}, { ...MODEM, ...profile })).problems

sweep(TRANSFERS, 3)('a transfer is not taken for a failure: %s', async (transfer) => {
  expect(await problemsOf({ transfers: [transfer] })).toEqual([])
})

test('[transfer-renews-lease] an argument and a result may take longer than the default time limit', {
  tags: 'night',
}, async () => {
  expect(
    await problemsOf({ transfers: ['argument', 'result'], bytesPerSecond: 125_000, bytes: 5e6 }),
  ).toEqual([])
})

test('a call may wait longer than the default time limit for a new owner that is reading', {
  tags: 'night',
}, async () => {
  expect(await problemsOf({ transfers: ['new owner'], bytesPerSecond: 125_000, bytes: 5e6 })).toEqual([])
})

test('attached processes learn the lag of their holder', { tags: 'night' }, async () => {
  expect(await problemsOf({ transfers: ['result', 'change'], hasProcesses: true })).toEqual([])
})

test('[spare-waits-on-slow-uplink] a change of 6 MB is answered after the time of one copy', {
  tags: 'night',
}, async () => {
  expect(await problemsOf({ peers: 3, transfers: ['change'], bytesPerSecond: 5e5, bytes: 6e6 })).toEqual([])
})

sweep(['kill', 'cut', 'freeze', 'reset'] as const, 2)(
  'a real failure in the middle of a transfer is noticed in the usual time: %s',
  async (failure) => {
    expect(await problemsOf({ failure })).toEqual([])
  },
)

test.each([
  ['nothing is lost', undefined, 1],
  ['the call is lost', 'call', 2],
  ['its answer is lost', 'answer', 2],
])('[large-call-is-sent-once] unless the host lacks it: %s', async (_, lostKind, copies) => {
  const at = await meshOf(3)
  const [host, caller] = at.others(at.head) as [PeerId, PeerId]
  await at.place('a', host, 'first')
  const kinds: string[] = []
  at.onFrame = ({ frame: { kind } }) =>
    kinds.push(kind) > 0 && (kind !== lostKind || kinds.indexOf(kind) < kinds.length - 1)
  // The answer waits for the commit, while the caller polls.
  const answerAt = at.mesh.clock.now + 10_000
  at.mesh.network.fate = (_from, to, { kind }) =>
    to === host && kind === 'ack' && at.mesh.clock.now < answerAt ? 'lost' : 0
  await at.call(caller, 'a', 'add', 'x'.repeat(100_000))
  expect(kinds.filter((kind) => kind === 'call')).toHaveLength(copies)
  expect(await at.tokens(caller, 'a')).toHaveLength(2)
})
