// The requests that a testnet in the background answers.

import { flag, integer } from '../../checkpoint/shapes.ts'
import { badInput, RequestError, route } from '../../node/ops/control/serve.ts'
import type { Testnet } from '../testnet.ts'
import type { PeerView } from '../view.ts'
import { peerDir } from './state.ts'
import type { BackgroundPeer, BackgroundStatus } from './wire.ts'

export type BackgroundRoutes = ReturnType<typeof backgroundRoutes>

const peer = integer(Number.MIN_SAFE_INTEGER)

/** `net` refuses while the peers are still starting; `down` ends everything. */
export function backgroundRoutes(net: () => Testnet, down: () => Promise<void>) {
  /** Returns the peer's number if its process is in one of these states, and throws otherwise. */
  const inState = (number: number, ...wanted: readonly string[]): number => {
    const { peers } = net()
    const found = peers[number]
    if (found === undefined)
      throw badInput(`there is no peer ${number} in this testnet: ${range(peers.length)}`)
    const { state } = found
    if (wanted.includes(state.kind)) return number
    const is = state.kind === 'stopped' ? `not running (${state.why})` : state.kind
    throw new RequestError(409, 'PEER_STATE', `peer ${number} is ${is}, it has to be ${wanted.join(' or ')}`)
  }
  return {
    'GET /v1/testnet': route({}, () => statusOf(net())),
    'POST /v1/kill': route({ peer }, ({ peer }) => net().kill(inState(peer, 'running', 'frozen'))),
    'POST /v1/freeze': route({ peer }, ({ peer }) => net().freeze(inState(peer, 'running'))),
    'POST /v1/thaw': route({ peer }, ({ peer }) => net().thaw(inState(peer, 'frozen'))),
    /** Answers when the peer takes part again. */
    'POST /v1/start': route({ peer, wipe: flag }, async ({ peer, wipe }) => {
      await net().start(inState(peer, 'stopped'), { wipe })
    }),
    /** Answers when every peer runs the new code. */
    'POST /v1/deploy': route({}, async () => ({ deployed: await net().deploy() })),
    /** Nothing gets from `from` to `to` any more, and nothing back, unless `oneWay`. */
    'POST /v1/cut': route({ from: peer, to: peer, oneWay: flag }, ({ from, to, oneWay }) => {
      for (const number of [from, to]) inState(number, 'running', 'frozen', 'stopped')
      if (from === to) throw badInput(`a peer has no link to itself: name two of them`)
      net().links.set(from, to, { cut: true })
      if (!oneWay) net().links.set(to, from, { cut: true })
    }),
    'POST /v1/heal': route({}, () => net().links.healAll()),
    /** Answers when every process has ended and every file is removed. */
    'POST /v1/down': route({}, down),
  }
}

const range = (peers: number): string => (peers === 1 ? 'it has peer 0' : `it has peers 0 to ${peers - 1}`)

async function statusOf(net: Testnet): Promise<BackgroundStatus> {
  const numbers = net.peers.map(({ number }) => number)
  const pairs = numbers.flatMap((from) => numbers.map((to) => ({ from, to })))
  return {
    dir: net.dir,
    pid: process.pid,
    ...(net.front !== undefined && { url: net.front.url }),
    peers: (await net.views()).map((view) => peerOf(net, view)),
    cuts: pairs.filter(({ from, to }) => from !== to && net.links.condition(from, to).cut),
  }
}

function peerOf(net: Testnet, { number, process, peerId, seen }: PeerView): BackgroundPeer {
  const { pid } = net.peer(number)
  return {
    number,
    name: `peer-${number}`,
    ...(pid !== undefined && { pid }),
    process,
    ...(peerId !== undefined && { peerId }),
    dataDir: peerDir(net.dir, number),
    ...(seen !== undefined && {
      isHead: seen.status.isHead,
      actors: seen.status.actorsHere,
      sees: seen.status.members,
    }),
  }
}
