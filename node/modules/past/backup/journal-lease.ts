// Keeps the head from retiring journals while a backup copies them. The lease expires, in case the peer that copies is lost.

import { anything, flag, object, text } from '../../../../checkpoint/shapes.ts'
import { requestType } from '../../../driver/mesh-handle.ts'
import { hostsAndKeepers } from '../archive/archiver.ts'
import type { PastParts } from '../parts.ts'

const LEASE_MS = 30_000
/** A peer that takes longer is about to be recovered, so it is no head to wait for. */
const ANSWER_MS = 1500

const KEEP_JOURNALS = requestType(
  'keepJournals',
  object<{ by: string; isOver: boolean }>({ by: text(), isOver: flag }),
  anything,
)

export function serveJournalLeases({ mesh }: PastParts): void {
  mesh.answer(KEEP_JOURNALS, ({ by, isOver }) => {
    mesh.keepJournals(by, isOver ? 0 : LEASE_MS)
    return true
  })
}

/** Its methods never reject. A backup that has lost its lease reads the retained logs, or fails. */
export class JournalLease {
  readonly #parts: PastParts
  readonly #id: string
  #renewedAt = Number.NEGATIVE_INFINITY

  constructor(parts: PastParts) {
    this.#parts = parts
    this.#id = `${parts.mesh.boot} ${parts.mesh.stamps.pass()}`
  }

  /** Takes the lease, or renews it if a third of its time has passed. */
  async renew(): Promise<void> {
    const now = this.#parts.clock.now()
    if (now - this.#renewedAt < LEASE_MS / 3) return
    this.#renewedAt = now
    await this.#tell(false)
  }

  end(): void {
    void this.#tell(true)
  }

  /** Tells all peers that may become head. */
  #tell(isOver: boolean): Promise<unknown> {
    const { mesh } = this.#parts
    const peers = mesh.registry ? hostsAndKeepers(mesh.registry) : []
    return Promise.allSettled(
      peers.map(({ peer }) => mesh.ask(peer, KEEP_JOURNALS, { by: this.#id, isOver }, ANSWER_MS)),
    )
  }
}
