// `admin.actors.restore` on real disks: from the archive of another mesh, and from a record.

import { expect, onTestFinished, test } from 'vitest'
import { temporaryDirectory } from '../../../../checkpoint/store/test-support/temporary-directory.ts'
import { Actor } from '../../../api/actor.ts'
import { CLOSE } from '../../../api/close.ts'
import type { NodeOptions } from '../../../api/node.ts'
import { historyOfRef } from '../../../kernel/test-support/refs.ts'
import { createNode } from '../../../on-demand.ts'

class Account extends Actor<{ cents: number }> {
  override state = { cents: 0 }
  pay(cents: number): number {
    this.state.cents += cents
    return this.state.cents
  }
  async payInTwo(cents: number): Promise<void> {
    this.pay(cents)
    await this.context.actor(Account, this.context.name).send.pay(cents)
  }
}

async function start(options: Partial<NodeOptions> = {}) {
  const node = await createNode({ dataDir: await temporaryDirectory(), actors: { Account }, ...options })
  onTestFinished(() => node[CLOSE]())
  return node
}

test('actors come from any moment of an archive that another mesh has written', async () => {
  const source = await temporaryDirectory()
  const origin = await start({ archive: source })
  const archivedAfter = async (cents: number): Promise<number> => {
    await origin.actor(Account, 'ada').pay(cents)
    const at = Date.now() + 100
    await expect
      .poll(() => origin.admin.status().archive?.newest ?? 0, { timeout: 20_000 })
      .toBeGreaterThan(at)
    return origin.admin.status().archive!.newest!
  }
  const at = await archivedAfter(500)
  await archivedAfter(1)
  await origin[CLOSE]()

  const node = await start()
  const cents = () => node.actor(Account, 'ada').pay(0)
  expect(await node.admin.actors.restore(Account, { source, at })).toMatchObject({
    at,
    broughtBack: { first: ['ada'] },
  })
  expect(await cents()).toBe(500)
  await node.admin.actors.restore(Account, { source })
  expect(await cents()).toBe(501)
  await expect(node.admin.actors.restore(Account, { source, at: at - 3600_000 })).rejects.toThrow(
    'Choose one from',
  )
})

test('a restore to a record does not repeat a send of the actor to itself', async () => {
  const node = await start()
  const ada = node.actor(Account, 'ada')
  await ada.payInTwo(5)
  await expect.poll(() => ada.pay(0), { timeout: 20_000 }).toBe(10)
  const { record } = (await historyOfRef(ada)).records.find(({ method }) => method === 'payInTwo')!
  expect(await node.admin.actors.restore(Account, { name: 'ada', record })).toMatchObject({
    sentAgain: { count: 0 },
  })
  expect(await ada.pay(0)).toBe(5)
})
