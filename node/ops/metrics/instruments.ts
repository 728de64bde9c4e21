// All metrics of the mesh, with their names and units (docs/operating/observing.md lists them). They follow OpenTelemetry's
// conventions. An actor's name is never an attribute, because there may be millions.

import { type ChannelListener, subscribe, unsubscribe } from 'node:diagnostics_channel'
import { isAttached, peerId } from '../../../mesh/ids.ts'
import type { ArchiveStatus } from '../../api/archive.ts'
import type { ChannelMessages } from '../../api/channels.ts'
import { TIME_BOUNDS_MS } from '../../api/metrics.ts'
import type { PoolProgress } from '../../api/pools.ts'
import { ByMethod } from '../observe/by-method.ts'
import type { Attributes, Meter, Observe } from './meter.ts'
import type { MeasuredNode, PeerGauges, TypeCalls } from './peer-state.ts'

const TIMES = {
  unit: 's',
  advice: { explicitBucketBoundaries: TIME_BOUNDS_MS.map((ms) => ms / 1000) },
} as const

type Value = readonly [value: number, attributes?: Attributes]

interface Observed {
  readonly name: string
  readonly isCounter?: true
  /** It describes the machine or the mesh, so attached processes do not repeat it. */
  readonly isOfMachine?: true
  readonly unit: string
  readonly description: string
  readonly values: (state: PeerGauges, node: MeasuredNode) => readonly Value[]
}

const ofTypes = (state: PeerGauges, value: (calls: TypeCalls) => number): readonly Value[] =>
  [...state.calls].map(([type, calls]) => [value(calls), { 'actor_mesh.actor.type': type }])

const ofIndexes =
  (field: 'ready' | 'progress' | 'rows' | 'failed' | 'outdated'): Observed['values'] =>
  ({ indexes }) =>
    indexes.map((index) => [Number(index[field]), { 'actor_mesh.index': index.title }])

const ofMigrations =
  (field: 'progress' | 'failed'): Observed['values'] =>
  ({ migrations }) =>
    migrations.map((migration) => [migration[field], { 'actor_mesh.actor.type': migration.type }])

/** Sums by the type of the workers, because the names of jobs have no limit. `parts` gives the amounts of one job, by `attribute`. */
const ofPoolJobs =
  (attribute: string, parts: (job: PoolProgress) => Readonly<Record<string, number>>): Observed['values'] =>
  ({ poolJobs }) =>
    [...Map.groupBy(poolJobs, ({ type }) => type)].flatMap(([type, jobs]) => {
      const sums = new Map<string, number>()
      for (const [part, amount] of jobs.flatMap((job) => Object.entries(parts(job))))
        sums.set(part, (sums.get(part) ?? 0) + amount)
      return [...sums].map(
        ([part, sum]): Value => [sum, { 'actor_mesh.actor.type': type, [attribute]: part }],
      )
    })

const ofArchive =
  (value: (archive: ArchiveStatus, now: number) => number | undefined): Observed['values'] =>
  ({ archive, now }) => {
    const found = archive && value(archive, now)
    return found === undefined ? [] : [[found]]
  }

