// Retained logs in a real data directory.

import { cp, mkdir, readdir, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { temporaryDirectory } from '../../checkpoint/store/test-support/temporary-directory.ts'
import { Actor } from '../api/actor.ts'
import { CLOSE } from '../api/close.ts'
import type { NodeOptions } from '../api/node.ts'
import { MESH, type MeshHandle } from '../driver/mesh-handle.ts'
import { historyOfRef } from '../kernel/test-support/refs.ts'
import { restoreOne } from '../modules/past/backup/test-support/restore-one.ts'
import { createNode } from '../on-demand.ts'

class Account extends Actor<{ cents: number }> {
  override state = { cents: 0 }
  pay(cents: number): number {
    this.state.cents += cents
    return this.state.cents
  }
}

const PATIENCE = { timeout: 20_000 }
const quiet = { debug() {}, info() {}, warn() {}, error() {}, fatal() {} }

async function start(dataDir: string, options: Partial<NodeOptions> = {}) {
  const node = await createNode({ dataDir, actors: { Account }, logger: quiet, ...options })
  onTestFinished(() => node[CLOSE]())
  const mesh = (node as unknown as { [MESH]: MeshHandle })[MESH]
  const account = node.actor(Account, 'ada')
  /** Pays, and resolves when the store has dropped the journal with that record. */
  const payAndRetire = async (cents: number): Promise<void> => {
    await account.pay(cents)
    const { key } = mesh.registry!.journals.recent().find(({ status }) => status.kind === 'open')!
    mesh.roll(key)
    await expect.poll(() => mesh.logsOnDisk.some((log) => log.key === key), PATIENCE).toBe(false)
  }
  return { node, account, payAndRetire }
}

const filesIn = async (dataDir: string) => readdir(join(dataDir, 'retained'), { recursive: true })

test('they last through a restart and a copy of the directory, until the option is 0', async () => {
  const [dataDir, copy] = [await temporaryDirectory(), await temporaryDirectory()]
  const first = await start(dataDir)
  await first.payAndRetire(500)
  await first.account.pay(-499)
  const { bytes, since } = first.node.admin.status().retained!
  expect([bytes > 0, Date.now() - since < 60_000]).toEqual([true, true])
  await first.node.leave()
  await cp(dataDir, copy, { recursive: true })
  await rename(dataDir, join(await temporaryDirectory(), 'former'))

  const second = await start(copy)
  await restoreOne(second.node, 'Account', 'ada', { record: 2 })
  expect(await second.account.pay(0)).toBe(500)
  await second.node[CLOSE]()

  const third = await start(copy, { retainedBytes: 0 })
  await third.payAndRetire(1)
  await expect.poll(() => filesIn(copy), PATIENCE).toEqual([])
})

test('[purge-covers-retained]: an erasure leaves no file of them, not even a draft of a killed process', async () => {
  const dataDir = await temporaryDirectory()
  await (await start(dataDir)).node[CLOSE]()
  await mkdir(join(dataDir, 'retained'), { recursive: true })
  await writeFile(join(dataDir, 'retained', '.unfinished-1'), 'a secret')
  const { node, payAndRetire } = await start(dataDir)
  await payAndRetire(500)
  expect(await node.admin.actors.erase()).toMatchObject({ done: true })
  expect(await filesIn(dataDir)).toEqual([])
})

test('[retention-never-harms]: a peer serves although the folder is deleted, and then replaced by a file', async () => {
  const dataDir = await temporaryDirectory()
  const { node, account, payAndRetire } = await start(dataDir)
  const codes: string[] = []
  node.on('warning', ({ code }) => codes.push(code))
  await payAndRetire(1)
  await rm(join(dataDir, 'retained'), { recursive: true })
  expect((await historyOfRef(account)).unreadable).toEqual([expect.stringContaining('is missing')])
  await writeFile(join(dataDir, 'retained'), '')
  await payAndRetire(2)
  expect(codes).toContain('RETENTION_FAILED')
  await node[CLOSE]()
  expect(await (await start(dataDir)).account.pay(4)).toBe(7)
})
