// The scenes of limits.real.test.ts that take seconds.

import { afterAll, beforeAll, test } from 'vitest'
import { type CappedPeer, expectRefusals, startPeer } from './interfaces.ts'
import { ALL_SCENES } from './scenes.ts'

/** A scene fills the peer once for each interface. */
const SCENE_MS = 600_000

let peer: CappedPeer
beforeAll(async () => {
  peer = await startPeer()
})
afterAll(() => peer.close())

for (const scene of ALL_SCENES.filter(({ isSlow }) => isSlow))
  test(`${scene.title}: ${scene.code}`, () => expectRefusals(peer, scene), SCENE_MS)
