import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { actorCaller, logKey, parseActorKey } from '../../mesh/ids.ts'
import { ActorLog } from './actor-log.ts'
import { CallTable } from './call-table.ts'
import { decode, encode } from './codec.ts'
import type { ActorEpoch } from './journal-inventory.ts'
import { cut, encodeBlock } from './records.ts'
import { replay } from './replay.ts'
import { TaskQueue, type TaskQueueChange } from './task-queue.ts'

const life: ActorEpoch = { actor: parseActorKey('T/x'), incarnation: 1, epoch: 3 }
const target = parseActorKey('T/y')
const bytes = new Uint8Array([1, 2])
const J = logKey('J')

const progress = { count: 1, at: 1, seedId: 's' }
const entry = {
  id: 'c',
  n: 4,
  waiter: { id: { caller: actorCaller(target, 1), n: 1, path: '' } },
  seed: { id: 's', at: 1 },
  method: 'm',
  args: bytes,
  until: 70,
  isPaused: false,
}
const traces = fc.constantFrom<[] | [Readonly<Record<string, string>>]>([], [{ traceparent: '00-1-2-01' }])
const change: fc.Arbitrary<TaskQueueChange> = fc.oneof(
  fc
    .tuple(fc.integer({ min: 1, max: 9 }), fc.nat(2), traces)
    .map(
      ([n, life, trace]): TaskQueueChange => [
        'send',
        n,
        target,
        life,
        'm',
        bytes,
        new Uint8Array(),
        ...trace,
      ],
    ),
  fc.nat(9).map((n): TaskQueueChange => ['answered', n]),
  fc
    .tuple(fc.constantFrom('a', 'b', 'c'), fc.nat(100), fc.constantFrom(0, 1000), traces)
    .map(([id, at, every, trace]): TaskQueueChange => ['set', id, at, every, 'm', bytes, at % 2, ...trace]),
  fc.tuple(fc.constantFrom('a', 'b', 'c'), fc.nat(99)).map(([id, n]): TaskQueueChange => ['begun', id, n]),
  fc.tuple(fc.constantFrom('a', 'b', 'c'), fc.nat(99)).map(([id, at]): TaskQueueChange => ['failed', id, at]),
  fc.constantFrom('a', 'b', 'c').map((id): TaskQueueChange => ['gone', id]),
  fc.constantFrom<TaskQueueChange>(
    ['threw', 1, 50],
    ['entered', entry],
    ['updated', 'c', { n: 0, until: 80, progress }],
    ['updated', 'c', { isPaused: true }],
    ['ended', 'c'],
    ['prepared', { attempt: 't', primary: target, tasks: [['gone', 'a']], method: 'm' }],
    ['health', { failures: 1, haltedBy: '', kills: 0, countedCrashes: 0 }],
  ),
)

/** A trail is stored only for work that exists. */
const withTrail = (change: TaskQueueChange): TaskQueueChange[] =>
  change[0] === 'entered' ? [change, ['trail', entry.n, [['asked', 'T/y.m', bytes, 'write', 1]]]] : [change]

const makeLog = (): ActorLog =>
  new ActorLog(
    { state: {}, calls: new CallTable(), taskQueue: new TaskQueue(), sequence: 0 },
    { life, isGone: () => false, mark: () => {} },
  )

const contentsOf = (queue: TaskQueue) => [
  [...queue.sends(), ...queue.alarms(), ...queue.calls()],
  [queue.last, queue.bytes, queue.sendBytes, queue.prepared, queue.health, queue.trail(entry.n)],
]

describe('taskQueue', () => {
  test('[task-queue-replays]: a replay of deltas, or of a snapshot, gives the task queue that the live actor had', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.array(change, { minLength: 1, maxLength: 3 }), { maxLength: 60 }),
        (records) => {
          const log = makeLog()
          void log.writeSnapshot().catch(() => {})
          const blocks = [encodeBlock(log.take(J).flatMap((record) => cut(record)))]
          for (const changes of records) {
            void log.commitTaskQueue(changes.flatMap(withTrail)).catch(() => {})
            blocks.push(encodeBlock(log.take(J).flatMap((record) => cut(record, 16))))
            expect(replay(life, blocks)!.taskQueue.toData()).toEqual(log.taskQueue.toData())
          }
          void log.writeSnapshot().catch(() => {})
          const snapshot = encodeBlock(log.take(J).flatMap((record) => cut(record)))
          expect(replay(life, [snapshot])!.taskQueue.toData()).toEqual(log.taskQueue.toData())
          const again = TaskQueue.from(
            decode(encode(log.taskQueue.toData())) as ReturnType<TaskQueue['toData']>,
          )
          expect(contentsOf(again)).toEqual(contentsOf(log.taskQueue))
        },
      ),
      { numRuns: 60 },
    )
  })

  test('the first alarm is the one that is due first, in whatever order they were set', () => {
    const taskQueue = new TaskQueue()
    taskQueue.apply(['set', 'late', 50, 0, 'm', bytes, 0])
    taskQueue.apply(['set', 'soon', 10, 0, 'm', bytes, 0])
    expect(taskQueue.first()?.id).toBe('soon')
    taskQueue.apply(['failed', 'soon', 90])
    expect(taskQueue.first()?.id).toBe('late')
    expect(taskQueue.alarm('soon')).toMatchObject({ at: 90, failures: 1 })
  })
})
