// Calls and references of a thread keep their version, and its reads are whole, like those of the main thread.

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../../api/close.ts'
import type { StoredWork } from '../../api/migrations.ts'
import { createNode } from '../../on-demand.ts'
import { Bill, Report } from './test-support/report.ts'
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

test('[page-is-whole], [finite-feed-is-whole]: in a worker', async () => {
  class Picky extends Bill {
    static readonly version = 1
    static migrate({ amount }: Bill['state']): Bill['state'] {
      if (amount < 0) throw new Error('no debts')
      return { amount }
    }
  }
  const dataDir = await mkdtemp(join(tmpdir(), 'releases-'))
  onTestFinished(() => rm(dataDir, { recursive: true, force: true }))
  const logger = { debug() {}, info() {}, warn() {}, error() {}, fatal() {} }
  const before = await createNode({ dataDir, logger, actors: { Bill, Report } })
  for (const amount of [-1, 1, 2]) await before.actor(Bill, `${amount}`).set(amount)
  await before.index(Bill, 'amounts').count()
  await before[CLOSE]()
  const node = await createNode({ dataDir, logger, actors: { Bill: Picky, Report } })
  onTestFinished(() => node[CLOSE]())
  await node.admin.actors.migrate('Bill')
  const report = node.actor(Report, 'main')
  expect([await report.page(true), await report.nameOf(2)]).toEqual([[3, true], '2'])
  await expect(report.page(false)).rejects.toThrow('rows may be missing or old')
  expect(await report.feed(true)).toEqual([2, true])
  await expect(report.feed(false)).rejects.toThrow(/Bill\/-1 cannot be converted.*allowPartial/)
})
