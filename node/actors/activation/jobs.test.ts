import { expect, test } from 'vitest'
import { parseBootId } from '../../../mesh/ids.ts'
import { realClock } from '../../real-world.ts'
import type { CallFrame } from '../messages/frames.ts'
import { Jobs, jobOf } from './jobs.ts'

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
  const jobs = new Jobs(realClock)
  const answered: number[] = []
  const all = ids.map((id, at) => jobOf({ id, token: '' } as CallFrame, () => void answered.push(at), 0))
  for (const job of all) {
    expect(jobs.find(job.frame.id)).toBeUndefined()
    jobs.add(job)
  }
  for (const at of order) {
    for (const _ of ['once', 'again']) jobs.answer(all[at]!, { kind: 'retry', why: '' })
    expect(ids.map((id) => jobs.find(id))).toEqual(
      all.map((job, n) => (answered.includes(n) ? undefined : job)),
    )
  }
  expect(answered).toEqual(order)
})
