// When `mesh actors restore` needs --force. testnet/in-process/restoring-transactions.slow.test.ts has the kinds of transactions.

import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../../node/api/close.ts'
import { Actor, createNode } from '../../node/index.ts'
import { cli, tempDir } from '../test-support/run-cli.ts'

class Account extends Actor<{ cents: number }> {
  static readonly options = { methods: { give: { transaction: true } } }
  override state = { cents: 0 }
  put(cents: number): number {
    this.state.cents += cents
    return this.state.cents
  }
  async give(to: string): Promise<void> {
    this.state.cents--
    await this.context.actor(Account, to).put(1)
  }
}

test('[no-half-transaction]: from a backup, only a later transaction needs --force, also once its records are gone', async () => {
  const [dataDir, backup] = [tempDir(), join(tempDir(), 'night.backup')]
  const logger = { debug() {}, info() {}, warn() {}, error() {}, fatal() {} }
  const node = await createNode({ actors: { Account }, control: true, logger, dataDir })
  onTestFinished(() => node[CLOSE]())
  const account = (name: string) => node.actor(Account, name)
  const restore = (line: string) =>
    cli(['actors', 'restore', ...line.split(' '), '--source', backup], { env: { MESH_DATA_DIR: dataDir } })
  await account('ada').give('bob')
  await account('ada').give('cy')
  await node.admin.backup(backup)
  await account('ada').give('bob')
  await account('cy').put(5)

  expect((await restore('Account/ada --dry-run')).out).toMatch(/needs --force.*Account\/bob/s)
  expect(await restore('Account/ada --yes')).toMatchObject({
    code: 2,
    err: expect.stringContaining('Account/bob'),
  })

  await node.admin.actors.erase({ all: true })
  expect(await restore('Account/cy --yes')).toMatchObject({ code: 0 })
  expect(await restore('Account/ada --yes')).toMatchObject({
    code: 2,
    err: expect.stringContaining('--force'),
  })
  expect(await account('ada').put(0)).toBe(-3)
  expect(await restore('Account/ada --yes --force')).toMatchObject({ code: 0 })
  expect(await Promise.all(['ada', 'bob', 'cy'].map((name) => account(name).put(0)))).toEqual([-2, 2, 1])
})
