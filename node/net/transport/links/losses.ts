// Finds out what happened when a link ends: is the process dead, or only the stream? This is the fast path of failure
// detection.
//
// - [report-refusal-once] A refused connection is reported for the boot whose link was lost, once, and never after a
//   newer link of that peer has opened. Otherwise the death of an old process is attributed to its successor.

import type { BootId, PeerId } from '../../../../mesh/ids.ts'
import type { ProbeResult } from '../../../../mesh/input.ts'
import type { TcpTarget } from '../addresses.ts'
import { PROBE_DELAYS_MS } from '../limits.ts'

interface LostLink {
  readonly boot: BootId
  readonly targets: readonly TcpTarget[]
}

export class Losses {
  readonly #lost = new Map<PeerId, LostLink>()
  readonly #report: (peer: PeerId, boot: BootId) => void
  readonly #probe: (targets: readonly TcpTarget[]) => Promise<ProbeResult>

  constructor(
    report: (peer: PeerId, boot: BootId) => void,
    ask: (targets: readonly TcpTarget[]) => Promise<ProbeResult>,
  ) {
    this.#report = report
    this.#probe = ask
  }

  /** A link has ended. Checks a few times in quick succession, because a dying process closes its listener last. */
  async begin(peer: PeerId, boot: BootId, targets: readonly TcpTarget[]): Promise<void> {
    const loss: LostLink = { boot, targets }
    this.#lost.set(peer, loss)
    for (const delay of PROBE_DELAYS_MS) {
      if (delay > 0) await new Promise<void>((resolve) => setTimeout(resolve, delay).unref())
      if ((await this.#look(peer, loss)) !== 'accepted') return
    }
  }

  /** A dial of the peer has failed, so it is checked again. */
  async check(peer: PeerId): Promise<void> {
    const loss = this.#lost.get(peer)
    if (loss !== undefined) await this.#look(peer, loss)
  }

  /** A newer link of the peer opened. */
  found(peer: PeerId): void {
    this.#lost.delete(peer)
  }

  /** Forgets peers that are no longer wanted. */
  keepOnly(wanted: (peer: PeerId) => boolean): void {
    for (const peer of this.#lost.keys()) if (!wanted(peer)) this.#lost.delete(peer)
  }

  clear(): void {
    this.#lost.clear()
  }

  async #look(peer: PeerId, loss: LostLink): Promise<ProbeResult> {
    if (this.#lost.get(peer) !== loss) return 'unknown'
    const result = await this.#probe(loss.targets)
    if (this.#lost.get(peer) !== loss) return 'unknown' // [report-refusal-once]
    if (result === 'refused') {
      this.#lost.delete(peer)
      this.#report(peer, loss.boot)
    }
    return result
  }
}
