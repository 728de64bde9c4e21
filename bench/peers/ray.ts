// Ray: one node with two processors. The driver calls actors, each of which has its own process. `PYTHON` names an
// interpreter with Ray, python3 by default; PYTHONPATH is passed on.

import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Bench } from '../harness/case.ts'
import type { Plan } from '../harness/drive.ts'
import type { Measured } from '../harness/statistics.ts'
import { Foreign, versionOf } from './foreign.ts'

export const RAY_HOW = 'pip install ray numpy; PYTHON=<interpreter that has it>'

export interface Ray {
  readonly version: string
  sync(plan: Plan): Promise<Measured>
  async(plan: Plan, actors: number): Promise<Measured>
  /** Kills the process of an actor that stores its count in a file. */
  restart(): Promise<Measured>
}

/** Starts a program of the folder `ray/`. Undefined if Ray is not installed. */
export async function startRayProgram(bench: Bench, file: string) {
  const python = process.env['PYTHON'] ?? 'python3'
  if (versionOf(python, ['-c', 'import ray; print(ray.__version__)']) === undefined) return undefined
  const directory = bench.directory()
  const quiet = { RAY_TMPDIR: directory, RAY_USAGE_STATS_ENABLED: '0', RAY_DEDUP_LOGS: '0' }
  const path = fileURLToPath(new URL(`./ray/${file}`, import.meta.url))
  const program = Foreign.start(bench, python, [path], quiet)
  const { ray: version } = await program.answer<{ readonly ray: string }>()
  return { program, directory, version: `Ray ${version}` }
}

export async function startRay(bench: Bench): Promise<Ray | undefined> {
  const started = await startRayProgram(bench, 'echo.py')
  if (started === undefined) return undefined
  const { program: ray, directory, version } = started
  let restarts = 0
  return {
    version,
    sync: ({ bytes, forMs }) => ray.ask(`sync ${bytes} ${forMs}`),
    async: ({ inFlight, bytes, forMs }, actors) => ray.ask(`async ${inFlight} ${bytes} ${forMs} ${actors}`),
    restart: () => ray.ask(`restart ${join(directory, `kept-${restarts++}`)}`),
  }
}
