// How a gateway reaches other peers. The node of an app outlasts its peer, so a handler must be given to each new peer.

import { type PeerId, peerOfBoot } from '../../../mesh/ids.ts'
import { MESH, type MeshHandle } from '../../driver/mesh-handle.ts'
import { bootsOn } from '../../driver/presence.ts'

export interface PeerRoute extends Pick<MeshHandle, 'answer' | 'onCutOff'> {
  /** Of the present peer. */
  mesh(): MeshHandle
}

/** The key under which a node has its route, if it can outlast its peer. */
export const ROUTE = Symbol.for('actor-mesh.route')

const routes = new WeakMap<MeshHandle, PeerRoute>()

/** The same object for all gateways of a node. */
export function routeOf(node: object): PeerRoute {
  const lasting: PeerRoute | undefined = Reflect.get(node, ROUTE)
  if (lasting !== undefined) return lasting
  const mesh: MeshHandle = Reflect.get(node, MESH)
  if (!routes.has(mesh))
    routes.set(mesh, { mesh: () => mesh, answer: mesh.answer.bind(mesh), onCutOff: mesh.onCutOff.bind(mesh) })
  return routes.get(mesh)!
}

/** Each process of these machines may have a gateway. */
export const peersOn = (machines: Parameters<typeof bootsOn>[0]): readonly PeerId[] =>
  bootsOn(machines).map(peerOfBoot)
