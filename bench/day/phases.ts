// The phases of the day, and the order in which the systems go through them.

import { setTimeout as sleep } from 'node:timers/promises'
import { drive, each, paced, type Timed } from '../harness/drive.ts'
import { memoryMiB, processorUs } from '../harness/processor.ts'
import type { Measured } from '../harness/statistics.ts'
import { inTurns, measureWaiting } from '../harness/turns.ts'
import { SERVERS, type System } from './system.ts'
import { Workload } from './workload.ts'

export const PHASES = ['steady', 'zipf', 'uniform', 'deploy', 'after', 'kill', 'backup'] as const
export type PhaseName = 'load' | (typeof PHASES)[number]

const IN_FLIGHT = 64

export interface DayPlan {
  /** Number of records. */
  readonly size: number
  /** Calls per second. */
  readonly rate: number
  /** Duration of a turn of `steady`. All other durations are in proportion to it. */
  readonly seconds: number
  readonly phases: readonly PhaseName[]
}

type Calls = Measured & { readonly timeline?: readonly Timed[] }

/** One turn of one system. */
export interface Phase extends Calls {
  readonly name: PhaseName
  readonly seconds: number
  /** The error code of each call that failed. */
  readonly failures: readonly string[]
  readonly wrong: number
  /** Processor time of the servers for one call. NaN if one of them has ended. */
  readonly serverUs: number
  /** The percentage of one core that the other systems have used meanwhile. */
  readonly waiting: number
  /** Of all servers, at the end. */
  readonly memoryMiB: number
}

type Processes = readonly { readonly pid: number }[]

export interface Day {
  /** Undefined for a phase that the system cannot do. `others` are the processes of the systems that wait. */
  run(name: PhaseName, others: Processes): Promise<Phase | undefined>
  processes(): Promise<Processes>
}

/** A phase, with its position in the plan, which may repeat a name. */
export type Turn = Phase & { readonly position: number }

/**
 * Loads each system once, and then lets them take turns in each phase. `after` measures what the phase before it has left
 * behind, so it belongs to the same turn. Yields each phase when it is over.
 */
export async function* runPhases<Name>(
  days: ReadonlyMap<Name, Day>,
  names: readonly PhaseName[],
  rounds: number,
): AsyncGenerator<readonly [Name, Turn]> {
  const steps: (readonly [position: number, name: PhaseName])[][] = []
  for (const [position, name] of (['load', ...names] as const).entries()) {
    if (name !== 'after') steps.push([])
    steps.at(-1)!.push([position, name])
  }
  for (const step of steps)
    for (const [[system, day]] of inTurns([...days], step === steps[0] ? 1 : rounds)) {
      const waiting = [...days.values()].filter((other) => other !== day)
      const others = (await Promise.all(waiting.map((other) => other.processes()))).flat()
      for (const [position, name] of step) {
        const phase = await day.run(name, others)
        if (phase !== undefined) yield [system, { ...phase, position }]
      }
    }
}

export function dayOf(system: System, plan: Omit<DayPlan, 'phases'>): Day {
  const workload = new Workload(system, plan.size)
  const { servers, backup } = system
  let failures: string[] = []
  let calls = 0
  const counted = (call: (n: number) => Promise<unknown>) => (n: number) => {
    calls++
    return call(n).catch((error) => failures.push(error.code ?? error.name))
  }
  const wait = (share: number) => sleep(plan.seconds * 1000 * share)
  const flatOut = (call: () => Promise<void>) =>
    drive(counted(call), { inFlight: IN_FLIGHT, bytes: 0, forMs: plan.seconds * 500 })
  const during = (event: Promise<unknown>) => paced(counted(workload.zipf), plan.rate, event)
  const through = (event: () => Promise<unknown>) => () => during(event().then(() => wait(1 / 6)))
  const phases: Record<PhaseName, (() => Promise<Calls>) | undefined> = {
    load: () => each(plan.size, IN_FLIGHT, counted(workload.insert)),
    steady: () => during(wait(1)),
    zipf: () => flatOut(workload.zipf),
    uniform: () => flatOut(workload.uniform),
    deploy:
      servers &&
      through(async () => {
        for (const n of SERVERS) await servers.stop(n).then(() => servers.start(n))
      }),
    after: servers && (() => during(wait(2))),
    kill: servers && through(() => Promise.all([servers.kill(1), wait(1 / 3)]).then(() => servers.start(1))),
    backup: backup && through(backup),
  }
  return {
    processes: async () => system.processes(),
    async run(name, others) {
      const run = phases[name]
      if (run === undefined) return undefined
      const wrongBefore = workload.wrong
      failures = []
      // Wakes the busy records after the wait, while the system of the turn before finishes its upkeep.
      if (name !== 'load' && name !== 'after') await during(wait(1 / 3))
      calls = 0
      const before = { at: performance.now(), us: processorUs(system.processes()) }
      const waitingSince = measureWaiting(others)
      const result = await run()
      const isRestart = name === 'deploy' || name === 'kill'
      const phase = {
        ...result,
        name,
        failures,
        seconds: (performance.now() - before.at) / 1000,
        wrong: workload.wrong - wrongBefore,
        serverUs: isRestart ? Number.NaN : (processorUs(system.processes()) - before.us) / calls,
        waiting: waitingSince(),
        memoryMiB: memoryMiB(system.processes()),
      }
      if (name === 'load') await wait(1 / 3)
      return phase
    },
  }
}
