// Takes one system through the phases of the day.

import { setTimeout as sleep } from 'node:timers/promises'
import { drive, each, paced, type Timed } from '../harness/drive.ts'
import { memoryMiB, processorUs } from '../harness/processor.ts'
import type { Measured } from '../harness/statistics.ts'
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
  /** Duration of `steady`. All other durations are in proportion to it. */
  readonly seconds: number
  readonly phases: readonly PhaseName[]
}

type Calls = Measured & { readonly timeline?: readonly Timed[] }

export interface Phase extends Calls {
  readonly name: PhaseName
  readonly seconds: number
  /** The error code of each call that failed. */
  readonly failures: readonly string[]
  readonly wrong: number
  /** Processor time of the servers for one call. NaN if one of them has ended. */
  readonly serverUs: number
  /** Of all servers, at the end. */
  readonly memoryMiB: number
}

/** Yields each phase when it is over. Leaves out those that the system cannot do. */
export async function* runPhases(system: System, plan: DayPlan): AsyncGenerator<Phase> {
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
  for (const name of ['load', ...plan.phases] as const) {
    const run = phases[name]
    if (run === undefined) continue
    failures = []
    calls = 0
    const before = { at: performance.now(), us: processorUs(system.processes()), wrong: workload.wrong }
    const result = await run()
    const isRestart = name === 'deploy' || name === 'kill'
    yield {
      ...result,
      name,
      failures,
      seconds: (performance.now() - before.at) / 1000,
      wrong: workload.wrong - before.wrong,
      serverUs: isRestart ? Number.NaN : (processorUs(system.processes()) - before.us) / calls,
      memoryMiB: memoryMiB(system.processes()),
    }
    if (name === 'load') await wait(1 / 3)
    if (name === 'uniform') await wait(1 / 6)
  }
}
