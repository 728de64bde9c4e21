// Faults of the network between the peers.

import type { LinkChange } from '../links/links.ts'
import { answering } from '../view.ts'
import {
  type Attack,
  among,
  at,
  type Choose,
  type FaultTarget,
  hostsOf,
  one,
  others,
  running,
  spare,
} from './target.ts'

export const LINK_FAULTS = {
  partition: (target, draws) => {
    const group = target.net.peers
      .map(({ number }) => number)
      .filter((number) => draws[number % draws.length]! < 0.5)
    const rest = others(target.net, group)
    if (group.length === 0 || rest.length === 0) return 'the draw put everybody on one side'
    const minority = group.length < rest.length ? group : rest
    return { peers: minority, links: among(group, { cut: true }, rest) }
  },
  'one-way': (target, draws) => {
    const from = Math.floor(draws[0]! * target.net.peers.length)
    const rest = others(target.net, [from])
    // From it to one, to some, or to all others; or the other way round.
    const to = rest.filter((_, i) => i === 0 || draws[(i + 1) % draws.length]! < 0.6)
    const inwards = draws[6]! < 0.5
    const links = to.map(
      (peer): LinkChange =>
        inwards ? { from: peer, to: from, change: { cut: true } } : { from, to: peer, change: { cut: true } },
    )
    return { peers: [from], links }
  },
  'isolate-host': (target, draws) => {
    const host = at(hostsOf(target), draws[0]!)
    if (host === undefined) return 'no peer hosts an actor'
    if (spare(target) < 1) return 'no more peers can be spared'
    return { peers: [host], links: among([host], { cut: true }, others(target.net, [host])) }
  },
  delay: (target, draws) => {
    const peer = Math.floor(draws[0]! * target.net.peers.length)
    const change = { delayMs: Math.round(10 * 50 ** draws[1]!) } // 10 to 500 ms
    return { peers: [], links: among([peer], change, others(target.net, [peer])) }
  },
  throttle: (target, draws) => {
    const peer = Math.floor(draws[0]! * target.net.peers.length)
    const change = { bytesPerSecond: Math.round(16 * 1024 * 16 ** draws[1]!) } // 16 to 256 KiB/s
    return { peers: [], links: among([peer], change, others(target.net, [peer])) }
  },
  reset: (target, draws) => {
    const peer = Math.floor(draws[0]! * target.net.peers.length)
    const cutting: { timer?: NodeJS.Timeout } = {}
    return {
      peers: [],
      begin: (net) => {
        const cut = (): void => {
          for (const other of others(net, [peer])) net.links.reset(peer, other)
        }
        cut()
        cutting.timer = setInterval(cut, RESET_EVERY_MS)
      },
      end: async () => clearInterval(cutting.timer),
    }
  },
  'packet-loss': (target, draws) => {
    if (target.net.links.packets === undefined) return 'packets are lost only with --netns'
    const { net } = target
    const loss = lossOf(draws[1]!, draws[2]!)
    const everybody = draws[3]! < 0.5
    const isAway = everybody && loss > MOST_MILD_LOSS
    if (isAway && spare(target) < 1) return 'no more peers can be spared'
    const peer = at(isAway ? running(target) : net.peers.map(({ number }) => number), draws[0]!)
    if (peer === undefined) return 'no peer is running'
    const rest = others(net, [peer])
    const [outwards, inwards] = [draws[5]! < 0.7, draws[5]! >= 0.3]
    const links = among([peer], { loss }, everybody ? rest : [at(rest, draws[4]!)!])
    return {
      peers: isAway ? [peer] : [],
      links: links.filter(({ from }) => (from === peer ? outwards : inwards)),
    }
  },
  bridge: (target, draws) => {
    const host = at(hostsOf(target), draws[0]!)
    if (host === undefined) return 'no peer hosts an actor'
    if (spare(target) < 1) return 'no more peers can be spared'
    return bridged(target, host, draws[1]!)
  },
  ring: ({ net }) => {
    const size = net.peers.length
    if (size < 4) return 'of three peers each is a neighbour of the others'
    const links = net.links.directions.filter(
      ({ from, to }) => ![1, size - 1].includes((to - from + size) % size),
    )
    return { peers: [], links: links.map((link) => ({ ...link, change: { cut: true } })) }
  },
  grey: one((peer, draws, net) => ({
    links: others(net, [peer]).map((from) => ({ from, to: peer, change: { loss: 0.3 + 0.3 * draws[1]! } })),
  })),
  flap: one((peer, draws, net) => {
    const cut = among([peer], { cut: true }, others(net, [peer]))
    const everyMs = 300 * 10 ** draws[1]! // to 3 s
    let timer: NodeJS.Timeout | undefined
    let isCut = true
    return {
      get links() {
        return isCut ? cut : []
      },
      begin: (_net, linksChanged) => {
        timer = setInterval(() => {
          isCut = !isCut
          linksChanged()
        }, everyMs)
      },
      end: async () => clearInterval(timer),
    }
  }),
} as const satisfies Readonly<Record<string, Choose>>

/** A host reaches only one peer, which reaches everybody and, if possible, keeps no copies for the host. */
export function bridged({ net, views }: FaultTarget, host: number, draw: number): Attack {
  const id = net.peer(host).peerId
  const replicas = new Set(
    answering(views).flatMap(({ seen }) =>
      seen.groups
        .filter(({ peer }) => peer?.peerId === id)
        .flatMap((group) => group.replicas.map(({ peerId }) => peerId)),
    ),
  )
  const rest = others(net, [host])
  const strangers = rest.filter((peer) => !replicas.has(net.peer(peer).peerId ?? ''))
  const bridge = at(strangers.length > 0 ? strangers : rest, draw)!
  return { peers: [host], links: among([host], { cut: true }, others(net, [host, bridge])) }
}

/** Long enough for a connection to be made again in between. */
const RESET_EVERY_MS = 400

const MOST_MILD_LOSS = 0.1
/** Like a bad radio link, a broken cable on which connections open and then hang, or an unplugged cable. */
function lossOf(which: number, how: number): number {
  if (which < 0.4) return 0.02 * (MOST_MILD_LOSS / 0.02) ** how
  return which < 0.8 ? 0.3 + 0.3 * how : 1
}
