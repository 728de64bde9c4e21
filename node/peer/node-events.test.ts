import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { expect, onTestFinished, test } from 'vitest'
import { type BootId, parseActorKey, peerId } from '../../mesh/ids.ts'
import type { ShardReport } from '../../mesh/registry/types.ts'
import { type RunningCall, running, runningCall } from '../api/running-call.ts'
import { NodeEventSource } from './node-events.ts'

const source = () => {
  const unheard: [detail: object, text: string][] = []
  const events = new NodeEventSource(
    peerId('p'),
    (peer) => ({ peerId: peer, name: peer }),
    (...told) => unheard.push(told),
  )
  return { events, unheard }
}

test('events about sends and alarms reach the app in its own terms', () => {
  const { events, unheard } = source()
  const told: unknown[] = []
  events.on('send:failed', (event) => told.push(event))
  events.on('alarm:failed', (event) => told.push(event))
  const error = new Error('no')
  const from = parseActorKey('Order/a/b')
  events.ofActors.sendFailed?.({
    from,
    type: 'Shelf',
    name: 'x',
    method: 'take',
    attempt: 1,
    willRetry: false,
    error,
  })
  events.ofActors.sendFailed?.({
    from: undefined,
    type: 'Shelf',
    name: 'x',
    method: 'take',
    attempt: 1,
    willRetry: false,
    error,
  })
  events.ofActors.alarmFailed?.({ actor: from, id: 'i', method: 'm', attempt: 1, willRetry: true, error })
  expect(told).toEqual([
    {
      from: { type: 'Order', name: 'a/b' },
      type: 'Shelf',
      name: 'x',
      method: 'take',
      attempt: 1,
      willRetry: false,
      error,
    },
    { from: undefined, type: 'Shelf', name: 'x', method: 'take', attempt: 1, willRetry: false, error },
    { type: 'Order', name: 'a/b', id: 'i', method: 'm', attempt: 1, willRetry: true, error },
  ])
  expect(unheard).toEqual([])
})

test.each(['peer:left', 'error', 'toString'])(
  'a listener for %s, which would never run, is refused',
  (event) => {
    expect(() => source().events.on(event as never, () => {})).toThrow(
      /^there is no event .*The events are .*peer:lost/,
    )
  },
)

test('a listener that fails, at once or later, appears in the log and affects nothing else', async () => {
  const { events, unheard } = source()
  const told: unknown[] = []
  const error = new Error('the pager is down')
  events.on('actor:activated', () => {
    throw error
  })
  events.on('actor:activated', async () => Promise.reject(error))
  events.on('actor:activated', (event) => told.push(event.name))
  events.ofActors.started?.({ actor: parseActorKey('Order/a'), incarnation: 1, epoch: 1, restored: false })
  expect(told).toEqual(['a'])
  await new Promise((resolve) => setImmediate(resolve))
  const failure = [{ err: error }, 'a listener of actor:activated failed']
  expect(unheard).toEqual([failure, failure])
})

test('calls of a listener do not belong to the call that caused the event', () => {
  const { events } = source()
  const calls: unknown[] = []
  events.on('actor:activated', () => calls.push(runningCall()))
  const call = { open: true } as RunningCall
  running.run(call, () =>
    events.ofActors.started?.({ actor: parseActorKey('Order/a'), incarnation: 1, epoch: 1, restored: false }),
  )
  expect(calls).toEqual([undefined])
})

const boot = 'p/1' as BootId
const outcome = (name: string, outcome: ShardReport['outcome']): ShardReport => ({
  count: 1,
  shard: parseActorKey(`Order/${name}`),
  outcome,
  detail: `because of ${name}`,
})
const reporting = (...shards: readonly ShardReport[]) => ({
  nextReport: 2,
  reports: [{ id: 1, kind: 'lost' as const, at: 0, boot, cause: 'it was silent', shards, more: 0 }],
})

test('without a listener, a fenced peer writes to the log', () => {
  const { events, unheard } = source()
  const fenced = { kind: 'fenced' as const, old: 'p/0' as BootId, boot }
  events.mesh(fenced)
  expect(unheard).toEqual([[{ boot }, expect.stringContaining('considered this one lost')]])
  const told: unknown[] = []
  events.on('fenced', (event) => told.push(event))
  events.mesh(fenced)
  expect(told).toEqual([{ boot }])
  expect(unheard).toHaveLength(1)
})

test('without a listener, actors that were not recovered are named in one line of the log', () => {
  const { events, unheard } = source()
  events.registry({ nextReport: 1, reports: [] })
  const lost = Array.from({ length: 6 }, (_, n) => outcome(`d${n}`, 'lost'))
  events.registry(reporting(outcome('r', 'recovered'), outcome('w', 'waiting'), ...lost))
  expect(unheard).toHaveLength(1)
  const [detail, text] = unheard[0]!
  expect(detail).toEqual({ report: 1 })
  expect(text).toMatch(/Order\/w is waiting: because of w; Order\/d0 is lost.*; and 2 more$/)
  expect(text).not.toMatch(/Order\/r /)
})

test('with a listener, the app gets each recovery, and the log none', () => {
  const { events, unheard } = source()
  const told: unknown[] = []
  events.on('actor:recovered', ({ name, outcome }) => told.push([name, outcome]))
  events.registry({ nextReport: 1, reports: [] })
  events.registry(reporting(outcome('r', 'recovered'), outcome('d', 'lost')))
  expect(told).toEqual([
    ['r', 'recovered'],
    ['d', 'lost'],
  ])
  expect(unheard).toEqual([])
})

test('a recovery is published with the time since the peer was first missed', () => {
  const { events } = source()
  const told: unknown[] = []
  const hear = (message: unknown): void => void told.push(message)
  subscribe('actor-mesh:recovery', hear)
  onTestFinished(() => void unsubscribe('actor-mesh:recovery', hear))
  const boot = 'q/1' as BootId
  const lost = peerId('q')
  const event = { kind: 'peer', peer: lost, boot } as const
  const report = { id: 1, kind: 'lost', at: 0, boot, cause: '', more: 0 } as const
  const shards = ['recovered', 'recovered', 'waiting'].map(
    (outcome, n) => ({ count: 1, shard: parseActorKey(`A/${n}`), outcome, detail: '' }) as ShardReport,
  )
  events.registry({ reports: [], nextReport: 1 })
  events.mesh({ ...event, before: 'alive', after: 'suspect' })
  events.mesh({ ...event, before: 'suspect', after: 'dead' })
  events.registry({ reports: [{ ...report, shards }], nextReport: 2 })
  expect(told).toEqual([
    {
      peer: 'p',
      lost: 'q',
      durationMs: expect.any(Number),
      actors: { recovered: 2, uncertain: 0, lost: 0, waiting: 1 },
    },
  ])
})
