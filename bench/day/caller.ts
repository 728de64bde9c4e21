// The jobs of the process that starts one system and calls it. Each system has its own, so that no caller's garbage or
// peer delays the calls of another.

import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { exitOnSignals, type NoteRow, type Tools, withTools } from '../harness/case.ts'
import { flagsOf } from '../harness/flags.ts'
import { etcdSystem } from './etcd.ts'
import { type Day, type DayPlan, dayOf } from './phases.ts'
import { postgresSystem } from './postgres.ts'
import type { SystemName } from './report.ts'
import type { System } from './system.ts'

export interface Start {
  readonly name: SystemName
  readonly plan: DayPlan
  /** A mesh runs the bench of this checkout, so its hosts and the peer that calls are of one release. */
  readonly checkout: string
  /** For the Node.js of the mesh's hosts. */
  readonly hostFlags: readonly string[]
}

async function systemOf(tools: Tools, { name, checkout, hostFlags }: Start): Promise<System | NoteRow> {
  if (name === 'etcd') return etcdSystem(tools)
  if (name === 'postgres') return postgresSystem(tools)
  const mesh: typeof import('./mesh.ts') = await import(
    pathToFileURL(join(checkout, 'bench/day/mesh.ts')).href
  )
  const startMesh = name === 'archived-mesh' ? mesh.archivedMeshSystem : mesh.meshSystem
  return startMesh(tools, flagsOf(checkout, hostFlags))
}

const over = Promise.withResolvers<void>()
let life: Promise<unknown> | undefined
let day: Day

/** Resolves with the system's version, or with a note that says why it cannot run. */
export function start(options: Start): Promise<Pick<System, 'version'> | NoteRow> {
  const say = (line: string): void => void process.stderr.write(`  ${options.name}: ${line}\n`)
  return new Promise((resolve, reject) => {
    life = withTools(say, async (tools) => {
      const system = await systemOf(tools, options)
      if ('kind' in system) return resolve(system)
      day = dayOf(system, options.plan)
      resolve(system.version === undefined ? {} : { version: system.version })
      await over.promise
    }).catch(reject)
  })
}

export const run = (args: Parameters<Day['run']>) => day.run(...args)

export const processes = async () => [...(await day.processes()), process].map(({ pid }) => ({ pid }))

export async function stop(): Promise<void> {
  over.resolve()
  await life
}

exitOnSignals()
