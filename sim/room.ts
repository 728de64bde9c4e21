// Finds states that no committed registry may have: a boot whose actors use more than its peer offers, two actors on
// one boot although one of them must be apart from the other, or an actor away from the peer that it is bound to or
// from its key (apply A6). This code is meant to be obvious, so it adds up everything each time.

import { type BootId, peerOfBoot, typeOfActor } from '../mesh/ids.ts'
import type { ActorEntry, PeerEntry, RegistryState } from '../mesh/registry/types.ts'

export function overcommitted({ actors, peers, keyId, keyChange }: RegistryState): string[] {
  const peerAt = new Map<BootId | null, PeerEntry>(Array.from(peers.values(), (peer) => [peer.boot, peer]))
  const wrong = [...actors.values()]
    .filter(
      ({ home, options: { placement } }) => home && placement?.peer && peerOfBoot(home) !== placement.peer,
    )
    .map(({ key, home }) => `apply A6 ${key} is bound to another peer than that of ${home}`)
  for (const { key, home, options } of actors.values()) {
    const peer = peerAt.get(home)
    if (peer === undefined || options.keyId === undefined) continue
    const has = [peer.keyId, ...(peer.previousKeyIds ?? [])]
    if (![options.keyId, keyId, keyChange?.from ?? keyId].every((needed) => has.includes(needed)))
      wrong.push(`apply A6 ${key} is on ${home}, which has not its key`)
  }
  for (const [home, there] of neighbours(actors.values())) {
    const sums: Record<string, number> = {}
    for (const { options } of there)
      for (const [name, amount] of Object.entries(options.placement?.resources ?? {}))
        sums[name] = (sums[name] ?? 0) + amount
    const peer = peerAt.get(home)
    // Nobody knows any more what a replaced boot offered.
    if (peer)
      for (const [name, sum] of Object.entries(sums))
        if (sum > (peer.resources?.[name] ?? 0) + 1e-9)
          wrong.push(
            `apply A6 ${home} offers ${name}=${peer.resources?.[name] ?? 0} and its actors use ${sum}`,
          )
    for (const one of there)
      for (const other of there)
        if (one !== other && one.options.placement?.apartFrom?.includes(typeOfActor(other.key)))
          wrong.push(`apply A6 ${one.key} keeps apart from ${other.key}, and both are on ${home}`)
  }
  return wrong
}

/** Actors by home, for homes with at least one actor that has conditions. */
function neighbours(actors: Iterable<ActorEntry>): Map<BootId, ActorEntry[]> {
  const homes = new Map<BootId, ActorEntry[]>()
  for (const actor of actors) {
    const { home } = actor
    if (home === null) continue
    const there = homes.get(home)
    if (there) there.push(actor)
    else homes.set(home, [actor])
  }
  for (const [home, there] of homes)
    if (!there.some(({ options: { placement } }) => placement?.resources || placement?.apartFrom))
      homes.delete(home)
  return homes
}
