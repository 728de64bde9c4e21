// The last release and the present code in one mesh of real processes, under load. thorough.night.test.ts adds attached
// processes, a page, an archive, the commands, and faults during the finalization.

import { expect, test } from 'vitest'
import { NEWEST_VERSION } from '../../../mesh/versions.ts'
import { installed, LAST_RELEASE } from '../installed.ts'
import { Mesh, until } from './mesh.ts'

const LAST = await installed(LAST_RELEASE)

test('a mesh of the last release goes up, back, up, and is finalized, without a failed call', async () => {
  const mesh = new Mesh(['0'])
  const at = (name: string) => mesh.peers.get(name)!
  await mesh.begin(['a', 'b', 'c'], LAST)
  await mesh.startCalls()

  await mesh.replace('a', 'leaves')
  await mesh.replace('b', 'is killed')
  await Promise.all(Array.from(mesh.peers.values(), (peer) => peer.ask('exercise', 'mixed')))
  await expect(at('a').ask('finalize')).rejects.toThrow('nothing was changed')

  await mesh.replace('a', 'leaves', LAST)

  await mesh.replace('a', 'leaves')
  await mesh.replace('c', 'leaves')
  await until(async () =>
    expect(await at('a').ask('finalize')).toMatchObject({ meshVersion: NEWEST_VERSION }),
  )
  await at('b').ask('exercise', 'finalized')
  await mesh.endCalls()
  await mesh.expectEachCallOnce(at('c'))
}, 600_000)
