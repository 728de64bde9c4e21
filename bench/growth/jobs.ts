// The jobs of the process that plays the scenes.

import { join } from 'node:path'
import { each } from '../harness/drive.ts'
import { Tally } from './floors.ts'
import { LARGER, type Scene } from './scene.ts'
import { commands } from './scenes/commands.ts'
import { computing } from './scenes/computing.ts'
import { gateway } from './scenes/gateway.ts'
import { live } from './scenes/live.ts'
import { messages } from './scenes/messages.ts'
import { operations } from './scenes/operations.ts'
import { queries } from './scenes/queries.ts'
import { scans } from './scenes/scans.ts'
import { states } from './scenes/states.ts'
import { transactions } from './scenes/transactions.ts'
import { workflows } from './scenes/workflows.ts'
import { playAt } from './stage.ts'

const SCENES: readonly Scene[] = [
  ...states,
  ...scans,
  ...messages,
  ...transactions,
  ...workflows,
  ...queries,
  ...live,
  ...computing,
  ...operations,
  ...gateway,
  ...commands,
]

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

export const names = (): string[] => SCENES.map(({ name }) => name)

/** The small size comes last, when the code is warmest. Otherwise its time for compiling would hide growth. */
export async function play(job: { scene: string; seed: number; directory: string }) {
  const scene = SCENES.find(({ name }) => name === job.scene)!
  const at = (name: string, size: number) => playAt(scene, size, job.seed, join(job.directory, name))
  if (!isWarm) await playAt(WARM_UP, WARM_UP.size, job.seed, join(job.directory, 'calls'))
  isWarm = true
  await at('warm-up', scene.size)
  const large = await at('large', LARGER * scene.size)
  return { large, small: await at('small', scene.size) }
}
