import { expect, test, vi } from 'vitest'
import { runtimeMesh } from '../../../../testnet/in-process/test-support/runtime-mesh.ts'
import { index } from '../../../api/indexes.ts'
import { Box, boxes } from '../../../kernel/test-support/boxes.ts'

test('old states are converted in the background only while there is room', async () => {
  const { mesh } = await boxes(runtimeMesh())
  const migrate = vi.fn((state: object) => state)
  const indexes = { size: index((state: Box['state']) => ({ key: state.items.length })) }
  const Newer = Object.assign(class extends Box {}, { version: 1, migrate, indexes })
  await mesh.add('d', {})
  await mesh.clock.run(200)
  mesh.node('d').peer.diskChanged('exhausted')
  for (const name of ['a', 'b', 'c']) {
    await mesh.await(mesh.node(name).runtime.finish('leaving'))
    mesh.crash(name)
    await mesh.add(name, { Box: Newer })
  }
  await mesh.clock.run(10_000)
  expect(migrate).not.toHaveBeenCalled()
  mesh.node('d').peer.diskChanged(undefined)
  await mesh.clock.run(5000)
  expect(migrate).toHaveBeenCalledTimes(2)
})
