// Real processes: histories and restores through the control socket, while the host is killed.

import { expect, onTestFinished, test } from 'vitest'
import { ControlClient } from '../node/ops/control/client.ts'
import { createTestnet } from './testnet.ts'

test('the host is killed: the history continues, and an earlier state can be restored', async () => {
  const net = await createTestnet(4, { teardown: onTestFinished, peer: () => ({ control: true }) })
  for (const token of ['one', 'two', 'three']) await net.call(0, 'Ledger', 'a', 'add', [token])
  const host = net.hostOf(await net.views(), 'Ledger', 'a')
  const from = net.peers.find(({ index }) => index !== host)!
  const mesh = new ControlClient(from.dir)
  const name = { type: 'Ledger', name: 'a' }
  const before = await mesh.send('POST /v1/history', name)
  expect(before.records.map(({ record }) => record)).toEqual([4, 3, 2, 1])
  expect(before.records.slice(0, 3).map(({ method }) => method)).toEqual(['add', 'add', 'add'])
  for (const { at } of before.records) expect(Math.abs(Date.now() - at!)).toBeLessThan(600_000)

  const restoring = mesh
    .send('POST /v1/rewind', { type: 'Ledger', name: 'a', record: 3 })
    .catch((error: Error) => error.message)
  await net.kill(host)
  // If it was not done before the kill, the record may be gone with its journal. Then nothing was changed.
  const restored = await restoring
  const tokens = (of: string): Promise<unknown> => net.call(from.index, 'Ledger', of, 'tokens')
  const held = typeof restored === 'object' ? ['one', 'two'] : ['one', 'two', 'three']
  if (typeof restored === 'string') expect(restored).toContain('record 3 of Ledger/a is not kept')
  expect(await tokens('a')).toEqual(held)
  const { records } = await mesh.send('POST /v1/history', name)
  expect(records.filter(({ kind }) => kind === 'rewind').length).toBeLessThanOrEqual(1)
  await expect(mesh.send('POST /v1/history', { ...name, name: 'nobody' })).rejects.toThrow(
    'there is no actor Ledger/nobody',
  )
})

test('[carry-before-retire]: a promised history survives a kill, rolls and a leave, and can be restored; another one is gone', async () => {
  const net = await createTestnet(4, {
    teardown: onTestFinished,
    actors: new URL('./test-support/kept-ledger.ts', import.meta.url).href,
    peer: () => ({ control: true, settings: { journalMaxBlocks: 10 } }),
  })
  const tokens: string[] = []
  const types = ['KeptLedger', 'Ledger']
  const caller = (): number => net.peers.find(({ state }) => state.kind === 'running')!.index
  const add = async (count: number): Promise<void> => {
    for (let n = 0; n < count; n++) {
      const token = `${tokens.length}`
      for (const type of types) await net.call(caller(), type, 'a', 'add', [token])
      tokens.push(token)
    }
  }
  const hostOf = async (): Promise<number> => net.hostOf(await net.views(), 'KeptLedger', 'a')
  await add(3)
  const first = await hostOf()
  await net.kill(first)
  await add(8) // more than one journal takes
  await net.start(first)
  await net.settled()
  await net.leave(await hostOf())
  await add(2)
  const mesh = new ControlClient(net.peer(caller()).dir)
  const historyOf = (type: string) => mesh.send('POST /v1/history', { type, name: 'a', limit: 1000 })
  await net.waitUntil('the first records of the other ledger are gone', async () => {
    await net.call(caller(), 'Ledger', 'a', 'add', ['more']) // A cold segment is weighed again only after a roll.
    const { missing } = await historyOf('Ledger')
    return missing.some(({ from }) => from === 1)
  })
  const { records, missing, promised } = await historyOf('KeptLedger')
  expect(missing).toEqual([])
  expect(promised).toEqual({ from: 1 })
  const adds = records.filter(({ method }) => method === 'add').toReversed()
  expect(adds).toHaveLength(tokens.length)
  await mesh.send('POST /v1/rewind', { type: 'KeptLedger', name: 'a', record: adds[1]!.record })
  expect(await net.call(caller(), 'KeptLedger', 'a', 'tokens')).toEqual(['0', '1'])
  await mesh.send('POST /v1/rewind', { type: 'KeptLedger', name: 'a', record: adds.at(-1)!.record })
  expect(await net.call(caller(), 'KeptLedger', 'a', 'tokens')).toEqual(tokens)
})
