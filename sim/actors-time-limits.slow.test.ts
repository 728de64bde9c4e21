// A call lasts as long as its caller waits. Sends and alarms have no caller, so they have no limit.

import { expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import { code, meshOf, noticeOf } from './actor-stage.ts'
import { meshWithJobs } from './jobs.ts'
import { Ledger } from './ledger.ts'

const MINUTE = 60_000

test('sends of an app wait behind slow ones for as long as it takes, and none is aborted', async () => {
  const { at, ref, done, place, aborted } = await meshWithJobs(3)
  const [zero, one] = at.ids as [PeerId, PeerId]
  await place('a', one)
  for (const job of ['x', 'y', 'z'])
    await at.mesh.await(ref(zero, 'a').with({ timeoutMs: 1000 }).send.work(job, 40_000))
  await at.mesh.clock.run(2 * MINUTE + 1000)
  expect([await done(zero, 'a'), aborted, at.failed]).toEqual([['x', 'y', 'z'], [], []])
})

test('the method of a send or an alarm can call others however long it has run', async () => {
  const { at, ref, done, aborted } = await meshWithJobs(1)
  const [zero] = at.ids as [PeerId]
  await at.mesh.await(ref(zero, 'a').post('b', 'sent', 6 * MINUTE, 'c'))
  await at.mesh.await(ref(zero, 'a').arm('rung', 6 * MINUTE + 1000, 'c'))
  await at.mesh.clock.run(6 * MINUTE + 2000)
  expect([await done(zero, 'c'), aborted, at.failed]).toEqual([['sent', 'rung'], [], []])
})

test.each([0, 1])(
  '[cancel-when-nobody-waits]: a call from peer %i is aborted when its time is over',
  async (from) => {
    const { at, ref, place } = await meshWithJobs(3)
    await place('a', at.ids[1]!)
    const a = ref(at.ids[from]!, 'a')
    expect(await code(at.mesh.await(a.with({ timeoutMs: 1000 }).untilAborted()))).toBe('CALL_TIMEOUT')
    expect(await code(at.mesh.await(a.with({ timeoutMs: 500 }).work('next')))).toBe('"next"')
  },
)

test('[cancel-when-nobody-waits]: a method that ignores its signal is dropped with its changes, also if its caller has died', async () => {
  const { at, ref, done, place, aborted } = await meshWithJobs(3)
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await place('a', one)
  void at.send(two, 'a', 'work', ['stubborn', 20_000], 2000)
  await at.mesh.clock.run(500)
  at.mesh.kill(two)
  expect(await code(at.mesh.await(ref(zero, 'a').with({ timeoutMs: 10_000 }).work('next')))).toBe('"next"')
  await at.mesh.clock.run(20_000)
  expect([await done(zero, 'a'), aborted]).toEqual([['next'], ['stubborn']])
  expect(noticeOf(at, 'a')).toBeUndefined()
})

test('a method that returns soon after its caller has given up keeps its changes', async () => {
  const { at, done } = await meshWithJobs(1)
  const [zero] = at.ids as [PeerId]
  expect(await code(at.mesh.await(at.send(zero, 'a', 'work', ['late', 3000], 1000)))).toBe('CALL_TIMEOUT')
  await at.mesh.clock.run(10_000)
  expect(await done(zero, 'a')).toEqual(['late'])
})

test('the sends that wait for an actor do not fill its mailbox by being repeated', async () => {
  let isBroken = true
  class Late extends Ledger {
    static readonly actorName = 'Ledger'
    protected override onActivate(): void {
      if (isBroken) throw new Error('not yet')
    }
  }
  const at = await meshOf(1, { types: [Late] })
  const [only] = at.ids as [PeerId]
  const late = at.runtimes.get(only)!.ref(Late, 'a')
  const tokens = Array.from({ length: 100 }, (_, n) => `t${n}`)
  for (const token of tokens) await at.mesh.await(late.send.add(token))
  await at.mesh.clock.run(6 * 60_000)
  isBroken = false
  await at.mesh.clock.run(20_000)
  expect([await at.tokens(only, 'a'), at.failed]).toEqual([tokens, []])
})
