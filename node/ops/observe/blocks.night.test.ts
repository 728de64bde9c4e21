import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as turn } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../../api/close.ts'
import { Actor, createNode } from '../../index.ts'
import { realClock } from '../../ports/real-world.ts'
import { Background } from '../../scheduling/background.ts'
import { LoopBlockWarnings } from './blocks.ts'

const block = (): void => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1300)

class Report extends Actor {
  make(): void {
    block()
  }
  async makeLater(): Promise<void> {
    await turn()
    block()
  }
  rest(): void {}
}

test('the warning names what has blocked the event loop', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'blocks-'))
  const node = await createNode({ dataDir, actors: { Report } })
  onTestFinished(async () => {
    await node[CLOSE]()
    rmSync(dataDir, { recursive: true, force: true })
  })
  let told = ''
  node.on('warning', ({ code, text }) => {
    if (code === 'BLOCKED') told += text
  })
  const report = node.actor(Report, 'one')
  await report.make()
  await expect.poll(() => told).toMatch(/blocked for [\d.]+ s by Report\.make\. /)
  await report.makeLater()
  await expect.poll(() => told).toMatch(/by Report\.makeLater after an await/)
  block()
  await report.rest()
  await expect.poll(() => told).toMatch(/ s by code outside actors/)
  await new Background(realClock, 1).spend('compaction', 1)
  block()
  await expect.poll(() => told).toMatch(/ s by the mesh's own compaction/)
})

test('the same cause is told again after a minute, or if it gets much worse', () => {
  const blocks = new LoopBlockWarnings(10_000)
  const isTold = (ms: number, now: number) =>
    blocks.toReport({ ms, longest: { ms, method: 'Report.make' } }, [], now) !== undefined
  expect([isTold(2000, 0), isTold(3000, 5000), isTold(4000, 10_000), isTold(2000, 70_000)]).toEqual([
    true,
    false,
    true,
    true,
  ])
})
