// The project's targets for speed, each with the figure of a run that decides it. docs/performance.md has their table.

import type { CallsRow, Row } from './harness/case.ts'
import type { Spread } from './harness/statistics.ts'
import { aligned, short, shown } from './harness/table.ts'

interface Found {
  readonly figure: Spread | undefined
  /** Processor time of a call in microseconds, and that of what it is compared with. */
  readonly cpuUs?: readonly (Spread | undefined)[]
}

interface Target {
  readonly what: string
  readonly case: string
  readonly limit: '≤' | '≥'
  readonly must: number
  readonly goal: number
  readonly find: (rows: readonly Row[]) => Found
}

const callsRow = (rows: readonly Row[], group: string, subject: string): CallsRow | undefined =>
  rows.find((row): row is CallsRow => row.kind === 'calls' && row.group === group && row.subject === subject)

const ratio =
  (group: string, subject: string, other: string): Target['find'] =>
  (rows) => ({
    figure: callsRow(rows, group, subject)?.ratios.find(({ to }) => to === other),
    cpuUs: [subject, other].map((name) => callsRow(rows, group, name)?.cpuUs),
  })

const afterKill =
  (actors: number, time: 'p50Ms' | 'p99Ms' | 'maxMs'): Target['find'] =>
  (rows) => ({ figure: callsRow(rows, `${actors} actors on the lost peer of 5`, 'killed')?.[time] })

const slowest: Target['find'] = (rows) => ({
  figure: rows
    .flatMap((row) => (row.kind === 'figure' ? [row.value] : []))
    .sort((a, b) => b.median - a.median)[0],
})

const ONE = '1 in flight, 64 B, 1 actor'
const MANY = '256 in flight, 64 B, 100 actors'
const NATS = 'NATS JetStream R3 publish'
const ETCD = 'etcd put'
const ERLANG = 'Erlang gen_server:call'

const of = (
  name: string,
  targets: readonly (readonly [string, Target['limit'], must: number, goal: number, Target['find']])[],
): readonly Target[] =>
  targets.map(([what, limit, must, goal, find]) => ({ what, case: name, limit, must, goal, find }))

const TARGETS: readonly Target[] = [
  ...of('peers-durable', [
    ["`replicated`, 256 in flight: × NATS's rate", '≥', 1, 1.5, ratio(MANY, 'replicated', NATS)],
    ["`replicated`, one at a time: × NATS's p50", '≤', 2, 1.2, ratio(ONE, 'replicated', NATS)],
    ["`synced`, 256 in flight: × etcd's rate", '≥', 1.5, 2, ratio(MANY, 'synced', ETCD)],
    ["`synced`, one at a time: × etcd's p50", '≤', 2, 1.5, ratio(ONE, 'synced', ETCD)],
  ]),
  ...of('peers-calls', [
    [
      "no change, 64 in flight: × Erlang's rate",
      '≥',
      1,
      1.5,
      ratio('64 in flight, 64 B, 1 actor', 'call', ERLANG),
    ],
    ['the same over 1,000 actors', '≥', 1, 1.5, ratio('64 in flight, 64 B, 1000 actors', 'call', ERLANG)],
    [
      "no change, one at a time: × a libp2p echo's p50",
      '≤',
      1.4,
      1.2,
      ratio(ONE, 'call', 'libp2p stream echo'),
    ],
  ]),
  ...of('recovery', [
    ['100 actors after SIGKILL, first call: p50 ms', '≤', 200, 120, afterKill(100, 'p50Ms')],
    ['the same: p99 ms', '≤', 400, 300, afterKill(100, 'p99Ms')],
    ['10,000 actors after SIGKILL, all serve: ms', '≤', 4000, 2000, afterKill(10_000, 'maxMs')],
  ]),
  ...of('large-calls', [['30 MB there and back, the slowest kind: processor s', '≤', 1.5, 0.5, slowest]]),
]

function verdict({ limit, must, goal }: Target, figure: Spread | undefined): string {
  if (figure === undefined) return 'not measured'
  const meets = (bound: number): boolean => (limit === '≤' ? figure.median <= bound : figure.median >= bound)
  return meets(goal) ? 'goal met' : meets(must) ? 'must met' : 'missed'
}

/** The targets that these cases decide. Undefined if there are none. */
export function targetsTable(
  results: readonly { readonly case: string; readonly rows: readonly Row[] }[],
): string | undefined {
  const lines = TARGETS.flatMap((target) => {
    const rows = results.find((result) => result.case === target.case)?.rows
    if (rows === undefined) return []
    const { what, limit, must, goal } = target
    const { figure, cpuUs = [] } = target.find(rows)
    const measured = figure === undefined ? '–' : shown(figure)
    const processor = cpuUs.map((each) => short(each?.median ?? Number.NaN)).join('; ')
    return [[what, `${limit} ${must}`, `${limit} ${goal}`, measured, verdict(target, figure), processor]]
  })
  const head = ['target', 'must', 'goal', 'measured', 'result', "processor µs per call; the other's"]
  return lines.length === 0 ? undefined : aligned([head, ...lines])
}
