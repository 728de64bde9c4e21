// Pools on three real peers.

import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { familyUs, memoryMiB } from '../bench/harness/processor.ts'
import { CLOSE } from '../node/api/close.ts'
import { createNode, type MeshNode, pool } from '../node/index.ts'
import { POOL_JOBS_TYPE } from '../node/kernel/type/reserved.ts'
import {
  Isolated,
  IsolatedWriter,
  Plain,
  type Task,
} from '../node/modules/pools/test-support/real-workers.ts'
import { collect, doubled, upTo } from '../node/modules/pools/test-support/scenarios.ts'
import { createTestnet, type Testnet } from '../testnet/testnet.ts'

const LONG_MS = 600_000

/** Three hosts, and a node in this process that only calls. */
async function start(): Promise<{
  readonly net: Testnet
  readonly node: MeshNode
  readonly dataDir: string
}> {
  const actors = new URL('../node/modules/pools/test-support/real-workers.ts', import.meta.url).href
  const net = await createTestnet(3, { actors, teardown: onTestFinished })
  const dataDir = mkdtempSync(join(tmpdir(), 'pools-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }))
  const node = await createNode({
    dataDir,
    invite: await net.peer(0).request('invite', undefined),
    host: false,
    keep: false,
  })
  onTestFinished(() => node[CLOSE]())
  return { net, node, dataDir }
}

test(
  "a million tasks count once through a kill of the job's host, with level memory",
  async ({ annotate }) => {
    const tasks = 1_000_000
    const { net, node } = await start()
    const counts = new Uint8Array(tasks)
    const memory: number[] = []
    const usAtStart = familyUs([process])
    let survivors = [...net.peers]
    let results = 0
    for await (const { index, value } of pool(node, Isolated, 3).map(counts.keys())) {
      counts[index]! += value === 2 * index ? 1 : 2
      if (++results === tasks / 10) {
        const [job] = await node.admin.pools.list()
        const host = await net.hostOf(POOL_JOBS_TYPE, job!.name)
        await net.kill(host)
        survivors = survivors.filter(({ number }) => number !== host)
      }
      if (results % (tasks / 10) === 0)
        memory.push(Math.round(memoryMiB([...survivors.map(({ pid }) => ({ pid: pid! })), process])))
    }
    await annotate(`${(familyUs([process]) - usAtStart) / tasks} µs a task; MiB: ${memory.join(' ')}`)
    expect(counts.findIndex((count) => count !== 1)).toBe(-1)
    if (process.platform === 'linux')
      expect(Math.max(...memory.slice(7))).toBeLessThan(1.25 * Math.max(...memory.slice(0, 7)))
    expect(await node.admin.pools.list()).toEqual([])
  },
  LONG_MS,
)

test(
  '[culprit-ends-one-host] without isolation, an input that exits ends one peer, and fails alone',
  async () => {
    const { net, node } = await start()
    const job = await pool(node, Plain, 3).submit('a', (upTo(500) as Task[]).with(300, 'exit'))
    expect(Object.values(await collect(job.results()))).toEqual(doubled(500).toSpliced(300, 1))
    expect(await job.failures()).toMatchObject([{ index: 300, error: { code: 'QUARANTINED' } }])
    expect((await net.views()).filter(({ seen }) => seen !== undefined)).toHaveLength(2)
  },
  LONG_MS,
)

test.each([Isolated, IsolatedWriter])(
  'cancel ends an endless loop, and an exit fails alone: %o',
  async (type) => {
    const { node, dataDir } = await start()
    const file = join(dataDir, 'looping')
    const workers = pool<Plain>(node, type, 2)
    const job = await workers.submit('a', [{ loop: file }])
    await expect.poll(() => existsSync(file) && readFileSync(file, 'utf8'), { timeout: 60_000 }).toBeTruthy()
    await job.cancel()
    const pid = Number(readFileSync(file, 'utf8'))
    await expect.poll(() => isRunning(pid), { timeout: 60_000 }).toBe(false)
    await workers.submit('a', [0, 'exit', 1, 2])
    expect(Object.values(await collect(job.results()))).toEqual(doubled(3))
    expect(await job.failures()).toMatchObject([{ index: 1, error: { code: 'QUARANTINED' } }])
  },
  LONG_MS,
)

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}
