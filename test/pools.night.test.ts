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
  heldMemory,
  Isolated,
  IsolatedWriter,
  Plain,
  type Task,
} from '../node/modules/pools/test-support/real-workers.ts'
import { collect, doubled, upTo } from '../node/modules/pools/test-support/scenarios.ts'
import { createTestnet, type Testnet } from '../testnet/testnet.ts'

const LONG_MS = 600_000
/** What a process may gain in 600,000 tasks: the job's queues vary by a few MiB, and an object for each task would take more. */
const MOST_GAINED_BYTES = 8 * 2 ** 20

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

/** By process ID, for this process, the workers of the pool, and the peers, over which the actors of `Plain` spread. */
async function heldByAll(node: MeshNode): Promise<ReadonlyMap<number, number>> {
  const held = [heldMemory()]
  for (const type of [Plain, Isolated])
    for (const n of upTo(3)) held.push(await node.actor(type, `pool-${n}`).heldMemory())
  return new Map(held)
}

test(
  "a million tasks count once through a kill of the job's host, with level memory",
  async ({ annotate }) => {
    const tasks = 1_000_000
    const { net, node } = await start()
    const counts = new Uint8Array(tasks)
    const memory: number[] = []
    await heldByAll(node) // Places an actor of `Plain` on each peer, while all three are idle.
    const held: ReadonlyMap<number, number>[] = []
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
      // A young process takes memory for garbage and for the store's buffers, and keeps it. Only what survives a collection is a leak.
      if (results === 0.3 * tasks || results === 0.9 * tasks) held.push(await heldByAll(node))
      if (results % (tasks / 10) === 0)
        memory.push(Math.round(memoryMiB([...survivors.map(({ pid }) => ({ pid: pid! })), process])))
    }
    const [early, late] = held
    // A worker that has moved in between has another process.
    const measured = [...early!.keys()].filter((pid) => late!.has(pid))
    const gained = measured.map((pid) => late!.get(pid)! - early!.get(pid)!)
    await annotate(`${(familyUs([process]) - usAtStart) / tasks} µs a task; MiB: ${memory.join(' ')}`)
    await annotate(`gained KiB: ${gained.map((bytes) => Math.round(bytes / 1024)).join(' ')}`)
    expect(measured).toEqual(expect.arrayContaining(survivors.map(({ pid }) => pid)))
    expect(measured.length, 'the caller, two peers and a worker').toBeGreaterThanOrEqual(4)
    expect(Math.max(...gained)).toBeLessThan(MOST_GAINED_BYTES)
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
