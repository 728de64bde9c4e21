// What an app with OpenTelemetry gets: its own SDK, with exporters in memory, reads the metrics and traces of peers.

import { context, metrics, propagation, SpanKind, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { W3CTraceContextPropagator } from '@opentelemetry/core'
import {
  AggregationTemporality,
  InMemoryMetricExporter,
  MeterProvider,
  PeriodicExportingMetricReader,
} from '@opentelemetry/sdk-metrics'
import {
  InMemorySpanExporter,
  type ReadableSpan,
  SimpleSpanProcessor,
  TracerProvider,
} from '@opentelemetry/sdk-trace'
import { afterAll, afterEach, beforeEach, expect, test } from 'vitest'
import { type RuntimeMesh, runtimeMesh } from '../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../../api/actor.ts'
import type { Workflow } from '../../api/workflow-types.ts'
import { Counter } from '../../kernel/test-support/types.ts'
import { sleep } from '../../ports/timing.ts'
import { served } from '../../web/http/test-support/served.ts'
import { offerMetrics } from '../metrics/offer.ts'
import type { PeerGauges } from '../metrics/peer-state.ts'
import { instrument } from './index.ts'

const spans = new InMemorySpanExporter()
const measured = new InMemoryMetricExporter(AggregationTemporality.CUMULATIVE)
const reader = new PeriodicExportingMetricReader({ exporter: measured, exportIntervalMillis: 3_600_000 })
const tracers = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter: spans })] })
trace.setGlobalTracerProvider(tracers)
metrics.setGlobalMeterProvider(new MeterProvider({ readers: [reader] }))
propagation.setGlobalPropagator(new W3CTraceContextPropagator())
context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
afterAll(() => reader.shutdown())

/** Calls a counter, and makes a span of its own, as a client of a database would. */
class Front extends Actor<object> {
  static gate: Promise<void> | undefined
  override state = {}
  async visit(name: string): Promise<number> {
    trace.getTracer('app').startSpan('query').end()
    await Front.gate
    return this.context.actor(Counter, name).increment()
  }
  async plan(): Promise<void> {
    await this.context.actor(Counter, 'later').send.increment()
    this.schedule.after(1000, this.remember)
  }
  remember(): void {}
  begin(): void {
    this.workflows.start('work', this._work)
  }
  async _work(flow: Workflow): Promise<void> {
    await flow.step('count', ({ attempt }) => {
      if (attempt === 1) throw new Error('not yet')
      return this.context.actor(Counter, 'steps').increment()
    })
  }
}

let end: () => void
beforeEach(() => {
  spans.reset()
  end = instrument()
})
afterEach(() => {
  end()
  Front.gate = undefined
})

async function peers(names: string): Promise<RuntimeMesh> {
  const mesh = runtimeMesh()
  for (const name of names) await mesh.add(name, [Front, Counter])
  return mesh
}

/** Calls within a span of the app, and returns the other spans of its trace as `kind name <- parent`. */
async function traced(mesh: RuntimeMesh, call: () => Promise<unknown>): Promise<readonly string[]> {
  await trace.getTracer('app').startActiveSpan('request', async (span) => {
    await mesh.await(call())
    span.end()
  })
  await tracers.forceFlush()
  const all = spans.getFinishedSpans()
  const root = all.find(({ name }) => name === 'request')!
  const inWords = ({ kind, name }: ReadableSpan): string => `${SpanKind[kind].toLowerCase()} ${name}`
  return all
    .filter((span) => span !== root && span.spanContext().traceId === root.spanContext().traceId)
    .map((span) => {
      const parent = all.find((each) => each.spanContext().spanId === span.parentSpanContext?.spanId)
      return `${inWords(span)} <- ${parent ? inWords(parent) : 'a span that did not end'}`
    })
    .sort()
}

/** Creates actors until one lives on that peer, and returns its name. */
async function actorOn(
  mesh: RuntimeMesh,
  type: typeof Front | typeof Counter,
  peer: string,
): Promise<string> {
  for (let index = 0; ; index++) {
    const name = `${peer}${index}`
    await mesh.await(mesh.node(peer).runtime.create(type, name))
    if (mesh.hostOf(`${type.name}/${name}`) === peer) return name
  }
}