const OBSERVED: readonly Observed[] = [
  {
    name: 'actor_mesh.ready',
    isOfMachine: true,
    unit: '{peer}',
    description: '1 if the peer takes part in its mesh, else 0.',
    values: (_state, { readiness }) => [[readiness.whyAbsent === undefined ? 1 : 0]],
  },
  {
    name: 'actor_mesh.heads',
    isOfMachine: true,
    unit: '{peer}',
    description: '1 if the peer is the head, which writes the registry, else 0.',
    values: ({ isHead }) => [[Number(isHead)]],
  },
  {
    name: 'actor_mesh.head.changes',
    isOfMachine: true,
    isCounter: true,
    unit: '{change}',
    description: 'How often the head was replaced without a hand-over, as the peer saw it.',
    values: ({ headChanges }) => [[headChanges]],
  },
  {
    name: 'actor_mesh.warnings',
    unit: '{warning}',
    description: 'Current warnings of the peer. "mesh status" shows them.',
    values: ({ warnings }) => [[warnings]],
  },
  {
    name: 'actor_mesh.clocks.wrong',
    isOfMachine: true,
    unit: '{peer}',
    description: 'Peers whose clock is far from those of the others. "mesh status" names them.',
    values: ({ wrongClocks }) => [[wrongClocks]],
  },
  {
    name: 'actor_mesh.risks',
    isOfMachine: true,
    unit: '{risk}',
    description: 'Reasons why one more lost peer would stop or lose something. "mesh status" shows them.',
    values: ({ risks }) =>
      [false, true].map((intended) => [
        risks.filter((risk) => risk.intended === intended).length,
        { 'actor_mesh.risk.intended': String(intended) },
      ]),
  },
  {
    name: 'actor_mesh.members',
    isOfMachine: true,
    unit: '{peer}',
    description: 'Peers of the mesh that this one does not consider lost, with itself.',
    values: ({ members }) => [[members]],
  },
  {
    name: 'actor_mesh.actors',
    unit: '{actor}',
    description: 'Actors that live on the peer.',
    values: ({ actorsHere }) => [[actorsHere]],
  },
  {
    name: 'actor_mesh.registry.actors',
    isOfMachine: true,
    unit: '{actor}',
    description: "Actors of the whole mesh by status, in the peer's copy of the registry.",
    values: ({ registered }) =>
      [...registered].map(([status, count]) => [count, { 'actor_mesh.actor.status': status }]),
  },
  {
    name: 'actor_mesh.mailbox.waiting',
    unit: '{call}',
    description: 'Calls that wait for their turn.',
    values: (state) => ofTypes(state, ({ waiting }) => waiting),
  },
  {
    name: 'actor_mesh.mailbox.longest_wait',
    unit: 's',
    description: 'How long the first waiting call has been waiting.',
    values: (state) => ofTypes(state, ({ waitingMs }) => waitingMs / 1000),
  },
  {
    name: 'actor_mesh.longest_run',
    unit: 's',
    description: 'How long the longest current run of a method has been going on, without computations.',
    values: (state) => ofTypes(state, ({ runningMs }) => runningMs / 1000),
  },
  {
    name: 'actor_mesh.replicas.missing',
    unit: '{replica}',
    description:
      "Replicas that the peer's journals are missing, because peers are lost or there are too few.",
    values: ({ replicasMissing }) => [[replicasMissing]],
  },
  {
    name: 'actor_mesh.registry.journals',
    isOfMachine: true,
    unit: '{journal}',
    description:
      'Journals of the whole mesh, with the cold segments. Their number should follow the amount of data.',
    values: ({ journals }) => [[journals]],
  },
  {
    name: 'actor_mesh.sends.pending',
    unit: '{call}',
    description: "One-way calls of the peer's actors that are not delivered yet.",
    values: ({ taskQueue }) => [[taskQueue.sends]],
  },
  {
    name: 'actor_mesh.alarms.pending',
    unit: '{alarm}',
    description: "Alarms of the peer's actors.",
    values: ({ taskQueue }) => [[taskQueue.alarms]],
  },
  {
    name: 'actor_mesh.alarms.late',
    unit: '{alarm}',
    description: 'Alarms that were due more than a second ago, and whose run has not ended.',
    values: ({ taskQueue }) => [[taskQueue.late]],
  },
  {
    name: 'actor_mesh.background.backlog',
    unit: 'By',
    description: 'Size of the journals that wait for compaction or for their inventory.',
    values: ({ background }) =>
      Object.entries(background.backlogBytes).map(([work, bytes]) => [bytes, { 'actor_mesh.work': work }]),
  },
  {
    name: 'actor_mesh.background.time',
    isCounter: true,
    unit: 's',
    description: 'Estimated CPU time of background work, which no call waits for.',
    values: ({ background }) =>
      Object.entries(background.spentMs).map(([work, ms]) => [ms / 1000, { 'actor_mesh.work': work }]),
  },
  {
    name: 'actor_mesh.index.ready',
    unit: '{replica}',
    description: "1 if the peer's replica of the index is ready, else 0.",
    values: ofIndexes('ready'),
  },
  {
    name: 'actor_mesh.index.progress',
    unit: '{replica}',
    description: 'Approximate build progress of the index replica, from 0 to 1.',
    values: ofIndexes('progress'),
  },
  {
    name: 'actor_mesh.index.rows',
    unit: '{row}',
    description: 'Rows in the index replica.',
    values: ofIndexes('rows'),
  },
  {
    name: 'actor_mesh.index.failed',
    unit: '{actor}',
    description: 'Actors for which the index function fails. Each keeps its previous rows.',
    values: ofIndexes('failed'),
  },
  {
    name: 'actor_mesh.index.outdated',
    unit: '{actor}',
    description: 'Actors that still have the rows of another version of the index.',
    values: ofIndexes('outdated'),
  },
  {
    name: 'actor_mesh.migration.progress',
    isOfMachine: true,
    unit: '{migration}',
    description: "About how far the type's states have been brought to the shape of its class, from 0 to 1.",
    values: ofMigrations('progress'),
  },
  {
    name: 'actor_mesh.migration.failed',
    isOfMachine: true,
    unit: '{actor}',
    description: 'Actors of the type whose states cannot be converted. "mesh actors migrate" lists them.',
    values: ofMigrations('failed'),
  },
  {
    name: 'actor_mesh.release.failing',
    unit: '{type}',
    description:
      "1 if the type's migration or one of its indexes fails for more than a tenth of the states, else 0.",
    values: ({ migrations, indexes, verdicts }) => {
      const failing = [
        ...[...migrations, ...indexes].filter(({ failsBroadly }) => failsBroadly),
        ...verdicts.filter(({ why }) => why !== ''),
      ].map(({ type }) => type)
      return migrations.map(({ type }) => [Number(failing.includes(type)), { 'actor_mesh.actor.type': type }])
    },
  },
  {
    name: 'actor_mesh.pool.jobs',
    isOfMachine: true,
    unit: '{job}',
    description:
      'Running jobs of pools, by what they wait for. Only the head reports them. "mesh pool" lists them.',
    values: ofPoolJobs('actor_mesh.pool.waits_for', ({ waitsFor = 'nothing' }) => ({ [waitsFor]: 1 })),
  },
  {
    name: 'actor_mesh.pool.inputs',
    isOfMachine: true,
    unit: '{input}',
    description: 'Inputs of the running jobs of pools, by state. Only the head reports them.',
    values: ofPoolJobs('actor_mesh.pool.state', ({ total, done, failed }) => ({
      done,
      failed,
      left: total - done - failed,
    })),
  },
  {
    name: 'actor_mesh.watches',
    unit: '{watch}',
    description: 'Watches that the peer has begun, or serves. Equal ones of one peer count once.',
    values: ({ watches }) =>
      Object.entries(watches).map(([side, count]) => [count, { 'actor_mesh.watch.side': side }]),
  },
  {
    name: 'actor_mesh.memory.budget',
    isOfMachine: true,
    unit: 'By',
    description: 'Memory that the machine plans with. Its processes that run actors have equal shares.',
    values: ({ memoryBytes }) => [[memoryBytes]],
  },
  {
    name: 'actor_mesh.memory.actors',
    unit: 'By',
    description: 'Estimated memory of the awake actors, as it counts against their limit.',
    values: ({ actorMemory }) => [[actorMemory.used]],
  },
  {
    name: 'actor_mesh.memory.actors_limit',
    unit: 'By',
    description:
      'Memory limit for the awake actors in this process. Beyond it, the least recently used are passivated.',
    values: ({ actorMemory }) => [[actorMemory.limit]],
  },
  {
    name: 'actor_mesh.disk.used',
    isOfMachine: true,
    unit: 'By',
    description: "Size of the peer's data directory by content.",
    values: ({ disk }) =>
      Object.entries(disk!.used).map(([content, bytes]) => [bytes, { 'actor_mesh.disk.content': content }]),
  },
  {
    name: 'actor_mesh.disk.free',
    isOfMachine: true,
    unit: 'By',
    description: 'Free disk space available to the peer.',
    values: ({ disk }) => [[disk!.free]],
  },
  {
    name: 'actor_mesh.disk.reserve',
    isOfMachine: true,
    unit: 'By',
    description: 'With less free space than this, the disk counts as full.',
    values: ({ diskReserveBytes }) => [[diskReserveBytes]],
  },
  {
    name: 'actor_mesh.disk.full',
    isOfMachine: true,
    unit: '{state}',
    description: '1 while this peer refuses new data, because its disk or that of a replica is full.',
    values: ({ isDiskFull }) => [[Number(isDiskFull)]],
  },
  {
    name: 'actor_mesh.paused',
    isOfMachine: true,
    unit: '{state}',
    description: '1 from a restore until "mesh resume". Alarms, jobs and workflows wait meanwhile.',
    values: ({ isPaused }) => [[Number(isPaused)]],
  },
  {
    name: 'actor_mesh.archive.age',
    isOfMachine: true,
    unit: 's',
    description: 'Age of the newest restore point in the archive. It also stays low while the mesh is idle.',
    values: ofArchive(({ newest }, now) => newest && Math.max(0, now - newest) / 1000),
  },
  {
    name: 'actor_mesh.archive.newest_timestamp',
    isOfMachine: true,
    unit: 's',
    description: 'The newest restore point in the archive, as Unix time.',
    values: ofArchive(({ newest }) => newest && newest / 1000),
  },
  {
    name: 'actor_mesh.archive.oldest_timestamp',
    isOfMachine: true,
    unit: 's',
    description: 'The oldest restore point in the archive, as Unix time.',
    values: ofArchive(({ oldest }) => oldest && oldest / 1000),
  },
  {
    name: 'actor_mesh.archive.size',
    isOfMachine: true,
    unit: 'By',
    description: 'Size of the logs of this mesh in the archive.',
    values: ofArchive(({ bytes }) => bytes),
  },
  {
    name: 'actor_mesh.archive.gaps',
    isOfMachine: true,
    unit: '{gap}',
    description: 'Gaps between the oldest and the newest restore point. At most ten are counted.',
    values: ofArchive(({ gaps }) => gaps.length),
  },
  {
    name: 'actor_mesh.archive.failing',
    isOfMachine: true,
    unit: '{state}',
    description: '1 while the archiver reports a problem, such as a store that refuses.',
    values: ofArchive(({ problem }) => Number(problem !== undefined)),
  },
]

