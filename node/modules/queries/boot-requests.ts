// Requests to a certain boot. They fail as soon as that boot is over or its link is lost, so that a long poll or a query goes on
// right after a failover, and not after its time-out.

import { type BootId, type PeerId, peerOfBoot } from '../../../mesh/ids.ts'
import { knownNames } from '../../../mesh/peer-names.ts'
import type { MeshHandle, Reachability, RequestType } from '../../driver/mesh-handle.ts'
import type { Clock } from '../../ports/ports.ts'
import { Signal } from '../../ports/timing.ts'

/** Frames that another peer forwards can get lost without notice. So older requests fail, and their callers repeat them. */
const FORWARDED_MS = 3000

interface OpenBootRequest {
  readonly boot: BootId
  readonly since: number
  readonly reject: (error: Error) => void
}

export class BootRequests {
  /** Raised at each change of the registry, and when the peer closes. */
  readonly changed: Signal
  readonly #mesh: MeshHandle
  readonly #clock: Clock
  readonly #open = new Set<OpenBootRequest>()

  constructor(mesh: MeshHandle, clock: Clock) {
    this.#mesh = mesh
    this.#clock = clock
    this.changed = new Signal(clock)
  }

  /** Like {@link MeshHandle.ask}, but the error names the peer. */
  async ask<Body, Answer>(
    boot: BootId,
    request: RequestType<Body, Answer>,
    body: Body,
    timeoutMs: number,
  ): Promise<Answer> {
    const { promise, resolve, reject } = Promise.withResolvers<Answer>()
    const open = { boot, since: this.#clock.now(), reject }
    this.#open.add(open)
    this.#mesh.ask(peerOfBoot(boot), request, body, timeoutMs).then(resolve, reject)
    try {
      return await promise
    } catch (cause) {
      throw new Error(`asking ${knownNames(this.#mesh)(peerOfBoot(boot))} failed`, { cause })
    } finally {
      this.#open.delete(open)
    }
  }

  registryChanged(): void {
    this.#fail('has ended', ({ boot }) => this.#mesh.registry!.boots.get(boot)?.status !== 'live')
    this.changed.raise()
  }

  wayChanged(peer: PeerId, way: Reachability): void {
    const before = this.#clock.now() - (way === 'forwarding' ? FORWARDED_MS : 0)
    this.#fail('has lost its link', ({ boot, since }) => since <= before && peerOfBoot(boot) === peer)
  }

  stop(): void {
    this.#fail('is not waited for any more', () => true)
    this.changed.raise()
  }

  #fail(why: string, isMeant: (open: OpenBootRequest) => boolean): void {
    for (const open of this.#open) if (isMeant(open)) open.reject(new Error(why))
  }
}
