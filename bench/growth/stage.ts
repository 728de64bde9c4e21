// Plays a scene at one size, on a new peer with a real directory.

import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type ActorClasses, createNode, type MeshNode } from 'actor-mesh'
import { each } from '../harness/drive.ts'
import { descendantsUs } from '../harness/processor.ts'
import { Tally } from './floors.ts'
import { Inputs } from './inputs.ts'
import { type Floor, type Scene, SILENT, type Stage, type Timing } from './scene.ts'

export async function playAt(scene: Scene, size: number, seed: number, directory: string): Promise<Timing[]> {
  const start = (release?: ActorClasses): Promise<MeshNode> =>
    createNode({
      dataDir: join(directory, 'data'),
      actors: { Tally, ...scene.actors, ...release },
      logger: SILENT,
      ...scene.options?.(size),
    })
  let node = await start()
  const timings: Timing[] = []
  const floors = new Map<string, Timing['floor']>()

  async function measureFloor({ name, items, work }: Floor): Promise<Timing['floor']> {
    if (!floors.has(name)) floors.set(name, { name, cpuUs: (await measure(items, () => work(node))).cpuUs })
    return floors.get(name)
  }

  const stage: Stage = {
    size,
    directory,
    inputs: new Inputs(seed),
    get node() {
      return node
    },
    async time(name, items, work, { growth = 1, floor } = {}) {
      const times = await measure(items, work).catch((error: Error) => {
        throw new Error(`"${name}" at ${size}: ${error.stack}`)
      })
      timings.push({ name, ...times, justifiedGrowth: growth, floor: floor && (await measureFloor(floor)) })
    },
    repeat: (name, count, call, yardstick) =>
      stage.time(name, count, () => each(count, 1, async (n) => call(n)), yardstick),
    async restart(release) {
      await node.leave()
      node = await start(release)
    },
  }
  try {
    await node.actor(Tally, 'first').add()
    await scene.play(stage)
    return timings
  } finally {
    await node.leave()
  }
}

async function measure(items: number, work: () => unknown): Promise<Pick<Timing, 'cpuUs' | 'elapsedUs'>> {
  await settle()
  const childrenBefore = descendantsUs(process)
  const before = ownUs()
  const since = performance.now()
  await work()
  const elapsedUs = 1000 * (performance.now() - since)
  const spentUs = ownUs() - before
  return { cpuUs: (spentUs + descendantsUs(process) - childrenBefore) / items, elapsedUs: elapsedUs / items }
}

function ownUs(): number {
  const { user, system } = process.cpuUsage()
  return user + system
}

const QUIET_MS = 20
const QUIET_SHARE = 0.15
const MOST_SETTLING_MS = 3000

/** Waits for the snapshots and collections that earlier work has caused, which would count as growth of the next row. */
async function settle(): Promise<void> {
  for (let waitedMs = 0; waitedMs < MOST_SETTLING_MS; waitedMs += QUIET_MS) {
    const before = ownUs()
    await sleep(QUIET_MS)
    if (ownUs() - before < QUIET_SHARE * QUIET_MS * 1000) return
  }
}
