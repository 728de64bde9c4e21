// What a worker's own process is for: it fails alone, and leaves nothing behind.

import { execFile, spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../../api/close.ts'
import type { MeshNode } from '../../api/node.ts'
import { createNode } from '../../on-demand.ts'
import { ownUsage, readStat, totalUsage } from '../../ports/process-usage.ts'
import { LINES, Risky } from './test-support/risky.ts'

const PEER = join(import.meta.dirname, 'test-support/risky.ts')
const PATIENT = { timeout: 30_000 }

let root: string
let node: MeshNode
beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), 'processes-'))
  node = await createNode({ dataDir: join(root, 'data'), actors: { Risky } })
})
afterAll(async () => {
  await node[CLOSE]()
  rmSync(root, { recursive: true, force: true })
})

/** An orphan stays a zombie if the first process of the container collects none. */
function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0)
    return process.platform !== 'linux' || readStat(`/proc/${pid}`).state !== 'Z'
  } catch {
    return false
  }
}

test("a peer's memory and processor time include its workers", async () => {
  const bytes = 128 * 2 ** 20
  const workerMs = await node.actor(Risky, 'large').keep(bytes)
  const { memory } = await node.admin.status()
  expect(memory.rss - ownUsage().bytes).toBeGreaterThan(bytes)
  await node.deleteActor(Risky, 'large')
  await expect.poll(() => totalUsage().bytes - ownUsage().bytes, PATIENT).toBeLessThan(bytes)
  expect(totalUsage().processorMs - ownUsage().processorMs).toBeGreaterThan(workerMs * 0.9)
}, 90_000)

test.each<[string, NodeJS.Signals | undefined, RegExp]>([
  ['one growing Map', undefined, /ran out of memory \(96 MB of heap\): give it a larger memoryMb/],
  ['a segfault', 'SIGSEGV', /crashed with SIGSEGV/],
])(
  '[executor-fails-alone]: %s ends the worker and its program, and the error says why',
  async (name, signal, cause) => {
    const risky = node.actor(Risky, name)
    const pids = await risky.startProgram()
    expect(pids.map(isRunning)).toEqual([true, true])
    await expect(signal ? risky.crash(signal) : risky.fillHeap()).rejects.toThrow(cause)
    await expect.poll(() => pids.filter(isRunning), PATIENT).toEqual([])
    expect(await risky.keep(1)).toBeGreaterThan(0)
  },
  90_000,
)

test('[worker-ends-with-peer]: a looping worker and its program end when their peer is killed', async () => {
  const peer = spawn(process.execPath, [PEER, join(root, 'killed'), 'loop'])
  onTestFinished(() => void peer.kill('SIGKILL'))
  let pids: number[] = []
  for await (const line of createInterface(peer.stdout))
    if (line === 'looping') break
    else if (line.startsWith('[')) pids = JSON.parse(line)
  onTestFinished(() => {
    for (const pid of pids.filter(isRunning)) process.kill(pid, 'SIGKILL')
  })
  expect(pids.map(isRunning)).toEqual([true, true])
  peer.kill('SIGKILL')
  await expect.poll(() => pids.filter(isRunning), PATIENT).toEqual([])
}, 90_000)

test('[output-is-never-lost]: neither when the worker is killed, nor when its peer exits at once', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, [PEER, join(root, 'printing'), 'print'])
  const numbers = Array.from(stdout.matchAll(/^line (\d+)/gm), ([, n]) => Number(n))
  expect(numbers).toEqual(Array.from({ length: 2 * LINES }, (_, n) => n % LINES))
}, 90_000)
