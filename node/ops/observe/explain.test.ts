import { expect, test } from 'vitest'
import { actorKey, bootId, peerId, shardKey } from '../../../mesh/ids.ts'
import type { CallsNow } from '../../api/inspection.ts'
import type { ActorStatus } from '../../api/status.ts'
import { type ActorEvidence, explain, type SeenActor } from './explain.ts'
import type { PlacedActor } from './placed-actor.ts'

const ref = (name: string) => ({ peerId: name, name })
const IDLE: CallsNow = { waiting: 0, waitingMs: 0, saving: 0, savingMs: 0, running: [] }

const entry = (name: string, more: Partial<PlacedActor> = {}): PlacedActor => ({
  key: actorKey('Cart', name),
  shard: shardKey('Cart', 7),
  options: { class: { replicas: 3 }, labels: {} },
  poisonChecks: [],
  notice: undefined,
  epoch: 1,
  owner: bootId(peerId('one'), '00'),
  segments: [],
  restarts: 0,
  status: { kind: 'running' },
  ...more,
})

const seen = (name: string, more: Partial<SeenActor> = {}, status: Partial<ActorStatus> = {}): SeenActor => ({
  entry: entry(name),
  status: {
    type: 'Cart',
    name,
    status: 'running',
    peer: ref('one'),
    epoch: 1,
    restarts: 0,
    replicas: ['one', 'two', 'three'].map(ref),
    replicasWanted: 3,
    ...status,
  },
  calls: IDLE,
  problem: '',
  silence: '',
  isLost: false,
  recovery: '',
  ...more,
})

const known = (chain: readonly SeenActor[], more: Partial<ActorEvidence> = {}): ActorEvidence => ({
  chain,
  able: ['one', 'two'],
  canKeep: 3,
  isLive: () => true,
  nameOf: (peer) => peer,
  reports: [],
  methods: [],
  deadLetters: [],
  isPaused: false,
  isDevelopment: false,
  now: 100_000,
  ...more,
})

const runs = (method: string, ...waitsFor: string[]): Partial<SeenActor> => ({
  calls: { ...IDLE, running: [{ method, forMs: 12_000, by: 'two', waitsFor }] },
})

test('an actor that is well: where it lives, and who keeps it', () => {
  expect(explain(known([seen('a')]))).toMatchObject({
    answers: true,
    sentences: [
      'Cart/a answers calls.',
      'Cart/a lives on one. two could run it, too.',
      'It has complete replicas on one, two and three.',
    ],
    advice: [],
  })
})

test('methods that fail on its host', () => {
  const times = { sumMs: 0, maxMs: 0, buckets: [] }
  const pay = { type: 'Cart', method: 'pay', calls: 9, errors: { NOPE: 1, TypeError: 3 }, running: 0, times }
  const add = { ...pay, method: 'add', errors: {} }
  expect(explain(known([seen('a')], { methods: [add, pay] })).sentences[1]).toBe(
    'Methods of Cart that failed on one: pay 4 times (mostly TypeError).',
  )
})

test('the last actor of a chain has the cause, and the advice is about that one', () => {
  const chain = [seen('a', runs('ask', 'Cart/b')), seen('b', runs('ship'))]
  const { sentences, advice } = explain(known(chain))
  expect(sentences.slice(0, 2)).toEqual([
    'Cart/a is busy: ask has been running for 12 s, called by two. It waits for an answer from Cart/b.',
    'Cart/b is busy: ship has been running for 12 s, called by two.',
  ])
  expect(advice).toEqual([
    expect.stringMatching(
      /^If ship hangs, "mesh actors restart --force Cart\/b" interrupts it\. It then runs again/,
    ),
  ])
})

test('no restart is advised for a method that waits for an actor which does not answer', () => {
  const asking = seen('a', runs('ask', 'Cart/b'))
  const loading = seen('b', { calls: { ...IDLE, waiting: 1, waitingMs: 12_000, isStarting: true } })
  expect(explain(known([asking, loading])).advice).toEqual([])
  expect(explain(known([asking, seen('b', runs('ask', 'Cart/a')), asking])).advice).toEqual([])
  expect(explain(known([asking, seen('b')])).advice).toEqual([expect.stringContaining('--force Cart/a')])
})

test('a computation is told with its last checkpoint, and not as a hang', () => {
  const progress = { isComputing: true, checkpoints: { count: 17, agoMs: 4000 } } as const
  const running = [{ method: 'train', forMs: 12_000, by: 'two', waitsFor: [], ...progress }]
  const { sentences, advice } = explain(known([seen('a', { calls: { ...IDLE, running } })]))
  expect(sentences[0]).toBe(
    'Cart/a is busy: train has been running for 12 s, called by two. It has begun again from a checkpoint 17 times, last 4 s ago.',
  )
  expect(advice).toEqual([expect.stringContaining('train is a computation')])
})

