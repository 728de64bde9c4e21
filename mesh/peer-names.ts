// How people refer to peers: by name. If two peers have the same name, the end of the peer ID distinguishes them.

import { isAttached, machineOf, nonceOfAttached, type PeerId } from './ids.ts'
import type { Member } from './membership/types.ts'

interface NamedPeer {
  readonly peer: string
  readonly name: string
}

/** The peers that one peer knows. */
interface KnownPeers {
  readonly registry:
    | {
        readonly peers: ReadonlyMap<PeerId, NamedPeer>
        readonly access?: { readonly members: readonly NamedPeer[]; readonly expelled: readonly NamedPeer[] }
      }
    | undefined
  members(): readonly Member[]
}

/** Peer IDs, and boots with their nonce. */
const IDS = /\b(12D3KooW[1-9A-HJ-NP-Za-km-z]{44}(?:\.[0-9a-f]{12})?)(?:(\/[0-9a-f]{4})[0-9a-f]{28}\b)?/g

/** The end of the ID. The beginning is the same for all peers. */
export const shortId = (id: string): string => (id.length > 12 ? `…${id.slice(-8)}` : id)

/**
 * `shop`, `shop…x7Kq3fTz` if several peers are called shop, or the short ID of an unknown peer. Later entries replace
 * earlier ones.
 */
export function namesOf(peers: Iterable<NamedPeer>): (peer: string) => string {
  const names = new Map([...peers].map(({ peer, name }) => [peer, name]))
  const all = [...names.values()]
  const nameOf = (peer: string): string => {
    const [name, id] = [names.get(peer), peer as PeerId]
    if (name) return all.indexOf(name) === all.lastIndexOf(name) ? name : `${name}${shortId(peer)}`
    // The registry soon forgets a process that has ended. Its machine's name alone would say that the machine is lost.
    const isOfKnownMachine = isAttached(id) && names.has(machineOf(id))
    return isOfKnownMachine ? `${nameOf(machineOf(id))}.${nonceOfAttached(id).slice(0, 6)}` : shortId(peer)
  }
  return nameOf
}

const presentPeers = (known: KnownPeers): readonly NamedPeer[] => [
  ...(known.registry?.peers.values() ?? []),
  ...known.members().map(({ peer, description }) => ({ peer, name: description.name })),
]

/** Includes peers that have left or were expelled. A peer can be listed twice. */
export function knownPeers(known: KnownPeers): readonly NamedPeer[] {
  const { members = [], expelled = [] } = known.registry?.access ?? {}
  return [...members, ...expelled, ...presentPeers(known)]
}

/** Like {@link namesOf}, but a current peer needs no ID suffix if only departed peers share its name. */
export function knownNames(known: KnownPeers): (peer: string) => string {
  const present = presentPeers(known)
  const [ofPresent, ofAll] = [namesOf(present), namesOf(knownPeers(known))]
  const isPresent = new Set(present.map(({ peer }) => peer))
  return (peer) => (isPresent.has(peer) ? ofPresent : ofAll)(peer)
}

/** Replaces peer IDs in a text by names. A boot becomes its peer's name and the start of its nonce: `shop/1f3a`. */
export const withNames = (text: string, nameOf: (peer: string) => string): string =>
  text.replace(IDS, (_all, peer: string, nonce = '') => `${nameOf(peer)}${nonce}`)

/** Whether `text` can mean this peer: it is its name, its ID or the end of that, or both as in {@link namesOf}. */
export const isCalled = ({ peer, name }: NamedPeer, text: string): boolean =>
  [peer, name, shortId(peer), shortId(peer).slice(1), `${name}${shortId(peer)}`].includes(text)
