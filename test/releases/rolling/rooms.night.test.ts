// [pacing-only-delays], between the last release and the present code.

import { expect, test } from 'vitest'
import { installed, LAST_RELEASE } from '../installed.ts'
import { Mesh } from './mesh.ts'

const LAST = await installed(LAST_RELEASE)
const INPUTS = Array.from({ length: 200 }, (_, n) => n)

test('rooms at either release get all inputs from the sockets of both, in order', async () => {
  const mesh = new Mesh([], () => ({ settings: { rebalanceMoves: 0 } })) // A move would close the sockets.
  await mesh.begin(['a', 'b', 'c'], LAST)
  await mesh.replace('b', 'leaves')
  const arenas = Array.from({ length: 12 }, (_, n) => `arena ${n}`)
  const heard = await Promise.all(
    arenas.flatMap((arena) =>
      Array.from(mesh.peers, ([user, peer]) => peer.ask('play', arena, user, INPUTS.length)),
    ),
  )
  expect(heard).toEqual(heard.map(() => INPUTS))
  const { groups } = await mesh.peers.get('b')!.ask('see')
  const hosts = groups.filter(({ type }) => type === 'Arena').map(({ peer }) => peer?.name)
  expect(hosts).toEqual(expect.arrayContaining(['a', 'b']))
})
