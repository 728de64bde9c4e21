import { expect, test, vi } from 'vitest'
import { runtimeMesh } from '../../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../../../api/actor.ts'
import { SHAPE } from '../query-requests.ts'

class Note extends Actor {}

test('requests for a shape that time out do not pile up searches for a state', async () => {
  const mesh = runtimeMesh()
  const { peer: asker } = await mesh.add('a', [Note])
  const { peer, runtime } = await mesh.add('b', [Note])
  const list = vi.spyOn(runtime.directory, 'list').mockReturnValue(new Promise(() => {}))
  for (let n = 0; n < 3; n++)
    await expect(mesh.await(asker.ask(peer.self, SHAPE, { type: 'Note' }, 100))).rejects.toThrow()
  expect(list).toHaveBeenCalledTimes(1)
})
