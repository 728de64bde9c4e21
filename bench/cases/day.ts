// An ordinary day of an app: many actors, calls at a fixed rate, a deployment, a crash and a backup. The systems take
// turns in each phase.

import { writeFileSync } from 'node:fs'
import { type Day, type DayPlan, runPhases, type Turn } from '../day/phases.ts'
import { plot } from '../day/plot.ts'
import { type Days, phaseTable, ratios, type SystemName, turnsOf } from '../day/report.ts'
import { ROOT } from '../harness/built.ts'
import type { Bench, Case, NoteRow } from '../harness/case.ts'
import { short, tables } from '../harness/table.ts'
import { Worker } from '../harness/worker.ts'

const SMALL_SIZE = 1000

export interface DayOptions extends DayPlan {
  readonly systems: readonly SystemName[]
  /** For the Node.js of the mesh's hosts. */
  readonly hostFlags: readonly string[]
  /** The file for the plot of the deployment. */
  readonly plot: string | undefined
}

const note = (text: string): NoteRow => ({ kind: 'note', text })

export const day = (options: DayOptions): Case => ({
  name: 'day',
  about: 'many actors at a fixed rate, through a deployment, beside PostgreSQL and etcd',
  async run(bench) {
    const days = new Map<SystemName, Day>()
    const results = new Map<SystemName, Turn[]>()
    const notes: NoteRow[] = []
    const problems = new Set<string>()
    for (const name of new Set([...options.systems, ...(bench.beside ? (['beside'] as const) : [])])) {
      const started = await start(bench, name, options)
      if (started.day) days.set(name, started.day)
      notes.push(...started.notes)
    }
    try {
      for await (const [name, turn] of runPhases(days, options.phases, bench.rounds)) {
        results.set(name, [...(results.get(name) ?? []), turn])
        bench.say(
          `${name}, ${turn.name}: ${short(turn.seconds)} s, ${short(turn.perSecond)} calls/s, p99 ${short(turn.p99Ms)} ms`,
        )
        if (turn.wrong > 0) problems.add(`${name} gave wrong answers`)
      }
    } catch (error) {
      // The turns so far took minutes, so they are still shown.
      problems.add(`not every system got through the day: ${error}`)
    }
    const rows = [
      ...ratios(results),
      note(loadOf(options)),
      ...notes,
      ...Array.from(results, ([name, turns]) => note(`\n${phaseTable(name, turns)}`)),
      ...writePlot(results, options),
    ]
    if (problems.size > 0) throw new Error(`${[...problems].join('\n')}\n\n${tables(rows)}`)
    return rows
  },
})

const loadOf = ({ size, rate }: DayPlan): string =>
  `${size.toLocaleString('en')} records, ${rate} calls a second`

/** A system that is not installed has no day. */
async function start(
  bench: Bench,
  name: SystemName,
  options: DayOptions,
): Promise<{ readonly day?: Day; readonly notes: readonly NoteRow[] }> {
  const caller = await Worker.startUnguarded<typeof import('../day/caller.ts')>(
    new URL('../day/caller.ts', import.meta.url),
  )
  bench.teardown(async () => {
    await caller.run('stop').catch(() => {}) // A caller that has ended was reported by its turn.
    await caller.close()
  })
  const started = await caller.run('start', {
    name,
    plan: { ...options, size: name === 'small-mesh' ? Math.min(SMALL_SIZE, options.size) : options.size },
    checkout: name === 'beside' ? bench.beside! : ROOT,
    hostFlags: options.hostFlags,
  })
  if ('kind' in started) return { notes: [started] }
  return {
    day: { run: (...args) => caller.run('run', args), processes: () => caller.run('processes') },
    notes: started.version === undefined ? [] : [note(started.version)],
  }
}

function writePlot(days: Days, options: DayOptions): readonly NoteRow[] {
  if (options.plot === undefined) return []
  const series = [...days.keys()].flatMap((name) => {
    const timeline = turnsOf(days, name, 'deploy')[0]?.timeline
    return timeline === undefined ? [] : [{ name, timeline }]
  })
  if (series.length === 0) return [note('No plot: it needs the phase deploy of the mesh or etcd.')]
  writeFileSync(options.plot, plot(`Latency through a rolling restart: ${loadOf(options)}`, series))
  return [note(`The plot is in ${options.plot}.`)]
}
