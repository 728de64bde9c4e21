// The jobs of the process that plays the scenes.

import { join } from 'node:path'
import { each } from '../harness/drive.ts'
import { Tally } from './floors.ts'
import { LARGER, type Scene } from './scene.ts'
import { playAt } from './stage.ts'

/** Loads a file only when it gets there. The last two import pools, which a checkout of 0.6 in `--beside` lacks. */
async function* scenes(): AsyncGenerator<Scene> {
  yield* (await import('./scenes/states.ts')).states
  yield* (await import('./scenes/scans.ts')).scans
  yield* (await import('./scenes/messages.ts')).messages
  yield* (await import('./scenes/transactions.ts')).transactions
  yield* (await import('./scenes/workflows.ts')).workflows
  yield* (await import('./scenes/queries.ts')).queries
  yield* (await import('./scenes/live.ts')).live
  yield* (await import('./scenes/operations.ts')).operations
  yield* (await import('./scenes/gateway.ts')).gateway
  yield* (await import('./scenes/computing.ts')).computing
  yield* (await import('./scenes/commands.ts')).commands
}

async function sceneNamed(name: string): Promise<Scene> {
  for await (const scene of scenes()) if (scene.name === name) return scene
  throw new Error(`there is no scene ${name}`)
}

/** Plain calls get compiled for some thousand calls, in threads whose time would count. */
const WARM_UP: Scene = {
  name: 'warm-up',
  size: 4000,
  actors: {},
  async play({ node, size }) {
    await each(size, 2, (n) => node.actor(Tally, `${n % 500}`)[n % 3 === 0 ? 'count' : 'add']())
  },
}
let isWarm = false

export async function names(): Promise<string[]> {
  const all: string[] = []
  for await (const { name } of scenes()) all.push(name)
  return all
}

/** The small size comes last, when the code is warmest. Otherwise its time for compiling would hide growth. */
export async function play(job: { scene: string; seed: number; directory: string }) {
  const scene = await sceneNamed(job.scene)
  const at = (name: string, size: number) => playAt(scene, size, job.seed, join(job.directory, name))
  if (!isWarm) await playAt(WARM_UP, WARM_UP.size, job.seed, join(job.directory, 'calls'))
  isWarm = true
  await at('warm-up', scene.size)
  const large = await at('large', LARGER * scene.size)
  return { large, small: await at('small', scene.size) }
}
