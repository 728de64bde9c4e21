// The peers that a fault can hit at the moment, and the parts of an attack.

import { type ActorKey, nameOfActor, typeOfActor } from '../../mesh/ids.ts'
import type { Condition } from '../links/condition.ts'
import type { LinkChange } from '../links/links.ts'
import type { Testnet } from '../testnet.ts'
import { answering, groupOf, machineOfHost, type PeerView } from '../view.ts'
import type { FaultKind } from './plan.ts'

export interface FaultTarget {
  readonly net: Testnet
  /** As seen a moment ago. */
  readonly views: readonly PeerView[]
  /** Peers that another fault has stopped or cut off. */
  readonly away: ReadonlySet<number>
  /** The kinds of the faults that have not ended yet. */
  readonly kinds: ReadonlySet<FaultKind>
  /** Another fault ends with a new peer. */
  readonly isReplacing: boolean
  /** The peer whose disk was harmed last, unless it has got a new one. */
  readonly harmed?: number | undefined
}

/** A fault that has chosen its peers and is ready to begin. */
export interface Attack {
  readonly peers: readonly number[]
  /** The links that it changes. If they change while it lasts, `begin` receives the function that reports it. */
  readonly links?: readonly LinkChange[]
  /** It ends with a new peer, which joins with the secret. */
  readonly isReplacing?: true
  /** What the disk of its peer is afterwards. */
  readonly disk?: 'harmed' | 'new'
  begin?(net: Testnet, linksChanged: () => void): Promise<void> | void
  /** Runs during the fault, or longer. The record says how long. `started` gives a restarted peer its clients at once. */
  during?(net: Testnet, started: (peer: number) => void): Promise<unknown>
  end?(net: Testnet): Promise<void>
}

/** Decides with eight numbers from 0 to 1. Returns the reason if the fault cannot happen at the moment. */
export type Choose = (target: FaultTarget, draws: readonly number[]) => Attack | string

export const at = <Item>(items: readonly Item[], draw: number): Item | undefined =>
  items[Math.floor(draw * items.length)]
export const running = ({ net, away }: FaultTarget): readonly number[] =>
  net.peers
    .filter(({ state, number }) => state.kind === 'running' && !away.has(number))
    .map(({ number }) => number)
export const spare = ({ net, away }: FaultTarget): number => Math.ceil(net.peers.length / 2) - 1 - away.size

/** The peers that some peer considers the host of an actor. */
export function hostsOf({ net, views }: FaultTarget): readonly number[] {
  const ids = new Set(answering(views).flatMap(({ seen }) => seen.groups.map(machineOfHost)))
  return net.peers.filter(({ peerId }) => peerId !== undefined && ids.has(peerId)).map(({ number }) => number)
}

export const one =
  (attack: (peer: number, draws: readonly number[], net: Testnet) => Omit<Attack, 'peers'>): Choose =>
  (target, draws) => {
    if (spare(target) < 1) return 'no more peers can be spared'
    const peer = at(running(target), draws[0]!)
    return peer === undefined
      ? 'no peer is running'
      : Object.assign(attack(peer, draws, target.net), { peers: [peer] })
  }

export const among = (
  peers: readonly number[],
  change: Partial<Condition>,
  others: readonly number[],
): LinkChange[] =>
  peers.flatMap((from) =>
    others.flatMap((to) => [
      { from, to, change },
      { from: to, to: from, change },
    ]),
  )
export const others = (net: Testnet, peers: readonly number[]): readonly number[] =>
  net.peers.map(({ number }) => number).filter((number) => !peers.includes(number))

/** Those of the actors that are on these peers, as the registry of another peer says. */
export function hostedBy(
  { net, views }: FaultTarget,
  peers: readonly number[],
  actors: Iterable<ActorKey>,
): readonly string[] {
  const ids = new Set(peers.map((peer) => net.peer(peer).peerId))
  const witness = answering(views).find(({ number }) => !peers.includes(number)) ?? answering(views)[0]
  return [...actors].filter((actor) => {
    const host = witness && machineOfHost(groupOf(witness.seen, typeOfActor(actor), nameOfActor(actor)))
    return host && ids.has(host)
  })
}
