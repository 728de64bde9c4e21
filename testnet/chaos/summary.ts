// The result of a run as plain data, for JSON and text output.

import type { PacketCounts } from '../links/links.ts'
import type { JudgedFault } from './availability.ts'
import type { ChaosResult } from './chaos.ts'
import { isFinalRead } from './ends.ts'
import {
  type Bucket,
  detections,
  recoveries,
  type Served,
  type Spread,
  served,
  spread,
  timeline,
  unavailable,
} from './measure.ts'
import type { FaultKind } from './plan.ts'
import { longestWaits, waits } from './waits.ts'

export interface FaultSummary {
  readonly kind: FaultKind
  readonly happened: number
  readonly skipped: number
  /** From the fault until each other peer considered a peer that was hit gone; missing if none did while the fault lasted. */
  readonly detectionMs?: Spread
  /** From the fault to the first answer of each actor that was hit; missing if it hit none. */
  readonly recoveryMs?: Spread
}

export interface Growth {
  /** Medians of the first and the last quarter of the samples, for processes that ran all the time. */
  readonly first: number
  readonly last: number
}

/** Stable: fields are added, never changed. */
export interface ChaosSummary {
  readonly ok: boolean
  readonly seed: number
  readonly peers: number
  readonly seconds: number
  readonly workloads: readonly string[]
  readonly calls: {
    readonly acknowledged: number
    readonly failed: number
    readonly byCode: Readonly<Record<string, number>>
    readonly latencyMs?: Spread
  }
  readonly types: readonly Served[]
  /** How often actors ended a peer. */
  readonly endedByActors: number
  /** Broken promises, and what did not recover. */
  readonly problems: readonly string[]
  readonly stuck: readonly string[]
  readonly faults: readonly FaultSummary[]
  /** Stretches of more than a second in which an actor gave no answer although a client waited. */
  readonly unavailableMs?: Spread
  /** With `--netns`: the faults that happened alone. */
  readonly availability?: readonly JudgedFault[]
  /** With `--netns`: by the peer of the clients, and by actor, in milliseconds. */
  readonly longestWaits?: Readonly<Record<'peers' | 'actors', Readonly<Record<string, number>>>>
  /** With `--netns`: what the kernel dropped and TCP sent again. */
  readonly packets?: PacketCounts
  /** Bytes and counts per process; missing if none ran long enough. */
  readonly heapBytes?: Growth
  readonly rssBytes?: Growth
  readonly descriptors?: Growth
  /** Bytes per data directory; its process may have been restarted meanwhile. */
  readonly diskBytes?: Growth
  readonly timeline: readonly Bucket[]
  /** When each fault began and ended, in milliseconds from the beginning of the run. */
  readonly schedule: readonly {
    readonly kind: FaultKind
    readonly from: number
    readonly to: number
    readonly peers: readonly number[]
  }[]
}

export function summarise(result: ChaosResult): ChaosSummary {
  const { history, faults, began, ended } = result
  // Clients may have stopped using an actor long before its final read, so that read ends no wait.
  const ofClients = history.filter((operation) => !isFinalRead(operation))
  const times = recoveries(ofClients, faults)
  const noticed = detections(result.losses, faults)
  const kinds = [...new Set(faults.map(({ kind }) => kind))]
  const latencies = history.flatMap(({ outcome, start, end }) =>
    outcome === 'ok' && end !== undefined ? [end - start] : [],
  )
  return {
    ok: result.ok,
    seed: result.seed,
    peers: result.peers,
    seconds: Math.round((ended - began) / 100) / 10,
    workloads: result.workloads,
    calls: {
      acknowledged: result.acknowledged,
      failed: result.failed,
      byCode: Object.fromEntries(result.codes),
      ...optional('latencyMs', spread(latencies)),
    },
    types: served(history),
    endedByActors: result.endedByActors,
    problems: [
      ...result.problems.map(({ promise, text }) => `${promise}: ${text}`),
      ...result.availability.flatMap(({ isBusy, breaches }) =>
        isBusy ? [] : breaches.map((text) => `not available: ${text}`),
      ),
    ],
    stuck: result.stuck,
    faults: kinds.map((kind) => ({
      kind,
      happened: faults.filter((fault) => fault.kind === kind && fault.skipped === undefined).length,
      skipped: faults.filter((fault) => fault.kind === kind && fault.skipped !== undefined).length,
      ...optional('detectionMs', spread(noticed.get(kind) ?? [])),
      ...optional('recoveryMs', spread(times.get(kind) ?? [])),
    })),
    ...(result.availability.length > 0 && {
      availability: result.availability,
      longestWaits: longestWaits(waits(history)),
    }),
    ...optional('unavailableMs', spread(unavailable(ofClients))),
    ...optional('packets', result.packets),
    ...optional('heapBytes', growth(result, 'heapUsed')),
    ...optional('rssBytes', growth(result, 'rss')),
    ...optional('descriptors', growth(result, 'descriptors')),
    ...optional('diskBytes', growth(result, 'disk')),
    timeline: timeline(history, began, ended),
    schedule: faults
      .filter(({ skipped }) => skipped === undefined)
      .map(({ kind, began: from, ended: to = ended, peers }) => ({
        kind,
        from: Math.round(from - began),
        to: Math.round(to - began),
        peers,
      })),
  }
}

const optional = <Key extends string, Value>(key: Key, value: Value | undefined): { [K in Key]?: Value } =>
  (value === undefined ? {} : { [key]: value }) as { [K in Key]?: Value }

/** With fewer samples of a process or a disk, nothing is said about its growth. */
const MIN_SAMPLES = 40

type Grows = 'heapUsed' | 'rss' | 'descriptors' | 'disk'

function growth({ samples }: ChaosResult, what: Grows): Growth | undefined {
  const bySource = Map.groupBy(samples, ({ peer, start }) =>
    what === 'disk' ? `${peer}` : `${peer}.${start}`,
  )
  const long = [...bySource.values()]
    .map((each) => each.map((sample) => sample[what]))
    .filter(({ length }) => length >= MIN_SAMPLES)
  if (long.length === 0) return undefined
  const quarter = (values: readonly number[], last: boolean): readonly number[] =>
    last ? values.slice(-Math.floor(values.length / 4)) : values.slice(0, Math.floor(values.length / 4))
  const median = (last: boolean): number => spread(long.flatMap((values) => quarter(values, last)))!.p50
  return { first: median(false), last: median(true) }
}
