// Identical peers with real disks and sockets found one mesh. sim/founding.slow.test.ts has the races.

import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pino } from 'pino'
import { expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../api/close.ts'
import { createNode, type MeshNode, type NodeOptions } from '../index.ts'
import { ReservedPorts } from './platform/reserved-ports.ts'

/** Machines behind the same addresses, of which the first `listed` are known. */
async function group(size: number) {
  const root = mkdtempSync(join(tmpdir(), 'founding-'))
  const reserved = new ReservedPorts()
  const ports = await reserved.takeMany(size)
  const secret = randomBytes(32).toString('hex')
  const open: MeshNode[] = []
  onTestFinished(async () => {
    await Promise.all(open.map((node) => node[CLOSE]()))
    reserved.free()
    rmSync(root, { recursive: true, force: true })
  })
  const start = async (index: number, listed: number, options: Partial<NodeOptions> = {}) => {
    const node = await createNode({
      dataDir: join(root, `${index}`),
      listen: [`127.0.0.1:${ports[index]}`],
      join: ports.slice(0, listed).map((port) => `localhost:${port}`),
      secret,
      expect: 3,
      logger: pino({ level: 'silent' }),
      ...options,
    })
    open.push(node)
    return node
  }
  return { start, root, ports }
}

test('three found a mesh; three more wait while it is down, and then join it', async () => {
  const { start, ports } = await group(6)
  const first = await Promise.all([0, 1, 2].map((index) => start(index, 3)))
  const { meshId } = first[0]!.admin.status()
  await first[1]!.kv.put('greeting', 'hello')
  await Promise.all(first.map((node) => node[CLOSE]()))

  const early = [3, 4, 5].map((index) => start(index, 6, { joinTimeoutMs: 2500 }).catch(String))
  for (const failure of await Promise.all(early)) expect(failure).toContain(`127.0.0.1:${ports[0]}`)

  const all = await Promise.all(ports.map((_, index) => start(index, 6)))
  expect(all.map((node) => node.admin.status().meshId)).toEqual(all.map(() => meshId))
  expect(await all[5]!.kv.get('greeting')).toMatchObject({ value: 'hello' })
})

test('a member that has lost its store founds no mesh', async () => {
  const { start, root } = await group(1)
  await (await start(0, 1, { expect: 1 }))[CLOSE]()
  rmSync(join(root, '0', 'store'), { recursive: true })
  await expect(start(0, 1, { expect: 1, joinTimeoutMs: 1500 })).rejects.toThrow('has lost its store')
})

test('peers that expect others need addresses', async () => {
  await expect(createNode({ dataDir: 'unused', expect: 3 })).rejects.toThrow('the same addresses to join')
})
