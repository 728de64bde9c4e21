// Calls of a process that is attached to a peer (ADR 0078), when that peer's process is killed at each step of the call.

import { expect, test } from 'vitest'
import { bootId } from '../mesh/ids.ts'
import { forwarding } from '../node/kernel/call/forwarded.ts'
import { meshOf } from './actor-stage.ts'
import type { Listed } from './ledger.ts'

async function stage(peers: number, ownerAt: number) {
  const at = await meshOf(peers)
  const holder = at.ids.at(-1)!
  const caller = bootId(holder, 'worker')
  const driver = () => at.mesh.peers.get(holder)!.driver
  const command = (kind: 'attach' | 'detach') => at.mesh.await(driver().command({ kind, boot: caller }))
  await at.place('a', at.ids.at(ownerAt)!, 'first')
  await command('attach')
  const add = (n: number, isRepeat: boolean) => {
    const [id, lowWaterMarks] = [
      { caller, n, path: '' },
      { own: n, all: n },
    ]
    const call = { actor: at.key('a'), id, lowWaterMarks, at: 0, isRepeat, lost: 0, trace: undefined }
    return forwarding(
      call,
      () => false,
      () => at.send(holder, 'a', 'add', [`${n}`]),
    )
  }
  const tokens = async () => (await at.call<Listed>(holder, 'a', 'all')).tokens
  return { at, holder, driver, command, add, tokens }
}

test.each([
  [1, 0],
  [3, 1],
  [3, -1],
])(
  '[attached-outlives-holder]: a repeat through the next holder takes effect once (%i peers, owner %i)',
  async (peers, ownerAt) => {
    const { at, holder, driver, add, tokens } = await stage(peers, ownerAt)
    const expected = ['first']
    for (const afterMs of [0, 1, 2, 4, 8, 16, 200]) {
      const n = expected.push(`${expected.length}`) - 1
      add(n, false).catch(() => {})
      await at.mesh.clock.run(afterMs)
      at.mesh.kill(holder)
      await at.mesh.start(holder)
      await at.mesh.until('the next holder is admitted', () => driver().admitted)
      await at.mesh.await(add(n, true))
      expect(await tokens()).toEqual(expected)
    }
  },
)

test('[detached-is-final]: no call of a process runs once it is off the list', async () => {
  const { at, command, add, tokens } = await stage(1, 0)
  await command('detach')
  await expect(at.mesh.await(add(1, true))).rejects.toMatchObject({ code: 'CALL_EXPIRED' })
  expect(await tokens()).toEqual(['first'])
})
