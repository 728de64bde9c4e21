// The choice that a user has: three web servers with the mesh inside, or three with PostgreSQL beside them. Both get the
// same requests over HTTP, one stack after the other. A second part counts the round trips of the mesh, and
// a third makes all requests again with several processes on each machine.

import { postgresVersion } from '../day/postgres.ts'
import { type Case, type Row, type Tools, withTools } from '../harness/case.ts'
import { short, tables } from '../harness/table.ts'
import { skipped } from '../peers/foreign.ts'
import { holderTable, PROCESSES } from '../stack/holder.ts'
import { type Phase, REQUESTS, type RequestName, runPhases, type StackPlan } from '../stack/phases.ts'
import { costTable, rateTable, type StackName, tripTable } from '../stack/report.ts'
import { buildMeshServer, meshStack, postgresStack } from '../stack/stacks.ts'
import { countTrips, type Trips } from '../stack/trips.ts'
import { teamsFor } from '../stack/users.ts'

/** The phases of the second part, with their numbers of hosts. */
const TRIPS = { 'trips-3': 3, 'trips-10': 10 } as const
/** Those of the third part, with their numbers of machines. */
const HOLDERS = { 'holder-1': 1, 'holder-3': 3 } as const
type PhaseName = RequestName | keyof typeof TRIPS | keyof typeof HOLDERS
export const STACK_PHASES = Object.keys({ ...REQUESTS, ...TRIPS, ...HOLDERS }) as readonly PhaseName[]

export interface StackOptions extends StackPlan {
  readonly phases: readonly PhaseName[]
  readonly systems: readonly StackName[]
  /** For the Node.js of the web servers with the mesh. */
  readonly hostFlags: readonly string[]
}

export const stack = (options: StackOptions): Case => ({
  name: 'stack',
  about: 'web servers with the mesh inside, beside web servers with PostgreSQL; round trips of the mesh',
  async run(bench) {
    const requests = options.phases.filter((name): name is RequestName => name in REQUESTS)
    const results = new Map<StackName, Phase[]>()
    const trips = new Map<string, readonly Trips[]>()
    const holders: string[] = []
    const notes = new Set<string>()
    if (requests.length > 0)
      notes.add(`${options.size.toLocaleString('en')} accounts, ${options.seconds} s for each phase`)
    const problems: string[] = []
    /** The other parts take minutes, so they go on, and are still shown. */
    const part = (title: string, work: (own: Tools) => Promise<unknown>) =>
      withTools(bench.say, work).catch((error) => problems.push(`${title} failed: ${error}`))

    for (const name of options.systems) {
      if (name === 'beside' && bench.beside === undefined) continue
      if (name === 'postgres') {
        const version = postgresVersion()
        notes.add(version ?? skipped('PostgreSQL', 'Debian: apt-get install postgresql').text)
        if (version === undefined) continue
      }
      const copy = name === 'beside' ? bench.beside : undefined
      const plain = name === 'postgres' ? undefined : buildMeshServer(bench, options.hostFlags, copy)
      const keyed = async () => {
        const server = await plain!()
        await server.run('keyByTeam', teamsFor(options.size))
        return server
      }
      const fork = name === 'keyed' ? keyed : plain
      const start = async (own: Tools, hosts?: number, via?: (port: number) => Promise<number>) => {
        const started = await meshStack(own, fork!, hosts, via)
        if (!started.hasStates)
          notes.add(`${name} has no pages with states, so it makes twenty calls for one.`)
        return started
      }
      if (requests.length > 0)
        await part(name, async (own) => {
          for await (const phase of runPhases(await (fork ? start : postgresStack)(own), options, requests)) {
            results.set(name, [...(results.get(name) ?? []), phase])
            bench.say(`${name}, ${phase.name}: ${short(phase.perSecond)} requests/s`)
            if (phase.wrong > 0) problems.push(`${name} gave wrong answers in the phase ${phase.name}`)
          }
        })
      for (const [phase, hosts] of Object.entries(TRIPS)) {
        if (fork === undefined || name === 'keyed' || !options.phases.some((chosen) => chosen === phase))
          continue
        const title = `${name}, ${hosts} hosts`
        bench.say(`${title}: round trips`)
        await part(title, async (own) =>
          trips.set(title, await countTrips(own, (via) => start(own, hosts, via), options.seconds)),
        )
      }
      for (const [phase, machines] of Object.entries(HOLDERS)) {
        if (name !== 'mesh' || !options.phases.some((chosen) => chosen === phase)) continue
        const title = `${machines} × ${PROCESSES} processes`
        await part(title, async (own) => {
          const started = await meshStack(own, fork!, machines, undefined, PROCESSES)
          const phases: Phase[] = []
          for await (const each of runPhases(started, options, Object.keys(REQUESTS) as RequestName[])) {
            phases.push(each)
            bench.say(`${title}, ${each.name}: ${short(each.perSecond)} requests/s`)
            if (each.wrong > 0) problems.push(`${title} gave wrong answers in the phase ${each.name}`)
            if (each.failures.length > 0)
              notes.add(
                `${title}, ${each.name}: ${each.failures.length} failed (${[...new Set(each.failures)]})`,
              )
          }
          holders.push(holderTable(title, phases))
        })
      }
    }
    const shown = [
      ...(results.size > 0 ? [rateTable(results)] : []),
      ...[...results].map(([name, phases]) => costTable(name, phases)),
      ...(trips.size > 0 ? [tripTable(trips)] : []),
      ...holders,
    ]
    const rows = [...shown.map((table) => `${table}\n`), ...notes].map(
      (text): Row => ({ kind: 'note', text }),
    )
    if (problems.length > 0) throw new Error(`${problems.join('\n')}\n\n${tables(rows)}`)
    return rows
  },
})
