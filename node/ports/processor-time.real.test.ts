import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import { expect, onTestFinished, test } from 'vitest'
import { Actor, createNode } from '../index.ts'
import { type InternalOptions, ON_COST } from '../kernel/call/internal-options.ts'
import { asRelay } from '../modules/watches/reader.ts'

const STALL_MS = 600
const WORK_MS = 40

/** Computes, and then stands still like a process that gets no processor. */
function workAndStall(): void {
  const before = process.threadCpuUsage()
  while (process.threadCpuUsage(before).user < WORK_MS * 1000) JSON.stringify(Array(1000).fill(0.1))
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, STALL_MS)
}

class Stalling extends Actor {
  static readonly options = { methods: { view: { read: true } } }
  override state = { writes: 0 }
  write() {
    workAndStall()
    this.state.writes++
  }
  view() {
    workAndStall()
    return this.state.writes
  }
  protected override onMessage() {
    workAndStall()
  }
}

test('a call, a watch and a message are billed for their work, and not for a stall of the machine', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'mesh-billing-'))
  const node = await createNode({ dataDir, actors: { Stalling } })
  const busyThread = new Worker('for (;;);', { eval: true })
  onTestFinished(async () => {
    await busyThread.terminate()
    await node.leave()
    rmSync(dataDir, { recursive: true, force: true })
  })
  const billedMs = { call: 0, watch: 0, message: 0 }
  const bill = (what: keyof typeof billedMs) => (ms: number) => {
    billedMs[what] += ms
  }
  const billedTo = (what: keyof typeof billedMs) =>
    node.actor(Stalling, 'a').with({ [ON_COST]: bill(what) } as InternalOptions)

  await billedTo('call').write()
  const watch = node.actor(Stalling, 'a').watch.view()
  asRelay(watch, bill('watch'))
  const unsubscribe = watch.subscribe(() => {})
  await watch.fresh()
  unsubscribe()
  const socket = billedTo('message').connect()
  socket.send('go')
  await expect.poll(() => billedMs.message, { timeout: 20_000 }).toBeGreaterThan(WORK_MS / 2)
  socket.close()

  for (const [what, ms] of Object.entries(billedMs)) {
    expect(ms, what).toBeGreaterThan(WORK_MS / 2)
    expect(ms, what).toBeLessThan(STALL_MS / 2)
  }
})
