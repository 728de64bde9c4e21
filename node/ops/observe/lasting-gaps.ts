// Finds links that have been missing for long, for the log, which names each once. A link that comes and goes counts as
// missing all the time.

import type { MissingLink } from '../../api/admin.ts'

/** Shorter gaps repair themselves, or the peer is declared lost, which the log reports anyway. */
const LASTING_MS = 10_000
/** If a link has worked for this long, its next gap is reported again. */
const REPAIRED_MS = 60_000

interface LinkGap {
  readonly link: MissingLink
  readonly since: number
  seen: number
  isReported: boolean
}

export class LastingGaps {
  readonly #gaps = new Map<string, LinkGap>()
  readonly #restored: (link: MissingLink) => void

  /** `restored`: called when a link that {@link toReport} has returned is missing no more. */
  constructor(restored: (link: MissingLink) => void) {
    this.#restored = restored
  }

  /** The links that have been missing for long and were not returned before. `now` in monotonic milliseconds. */
  toReport(missing: readonly MissingLink[], now: number): readonly MissingLink[] {
    for (const [peer, { link, seen, isReported }] of this.#gaps) {
      if (now - seen < REPAIRED_MS) continue
      this.#gaps.delete(peer)
      if (isReported) this.#restored(link)
    }
    return missing.filter((link) => {
      const { peerId } = link.to
      const gap = this.#gaps.get(peerId) ?? { link, since: now, seen: now, isReported: false }
      this.#gaps.set(peerId, gap)
      gap.seen = now
      if (gap.isReported || now - gap.since < LASTING_MS) return false
      gap.isReported = true
      return true
    })
  }
}
