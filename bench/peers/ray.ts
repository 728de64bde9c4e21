// Ray: one node with two processors. The driver calls actors, each of which has its own process. `PYTHON` names an
// interpreter with Ray, python3 by default; PYTHONPATH is passed on.
//
// Ray listens on all devices without a password, and asks the metadata services of clouds where it runs. So it runs only in a
// network namespace of its own, which has nothing but a loopback device.

import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Bench } from '../harness/case.ts'
import type { Plan } from '../harness/drive.ts'
import type { Measured } from '../harness/statistics.ts'
import { Foreign, versionOf } from './foreign.ts'

export const RAY_HOW =
  'pip install ray numpy; PYTHON=<interpreter that has it>; Linux with ip, and unshare that may make a network namespace'

const IS_INSTALLED = 'import importlib.metadata as packages; print(packages.version("ray"))'
const QUIET = { RAY_USAGE_STATS_ENABLED: '0', RAY_DEDUP_LOGS: '0' }

/** The arguments of `unshare` that run a command in a new network namespace. If that cannot be made, the command does not run. */
const offline = (...command: readonly string[]): readonly string[] => [
  ...['--map-root-user', '--net'],
  ...['sh', '-c', 'ip link set lo up && exec "$@"', 'sh'],
  ...command,
]

export interface Ray {
  readonly version: string
  sync(plan: Plan): Promise<Measured>
  async(plan: Plan, actors: number): Promise<Measured>
  /** Kills the process of an actor that stores its count in a file. */
  restart(): Promise<Measured>
}

/** Starts a program of the folder `ray/`. Undefined if Ray is not installed, or cannot get its namespace. */
export async function startRayProgram(bench: Bench, file: string) {
  const python = process.env['PYTHON'] ?? 'python3'
  if (versionOf('unshare', offline(python, '-c', IS_INSTALLED)) === undefined) return undefined
  const directory = bench.directory()
  const path = fileURLToPath(new URL(`./ray/${file}`, import.meta.url))
  const program = Foreign.start(bench, 'unshare', offline(python, path), { ...QUIET, RAY_TMPDIR: directory })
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
