// Half-broken networks as they occur in practice, one at a time: what happens to a mesh, and for how long.

import { ANSWERED_MS } from '../../testnet/bounds.ts'
import { bridged, LINK_FAULTS } from '../../testnet/chaos/link-faults.ts'
import type { FaultKind } from '../../testnet/chaos/plan.ts'
import { among, at, type Choose, type FaultTarget, hostsOf, others } from '../../testnet/chaos/target.ts'
import type { Testnet, TestnetOptions } from '../../testnet/testnet.ts'
import { headIn, isWholeNow } from '../../testnet/view.ts'

export interface Scenario {
  /** What happens. */
  readonly text: string
  /** The kind of fault under which reports count it. */
  readonly kind: FaultKind
  /** Until the repair. {@link CUT_MS} for cuts: just long enough to see that somebody gets no answer. */
  readonly lastsMs: number
  /** Number of peers, if the scenario needs a certain one. */
  readonly peers?: number
  readonly links?: TestnetOptions['links']
  /** Runs before the fault, on a healthy mesh. */
  prepare?(net: Testnet): Promise<unknown>
  readonly choose: Choose
}

const cutOff = (peers: readonly number[], { net }: FaultTarget) => ({
  peers,
  links: among(peers, { cut: true }, others(net, peers)),
})

/** Chooses the head and a host on another peer. A healthy mesh with some actors has both. */
const cast =
  (
    choose: (
      target: FaultTarget,
      cast: { head: number; host: number },
      draws: readonly number[],
    ) => ReturnType<Choose>,
  ): Choose =>
  (target, draws) => {
    const head = headIn(target.views)
    const host = at(
      hostsOf(target).filter((peer) => peer !== head),
      draws[0]!,
    )
    if (head === undefined || host === undefined) return 'the peers do not agree on a head and another host'
    return choose(target, { head, host }, draws)
  }

const CUT_MS = ANSWERED_MS + 1000
/** For faults that come and go, which have to be survived several times. */
const UNSTEADY_MS = 2 * CUT_MS

export const SCENARIOS = {
  calm: {
    text: 'nothing happens: shows how long calls wait on this machine anyway',
    kind: 'partition',
    lastsMs: CUT_MS,
    choose: () => ({ peers: [] }),
  },
  bridge: {
    text: 'a host reaches only one peer, which has no copies for it and reaches everybody',
    kind: 'bridge',
    lastsMs: CUT_MS,
    choose: cast((target, { host }, draws) => bridged(target, host, draws[1]!)),
  },
  'cut-and-return': {
    text: 'a host that is not the head loses its network',
    kind: 'isolate-host',
    lastsMs: CUT_MS,
    choose: cast((target, { host }) => cutOff([host], target)),
  },
  'head-cut-off': {
    text: 'the head loses its network',
    kind: 'isolate-host',
    lastsMs: CUT_MS,
    choose: cast((target, { head }) => cutOff([head], target)),
  },
  deaf: {
    text: 'a host can send, but receives nothing',
    kind: 'one-way',
    lastsMs: CUT_MS,
    choose: cast(({ net }, { host }) => ({
      peers: [host],
      links: others(net, [host]).map((from) => ({ from, to: host, change: { cut: true } })),
    })),
  },
  'lost-link': {
    text: 'the head and a host do not reach each other, and everybody else',
    kind: 'partition',
    lastsMs: CUT_MS,
    choose: cast((_, { head, host }) => ({ peers: [], links: among([head], { cut: true }, [host]) })),
  },
  flapping: {
    text: 'a peer reaches nobody, then everybody, again and again',
    kind: 'flap',
    lastsMs: UNSTEADY_MS,
    choose: LINK_FAULTS.flap,
  },
  grey: {
    text: '56 % of the packets to a host are lost',
    kind: 'grey',
    lastsMs: UNSTEADY_MS,
    choose: cast(({ net }, { host }) => ({
      peers: [host],
      links: others(net, [host]).map((from) => ({ from, to: host, change: { loss: 0.56 } })),
    })),
  },
  ring: {
    text: 'each peer reaches its two neighbours only',
    kind: 'ring',
    lastsMs: CUT_MS,
    choose: LINK_FAULTS.ring,
  },
  'leave-in-minority': {
    text: 'two peers are cut off from the others, and one of them leaves',
    kind: 'leave',
    // Leaving takes up to 9 s if nobody can take the actors over, and it should end before the repair.
    lastsMs: 2 * CUT_MS,
    choose: cast((target, { head, host }) => {
      const other = others(target.net, [head, host])[0]!
      return {
        ...cutOff([host, other], target),
        during: (net) => net.leave(host),
        end: async (net) => void (await net.start(host)),
      }
    }),
  },
  newcomer: {
    text: 'a new peer with the lowest ID joins while the head, or another host, is cut off',
    kind: 'isolate-host',
    lastsMs: CUT_MS,
    prepare: (net) => net.leave(net.peers.at(-1)!.number),
    choose: cast((target, { head, host }, draws) => {
      const newcomer = target.net.peers.at(-1)!.number
      const { peers, links } = cutOff([draws[1]! < 0.5 ? head : host], target)
      return {
        peers: [...peers, newcomer],
        links: links.filter(({ from, to }) => from !== newcomer && to !== newcomer),
        during: (net) => net.start(newcomer, { wipe: true, isLowest: true }),
      }
    }),
  },
  'new-address': {
    text: 'a host that is not the head gets another address, like a laptop in another network',
    kind: 'isolate-host',
    lastsMs: 0,
    choose: cast((_, { host }) => ({ peers: [host], begin: (net) => net.links.renumber(host) })),
  },
  'published-ports': {
    text: 'three containers with published ports: each is killed and replaced in turn, with its volume and another address, the first one last',
    kind: 'kill',
    lastsMs: 0,
    peers: 3,
    links: 'published',
    choose: ({ net }) => {
      const [seed, ...rest] = net.peers.map(({ number }) => number)
      const peers = [...rest, seed!]
      return {
        peers,
        during: async () => {
          for (const peer of peers) {
            await net.kill(peer)
            net.links.renumber(peer)
            await net.start(peer)
            await net.waitUntil('every actor has its copies again', isWholeNow)
          }
        },
      }
    },
  },
} as const satisfies Readonly<Record<string, Scenario>>
export type ScenarioName = keyof typeof SCENARIOS
