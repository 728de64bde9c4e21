import { expect, test } from 'vitest'
import { type BootId, bootId, type PeerId, peerId } from './ids.ts'
import { Relays } from './relays.ts'
import { noOpinions } from './test-support/role.ts'

const [self, far, ...others] = ['self', 'far', 'b', 'c', 'd', 'e'].map(peerId) as [
  PeerId,
  PeerId,
  ...PeerId[],
]

/** Far is connected to nobody here, and these pairs say that they have no working link. */
function unlinked(apart: readonly (readonly [PeerId, PeerId])[], random = 0) {
  const port = {
    now: 0,
    settings: { relayAfterMs: 1000 },
    self,
    isHost: () => true,
    connected: new Map<PeerId, BootId>(others.map((peer) => [peer, bootId(peer, '1')])),
    random: { number: () => random },
  }
  const areApart = (one: PeerId, other: PeerId) =>
    apart.some((pair) => pair.includes(one) && pair.includes(other) && one !== other)
  const relays = new Relays(port, { ...noOpinions, reach: () => ({ areApart }) })
  relays.disconnected(far)
  return { port, relays }
}

test('those that have a link to both are asked first, and the others all the same', () => {
  const [b, c, d, e] = others as [PeerId, PeerId, PeerId, PeerId]
  const apart = [[b, far] as const, [self, c] as const, [d, far] as const]
  for (const random of [0, 0.3, 0.6, 0.9]) {
    const { port, relays } = unlinked(apart, random)
    const asked = others.map(() => {
      port.now += 1000
      return relays.asking(far)
    })
    expect(asked[0]).toBe(e)
    expect(new Set(asked)).toEqual(new Set(others))
  }
})

test('a link that was closed because it carried nothing is not waited for', () => {
  const lost = unlinked([]).relays
  expect([lost.due(), lost.asking(far)]).toEqual([[], undefined])
  const bad = unlinked([[self, far]]).relays
  expect([bad.due(), bad.asking(far)]).toEqual([[far], others[0]])
})
