// An ordinary day of an app: many actors, calls at a fixed rate, a deployment, a crash and a backup. The systems run
// one after the other, once each.

import { writeFileSync } from 'node:fs'
import { besideRows } from '../day/beside.ts'
import { etcdSystem } from '../day/etcd.ts'
import { archivedMeshSystem, meshSystem } from '../day/mesh.ts'
import { type DayPlan, type Phase, runPhases } from '../day/phases.ts'
import { plot } from '../day/plot.ts'
import { postgresSystem } from '../day/postgres.ts'
import { type Days, phaseOf, phaseTable, ratios, type SystemName } from '../day/report.ts'
import { type Bench, type Case, type NoteRow, type Row, runCase } from '../harness/case.ts'
import { short, tables } from '../harness/table.ts'

const SMALL_SIZE = 1000
const STARTS = {
  mesh: meshSystem,
  'small-mesh': meshSystem,
  'archived-mesh': archivedMeshSystem,
  postgres: postgresSystem,
  etcd: etcdSystem,
}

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
    const days = new Map<SystemName, Phase[]>()
    const notes: Row[] = []
    let hasFailed = false
    for (const name of options.systems) {
      const phases: Phase[] = []
      days.set(name, phases)
      try {
        notes.push(
          ...(await runCase({ name, about: name, run: (own) => measure(own, name, options, phases) }, bench)),
        )
      } catch (error) {
        // The phases so far took minutes, so they are still shown.
        hasFailed = true
        notes.push(note(`${name} failed: ${error}`))
      }
      if (phases.length > 0) notes.push(note(`\n${phaseTable(name, phases)}\n`))
    }
    const ours = ratios(days)
    if (bench.beside !== undefined && !hasFailed)
      notes.push(...(await besideRows(bench, bench.beside, options, ours)))
    const rows = [...ours, note(loadOf(options)), ...notes, ...writePlot(days, options)]
    if (hasFailed) throw new Error(`not every system got through the day\n\n${tables(rows)}`)
    return rows
  },
})

const loadOf = ({ size, rate }: DayPlan): string =>
  `${size.toLocaleString('en')} records, ${rate} calls a second`

/** Adds each phase to `phases` when it is over. */
async function measure(
  bench: Bench,
  name: SystemName,
  options: DayOptions,
  phases: Phase[],
): Promise<readonly Row[]> {
  const system = await STARTS[name](bench, options.hostFlags)
  if ('kind' in system) return [system]
  const size = name === 'small-mesh' ? Math.min(SMALL_SIZE, options.size) : options.size
  for await (const phase of runPhases(system, { ...options, size })) {
    phases.push(phase)
    bench.say(
      `${name}, ${phase.name}: ${short(phase.seconds)} s, ${short(phase.perSecond)} calls/s, p99 ${short(phase.p99Ms)} ms`,
    )
  }
  if (phases.some(({ wrong }) => wrong > 0)) throw new Error('it gave wrong answers')
  return system.version === undefined ? [] : [note(system.version)]
}

function writePlot(days: Days, options: DayOptions): readonly NoteRow[] {
  if (options.plot === undefined) return []
  const series = [...days.keys()].flatMap((name) => {
    const timeline = phaseOf(days, name, 'deploy')?.timeline
    return timeline === undefined ? [] : [{ name, timeline }]
  })
  if (series.length === 0) return [note('No plot: it needs the phase deploy of the mesh or etcd.')]
  writeFileSync(options.plot, plot(`Latency through a rolling restart: ${loadOf(options)}`, series))
  return [note(`The plot is in ${options.plot}.`)]
}
