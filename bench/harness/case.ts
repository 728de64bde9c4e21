// A case starts the processes that it needs, measures, and returns rows. Everything that has to end is registered with
// `teardown`.

import { mkdtempSync, rmSync } from 'node:fs'
import { constants, tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Stalls } from './stalls.ts'
import { type Spread, spread } from './statistics.ts'

/** The result for one subject of a comparison, over all rounds. */
export interface CallsRow {
  readonly kind: 'calls'
  readonly group: string
  readonly subject: string
  readonly p50Ms: Spread
  readonly p99Ms: Spread
  readonly maxMs: Spread
  readonly perSecond: Spread
  /** Processor time of a call in all processes that take part, in microseconds. Missing if unknown. */
  readonly cpuUs?: Spread
  /** Number of measured calls in all rounds together. */
  readonly count: number
  /** Ratios to its floor, if it has one, and to each system that it is compared with. */
  readonly ratios: readonly Ratio[]
  /** The longest stalls of all watched processes. */
  readonly stalls?: Stalls
}

/** This subject's number divided by that of another one, round by round. */
export interface Ratio extends Spread {
  readonly to: string
  /** `latency`: medians, where less is better. `throughput`: calls per second, where more is better. */
  readonly by: 'latency' | 'throughput'
}

/** A single number that is not the time of a call. */
export interface MetricRow {
  readonly kind: 'metric'
  readonly group: string
  readonly name: string
  readonly unit: string
  readonly value: Spread
  readonly ratio?: { readonly to: string; readonly median: number }
}

/** The row for one measurement, with its ratio to another one. */
export const metric = (
  group: string,
  name: string,
  unit: string,
  value: number,
  anchor?: readonly [name: string, value: number],
): MetricRow => ({
  kind: 'metric',
  group,
  name,
  unit,
  value: spread([value]),
  ...(anchor && {
    ratio: { to: `${anchor[0]} (${Number(anchor[1].toPrecision(3))} ${unit})`, median: value / anchor[1] },
  }),
})

/** A remark for readers of the tables: versions, or why something was left out. */
export interface NoteRow {
  readonly kind: 'note'
  readonly text: string
}

export type Row = CallsRow | MetricRow | NoteRow

export interface Case {
  readonly name: string
  readonly about: string
  run(bench: Bench): Promise<readonly Row[]>
}

/** The settings of a run, and its tools. */
export interface Bench extends Tools {
  /** Number of measurements of each subject. The subjects take turns. */
  readonly rounds: number
  /** Duration of one measurement of calls in a loop. */
  readonly forMs: number
  /** Subjects that need a warm-up are called for this long before they are measured. */
  readonly warmUpMs: number
  /** Compares calls with and without metrics, in the cases that can. */
  readonly metrics?: boolean
  /** The folder of another built checkout, which the cases that can measure in turn with this one. */
  readonly beside?: string | undefined
}

export interface Tools {
  /** Reports progress to people. */
  say(line: string): void
  /** Registers a function for the end of the case. The last one runs first. If the process exits, nobody awaits it. */
  teardown(end: () => unknown): void
  /** Creates an empty directory, which is removed at the end of the case. */
  directory(): string
}

export const runCase = (it: Case, options: Omit<Bench, 'teardown' | 'directory'>): Promise<readonly Row[]> =>
  withTools(options.say, (tools) => it.run({ ...options, ...tools }))

/** Runs the work, and ends everything that it has started, whether it succeeds or not. */
export async function withTools<Result>(
  say: Tools['say'],
  work: (tools: Tools) => Promise<Result>,
): Promise<Result> {
  const ends: (() => unknown)[] = []
  const tools: Tools = {
    say,
    teardown: (end) => void ends.push(end),
    directory: () => {
      const directory = mkdtempSync(join(tmpdir(), 'actor-mesh-bench-'))
      ends.push(() => rmSync(directory, { recursive: true, force: true, maxRetries: 3 }))
      return directory
    },
  }
  const endAtOnce = (): void => {
    while (ends.length > 0) ends.pop()!()
  }
  process.once('exit', endAtOnce)
  try {
    return await work(tools)
  } finally {
    while (ends.length > 0) await ends.pop()!()
    process.off('exit', endAtOnce)
  }
}

/** By default, these signals end a process without its event `exit`, so nothing would clean up. */
export function exitOnSignals(): void {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.on(signal, () => process.exit(128 + constants.signals[signal]))
}
