// Real processes: histories and restores through the control socket, while the host is killed.

import { expect, onTestFinished, test } from 'vitest'
import { ControlClient } from '../node/ops/control/client.ts'
import { createTestnet } from './testnet.ts'

test('the host is killed: the history continues, and an earlier state can be restored', async () => {
  const net = await createTestnet(4, { teardown: onTestFinished, peer: () => ({ control: true }) })
  for (const token of ['one', 'two', 'three']) await net.call(0, 'Ledger', 'a', 'add', [token])
  const host = await net.hostOf('Ledger', 'a')
  const from = net.peers.find(({ number }) => number !== host)!
  const mesh = new ControlClient(from.dir)
  const name = { type: 'Ledger', name: 'a' }
  const before = await mesh.send('POST /v1/history', name)
  expect(before.records.map(({ record }) => record)).toEqual([4, 3, 2, 1])
  expect(before.records.slice(0, 3).map(({ method }) => method)).toEqual(['add', 'add', 'add'])
  for (const { at } of before.records) expect(Math.abs(Date.now() - at!)).toBeLessThan(600_000)

  const restoring = mesh
    .send('POST /v1/restore-record', { type: 'Ledger', name: 'a', record: 3 })
    .catch((error: Error) => error.message)
  await net.kill(host)
  // If it was not done before the kill, the record may be gone with its journal. Then nothing was changed.
  const restored = await restoring
  const tokens = (of: string): Promise<unknown> => net.call(from.number, 'Ledger', of, 'tokens')
  const held = typeof restored === 'object' ? ['one', 'two'] : ['one', 'two', 'three']
  if (typeof restored === 'string') expect(restored).toContain('record 3 of Ledger/a is not kept')
  expect(await tokens('a')).toEqual(held)
  const { records } = await mesh.send('POST /v1/history', name)
  expect(records.filter(({ kind }) => kind === 'restore').length).toBeLessThanOrEqual(1)
  await expect(mesh.send('POST /v1/history', { ...name, name: 'nobody' })).rejects.toThrow(
    'there is no actor Ledger/nobody',
  )
})
