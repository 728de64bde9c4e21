// The tables of the stacks: their rates side by side, the costs of each, and the round trips of the mesh.

import { aligned, short } from '../harness/table.ts'
import { IN_FLIGHT, kindOf, type Phase } from './phases.ts'
import { TRIP_MS, type Trips } from './trips.ts'

/** `beside` is the mesh of another copy of the package. In `keyed`, an account's team is its placement key. */
export const STACKS = ['beside', 'mesh', 'keyed', 'postgres'] as const
export type StackName = (typeof STACKS)[number]

const MEMORY_AIM = 2

/** A ratio needs PostgreSQL in the same run. */
export function rateTable(results: ReadonlyMap<StackName, readonly Phase[]>): string {
  const stacks = [...results.keys()]
  const meshes = results.has('postgres') ? stacks.filter((name) => name !== 'postgres') : []
  const line = (title: string, aim: string, of: (phases: readonly Phase[]) => number) => {
    const value = (name: StackName) => of(results.get(name)!)
    const ratios = meshes.map((name) => short(value(name) / value('postgres')))
    return [title, ...stacks.map((name) => short(value(name))), ...ratios, meshes.length > 0 ? aim : '']
  }
  const names = new Set([...results.values()].flat().map(({ name }) => name))
  return aligned([
    [
      `requests a second, ${IN_FLIGHT} at a time`,
      ...stacks,
      ...meshes.map((name) => `${name} ÷ postgres`),
      'aim',
    ],
    ...[...names].map((name) => {
      const { title, aim } = kindOf(name)
      const rate = (phases: readonly Phase[]) =>
        phases.find((each) => each.name === name)?.perSecond ?? Number.NaN
      return line(title, aim === undefined ? '' : `≥ ${aim}`, rate)
    }),
    line('most MiB of all processes', `≤ ${MEMORY_AIM}`, (phases) =>
      Math.max(...phases.map(({ memoryMiB }) => memoryMiB)),
    ),
  ])
}

const COSTS: Readonly<Record<string, (phase: Phase) => number>> = {
  'alone, p50 ms': (phase) => phase.aloneMs,
  'p99 ms': (phase) => phase.p99Ms,
  'processor µs': (phase) => phase.processorUs,
  messages: (phase) => phase.messages,
  signed: (phase) => phase.signed,
  verified: (phase) => phase.verified,
  'trips to RocksDB': (phase) => phase.rocksTrips,
  'kB read': (phase) => phase.bytesRead / 1000,
  MiB: (phase) => phase.memoryMiB,
}

export const costTable = (stack: StackName, phases: readonly Phase[]): string =>
  aligned([
    [`${stack}, for each request`, ...Object.keys(COSTS), 'failed', 'wrong'],
    ...phases.map((phase) => [
      phase.name,
      ...Object.values(COSTS).map((of) => (Number.isNaN(of(phase)) ? '' : short(of(phase)))),
      [phase.failures.length, ...new Set(phase.failures)].join(' '),
      `${phase.wrong}`,
    ]),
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
