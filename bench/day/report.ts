// The tables of the day: the phases of each system, and the mesh's ratios to its anchors.

import type { MetricRow } from '../harness/case.ts'
import { spread } from '../harness/statistics.ts'
import { aligned, short } from '../harness/table.ts'
import type { Phase, PhaseName } from './phases.ts'

/** `small-mesh` shows which costs follow the number of actors, and `archived-mesh` what a continuous backup costs. */
export const SYSTEMS = ['mesh', 'small-mesh', 'archived-mesh', 'postgres', 'etcd'] as const
export type SystemName = (typeof SYSTEMS)[number]
export type Days = ReadonlyMap<SystemName, readonly Phase[]>

const METRICS = {
  seconds: ['duration', 's'],
  perSecond: ['calls', '/s'],
  p50Ms: ['p50', 'ms'],
  p99Ms: ['p99', 'ms'],
  maxMs: ['longest', 'ms'],
  serverUs: ['processor per call', 'µs'],
  memoryMiB: ['memory', 'MiB'],
} as const
type Metric = keyof typeof METRICS

const AIMS: readonly (readonly [
  PhaseName,
  Metric,
  aim: string,
  anchor: SystemName,
  anchorPhase?: PhaseName,
])[] = [
  ['steady', 'p99Ms', '≤ 1', 'etcd'],
  ['deploy', 'p99Ms', '≤ 3', 'etcd'],
  ['deploy', 'maxMs', '≤ 3', 'etcd'],
  ['deploy', 'seconds', '≤ 1.5', 'etcd'],
  ['after', 'p99Ms', '≤ 3', 'mesh', 'steady'],
  ['backup', 'p99Ms', '≤ 3', 'mesh', 'steady'],
  ['kill', 'p99Ms', '≤ 2', 'small-mesh'],
  ['zipf', 'perSecond', '≥ 1', 'postgres'],
  ['uniform', 'perSecond', '≥ 0.6', 'postgres'],
  ['steady', 'serverUs', '≤ 2.5', 'postgres'],
  ['steady', 'memoryMiB', '≤ 1', 'etcd'],
]

/** Of a phase that ran several times, the first counts. */
export const phaseOf = (days: Days, system: SystemName, phase: PhaseName): Phase | undefined =>
  days.get(system)?.find(({ name }) => name === phase)

export const ratios = (days: Days): readonly MetricRow[] =>
  AIMS.flatMap(([phase, metric, aim, anchor, anchorPhase]): MetricRow[] => {
    const ours = phaseOf(days, 'mesh', phase)?.[metric]
    if (ours === undefined) return []
    const theirs = phaseOf(days, anchor, anchorPhase ?? phase)?.[metric]
    const [title, unit] = METRICS[metric]
    const ratio = theirs !== undefined && {
      ratio: { to: `${anchorPhase ?? anchor} (${short(theirs)} ${unit}); aim ${aim}`, median: ours / theirs },
    }
    return [
      {
        kind: 'metric',
        group: 'the mesh',
        name: `${phase}: ${title}`,
        unit,
        value: spread([ours]),
        ...ratio,
      },
    ]
  })

export function phaseTable(system: SystemName, phases: readonly Phase[]): string {
  const metrics = Object.keys(METRICS) as Metric[]
  return aligned([
    [system, ...metrics.map((metric) => METRICS[metric].join(' ')), 'over 1 s', 'failed', 'wrong'],
    ...phases.map((phase) => [
      phase.name,
      ...metrics.map((metric) => short(phase[metric])),
      `${phase.timeline?.filter(({ tookMs }) => tookMs > 1000).length ?? '–'}`,
      [phase.failures.length, ...new Set(phase.failures)].join(' '),
      `${phase.wrong}`,
    ]),
  ])
}
