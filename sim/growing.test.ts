// A mesh that is too small to survive a loss, and the moment from which it does.

import { expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import { meshOf } from './actor-stage.ts'

test('a third peer that has not met the second does not take one copy of the registry for enough', async () => {
  const at = await meshOf(2)
  const third = at.mesh.name(2)
  at.mesh.network.cut(at.others(at.head)[0]!, third)
  const { driver } = await at.mesh.start(third)
  await at.mesh.until('the registry is safe', () => driver.admitted && driver.registrySafe)
  expect(driver.pointer?.replicas).toHaveLength(3)
})

test('a call says that the only copy of the registry was lost with its host', async () => {
  const at = await meshOf(2)
  const [head, other] = [at.head, ...at.others(at.head)] as [PeerId, PeerId]
  await at.place('a', head, 'first')
  at.mesh.kill(head)
  await expect(at.mesh.await(at.send(other, 'a', 'size', [], 5000))).rejects.toThrow(
    'is not connected, and the registry has no majority',
  )
})
