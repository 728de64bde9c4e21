// The choice that a user has: three web servers with the mesh inside, or three with PostgreSQL beside them. Both get the
// same requests over HTTP, in turns. A second part counts the round trips of the mesh, and
// a third makes all requests again with several processes on each machine.

import { postgresVersion } from '../day/postgres.ts'
import { type Case, type Row, type Tools, withTools } from '../harness/case.ts'
import { short, tables } from '../harness/table.ts'
import { skipped } from '../peers/foreign.ts'
import { holderTable, PROCESSES } from '../stack/holder.ts'
import { REQUESTS, type RequestName, runPhases, type StackPlan, type Turn } from '../stack/phases.ts'
import { costTable, processorTable, rateTable, type StackName, tripTable } from '../stack/report.ts'
import { buildMeshServer, meshStack, postgresStack, type Stack } from '../stack/stacks.ts'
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
    const results = new Map<StackName, Turn[]>()
    const trips = new Map<string, readonly Trips[]>()
    const holders: string[] = []
    const notes = new Set<string>()
    const plan = { ...options, rounds: bench.rounds }
    if (requests.length > 0)
      notes.add(
        `${plan.size.toLocaleString('en')} accounts, ${plan.rounds} turns of ${plan.seconds} s for each phase`,
      )
    const problems: string[] = []
    /** The other parts take minutes, so they go on, and are still shown. */
    const part = (title: string, work: (own: Tools) => Promise<unknown>) =>
      withTools(bench.say, work).catch((error) => problems.push(`${title} failed: ${error}`))

    const isChosen = (name: StackName, phase: string): boolean =>
      options.systems.includes(name) && options.phases.some((chosen) => chosen === phase)

    const ours = buildMeshServer(bench, options.hostFlags)
    const theirs =
      bench.beside !== undefined && options.systems.includes('beside')
        ? buildMeshServer(bench, options.hostFlags, bench.beside)
        : undefined
    const keyed = async () => {
      const server = await ours()
      await server.run('keyByTeam', teamsFor(options.size))
      return server
    }
    const forks = { beside: theirs, mesh: ours, keyed }
    const start = async (own: Tools, name: StackName): Promise<Stack | undefined> => {
      if (name === 'postgres') {
        const version = postgresVersion()
        notes.add(version ?? skipped('PostgreSQL', 'Debian: apt-get install postgresql').text)
        return version === undefined ? undefined : postgresStack(own)
      }
      return forks[name] && startMesh(own, name)
    }
    const startMesh = async (
      own: Tools,
      name: keyof typeof forks,
      hosts?: number,
      via?: (port: number) => Promise<number>,
    ) => {
      const started = await meshStack(own, forks[name]!, hosts, via)
      if (!started.hasStates) notes.add(`${name} has no pages with states, so it makes twenty calls for one.`)
      return started
    }
    const tell = (title: string, { name, perSecond, wrong }: Turn): void => {
      bench.say(`${title}, ${name}: ${short(perSecond)} requests/s`)
      if (wrong > 0) problems.push(`${title} gave wrong answers in the phase ${name}`)
    }

    if (requests.length > 0)
      await part('the requests', async (own) => {
        const stacks = new Map<StackName, Stack>()
        for (const name of new Set(options.systems)) {
          const started = await start(own, name)
          if (started) stacks.set(name, started)
        }
        for await (const [name, turn] of runPhases(stacks, plan, requests)) {
          results.set(name, [...(results.get(name) ?? []), turn])
          tell(name, turn)
        }
      })
    for (const name of ['beside', 'mesh'] as const)
      for (const [phase, hosts] of Object.entries(TRIPS)) {
        if (!forks[name] || !isChosen(name, phase)) continue
        const title = `${name}, ${hosts} hosts`
        bench.say(`${title}: round trips`)
        await part(title, async (own) =>
          trips.set(title, await countTrips(own, (via) => startMesh(own, name, hosts, via), options.seconds)),
        )
      }
    for (const [phase, machines] of Object.entries(HOLDERS)) {
      if (!isChosen('mesh', phase)) continue
      const title = `${machines} × ${PROCESSES} processes`
      await part(title, async (own) => {
        const alone = new Map([[title, await meshStack(own, ours, machines, undefined, PROCESSES)]])
        const turns: Turn[] = []
        for await (const [, turn] of runPhases(alone, plan, Object.keys(REQUESTS) as RequestName[])) {
          turns.push(turn)
          tell(title, turn)
          if (turn.failures.length > 0)
            notes.add(
              `${title}, ${turn.name}: ${turn.failures.length} failed (${[...new Set(turn.failures)]})`,
            )
        }
        holders.push(holderTable(title, turns))
      })
    }
    const shown = [
      ...(results.size > 0 ? [rateTable(results), processorTable(results)] : []),
      ...[...results].map(([name, turns]) => costTable(name, turns)),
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
