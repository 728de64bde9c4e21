// The memory of one actor, measured with 10,000 of them: at its host, idle, or passivated in a recent journal.
// `npx node --expose-gc bench/actor-memory.ts`

import { Actor } from '../node/api/actor.ts'
import type { ActorOptions } from '../node/api/actor-options.ts'
import { RuntimeMesh } from '../testnet/in-process/test-support/runtime-mesh.ts'

const ACTORS = Number(process.argv[2] ?? 10_000)
const AT_A_TIME = 500
const IDLE_MS = 60_000

class Cell extends Actor<{ value: number; name: string }> {
  static readonly options: ActorOptions = { idleMs: IDLE_MS }
  override state = { value: 0, name: '' }
  set(value: number): number {
    this.state.value = value
    this.state.name = this.context.name
    return value
  }
}

const collect = globalThis.gc
if (collect === undefined) throw new Error('start with --expose-gc: the heap is compared after a collection')
const heap = async (): Promise<number> => {
  for (let round = 0; round < 4; round++) {
    collect()
    await new Promise((resolve) => setImmediate(resolve))
  }
  return process.memoryUsage().heapUsed
}

const mesh = new RuntimeMesh()
const { runtime } = await mesh.add('a', [Cell])
await mesh.add('b', [])
for (let at = 0; at < ACTORS; at += AT_A_TIME) {
  const calls = Array.from({ length: AT_A_TIME }, (_, n) => runtime.ref(Cell, `cell-${at + n}`).set(at + n))
  await mesh.await(Promise.all(calls))
}
await mesh.clock.run(1000)
const live = runtime.host.count
const active = await heap()
await mesh.clock.run(2 * IDLE_MS)
const { passive } = runtime.host
const resting = await heap()
runtime.close()
await mesh.clock.run(1000)
const none = await heap()

const each = (bytes: number): string => `${Math.round((bytes - none) / ACTORS)} bytes each`
process.stdout.write(`${live} active and idle: ${each(active)}; ${passive} passivated: ${each(resting)}\n`)
