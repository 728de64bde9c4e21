// Workers in processes of their own, for a caller that is attached to the peer's data directory.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../../api/close.ts'
import { createNode, pool } from '../../index.ts'
import { Isolated, type Task } from './test-support/real-workers.ts'
import { collect, upTo } from './test-support/scenarios.ts'

test('[lost-batch-is-split] an input that ends its worker fails alone, and large values pass', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'pools-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }))
  const logger = { debug() {}, info() {}, warn() {}, error() {}, fatal() {} }
  const holder = await createNode({ dataDir, actors: { Isolated }, logger })
  onTestFinished(() => holder[CLOSE]())
  const node = await createNode({ dataDir, logger })
  onTestFinished(() => node[CLOSE]())

  const large = new Uint8Array(5_000_000).fill(1, 0, 1)
  const job = await pool(node, Isolated, 1).submit('a', [...upTo(8), 'exit', 9, large] as Task[])
  const values = await collect(job.results())
  expect(Object.values(values.slice(0, 10))).toEqual([0, 2, 4, 6, 8, 10, 12, 14, 18])
  expect(Buffer.compare(values[10] as Uint8Array, large.reverse())).toBe(0)
  expect(await job.failures()).toMatchObject([
    {
      index: 8,
      error: { message: expect.stringContaining("input 8 ('exit'): this input has ended its worker") },
    },
  ])
})
