import { expect, test } from 'vitest'
import { runtimeMesh } from '../../../testnet/in-process/test-support/runtime-mesh.ts'
import { boxes } from '../../kernel/test-support/boxes.ts'

test('[compaction-spares-reserve]: an erasure waits while the reserve is used up', async () => {
  const { mesh, runtime, call, disk } = await boxes(runtimeMesh())
  for (let n = 0; n < 12; n++) await call(`${n}`, 'put', 'x'.repeat(400_000))
  await disk('exhausted')
  await mesh.await(runtime.delete('Box', 'x', {}))
  expect(await mesh.await(runtime.eraser.erase({ waitMs: 20_000 }))).toMatchObject({ done: false })
  await disk('full')
  expect(await mesh.await(runtime.eraser.erase({ check: true }))).toMatchObject({ done: true })
})
