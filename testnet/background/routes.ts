// The requests that a testnet in the background answers.

import { flag, integer, object } from '../../checkpoint/shapes.ts'
import { badInput, bodyOf, RequestError } from '../../node/ops/control/serve.ts'
import type { Testnet } from '../testnet.ts'
import type { PeerView } from '../view.ts'
import { peerDir } from './state.ts'
import type { BackgroundMethods, BackgroundPeer, BackgroundRoute, BackgroundStatus } from './wire.ts'

type Handlers = {
  readonly [R in BackgroundRoute]: (
    body: unknown,
  ) => BackgroundMethods[R]['response'] | Promise<BackgroundMethods[R]['response']>
}

const number = integer(Number.MIN_SAFE_INTEGER)
const peer = object<BackgroundMethods['POST /v1/kill']['request']>({ peer: number })
const start = object<BackgroundMethods['POST /v1/start']['request']>({ peer: number, wipe: flag })
const cut = object<BackgroundMethods['POST /v1/cut']['request']>({ from: number, to: number, oneWay: flag })

/** `net` refuses while the peers are still starting; `down` ends everything. */
export function backgroundRoutes(net: () => Testnet, down: () => Promise<void>): Handlers {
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
    'GET /v1/testnet': () => statusOf(net()),
    'POST /v1/kill': async (body) => {
      await net().kill(inState(bodyOf(peer, body).peer, 'running', 'frozen'))
      return {}
    },
    'POST /v1/freeze': (body) => {
      net().freeze(inState(bodyOf(peer, body).peer, 'running'))
      return {}
    },
    'POST /v1/thaw': (body) => {
      net().thaw(inState(bodyOf(peer, body).peer, 'frozen'))
      return {}
    },
    'POST /v1/start': async (body) => {
      const { peer: number, wipe } = bodyOf(start, body)
      await net().start(inState(number, 'stopped'), { wipe })
      return {}
    },
    'POST /v1/deploy': async () => ({ deployed: await net().deploy() }),
    'POST /v1/cut': (body) => {
      const { from, to, oneWay } = bodyOf(cut, body)
      for (const number of [from, to]) inState(number, 'running', 'frozen', 'stopped')
      if (from === to) throw badInput(`a peer has no link to itself: name two of them`)
      net().links.set(from, to, { cut: true })
      if (!oneWay) net().links.set(to, from, { cut: true })
      return {}
    },
    'POST /v1/heal': () => {
      net().links.healAll()
      return {}
    },
    'POST /v1/down': async () => {
      await down()
      return {}
    },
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
