// With a real disk, where sleeping actors leave the memory. modules/workflows/open-workflows.test.ts has several peers.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../../api/close.ts'
import { Actor, createNode, type Workflow } from '../../index.ts'

const awake = new Set<string>()

class Order extends Actor<{ notes: string }> {
  static readonly options = { idleMs: 20 }
  override state = { notes: 'x'.repeat(4000) }
  protected override onActivate(): void {
    awake.add(this.context.name)
  }
  place(): void {
    this.workflows.start('order', this._fulfil)
  }
  async _fulfil(flow: Workflow): Promise<void> {
    await flow.until('payment', () => false)
  }
}

test('workflows in cold segments are counted, and leave the list when they end', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'workflows-'))
  const node = await createNode({
    dataDir,
    actors: { Order },
    settings: { journalMaxBytes: 128 * 1024 },
  })
  onTestFinished(async () => {
    await node[CLOSE]()
    rmSync(dataDir, { recursive: true, force: true, maxRetries: 3 })
  })
  let asleep = 0
  node.on('actor:passivated', () => asleep++)
  for (let n = 0; n < 100; n += 10) {
    await Promise.all(Array.from({ length: 10 }, (_, k) => node.actor(Order, `o${n + k}`).place()))
    await expect.poll(() => asleep, { timeout: 20_000, interval: 10 }).toBeGreaterThanOrEqual(n + 10)
  }
  const open = async () => (await node.admin.workflows.list()).counts[0]?.open
  awake.clear()
  await expect.poll(open, { timeout: 20_000 }).toBe(100)
  expect([...awake]).toEqual([])
  await node.admin.workflows.terminate(Order, 'o0', 'order')
  await node.deleteActor(Order, 'o1')
  await expect.poll(open, { timeout: 20_000 }).toBe(98)
}, 60_000)
