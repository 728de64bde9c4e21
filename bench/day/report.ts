// The tables of the day: the phases of each system, and the mesh's ratios to its anchors. A figure is the median of
// the rounds, also for a percentile: pooled calls would show the machine's worst turn.

import type { MetricRow } from '../harness/case.ts'
import { spread } from '../harness/statistics.ts'
import { aligned, short, shown } from '../harness/table.ts'
import { ratioByRound } from '../harness/turns.ts'
import type { PhaseName, Turn } from './phases.ts'

/** `small-mesh` shows which costs follow the number of actors, and `archived-mesh` what a continuous backup costs. */
export const SYSTEMS = ['mesh', 'small-mesh', 'archived-mesh', 'postgres', 'etcd'] as const
/** `beside` is the mesh of another checkout. */
export type SystemName = (typeof SYSTEMS)[number] | 'beside'
export type Days = ReadonlyMap<SystemName, readonly Turn[]>

const METRICS = {
  seconds: ['duration', 's'],
  perSecond: ['calls', '/s'],
  p50Ms: ['p50', 'ms'],
  p99Ms: ['p99', 'ms'],
  maxMs: ['longest', 'ms'],
  serverUs: ['processor per call', 'µs'],
  memoryMiB: ['memory', 'MiB'],
  waiting: ['other systems,', '% of a core'],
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

/** Of a phase that the plan repeats, the first counts. */
export function turnsOf(days: Days, system: SystemName, phase: PhaseName): readonly Turn[] {
  const turns = days.get(system)?.filter(({ name }) => name === phase) ?? []
  return turns.filter(({ position }) => position === turns[0]!.position)
}

export const ratios = (days: Days): readonly MetricRow[] =>
  AIMS.flatMap(([phase, metric, aim, anchor, anchorPhase]): MetricRow[] => {
    const of = (system: SystemName, name = phase) => turnsOf(days, system, name).map((turn) => turn[metric])
    const ours = of('mesh')
    if (ours.length === 0) return []
    const [title, unit] = METRICS[metric]
    const row = (group: string, theirs: readonly number[], to: string, remark = ''): MetricRow => ({
      kind: 'metric',
      group,
      name: `${phase}: ${title}`,
      unit,
      value: spread(ours),
      ...(theirs.length > 0 && {
        ratio: {
          to: `${to} (${short(spread(theirs).median)} ${unit})${remark}`,
          median: ratioByRound(ours, theirs),
        },
      }),
    })
    return [
      row('the mesh', of(anchor, anchorPhase), anchorPhase ?? anchor, `; aim ${aim}`),
      ...(days.has('beside') ? [row('the mesh and the other checkout', of('beside'), 'beside')] : []),
    ]
  })

/** The counts are those of all rounds together. */
export function phaseTable(system: SystemName, all: readonly Turn[]): string {
  const metrics = Object.keys(METRICS) as Metric[]
  const line = (turns: readonly Turn[]): readonly string[] => {
    const failures = turns.flatMap((turn) => turn.failures)
    const slow = turns.flatMap(({ timeline = [] }) => timeline.filter(({ tookMs }) => tookMs > 1000))
    return [
      turns[0]!.name,
      ...metrics
        .map((metric) => spread(turns.map((turn) => turn[metric])))
        .map((each) => (Number.isNaN(each.median) ? '–' : shown(each))),
      turns[0]!.timeline === undefined ? '–' : `${slow.length}`,
      [failures.length, ...new Set(failures)].join(' '),
      `${turns.reduce((sum, { wrong }) => sum + wrong, 0)}`,
    ]
  }
  return aligned([
    [system, ...metrics.map((metric) => METRICS[metric].join(' ')), 'over 1 s', 'failed', 'wrong'],
    ...Map.groupBy(all, ({ position }) => position)
      .values()
      .map(line),
  ])
}