/** Callers can name types and methods that do not exist. All of these count as one. */
const UNKNOWN: ReadonlySet<string | undefined> = new Set(['UNKNOWN_METHOD', 'UNKNOWN_TYPE'])

interface CallLabels {
  readonly type: string
  readonly method: string
  readonly error?: string
}

/** The attributes of a call, in metrics and traces. */
export const attributesOfCall = ({ type, method, error }: CallLabels): Attributes => ({
  'rpc.system.name': 'actor_mesh',
  'rpc.method': UNKNOWN.has(error) ? '_OTHER' : `${type}/${method}`,
  ...(error !== undefined && { 'error.type': error }),
})

/** Reports all metrics of these nodes to the meter, until the returned function is called. */
export const report = (meter: Meter, nodes: () => Iterable<MeasuredNode>): Unsubscribe =>
  makeInstruments(meter, nodes)()

type Unsubscribe = () => void

/** Returns the function that starts the reports. They can be started again after a stop. */
export function makeInstruments(meter: Meter, nodes: () => Iterable<MeasuredNode>): () => Unsubscribe {
  const served = meter.createHistogram('rpc.server.call.duration', {
    ...TIMES,
    description: 'Run time of methods for calls, sends and alarms, without the time in the mailbox.',
  })
  const called = meter.createHistogram('rpc.client.call.duration', {
    ...TIMES,
    description: 'Latency of calls made by the peer, including all retries.',
  })
  const watched = meter.createHistogram('actor_mesh.watch.run.duration', {
    ...TIMES,
    description:
      'Run time of watched methods, including the search for changes. One run serves all watchers.',
  })
  const waited = meter.createHistogram('actor_mesh.mailbox.wait.duration', {
    ...TIMES,
    description: 'Time that calls wait in the mailbox for their turn.',
  })
  const appended = meter.createHistogram('actor_mesh.append.duration', {
    ...TIMES,
    description: 'Replication latency: from writing a block until a quorum of replicas has it.',
  })
  const activated = meter.createHistogram('actor_mesh.activation.duration', {
    ...TIMES,
    description: 'Time to load an actor into memory.',
  })
  const recovered = meter.createHistogram('actor_mesh.recovery.duration', {
    ...TIMES,
    description:
      'Failover time: from noticing that a peer is missing until the mesh has decided about its actors.',
  })
  const answered = meter.createHistogram('actor_mesh.gateway.request.duration', {
    ...TIMES,
    description: 'Latency of gateway requests, until the answer or the first value of a watch.',
  })
  const transacted = meter.createHistogram('actor_mesh.transaction.duration', {
    ...TIMES,
    description: 'Latency of transactions until commit or abort, including all attempts.',
  })
  const retried = meter.createCounter('actor_mesh.transaction.retries', {
    unit: '{attempt}',
    description: 'Retries of transactions after a conflict.',
  })
  const locked = meter.createHistogram('actor_mesh.lock.wait.duration', {
    ...TIMES,
    description: 'Time that transactions wait for the lock of an actor.',
  })
  const attributesOf = (call: CallLabels) => ({
    call: attributesOfCall(call),
    type: { 'actor_mesh.actor.type': call.type },
  })
  const known = new ByMethod((type, method) => attributesOf({ type, method }))
  /** The same objects for all successful calls of a method, so that a meter recognises them at once. */
  const attributes = (call: CallLabels) =>
    (call.error === undefined && known.at(call.type, call.method)) || attributesOf(call)
  /** Most processes have one node. */
  let lastMeasured: string | undefined
  const isMeasured = (peer: string): boolean => {
    if (peer === lastMeasured) return true
    for (const node of nodes()) if (node.peer === peer) lastMeasured = peer
    return peer === lastMeasured
  }
  // Each listener checks the peer itself: V8 cannot optimise a wrapper that all of them share.
  const listeners: Listeners = {
    'actor-mesh:call': (call) => {
      if (isMeasured(call.peer)) called.record(call.durationMs / 1000, attributes(call).call)
    },
    'actor-mesh:execute': (run) => {
      if (!isMeasured(run.peer)) return
      const { call, type } = attributes(run)
      if (run.by === 'watch') return watched.record(run.durationMs / 1000, call)
      served.record(run.durationMs / 1000, call)
      waited.record(run.waitedMs / 1000, type)
    },
    'actor-mesh:gateway': ({ peer, durationMs, transport, kind, type, method = kind, status }) => {
      if (!isMeasured(peer)) return
      answered.record(durationMs / 1000, {
        'network.protocol.name': transport,
        'actor_mesh.gateway.kind': kind,
        'rpc.method': type === undefined ? '_OTHER' : `${type}/${method}`,
        'http.response.status_code': String(status),
      })
    },
    'actor-mesh:transaction': ({ peer, type, method, outcome, attempts, durationMs }) => {
      if (!isMeasured(peer)) return
      const which = { 'rpc.method': type === undefined ? 'node.transaction' : `${type}/${method}` }
      transacted.record(durationMs / 1000, { ...which, 'actor_mesh.transaction.outcome': outcome })
      retried.add(attempts - 1, which)
    },
    'actor-mesh:lock': ({ peer, type, durationMs }) => {
      if (isMeasured(peer)) locked.record(durationMs / 1000, attributes({ type, method: '' }).type)
    },
    'actor-mesh:append': ({ peer, durationMs }) => {
      if (isMeasured(peer)) appended.record(durationMs / 1000)
    },
    'actor-mesh:activation': ({ peer, type, durationMs }) => {
      if (isMeasured(peer)) activated.record(durationMs / 1000, attributes({ type, method: '' }).type)
    },
    'actor-mesh:recovery': ({ peer, durationMs }) => {
      if (isAttached(peerId(peer))) return // Its holder records the same recovery.
      if (isMeasured(peer) && durationMs !== undefined) recovered.record(durationMs / 1000)
    },
  }
  const channels = Object.entries(listeners) as [string, ChannelListener][]
  const { observe, instruments } = makeObserved(meter, nodes)
  return () => {
    for (const [name, listener] of channels) subscribe(name, listener)
    meter.addBatchObservableCallback(observe, instruments)
    return () => {
      for (const [name, listener] of channels) unsubscribe(name, listener)
      meter.removeBatchObservableCallback(observe, instruments)
    }
  }
}

type Listeners = { readonly [Name in keyof ChannelMessages]: (message: ChannelMessages[Name]) => void }

function makeObserved(meter: Meter, nodes: () => Iterable<MeasuredNode>) {
  const observed = OBSERVED.map(({ name, isCounter, isOfMachine, unit, description, values }) => {
    const options = { unit, description }
    const instrument = isCounter
      ? meter.createObservableCounter(name, options)
      : meter.createObservableGauge(name, options)
    return { instrument, values, isOfMachine }
  })
  const instruments = observed.map(({ instrument }) => instrument)
  const observe: Observe = async (observer) => {
    const all = [...nodes()]
    const observeNode = async (node: MeasuredNode): Promise<void> => {
      const state = await node.state()
      // Most processes have one node, and the collector knows its name.
      const whose = all.length > 1 ? { 'actor_mesh.peer.name': node.name } : {}
      const own = observed.filter(({ isOfMachine }) => !(isOfMachine && isAttached(node.peer)))
      for (const { instrument, values } of own)
        for (const [value, attributes] of values(state, node))
          observer.observe(instrument, value, { ...attributes, ...whose })
    }
    await Promise.all(all.map(observeNode))
  }
  return { observe, instruments }
}
