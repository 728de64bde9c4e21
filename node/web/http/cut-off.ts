// What a gateway does when its peer has lost the majority. Its clients, unlike the app, can go to another peer.
//
//     where the request is                                what it gets                        from
//     in `user`, `allow`, `range`, a schema or a list     503, `executed: 'no'`               `during`
//     its call is new, or waits at this peer for a host   503, `executed: 'no'`               `OutgoingCall.letGo`
//     its call has reached a host, even this peer's own   503, `executed: 'unknown'`          `OutgoingCall.letGo`
//     any event stream, or a raw WebSocket                its end, with 503 or 1013           `follow`
//     the watches and rooms on our client's WebSocket     a heartbeat that says `isCutOff`    `isStalled`
//
// - [cut-off-peer-lets-go] A gateway holds no request while its peer knows that it has no majority (driver/majority-watch.ts).
// - [refused-call-never-runs] `executed: 'no'` is said only of a request whose call no host has got, and none will. So the waits
//   before the call are rejected, and never merely overtaken by an answer: the request cannot go on when the network returns.
//   As always, 'no' speaks of this attempt. Only its client knows of earlier ones under the same key, and ours counts them.

import { types } from 'node:util'
import { cutOff, type RequestRefused } from './problems.ts'
import { type PeerRoute, routeOf } from './route.ts'

export class CutOffWatch {
  static readonly #ofRoutes = new WeakMap<PeerRoute, CutOffWatch>()
  readonly #route: PeerRoute
  readonly #followers = new Set<() => void>()

  /** All gateways of a node share one. */
  static of(node: object): CutOffWatch {
    const route = routeOf(node)
    if (!CutOffWatch.#ofRoutes.has(route)) CutOffWatch.#ofRoutes.set(route, new CutOffWatch(route))
    return CutOffWatch.#ofRoutes.get(route)!
  }

  private constructor(route: PeerRoute) {
    this.#route = route
    route.onCutOff(() => {
      for (const letGo of this.#followers) letGo()
    })
  }

  /** Of the present peer. A process that takes its directory over has two for a while. */
  get isCutOff(): boolean {
    return this.#route.mesh().isCutOff
  }

  /** Also true while calls wait for something that usually passes. That is no reason to refuse them, but our client may move on. */
  get isStalled(): boolean {
    const mesh = this.#route.mesh()
    return mesh.isCutOff || !mesh.admitted || mesh.silentHolder?.() !== undefined
  }

  /** Throws RequestRefused. */
  check(): void {
    if (this.isCutOff) throw cutOff()
  }

  /** Calls `end` when the peer is cut off, but not in this turn of the event loop. Returns the function that stops that. */
  follow(end: (why: RequestRefused) => void): () => void {
    const letGo = (): void => {
      if (this.isCutOff && this.#followers.delete(letGo)) end(cutOff())
    }
    this.#followers.add(letGo)
    if (this.isCutOff) setImmediate(letGo)
    return () => void this.#followers.delete(letGo)
  }

  /** Settles like `work`, which may wait for the mesh, unless the peer is cut off before. What needs no wait, such as a 403, stands. */
  during<Work>(work: Work): Work {
    if (!types.isPromise(work)) return work
    return new Promise((resolve, reject) => void work.then(resolve, reject).then(this.follow(reject))) as Work
  }
}
