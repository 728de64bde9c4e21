// Calls and references of a thread keep their version, like those of the main thread.

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../../api/close.ts'
import type { StoredWork } from '../../api/migrations.ts'
import { createNode } from '../../on-demand.ts'
import { Account, Shop } from './test-support/shop.ts'

class Cents extends Account {
  static readonly version = 1
  static migrate = (state: object) => state
  static readonly migrateWork = { 0: (work: StoredWork) => ({ ...work, args: [100 * work.args[0]] }) }
}

test('[calls-stay-in-their-version], [references-know-their-version]: in a worker', async () => {
  const dataDir = await mkdtemp(join(tmpdir(), 'releases-'))
  onTestFinished(() => rm(dataDir, { recursive: true, force: true }))
  const before = await createNode({ dataDir, actors: { Account, Shop } })
  await before.actor(Shop, 'main').remember()
  await before[CLOSE]()
  const node = await createNode({ dataDir, actors: { Account: Cents, Shop } })
  onTestFinished(() => node[CLOSE]())
  const shop = node.actor(Shop, 'main')
  expect(await shop.use()).toBe(2000)
  await expect(shop.charge()).rejects.toMatchObject({ cause: { code: 'ACTOR_UNAVAILABLE' } })
})
