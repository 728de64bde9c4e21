import { expect, test } from 'vitest'
import { type PeerId, peerId } from '../ids.ts'
import { Reach } from './reach.ts'
import { firstFact } from './test-support/network.ts'

const peers = ['a', 'b', 'c', 'd', 'e'].map(peerId) as [PeerId, PeerId, PeerId, PeerId, PeerId]
const [a, b, c, , e] = peers

/** Live peers, and whom each of them says that it does not reach. */
const reachOf = (unreached: Readonly<Record<string, readonly PeerId[]>>, live = [...peers]): Reach =>
  new Reach(
    live.map((peer) => ({
      ...firstFact(peer, '1', 1),
      ...(unreached[peer] && { unreached: unreached[peer] }),
      since: 0,
      connected: true,
    })),
  )

test('one side says that there is no working link: there is none for both', () => {
  const reach = reachOf({ a: [b] })
  expect([reach.areApart(a, b), reach.areApart(b, a), reach.areApart(a, c)]).toEqual([true, true, false])
  expect(reachOf({}).isAnybodyApart).toBe(false)
})

test('a peer is cut off if it reaches at most half of what the best connected peer does', () => {
  // Over e alone.
  const bridged = reachOf({ a: peers.slice(1, 4) })
  expect(peers.filter((peer) => bridged.isCutOff(peer))).toEqual([a])
  // Of four peers, it reaches one other.
  expect(reachOf({ a: peers.slice(1, 3) }, peers.slice(0, 4)).isCutOff(a)).toBe(true)
  // Everybody reaches two neighbours: somebody has to do it.
  const ring = reachOf(Object.fromEntries(peers.map((peer, i) => [peer, [peers[(i + 2) % 5]!]])))
  expect(peers.filter((peer) => ring.isCutOff(peer))).toEqual([])
  // One lost link is no reason.
  expect(reachOf({ a: [e] }).isCutOff(a)).toBe(false)
})

test('links to a client do not count towards a quorum', () => {
  const ids = ['a', 'b', 'c']
  const apart = ids.map((peer) => ({
    peer,
    unreached: ids.filter((id) => id !== peer),
    description: { canKeep: true },
  }))
  const lacksLinks = (canKeep: boolean) =>
    new Reach([...apart, { peer: 'hub', description: { canKeep } }] as never).lacksLinks
  expect([lacksLinks(true), lacksLinks(false)]).toEqual([false, true])
})
