// A deletion stamp parts the sends from before a `deleteActor` from those after it (../../../driver/hybrid-clock.ts).
//
// Say that the app sends to Ada on peer P, deletes her on Q, and sends to her again on R. Only the app knows that order, and the
// three clocks differ. So Ada's owner exchanges stamps with all hosts, draws the deletion stamp, and exchanges stamps once more.
//
// - [deletion-parts-sends] A deletion stamp is at least the stamp of each send that was made before it was asked for, and below the stamp of
//   each send that is made after it was returned. Only a host that does not answer goes by its own clock.

import { flag } from '../../../../checkpoint/shapes.ts'
import type { PeerId } from '../../../../mesh/ids.ts'
import { LAWS_VERSION } from '../../../../mesh/versions.ts'
import { type MeshHandle, requestToEachHost } from '../../../driver/mesh-handle.ts'
import { isHost } from '../../../driver/rights.ts'
import type { Clock } from '../../../ports/ports.ts'
import { Batches } from '../../../scheduling/command-batches.ts'

/** A request without content. Its frame and that of its answer carry the stamps [stamps-follow-causes]. */
export const STAMPS = requestToEachHost('stamps', flag, flag)

/** How long an exchange waits for a host, so that a frozen one does not stop all deletions. */
const ANSWER_MS = 1000

export class DeletionStamps {
  readonly #mesh: MeshHandle
  /** Deletions that run at the same time share their exchanges. */
  readonly #exchanges: Batches<null, null>

  constructor(mesh: MeshHandle, clock: Clock) {
    this.#mesh = mesh
    mesh.answer(STAMPS, () => true)
    const ask = (peer: PeerId) => mesh.ask(peer, STAMPS, true, ANSWER_MS)
    const askAll = async () => void (await Promise.allSettled(this.#otherHosts().map(ask)))
    this.#exchanges = new Batches(clock, askAll, 0)
  }

  /** Draws a deletion stamp [deletion-parts-sends]. Undefined before mesh version 3, when sends have no stamps. Never rejects. */
  async draw(): Promise<number | undefined> {
    if ((this.#mesh.registry?.version ?? 0) < LAWS_VERSION) return undefined
    await this.#exchange()
    const stamp = this.#mesh.stamps.pass()
    await this.#exchange()
    return stamp
  }

  async #exchange(): Promise<void> {
    if (this.#otherHosts().length > 0) await this.#exchanges.add(null, null)
  }

  #otherHosts(): readonly PeerId[] {
    const mesh = this.#mesh
    const { peers = new Map<PeerId, never>(), boots } = mesh.registry ?? {}
    const live = [...peers.values()].filter(({ boot }) => boots?.get(boot)?.status === 'live')
    return live.map(({ peer }) => peer).filter((peer) => peer !== mesh.self && isHost(mesh, peer))
  }
}
