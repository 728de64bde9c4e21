import { statfsSync } from 'node:fs'
import fs from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { expect, onTestFinished, test, vi } from 'vitest'
import { temporaryDirectory } from '../../../checkpoint/store/test-support/temporary-directory.ts'
import { CLOSE } from '../../api/close.ts'
import type { MeshError } from '../../api/errors.ts'
import { createNode } from '../../on-demand.ts'
import { problemOf } from '../../web/http/problems.ts'
import { ReservedPorts } from '../platform/reserved-ports.ts'
import { levelOf, Reserve, reserveFor } from './reserve.ts'

const statfs = vi.spyOn(fs, 'statfs')
syncBuiltinESMExports()

test('space is counted in the unit of the blocks, also where the best write is larger, as on virtiofs', async () => {
  const directory = await temporaryDirectory()
  const shared = { ...statfsSync(directory), bsize: 2 ** 20, frsize: 4096, blocks: 2 ** 18, bavail: 5120 }
  statfs.mockResolvedValueOnce(shared)
  const reserve = new Reserve(directory, undefined)
  await reserve.look()
  await reserve.stop()
  expect(reserve.space).toMatchObject({ freeBytes: 20 * 2 ** 20, diskBytes: 2 ** 30, level: 'exhausted' })
})

test.each([
  [260, undefined, undefined],
  [260, 'low', 'low'],
  [105, 'low', 'low'],
  [99, 'low', 'full'],
  [105, 'full', 'full'],
  [113, 'full', 'low'],
  [24, 'full', 'exhausted'],
] as const)('with %i MB of 1,000 left, %s becomes %s', (mb, before, level) =>
  expect(levelOf(mb * 1e6, reserveFor(1e9), before)).toBe(level),
)

test('a full disk shows in the status, the metrics, the readiness and the answer of a gateway', async () => {
  const ports = new ReservedPorts()
  onTestFinished(() => ports.free())
  const metrics = `127.0.0.1:${await ports.take()}`
  const node = await createNode({
    dataDir: await temporaryDirectory(),
    name: 'a',
    metrics,
    diskReserveBytes: 1e15,
  })
  onTestFinished(() => node[CLOSE]())
  const page = async (path: string): Promise<string> => (await fetch(`http://${metrics}/${path}`)).text()
  const error = await node.kv.put('key', 1).catch((thrown: unknown) => thrown)
  expect(problemOf(error, 'unknown', (error as MeshError).actor)).toMatchObject({
    status: 507,
    code: 'DISK_FULL',
    executed: 'no',
  })
  expect(node.admin.status().warnings.join()).toContain('the disk of a is full')
  expect(await page('metrics')).toMatch(/^actor_mesh_disk_full\S* 1$/m)
  expect(await page('readyz')).toContain('the disk of a is full')
  expect((await page('servingz')).trim()).toBe('ok')
})
