// A mesh whose peers get an invented feature, one after the other.

import { expect, test } from 'vitest'
import type { MeshDriver } from '../node/driver/driver.ts'
import { meshWarnings } from '../node/ops/observe/mesh-warnings.ts'
import { meshOf } from './actor-stage.ts'

test('every peer names those that hold a feature back, until the last one has it', async () => {
  const at = await meshOf(3)
  const [a, b, c] = at.live.map(({ driver }) => driver) as [MeshDriver, MeshDriver, MeshDriver]
  const upgrade = (driver: MeshDriver) => {
    const { leaving: _, outdated: __, ...entry } = driver.registry!.peers.get(driver.self)!
    const upgraded = { ...entry, features: ['time-travel'] }
    return at.mesh.await(driver.command({ kind: 'admit', entry: upgraded, previous: [] }))
  }
  const use = () => at.mesh.await(c.command({ kind: 'use', feature: 'time-travel' }))
  const said = () => meshWarnings(c, 0).flatMap(({ code, text }) => (code === 'OLDER_PEERS' ? text : []))
  await upgrade(a)
  await upgrade(b)
  expect(await use()).toMatchObject({ why: 'needs-upgrade' })
  expect(said()).toEqual([expect.stringContaining('has "time-travel" yet. Upgrade peer-02 first')])
  await upgrade(c)
  expect(said()).toEqual([])
})
