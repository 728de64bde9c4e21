import { expect, test } from 'vitest'
import type { CallId } from '../../../../checkpoint/records/call-table.ts'
import { actorCaller, actorKey, type CallerId, parseBootId } from '../../../../mesh/ids.ts'
import { defaultLimits } from '../../../limits/runtime-limits.ts'
import { realClock } from '../../../ports/real-world.ts'
import type { CallFrame } from '../../messages/frames.ts'
import { Backlog } from '../shared/backlog.ts'
import { attach } from './leases.ts'
import { PendingCalls } from './pending-calls.ts'

const limits = { ...defaultLimits, mailboxLimit: 10 }
const backlog = new Backlog(realClock, { waitedMs: 0 }, limits)
const newPending = (): PendingCalls =>
  new PendingCalls(
    { clock: realClock, limits, backlog, isGone: () => false, reader: { isReceiving: false } },
    { hasObject: true },
  )
const frameOf = (id: CallId): CallFrame =>
  ({
    id,
    chain: [] as CallFrame['chain'],
    token: '',
    lowWaterMarks: { own: 0, all: 0 },
    args: new Uint8Array(),
    leftMs: 1000,
  }) as CallFrame

test.each([
  [0, 1, 2],
  [2, 0, 1],
  [1, 2, 0],
])('calls with the same number stay apart, if they are answered in the order %d, %d, %d', (...order) => {
  const ids = [
    { caller: parseBootId('a/1'), n: 7, path: '' },
    { caller: parseBootId('b/1'), n: 7, path: '' },
    { caller: parseBootId('a/1'), n: 7, path: 'nested' },
  ]
  const pending = newPending()
  const answered: number[] = []
  const isHere = (id: CallId): boolean => attach(pending, frameOf(id), () => {})
  const all = ids.map((id, at) => {
    expect(isHere(id)).toBe(false)
    return pending.add(frameOf(id), () => void answered.push(at))!
  })
  for (const at of order) {
    for (const _ of ['once', 'again']) pending.answer(all[at]!, { kind: 'retry', why: '' })
    expect(ids.map(isHere)).toEqual(ids.map((_, n) => !answered.includes(n)))
  }
  expect(answered).toEqual(order)
})

test('[dropped-object-is-silent] a late answer of a former object leaves the same call at its successor alone', () => {
  const pending = newPending()
  const frame = frameOf({ caller: parseBootId('a/1'), n: 7, path: '' })
  const answers: string[] = []
  const former = pending.add(frame, ({ kind }) => void answers.push(`former ${kind}`))!
  pending.answerAll({ kind: 'lost', why: '' })
  const again = pending.add(frame, ({ kind }) => void answers.push(`again ${kind}`))!
  pending.answer(former, { kind: 'retry', why: '' })
  pending.answer(again, { kind: 'result', result: new Uint8Array() })
  expect(answers).toEqual(['former lost', 'again result'])
})

test('sends that follow others take at most half of the room, and calls get the rest', () => {
  const pending = newPending()
  const added = (caller: CallerId, more: Partial<CallFrame>): number =>
    Array.from({ length: 20 }, (_, n) => ({ ...frameOf({ caller, n, path: '' }), ...more })).filter((frame) =>
      pending.add(frame, () => {}),
    ).length
  const actor = actorKey('Inbox', 'x')
  expect(added(actorCaller(actor, 1), { actor, after: 0 })).toBe(5)
  expect(added(parseBootId('a/1'), { actor })).toBe(5)
})

test('the backlog lists an actor from its first unanswered call to its last', () => {
  const pending = newPending()
  const actor = actorKey('Inbox', 'listed')
  const calls = [1, 2].map(
    (n) => pending.add({ ...frameOf({ caller: parseBootId('a/1'), n, path: '' }), actor }, () => {})!,
  )
  for (const call of calls) {
    expect([...backlog.actors]).toContain(actor)
    pending.drop(call)
  }
  expect([...backlog.actors]).not.toContain(actor)
})
