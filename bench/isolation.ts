// Measures the cost of a separate thread for an actor: memory, the first call, and later calls. `npx node
// bench/isolation.ts [actors]`

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Actor, createNode } from '../node/index.ts'

const ACTORS = Number(process.argv[2] ?? 20)
const CALLS = 500

export class Here extends Actor<{ n: number }> {
  override state = { n: 0 }
  add(): number {
    return ++this.state.n
  }
}
export class InThread extends Here {
  static readonly options = { isolation: { worker: import.meta.url } }
}

async function measure(): Promise<void> {
  const dataDir = mkdtempSync(join(tmpdir(), 'isolation-'))
  const node = await createNode({ dataDir, actors: { Here, InThread } })
  try {
    for (const type of [Here, InThread]) {
      await node.actor(type, 'first').add()
      const before = process.memoryUsage().rss
      const began = performance.now()
      for (let n = 0; n < ACTORS; n++) await node.actor(type, `${n}`).add()
      const startMs = (performance.now() - began) / ACTORS
      await sleep(1000)
      const mb = (process.memoryUsage().rss - before) / ACTORS / 2 ** 20
      const calls = performance.now()
      for (let n = 0; n < CALLS; n++) await node.actor(type, '0').add()
      const callMs = (performance.now() - calls) / CALLS
      process.stdout.write(
        `${type.name.padEnd(8)} ${mb.toFixed(1)} MB and ${startMs.toFixed(0)} ms for the first call of each, ${callMs.toFixed(2)} ms a call\n`,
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
