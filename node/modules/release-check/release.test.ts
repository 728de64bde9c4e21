// cli/check.night.test.ts tries releases on real backups.

import { expect, test } from 'vitest'
import { encode } from '../../../checkpoint/records/codec.ts'
import type { ReplayedActor } from '../../../checkpoint/records/replay.ts'
import { TaskQueue } from '../../../checkpoint/records/task-queue.ts'
import { actorKey } from '../../../mesh/ids.ts'
import { Actor, PoolWorker } from '../../index.ts'
import type { App } from '../../kernel/type/actors-module.ts'
import { POOL_JOBS_TYPE } from '../../kernel/type/reserved.ts'
import { Release } from './release.ts'

class Raised extends PoolWorker {
  static readonly version = 1
  work(input: number) {
    return input
  }
}

class Declared extends Raised {
  static readonly migrateWork = { 0: 'unchanged' }
}

test("a pool's open job needs the entry in migrateWork", async () => {
  const state = {
    plan: { type: 'Worker', versions: [0, 0] },
    inputs: new Map([[0, { encoded: encode([encode([7])]) }]]),
    retried: new Map(),
    failures: new Map(),
  }
  const stored = { state, taskQueue: TaskQueue.from([0, []]) } as unknown as ReplayedActor
  async function problemsOf(Worker: typeof Raised) {
    const release = new Release({ actors: { Worker } } as unknown as App, [])
    return (await release.try(actorKey(POOL_JOBS_TYPE, 'march'), stored)).problems
  }
  expect(await problemsOf(Raised)).toMatchObject([
    { subject: 'Worker.work', why: expect.stringContaining('the job "march" of a pool would wait') },
  ])
  expect(await problemsOf(Declared)).toEqual([])
})

test("a connection's data needs the entry in migrateWork", async () => {
  class Room extends Actor {
    static readonly version = 1
    static readonly migrate = (state: object) => state
    override state = {}
  }
  const entry = { id: 'a', user: encode('ada'), data: encode(20) }
  const taskQueue = TaskQueue.from([0, [['section', 'connections', { kind: 'put', entry }]]])
  const stored = { state: {}, version: 0, fields: [], taskQueue } as unknown as ReplayedActor
  const release = new Release({ actors: { Room } } as unknown as App, [])
  expect((await release.try(actorKey('Room', 'a'), stored)).problems).toMatchObject([
    { subject: 'Room', why: expect.stringContaining('the data of a connection cannot be converted') },
  ])
})
