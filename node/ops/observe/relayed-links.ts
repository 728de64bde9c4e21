// The links that pass through a relay, and the warnings that go with them: a relay without a substitute, and a lost one.

import type { PeerId } from '../../../mesh/ids.ts'
import { isLive } from '../../../mesh/membership/facts.ts'
import { Reach } from '../../../mesh/membership/reach.ts'
import { MAX_RELAYED } from '../../../mesh/membership/settings.ts'
import type { Member } from '../../../mesh/membership/types.ts'
import type { MissingLink, RelayedLink } from '../../api/admin.ts'
import type { PeerRef } from '../../api/status.ts'
import type { Warning } from './lasting-warnings.ts'
import { ANOTHER_RELAY, endsOf, inList } from './link-sentences.ts'

/** A link is often relayed for a moment while peers start, or after a cut. */
const RELAYED_MS = 10_000

/** Each pair once. */
export function relayedLinks(members: readonly Member[]): readonly RelayedLink[] {
  const live = members.filter(({ liveness }) => isLive(liveness))
  const reach = new Reach(live)
  const refs = new Map<PeerId, PeerRef>(
    live.map(({ peer, description: { name } }) => [peer, { peerId: peer, name }]),
  )
  // A peer with a full list may have more relayed links than it says.
  const spares = live.filter(({ relayed = [] }) => relayed.length < MAX_RELAYED)
  const links = new Map<string, RelayedLink>()
  for (const { peer: one, relayed = [] } of live)
    for (const { peer: other, relay: through } of relayed) {
      const [from, to, relay] = [one, other, through].map((peer) => refs.get(peer))
      const pair = [one, other].sort().join()
      if (!from || !to || !relay || links.has(pair)) continue
      const onlyRelay = !spares.some(({ peer }) => peer !== through && reach.mayRelay(peer, one, other))
      links.set(pair, { from, to, relay, onlyRelay })
    }
  return [...links.values()]
}

export function relayWarnings(
  members: readonly Member[],
  missing: readonly MissingLink[],
): readonly Warning[] {
  const serves = ({ peerId }: PeerRef): boolean =>
    members.some(({ peer, description }) => peer === peerId && (description.canHost || description.canKeep))
  // Two peers that only call have nothing to say to each other.
  const needed = relayedLinks(members).filter(
    ({ from, to, onlyRelay }) => onlyRelay && [from, to].some(serves),
  )
  const only = byRelay(needed).map(([{ peerId, name }, links]) => ({
    key: `only relay ${peerId}`,
    code: 'ONE_RELAY' as const,
    text: `${inList(endsOf(links))} depend on one relay, ${name}: without it, they do not all reach each other. To be safe, ${ANOTHER_RELAY}`,
    over: `${name} is no longer the only relay, or is gone`,
    afterMs: RELAYED_MS,
  }))
  const lost = byRelay(missing).map(([{ peerId, name }, links]) => ({
    key: `lost relay ${peerId}`,
    code: 'RELAY_LOST' as const,
    text: `the relay ${name} is lost, and with it the way to ${inList(links.map(({ to }) => to.name))}, which may still be running. Start ${name} again, or check the network between here and there`,
    over: `no link is waiting for the relay ${name}`,
  }))
  return [...lost, ...only]
}

const byRelay = <Link extends { readonly relay?: PeerRef }>(links: readonly Link[]): [PeerRef, Link[]][] =>
  [...Map.groupBy(links, ({ relay }) => relay?.peerId).values()].flatMap((group) =>
    group[0]?.relay ? [[group[0].relay, group]] : [],
  )
