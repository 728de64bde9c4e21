// cli/check.night.test.ts tries releases on real backups.

import { expect, test } from 'vitest'
import { encode } from '../../../checkpoint/records/codec.ts'
import { Reference } from '../../../checkpoint/records/reference.ts'
import type { ReplayedActor } from '../../../checkpoint/records/replay.ts'
import { TaskQueue, type TaskQueueChange } from '../../../checkpoint/records/task-queue.ts'
import { actorKey } from '../../../mesh/ids.ts'
import { Actor, PoolWorker, type StoredWork } from '../../index.ts'
import { NO_ARGUMENTS } from '../../kernel/call/target.ts'
import { toFrame } from '../../kernel/messages/remote-error.ts'
import { deadLetter } from '../../kernel/task-queue/failed-work.ts'
import type { App } from '../../kernel/type/actors-module.ts'
import { POOL_JOBS_TYPE } from '../../kernel/type/reserved.ts'
import { withVersion } from '../../kernel/type/stored-work.ts'
import { STORED_KINDS } from '../../stored-kinds.ts'
import { Release } from './release.ts'

interface Stored {
  readonly state?: object
  readonly tasks?: readonly TaskQueueChange[]
}

/** The problems of one actor that a class of version 0 has stored, each as its subject and its reason. */
async function problemsOf(actors: object, type: string, { state = {}, tasks = [] }: Stored) {
  const stored = { state, version: 0, fields: [], taskQueue: TaskQueue.from([0, tasks]) }
  const release = new Release({ actors } as unknown as App, [], STORED_KINDS)
  const { problems } = await release.try(actorKey(type, 'a'), stored as unknown as ReplayedActor)
  return problems.map(({ subject, why }) => `${subject}: ${why}`)
}

const beginning = (text: string) => expect.stringMatching(`^${RegExp.escape(text)}`)

class RaisedWorker extends PoolWorker {
  static readonly version = 1
  work(input: number) {
    return input
  }
}

class DeclaredWorker extends RaisedWorker {
  static readonly migrateWork = { 0: 'unchanged' }
}

const job = (parts: object): Stored => ({
  state: {
    plan: { type: 'Worker', versions: [0, 0] },
    inputs: new Map(),
    retried: new Map(),
    failures: new Map(),
    results: new Map(),
    ...parts,
  },
})

const inputs = new Map([[0, { encoded: encode([encode([7])]) }]])
const results = new Map([[0, { encoded: encode({ version: 0, indexes: [0], values: [encode(7)] }) }]])
const failures = new Map([[0, { input: encode([7]) }]])

test.each([
  ['open inputs', { inputs }, 'the job "a" of a pool would wait'],
  ['only results', { results }, 'reading the job "a" of a pool would fail'],
  [
    'failures after its cancellation',
    { failures, isCancelled: true },
    'reading the job "a" of a pool would fail',
  ],
])("a pool's job with %s needs the entry in migrateWork", async (_, parts, why) => {
  expect(await problemsOf({ Worker: RaisedWorker }, POOL_JOBS_TYPE, job(parts))).toEqual([
    beginning(`Worker.work: ${why}`),
  ])
  expect(await problemsOf({ Worker: DeclaredWorker }, POOL_JOBS_TYPE, job(parts))).toEqual([])
})

test("a pool's job needs its class only while it has work", async () => {
  expect(await problemsOf({}, POOL_JOBS_TYPE, job({ inputs }))).toEqual([
    expect.stringContaining('no class Worker'),
  ])
  expect(await problemsOf({}, POOL_JOBS_TYPE, job({ results }))).toEqual([])
})

test('a function converts the inputs of a worker that reads, but not of one that writes', async () => {
  class Reading extends RaisedWorker {
    static readonly migrateWork = { 0: (work: StoredWork) => work }
  }
  class Writing extends Reading {
    static readonly options = { methods: { work: { read: false } } }
  }
  expect(await problemsOf({ Worker: Reading }, POOL_JOBS_TYPE, job({ inputs }))).toEqual([])
  expect(await problemsOf({ Worker: Writing }, POOL_JOBS_TYPE, job({ inputs }))).toEqual([
    expect.stringContaining('Worker.work writes'),
  ])
})

