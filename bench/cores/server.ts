// The jobs of a server process that calls its own mesh, so that no client needs a core. It uses the package only by its
// name, so it also runs on another copy of it.

import { pbkdf2Sync, randomInt } from 'node:crypto'
import { Actor, createNode, type MeshNode } from 'actor-mesh'
import { drive, each } from '../harness/drive.ts'
import type { Measured } from '../harness/statistics.ts'

const ACTORS = 1000

/**
 * A fixed amount of work. A loop that watches the clock would also count the time in which another process has the core, and one in
 * JavaScript took eight times as long in some rounds as in others.
 */
const compute = (steps: number): number =>
  steps === 0 ? 0 : pbkdf2Sync('', '', steps, 4, 'sha256').readUInt32BE()

class Solver extends Actor<{ last: number; calls: number }> {
  static readonly options = { methods: { read: { read: true }, pid: { read: true } } }
  override state = { last: 0, calls: 0 }

  read(steps: number): number {
    return compute(steps)
  }
  change(steps: number): void {
    this.state.last = compute(steps)
    this.state.calls++
  }
  pid(): number {
    return process.pid
  }
}

let node: MeshNode

export async function start(dataDir: string): Promise<void> {
  node = await createNode({ dataDir, keep: true, actors: { Solver } })
}

/** The steps of `compute` in a millisecond. The fastest try was disturbed least. */
export function stepsPerMs(): number {
  const steps = 5000
  const times = Array.from({ length: 50 }, () => {
    const began = performance.now()
    compute(steps)
    return performance.now() - began
  })
  return Math.round(steps / Math.min(...times))
}

/** Resolves with the share of the actors that run in this process. */
export async function create(): Promise<number> {
  let here = 0
  await each(ACTORS, 64, async (n) => {
    await node.actor(Solver, `${n}`).change(0)
    if ((await node.actor(Solver, `${n}`).pid()) === process.pid) here++
  })
  return here / ACTORS
}

interface SolverCalls {
  readonly method: 'read' | 'change'
  readonly steps: number
  readonly inFlight: number
  readonly forMs: number
}

/** Calls any actor, wherever it runs, as a web server would. */
export const calls = ({ method, steps, ...plan }: SolverCalls): Promise<Measured> =>
  drive(() => node.actor(Solver, `${randomInt(ACTORS)}`)[method](steps), { ...plan, bytes: 0 })