test('a trace follows a call over three peers, into the methods and their own spans', async () => {
  const mesh = await peers('abc')
  const [front, counter] = [await actorOn(mesh, Front, 'b'), await actorOn(mesh, Counter, 'c')]
  const found = await traced(mesh, () => mesh.node('a').runtime.ref(Front, front).visit(counter))
  expect(found).toEqual([
    'client Counter/increment <- server Front/visit',
    'client Front/visit <- internal request',
    'internal query <- server Front/visit',
    'server Counter/increment <- client Counter/increment',
    'server Front/visit <- client Front/visit',
  ])
  const attributes = { 'rpc.system.name': 'actor_mesh', 'rpc.method': 'Front/visit' }
  expect(spans.getFinishedSpans().find(({ name }) => name === 'Front/visit')!.attributes).toEqual(attributes)
})

test('each attempt of a step is a span, with a link to the call that has started its workflow', async () => {
  const mesh = await peers('abc')
  const { runtime, clock } = mesh.node('a')
  await traced(mesh, async () => {
    await runtime.ref(Front, 'one').begin()
    await sleep(clock, 5000)
  })
  const named = (name: string) => spans.getFinishedSpans().filter((span) => span.name === name)
  const links = [{ context: { spanId: named('Front/begin')[0]!.spanContext().spanId } }]
  const attempts = named('Front/_work count')
  expect(attempts).toMatchObject([{ links, attributes: { 'error.type': 'ACTOR_ERROR' } }, { links }])
  expect(named('Counter/increment').at(-1)!.parentSpanContext).toEqual(attempts[1]!.spanContext())
})

test('after a failover, the second run belongs to the same call', async () => {
  const mesh = await peers('abcd')
  const [front, counter] = [await actorOn(mesh, Front, 'b'), await actorOn(mesh, Counter, 'c')]
  const gate = Promise.withResolvers<void>()
  Front.gate = gate.promise
  const found = await traced(mesh, async () => {
    const visit = mesh.node('a').runtime.ref(Front, front).visit(counter)
    await sleep(mesh.node('a').clock, 100)
    mesh.crash('b')
    gate.resolve()
    expect(await visit).toBe(1)
  })
  expect(found.filter((each) => each.endsWith('<- internal request'))).toEqual([
    'client Front/visit <- internal request',
  ])
  expect(found).toContain('server Front/visit <- client Front/visit')
  expect(found.filter((each) => each.startsWith('internal query'))).toHaveLength(2)
})

test('what a method wants for later has a trace of its own, with a link to it', async () => {
  const mesh = await peers('abc')
  const front = mesh.node('a').runtime.ref(Front, 'x')
  await traced(mesh, () => front.plan())
  await mesh.clock.run(10_000)
  await tracers.forceFlush()
  const all = spans.getFinishedSpans()
  const plan = all.find(({ name, kind }) => name === 'Front/plan' && kind === SpanKind.SERVER)!
  for (const name of ['Counter/increment', 'Front/remember']) {
    const later = all.filter((each) => each.name === name)
    expect(later).toHaveLength(1)
    expect(later[0]!.parentSpanContext).toBeUndefined()
    expect(later[0]!.links.map(({ context: { spanId } }) => spanId)).toEqual([plan.spanContext().spanId])
  }
})

test('a send of the app has a link to the span that made it, although an outbox delivers it', async () => {
  const mesh = await peers('abc')
  await traced(mesh, () => mesh.node('a').runtime.ref(Counter, 'x').send.increment())
  await mesh.clock.run(10_000)
  await tracers.forceFlush()
  const named = (name: string) => spans.getFinishedSpans().filter((span) => span.name === name)
  const { spanId } = named('request')[0]!.spanContext()
  expect(named('Counter/increment')).toMatchObject([{ links: [{ context: { spanId } }] }])
})

test('an error is in both spans by its code, and not by its text', async () => {
  const mesh = await peers('ab')
  await traced(mesh, () =>
    expect(mesh.node('a').runtime.ref(Counter, 'x').failAfter(1)).rejects.toThrow('no 1'),
  )
  const failed = spans.getFinishedSpans().filter(({ name }) => name === 'Counter/failAfter')
  expect(failed.map(({ attributes }) => attributes['error.type'])).toEqual(['NOPE', 'NOPE'])
  expect(JSON.stringify(failed.map(({ events, status }) => [events, status]))).not.toContain('no 1')
})

