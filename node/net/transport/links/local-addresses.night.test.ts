// Real links on a machine whose list of addresses changes.

import { syncBuiltinESMExports } from 'node:module'
import os, { type NetworkInterfaceInfo } from 'node:os'
import { afterEach, expect, test, vi } from 'vitest'
import { Peers, until } from '../test-support/peers.ts'

const networkInterfaces = vi.spyOn(os, 'networkInterfaces')
syncBuiltinESMExports()

const peers = new Peers()
afterEach(() => peers.stop())

/** Resolves when two networks have seen the list. */
async function machineHas(...addresses: readonly string[]): Promise<void> {
  const list = networkInterfaces.mockClear()
  list.mockReturnValue({ eth0: addresses.map((address) => ({ address }) as NetworkInterfaceInfo) })
  await until(() => list.mock.calls.length >= 2)
}

async function linked() {
  networkInterfaces.mockReset()
  const [a, b] = [await peers.start(), await peers.start()]
  a.want(b)
  await until(() => a.isLinked(b) && b.isLinked(a), [a, b])
  return { a, b }
}

test('a link from an address that the machine has lost is replaced, and nobody is reported as ended', async () => {
  const { a, b } = await linked()
  await machineHas('192.0.2.7')
  await until(() => a.of('connected').length >= 2 && a.isLinked(b), [a, b])
  expect([...a.of('disconnected'), ...b.of('disconnected')].filter(({ refused }) => refused)).toEqual([])
})

test('links stay if other addresses come and go, or if the machine hides its addresses', async () => {
  const { a, b } = await linked()
  await machineHas('127.0.0.1', '192.0.2.7')
  await machineHas('127.0.0.1')
  const hidden = networkInterfaces.mockClear()
  hidden.mockImplementation(() => {
    throw new Error('not permitted')
  })
  await until(() => hidden.mock.calls.length >= 2)
  await machineHas('127.0.0.1')
  expect([...a.of('disconnected'), ...b.of('disconnected')]).toEqual([])
})
