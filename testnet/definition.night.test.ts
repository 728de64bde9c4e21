// A definition of an app on real peers.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createNode } from '../node/index.ts'
import { createTestnet } from './testnet.ts'

test('a testnet runs the job of a module once for each time, also through a kill, and each thread has services', async () => {
  const actors = new URL('./test-support/defined-app.ts', import.meta.url).href
  const net = await createTestnet(3, { actors, teardown: onTestFinished })
  expect(await net.call(0, 'Ticks', 'x', 'services')).toEqual({ isInWorker: false })
  expect(await net.call(0, 'Isolated', 'x', 'services')).toEqual({ isInWorker: true })
  await net.kill(2)
  const since = Date.now()
  const ticks = async () => (await net.call(0, 'Ticks', 'clock', 'all')) as number[]
  await expect.poll(async () => (await ticks()).at(-1), { timeout: 30_000 }).toBeGreaterThan(since + 1000)
  const all = await ticks()
  expect(all).toEqual([...new Set(all)].sort())
})

test('services are closed with their node, and after a start that has failed', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'services-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }))
  let closed = 0
  const services = () => ({ [Symbol.asyncDispose]: async () => void closed++ })
  const node = await createNode({ dataDir, services })
  const inFile = createNode({ dataDir: join(dataDir, 'peer.info'), services })
  await expect(inFile).rejects.toMatchObject({ code: 'DATA_DIR_UNREADABLE' })
  expect(closed).toBe(1)
  await node.leave()
  expect(closed).toBe(2)
  const broken = () => Promise.reject(new Error('no SMTP_URL'))
  await expect(createNode({ dataDir, services: broken })).rejects.toThrow('no SMTP_URL')
})