test('a watch has a span until its first value, with the run that it causes', async () => {
  const mesh = await peers('ab')
  const counter = mesh.node('a').runtime.ref(Counter, await actorOn(mesh, Counter, 'b'))
  expect(await traced(mesh, () => counter.watch.peek().fresh())).toEqual([
    'client Counter/peek <- internal request',
    'server Counter/peek <- client Counter/peek',
  ])
})

test("an app's SDK reads the metrics of its nodes, until they are not wanted any more", async () => {
  const mesh = await peers('a')
  const { peer, runtime } = mesh.node('a')
  const counts = { total: 10, done: 2, failed: 1, running: 1, unread: 0, workers: 1, startedAt: 0 }
  const job = { ...counts, name: 'march', type: 'Embedder', status: 'running', hasAllInputs: true } as const
  const state = async (): Promise<PeerGauges> => ({
    isHead: true,
    background: {
      spentMs: {
        compaction: 0,
        inventory: 0,
        copying: 0,
        passivation: 0,
        scrubbing: 0,
        backup: 0,
        backfill: 0,
        migration: 0,
      },
      backlogBytes: { compaction: 0, inventory: 0 },
    },
    headChanges: 0,
    indexes: [],
    migrations: [],
    poolJobs: [job, { ...job, done: 5 }],
    verdicts: [],
    wrongClocks: 0,
    memoryBytes: 0,
    diskReserveBytes: 0,
    isDiskFull: false,
    isPaused: false,
    archive: { address: '/archive', archiver: peer.self, oldest: 1000, newest: 7000, gaps: [], bytes: 5 },
    now: 9500,
    actorMemory: { used: 0, limit: 0 },
    warnings: 0,
    members: 3,
    actorsHere: runtime.load(),
    registered: new Map(),
    calls: new Map(),
    journals: 1,
    replicasMissing: 0,
    risks: [],
    taskQueue: runtime.host.taskQueue,
    watches: runtime.watches.streams,
    disk: { used: { journals: 1, registry: 1, retained: 0, other: 1 }, free: 9 },
  })
  const none = async () => undefined
  const readiness = { whyAbsent: undefined, whyUnproven: none, whyNotReady: none, whyNotServing: none }
  const node = { peer: peer.self, name: 'a', mesh: peer, sharesProcess: false, readiness, state }
  const endOffer = offerMetrics(node)
  const call = () => mesh.await(runtime.ref(Counter, 'x').increment())
  const read = async () => {
    measured.reset()
    await reader.forceFlush()
    const scopes = measured.getMetrics().flatMap(({ scopeMetrics }) => scopeMetrics)
    return new Map(scopes.flatMap((scope) => scope.metrics).map((each) => [each.descriptor.name, each]))
  }
  await call()
  const first = await read()
  expect(first.get('rpc.server.call.duration')).toMatchObject({
    descriptor: { unit: 's' },
    dataPoints: [{ attributes: { 'rpc.method': 'Counter/increment' }, value: { count: 1 } }],
  })
  expect(first.get('rpc.client.call.duration')?.dataPoints).toHaveLength(1)
  expect(first.get('actor_mesh.members')?.dataPoints).toMatchObject([{ attributes: {}, value: 3 }])
  expect(first.get('actor_mesh.archive.age')?.dataPoints).toMatchObject([{ value: 2.5 }])
  expect(first.get('actor_mesh.pool.inputs')?.dataPoints).toMatchObject([
    { attributes: { 'actor_mesh.actor.type': 'Embedder', 'actor_mesh.pool.state': 'done' }, value: 7 },
    { attributes: { 'actor_mesh.pool.state': 'failed' }, value: 2 },
    { attributes: { 'actor_mesh.pool.state': 'left' }, value: 11 },
  ])
  end()
  await call()
  expect((await read()).get('rpc.server.call.duration')?.dataPoints).toMatchObject([{ value: { count: 1 } }])
  endOffer()
})

test("a gateway continues its client's trace", async () => {
  const { gateway, request } = await served()
  const id = 'a'.repeat(32)
  const headers = { traceparent: `00-${id}-${'b'.repeat(16)}-01`, tracestate: 'ot=th:c,shop=1' }
  await gateway.fetch(request('Room/lobby/say', '["hi"]', headers))
  await tracers.forceFlush()
  const found = spans.getFinishedSpans().filter((span) => span.spanContext().traceId === id)
  expect(found.map(({ name }) => name).sort()).toEqual(['Room/say', 'Room/say', 'gateway Room/say'])
  for (const span of found) expect(span.spanContext().traceState?.serialize()).toBe(headers.tracestate)
})