class Raised extends Actor {
  static readonly version = 1
  static readonly migrate = (state: object) => state
  override state = {}
  pay(_cents: number) {}
}

class Declared extends Raised {
  static readonly migrateWork = { 0: 'unchanged' }
}

const BOB = actorKey('Account', 'bob')
const TWENTY = encode([20])
const send = (n: number): TaskQueueChange => ['send', n, BOB, 0, 'pay', TWENTY, NO_ARGUMENTS, { version: 0 }]
const alarm: TaskQueueChange = ['set', 'rent', 1, 0, 'pay', TWENTY, 0, { version: 0 }]
const head = { id: 'order', key: 'k', method: 'pay', args: TWENTY, version: 0, startedAt: 0 }
const workflow: TaskQueueChange = ['section', 'workflows', ['workflow', head, 0]]
const entry = { id: 'a', user: encode('ada'), data: encode(20) }
const letter = deadLetter(1, {
  origin: {},
  target: BOB,
  method: 'pay',
  args: TWENTY,
  init: NO_ARGUMENTS,
  version: 0,
  attempts: 5,
  cause: 'closed',
  code: undefined,
})
const vote = (...tasks: TaskQueueChange[]): TaskQueueChange => [
  'prepared',
  { attempt: 'first', primary: BOB, method: 'pay', tasks },
]
const partner = new Reference({ type: 'Account', name: 'bob', init: withVersion(TWENTY, 0) })

test.each<[string, Stored, string]>([
  [
    "a connection's data",
    { tasks: [['section', 'connections', { kind: 'put', entry }]] },
    'Account: the data of a connection cannot be converted',
  ],
  [
    'a send in a prepared vote',
    { tasks: [vote(send(1))] },
    'Account.pay: a waiting send to Account/bob would wait',
  ],
  ['an alarm in a prepared vote', { tasks: [vote(alarm)] }, 'Account.pay: the alarm "rent" would wait'],
  [
    'a workflow in a prepared vote',
    { tasks: [vote(workflow)] },
    'Account.pay: the workflow "order" would wait',
  ],
  ['an alarm beside a prepared vote', { tasks: [alarm, vote()] }, 'Account.pay: the alarm "rent" would wait'],
  [
    'a dead letter on its way',
    { tasks: [letter] },
    'Account.pay: a new dead letter, for Account/bob, would wait',
  ],
  [
    'a reference with arguments, deep in a state',
    { state: { partners: new Map([['best', [{ partner }]]]) } },
    'Account.constructor: a call that creates an actor through a reference in its state would fail',
  ],
])('%s needs the entry in migrateWork', async (_, stored, problem) => {
  expect(await problemsOf({ Account: Raised }, 'Account', stored)).toEqual([beginning(problem)])
  expect(await problemsOf({ Account: Declared }, 'Account', stored)).toEqual([])
})

test('a reference that the migration removes needs nothing', async () => {
  class Forgetting extends Raised {
    static override readonly migrate = () => ({})
  }
  expect(await problemsOf({ Account: Forgetting }, 'Account', { state: { partner } })).toEqual([])
})

test('a workflow whose step has thrown an error with data would fail after a function', async () => {
  class Converting extends Raised {
    static readonly migrateWork = { 0: (work: StoredWork) => work }
  }
  const value = encode(toFrame(Object.assign(new Error('too much'), { limit: 20 })))
  const end = { how: 'failed', value, at: 0, tick: 2 }
  const step = {
    name: 'pay',
    kind: 'step',
    at: 0,
    tick: 1,
    attempts: 1,
    n: 0,
    isRunning: false,
    errors: [],
    end,
  }
  const tasks: TaskQueueChange[] = [workflow, ['section', 'workflows', ['steps', 'order', [step]]]]
  expect(await problemsOf({ Account: Converting }, 'Account', { tasks })).toEqual([
    beginning('Account.pay: the workflow "order" would fail'),
  ])
  expect(await problemsOf({ Account: Declared }, 'Account', { tasks })).toEqual([])
})
