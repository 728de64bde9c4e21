// The tables of the stacks: their rates and processor times side by side, the costs of each, and the round trips of the
// mesh. A figure is the median of the rounds.

import { spread } from '../harness/statistics.ts'
import { aligned, short, shown } from '../harness/table.ts'
import { ratioByRound } from '../harness/turns.ts'
import { IN_FLIGHT, kindOf, type RequestName, type Turn } from './phases.ts'
import { TRIP_MS, type Trips } from './trips.ts'

/** `beside` is the mesh of another copy of the package. In `keyed`, an account's team is its placement key. */
export const STACKS = ['beside', 'mesh', 'keyed', 'postgres'] as const
export type StackName = (typeof STACKS)[number]

const MEMORY_AIM = 2

type Results = ReadonlyMap<StackName, readonly Turn[]>

interface Line {
  readonly title: string
  readonly aim?: string | undefined
  /** One figure for each round. */
  of(turns: readonly Turn[]): readonly number[]
}

/** A ratio needs its anchor in the same run. */
function sideBySide(title: string, results: Results, lines: readonly Line[]): string {
  const stacks = [...results.keys()]
  const pairs = (['beside', 'postgres'] as const)
    .filter((anchor) => results.has(anchor))
    .flatMap((anchor) =>
      stacks.filter((name) => name !== anchor && name !== 'postgres').map((name) => ({ name, anchor })),
    )
  return aligned([
    [title, ...stacks, ...pairs.map(({ name, anchor }) => `${name} ÷ ${anchor}`), 'aim'],
    ...lines.map(({ title, aim = '', of }) => {
      const values = (name: StackName) => of(results.get(name)!)
      return [
        title,
        ...stacks.map((name) => shown(spread(values(name)))),
        ...pairs.map(({ name, anchor }) => short(ratioByRound(values(name), values(anchor)))),
        pairs.some(({ anchor }) => anchor === 'postgres') ? aim : '',
      ]
    }),
  ])
}

const phasesIn = (results: Results): readonly RequestName[] => [
  ...new Set([...results.values()].flat().map(({ name }) => name)),
]

const lineOf = (name: RequestName, figure: 'perSecond' | 'processorUs'): Line => ({
  title: kindOf(name).title,
  of: (turns) => turns.filter((turn) => turn.name === name).map((turn) => turn[figure]),
})

export const rateTable = (results: Results): string =>
  sideBySide(`requests a second, ${IN_FLIGHT} at a time`, results, [
    ...phasesIn(results).map((name) => {
      const { aim } = kindOf(name)
      return { ...lineOf(name, 'perSecond'), aim: aim === undefined ? aim : `≥ ${aim}` }
    }),
    {
      title: 'most MiB of all processes',
      aim: `≤ ${MEMORY_AIM}`,
      of: (turns) => [Math.max(...turns.map(({ memoryMiB }) => memoryMiB))],
    },
  ])

export const processorTable = (results: Results): string =>
  sideBySide(
    'processor µs for each request',
    results,
    phasesIn(results).map((name) => lineOf(name, 'processorUs')),
  )

const COSTS: Readonly<Record<string, (turn: Turn) => number>> = {
  'alone, p50 ms': (turn) => turn.aloneMs,
  'p99 ms': (turn) => turn.p99Ms,
  messages: (turn) => turn.messages,
  signed: (turn) => turn.signed,
  verified: (turn) => turn.verified,
  'trips to RocksDB': (turn) => turn.rocksTrips,
  'kB read': (turn) => turn.bytesRead / 1000,
  MiB: (turn) => turn.memoryMiB,
  'other stacks, % of a core': (turn) => turn.waiting,
}

export const costTable = (stack: StackName, all: readonly Turn[]): string =>
  aligned([
    [`${stack}, for each request`, ...Object.keys(COSTS), 'failed', 'wrong'],
    ...Array.from(
      Map.groupBy(all, ({ name }) => name),
      ([name, turns]) => {
        const medians = Object.values(COSTS).map((of) => spread(turns.map(of)).median)
        const failures = turns.flatMap((turn) => turn.failures)
        return [
          name,
          ...medians.map((median) => (Number.isNaN(median) ? '' : short(median))),
          [failures.length, ...new Set(failures)].join(' '),
          `${turns.reduce((sum, { wrong }) => sum + wrong, 0)}`,
        ]
      },
    ),
  ])

/** Two columns for each run, which its key names. */
export function tripTable(runs: ReadonlyMap<string, readonly Trips[]>): string {
  const cells = ({ trips: { median, min, max }, messages }: Trips) => [
    `${median.toFixed(1)} (${min.toFixed(1)}–${max.toFixed(1)})`,
    Math.max(0, messages).toFixed(1),
  ]
  const all = [...runs.values()]
  return aligned([
    [`round trips of ${TRIP_MS} ms in a row`, ...[...runs.keys()].flatMap((run) => [run, 'messages'])],
    ...all[0]!.map(({ title }, n) => [title, ...all.flatMap((rows) => cells(rows[n]!))]),
  ])
}
