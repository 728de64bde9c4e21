// Finds pairs of peers that do not reach each other, with the cause and what to do about it.

import type { PeerId } from '../../../mesh/ids.ts'
import { isLive } from '../../../mesh/membership/facts.ts'
import { Reach } from '../../../mesh/membership/reach.ts'
import type { Member } from '../../../mesh/membership/types.ts'
import type { MissingLink } from '../../api/admin.ts'
import type { PeerRef } from '../../api/status.ts'
import { isOfOneMachine } from '../../net/transport/addresses.ts'
import { EXCLUDED, NO_TRANSPORT, refusalText } from '../../net/transport/errors.ts'
import type { DialOutcome } from '../../net/transport/index.ts'

export interface SeenPeers {
  readonly self: PeerId
  readonly members: readonly Member[]
  /** Peers that this one tries to reach, with the result of the last attempt. */
  readonly dials: ReadonlyMap<PeerId, DialOutcome | undefined>
  /** Describes a peer that is no member. */
  refOf(peer: PeerId): PeerRef
}

const OPEN_PORT =
  'Let TCP pass to that port, and back. A peer that others reach at another address or port, as in a container, needs --announce host:port.'
const OWN_MACHINE =
  '127.0.0.1 is reached on the same machine only: for others, a peer needs --listen 0.0.0.0:4001, or --announce host:port.'
const BAD_LINK = {
  cause: 'connections open, but most of what they carry is lost or late',
  help: 'Look for a firewall, VPN or Wi-Fi that drops packets in either direction, and for overloaded machines.',
}

type Why = Pick<MissingLink, 'cause' | 'help' | 'relay'>

export function missingLinks({ self, members, dials, refOf }: SeenPeers): readonly MissingLink[] {
  const known = new Map(members.map((member) => [member.peer, member]))
  const { apart } = new Reach(members.filter(({ liveness }) => isLive(liveness)))
  const isLocal = (peer: PeerId): boolean =>
    known.get(peer)?.description.addresses.every(isOfOneMachine) === true

  const ownWhy = (to: PeerId): Why => {
    if (!dials.has(to)) return BAD_LINK
    const dial = dials.get(to)
    if (dial === undefined) return { cause: 'being dialled' }
    if (dial.kind === 'linked') return BAD_LINK
    if (dial.lostRelay !== undefined) {
      const relay = ref(dial.lostRelay)
      return { relay, cause: `its relay ${relay.name} is lost`, help: 'The link returns with the relay.' }
    }
    const { code, message: cause } = dial.error
    const saysAll = code in refusalText || cause.endsWith(`: ${EXCLUDED}`) || cause.includes(NO_TRANSPORT)
    return saysAll ? { cause } : { cause, help: isLocal(to) ? OWN_MACHINE : OPEN_PORT }
  }
  const whyOfOthers = (from: PeerId, to: PeerId): Why => {
    const ask = `"mesh doctor" on ${ref(from).name} says why.`
    return { help: isLocal(from) && isLocal(to) ? `${ask} ${OWN_MACHINE}` : ask }
  }
  const ref = (peer: PeerId): PeerRef => {
    const name = known.get(peer)?.description.name
    return name === undefined ? refOf(peer) : { peerId: peer, name }
  }
  const link = (from: PeerId, to: PeerId, why: Why, lost = false): MissingLink => ({
    from: ref(from),
    to: ref(to),
    lost,
    ...why,
  })

  // Peers with the most missing links come first, so one peer without a network is one line, not one for each of the others.
  const others = [...apart].sort(([, a], [, b]) => b.size - a.size).map(([peer]) => peer)
  const reported = new Set<PeerId>()
  const live = [self, ...others.filter((peer) => peer !== self)].flatMap((from) => {
    reported.add(from)
    const missing = [...(apart.get(from) ?? [])].filter((to) => !reported.has(to))
    return missing.map((to) => link(from, to, from === self ? ownWhy(to) : whyOfOthers(from, to)))
  })
  const lost = [...dials.keys()].filter((peer) => (known.get(peer)?.liveness ?? 'dead') === 'dead')
  return [
    ...live,
    ...lost.map((to) => {
      const { help = '', ...cause } = ownWhy(to)
      return link(self, to, { ...cause, help: `Start what does not run. ${help}`.trim() }, true)
    }),
  ]
}