test('a prepared actor names its transaction and its primary, and the advice is about that one', () => {
  const lock = { root: 'Cart/b.merge', primary: 'Cart/b' }
  const running = [{ method: '#lock', forMs: 12_000, by: 'Cart/b', waitsFor: ['Cart/b'], lock }]
  const chain = [seen('a', { calls: { ...IDLE, running } }), seen('b', { isLost: true })]
  const { sentences, advice } = explain(known(chain))
  expect(sentences[0]).toBe(
    'Cart/a has been locked for 12 s by the transaction Cart/b.merge. It has voted, and waits for the decision of Cart/b.',
  )
  expect(advice).toEqual([expect.stringContaining('Start one again')])
})

test('actors that wait for each other are named as such', () => {
  const [a, b] = [seen('a', runs('ask', 'Cart/b')), seen('b', runs('ask', 'Cart/a'))]
  expect(explain(known([a, b, a])).sentences.join(' ')).toContain('They wait for each other.')
})

test('too few replicas: no change can be saved, so nothing is answered', () => {
  const { answers, sentences, advice } = explain(known([seen('a')], { isLive: (peer) => peer === 'one' }))
  expect(answers).toBe(false)
  expect(sentences[0]).toBe(
    'Cart/a answers no calls, because a majority of its 3 replicas must be here: two and three are lost.',
  )
  expect(advice).toEqual(['Start two and three again. The waiting calls are then answered.'])
})

test('a lost host: what its recovery waits for, and nothing about more copies', () => {
  const lost = seen('a', { isLost: true, recovery: 'two of its replicas must answer', calls: undefined })
  const { sentences, advice } = explain(known([lost], { canKeep: 1, isLive: (peer) => peer !== 'one' }))
  expect(sentences[0]).toBe(
    'Cart/a answers no calls, because its host one is lost, and its recovery waits: two of its replicas must answer.',
  )
  expect(advice).toHaveLength(1)
  expect(advice[0]).toMatch(/^Start one again/)
})

test('a start that fails says why, and when it is tried again', () => {
  const failing = entry('a', {
    notice: { status: 'failing', text: 'onActivate failed: no database' },
  })
  const status = { status: 'waiting', cause: 'onActivate failed: no database' } as const
  expect(explain(known([seen('a', { entry: failing }, status)])).sentences[0]).toBe(
    'Cart/a answers no calls, because it does not start: onActivate failed: no database. It is tried again within 15 s.',
  )
})

test('what happened to it: the last loss of a host, with its outcome', () => {
  const boot = bootId(peerId('two'), '00')
  const shards = [
    { shard: shardKey('Cart', 7), count: 1, outcome: 'recovered', detail: 'up to record 2' },
  ] as const
  const report = {
    id: 1,
    kind: 'lost',
    at: 40_000,
    boot,
    cause: 'its peer is dead',
    shards,
    more: 0,
  } as const
  const { sentences } = explain(known([seen('a', {}, { restarts: 1 })], { reports: [report] }))
  expect(sentences.at(-1)).toBe(
    'Its shard has been through 1 crash. 60 s ago, two was lost (its peer is dead): recovered, up to record 2.',
  )
})

test('calls that wait for a transfer get no advice, unless it has stalled', () => {
  const transfer = { bytes: 12e6, doneBytes: 4.5e6, forMs: 15_000, stalledMs: 200, waitsFor: ['two'] }
  const calls = { ...IDLE, saving: 1, savingMs: 15_000 }
  const moving = explain(known([seen('a', { calls, transfer })]))
  expect(moving).toMatchObject({ answers: false, advice: [], transfer })
  expect(moving.sentences[0]).toBe(
    'Cart/a is storing a large change, for which 1 call waits. 4.5 MB of 12 MB are done after 15 s, at 0.3 MB/s. The transfer waits for the replica on two.',
  )
  const stalled = explain(known([seen('a', { calls, transfer: { ...transfer, stalledMs: 11_000 } })]))
  expect(stalled.sentences[0]).toContain('It has not moved for 11 s.')
  expect(stalled.advice).toEqual(['Look for a broken link, a full disk or an overloaded machine at two.'])
})

test('a copy that lacks megabytes is not called complete', () => {
  const missing = [
    { peer: 'two', bytes: 200_000 },
    { peer: 'three', bytes: 9e6 },
  ]
  expect(explain(known([seen('a', { missing })])).sentences.slice(2)).toEqual([
    'It has replicas on one, two and three.',
    'Of the journal that has its changes, three still lacks 9 MB.',
  ])
})
