import { expect, test } from 'vitest'
import { kernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import { isRegistrySafe } from './node-status.ts'

test('the registry is not safe with one replica while the founder sees a third peer that it has yet to admit', async () => {
  const mesh = kernelMesh()
  const { peer: founder } = await mesh.add('a', [])
  await mesh.add('b', [])
  expect(isRegistrySafe(founder)).toBe(true)
  const whileJoining = new Set<boolean>()
  mesh.network.fate = () => {
    const isJoining = founder.members().length === 3 && founder.registry!.peers.size === 2
    if (isJoining) whileJoining.add(isRegistrySafe(founder))
    return 0
  }
  await mesh.add('c', [])
  expect([...whileJoining]).toEqual([false])
  await mesh.untilTrue(() => isRegistrySafe(founder))
  expect(founder.pointer!.replicas).toHaveLength(3)
})
