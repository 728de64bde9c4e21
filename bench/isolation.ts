// Measures the cost of a worker for an actor: memory, the first call, and the processor time of later calls.
// `npx node bench/isolation.ts [actors]`

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Actor, type ActorOptions, createNode } from '../node/index.ts'
import { totalUsage } from '../node/ports/process-usage.ts'

const ACTORS = Number(process.argv[2] ?? 10)
const CALLS = 2000
/** The number of concurrent reads. */
const CROWD = 16

export class Here extends Actor<{ n: number }> {
  static readonly options: ActorOptions = { methods: { size: { read: true } } }
  override state = { n: 0 }
  size(bytes?: Uint8Array): number {
    return bytes?.length ?? 0
  }
  add(): number {
    return ++this.state.n
  }
}
export class InWorker extends Here {
  static override readonly options: ActorOptions = { ...Here.options, isolation: { worker: import.meta.url } }
}

/** The processor time of the peer and its workers for one call, in microseconds. A first pass warms the code up. */
async function costUs(rounds: number, atOnce: number, call: () => Promise<unknown>): Promise<string> {
  const pass = async (): Promise<number> => {
    const before = totalUsage().processorMs
    for (let n = 0; n < rounds; n++) await Promise.all(Array.from({ length: atOnce }, call))
    return totalUsage().processorMs - before
  }
  await pass()
  return `${(((await pass()) * 1000) / rounds / atOnce).toFixed(0)} µs`
}

async function measure(): Promise<void> {
  const dataDir = mkdtempSync(join(tmpdir(), 'isolation-'))
  const node = await createNode({ dataDir, actors: { Here, InWorker } })
  try {
    for (const type of [Here, InWorker]) {
      await node.actor(type, 'first').add()
      const before = totalUsage().bytes
      const began = performance.now()
      for (let n = 0; n < ACTORS; n++) await node.actor(type, `${n}`).add()
      const startMs = (performance.now() - began) / ACTORS
      await sleep(1000)
      const mb = (totalUsage().bytes - before) / ACTORS / 2 ** 20
      const actor = node.actor(type, '0')
      const megabyte = new Uint8Array(2 ** 20)
      const costs = [
        `a write ${await costUs(CALLS / 4, 1, () => actor.add())}`,
        `a read ${await costUs(CALLS, 1, () => actor.size())}`,
        `one of ${CROWD} reads ${await costUs(CALLS / 2, CROWD, () => actor.size())}`,
        `a read of 1 MB ${await costUs(CALLS / 10, 1, () => actor.size(megabyte.fill(megabyte[0]! + 1)))}`,
      ]
      process.stdout.write(
        `${type.name.padEnd(8)} ${mb.toFixed(1)} MB and ${startMs.toFixed(0)} ms for the first call of each, ${costs.join(', ')}\n`,
      )
    }
  } finally {
    await node.leave()
    rmSync(dataDir, { recursive: true, force: true })
  }
}

// The workers load this module as well.
if (process.argv[1] === import.meta.filename && (await import('node:worker_threads')).isMainThread)
  await measure()
