import { expect, test } from 'vitest'
import { bootId, parseActorKey, peerId } from '../../mesh/ids.ts'
import { CallTable } from './call-table.ts'
import { TaskQueue } from './task-queue.ts'

test('results and arguments that wait for long keep nothing in memory but themselves', () => {
  const part = new Uint8Array(64 * 1024).subarray(7, 10)
  const calls = new CallTable()
  const id = { caller: bootId(peerId('p'), 'n'), n: 1, path: '' }
  calls.settle({ ...id, lowWaterMarks: { own: 0, all: 0 }, result: part }, 1)
  const taskQueue = new TaskQueue()
  taskQueue.apply(['send', 1, parseActorKey('T/x'), 0, 'm', part, part])
  taskQueue.apply(['set', 'later', 0, 0, 'm', part, 0])
  const answered = calls.lookup(id)
  const waiting = [...taskQueue.sends()].flatMap(({ args, init }) => [args, init])
  const all = [
    ...waiting,
    ...[...taskQueue.alarms()].map(({ args }) => args),
    ...(answered.kind === 'settled' ? [answered.result] : []),
  ]
  expect(all.map(({ buffer }) => buffer.byteLength)).toEqual([3, 3, 3, 3])
})
