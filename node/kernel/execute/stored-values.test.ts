// What testnet/in-process/stored-values.slow.test.ts cannot reach: a mesh that is not finalized, and the work of release 0.7.

import { expect, test } from 'vitest'
import { encode } from '../../../checkpoint/records/codec.ts'
import { type CallEntry, TaskQueue } from '../../../checkpoint/records/task-queue.ts'
import type { TrailLine } from '../../../checkpoint/records/trails.ts'
import { ONCE } from '../call/trail-memory.ts'
import type { TypeInfo } from '../type/type-info.ts'
import { markedTrails, markedValues, whyOutdated } from './stored-values.ts'

const classOf = (version: number) =>
  ({ name: 'Account', version, workVersion: version, versions: [version, version] }) as unknown as TypeInfo

const asked = (title: string): TrailLine => ['asked', title, encode([]), 'read']
const ANSWERED: TrailLine = ['answered', 0, encode(20), false, false]
const queueWith = (...lines: TrailLine[]) => TaskQueue.from([0, [['trail', 1, lines]]])
const RAISE = { info: classOf(1), from: 0, to: 1 }

test('[write-by-mesh-version]: until the mesh is finalized, an outdated trail ends with a line that 0.7 knows', () => {
  const queue = queueWith(asked(ONCE), ANSWERED)
  expect(markedTrails(queue, { ...RAISE, meshVersion: 3 })).toEqual([['trail', 1, [], 0]])
  expect(markedTrails(queue, { ...RAISE, meshVersion: 2 })).toEqual([
    ['trail', 1, [['unrepeatable', expect.stringContaining('version 0 of Account')]]],
  ])
})

test('[write-by-mesh-version]: until the mesh is finalized, a downgrade fails for a value that needs a mark', () => {
  const value = {
    what: 'it',
    method: 'setData',
    value: encode(20),
    version: undefined,
    replaced: () => expect.fail(),
    setAside: () => expect.fail(),
  }
  expect(() => markedValues([value], { info: classOf(1), from: 1, to: 0, meshVersion: 2 })).toThrow(
    'finalized',
  )
})

test('each part of a trail has places of its own', () => {
  const marksOf = (main: string, ofPart: string) => {
    const queue = queueWith(asked(main), ['part', 'task'], asked(ofPart), ANSWERED, ['part', ''])
    return markedTrails(queue, { ...RAISE, meshVersion: 3 }).length
  }
  expect([marksOf(ONCE, 'Bank/a.fee'), marksOf('Bank/a.fee', ONCE)]).toEqual([0, 1])
})

test('[outdated-answer-fails-rerun]: an answer that 0.7 has stored has the version of its call', () => {
  const queue = queueWith(asked(ONCE), ANSWERED)
  const call = { seed: { version: 2 }, version: 0 } as CallEntry
  expect(whyOutdated(classOf(0), queue, 1, call)).toBeUndefined()
  expect(whyOutdated(classOf(1), queue, 1, call)).toContain('version 0 of Account')
  const afterCheckpoint = { ...call, progress: { count: 1 } } as CallEntry
  expect(whyOutdated(classOf(1), queue, 1, afterCheckpoint)).toContain('version 0 of Account')
  // 0.7 has raised the version to 1, a later raise has marked the trail with that, and a rollback has followed.
  const marked = TaskQueue.from([0, [['trail', 1, [asked(ONCE), ANSWERED], 1]]])
  expect(whyOutdated(classOf(1), marked, 1, call)).toContain('version 0 of Account')
})
