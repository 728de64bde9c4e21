// The open links, and the choice between two streams to one peer.
//
// - [one-link-per-peer] There is at most one link per peer. The lower ID decides [lower-id-picks-stream]: a stream of a
//   newer boot replaces the old link at once. A stream of the same boots replaces it only if the old link no longer
//   answers, so that one of two simultaneous dials wins.
// - [close-before-next-open] `closed` is called once for every link that was `opened`, before the next link of that
//   peer is. Otherwise the end of an old link is mistaken for that of the new one.
// - [serial-link-decisions] Decisions about one peer follow each other: from `decide` until it unlocks, nobody else
//   decides. Otherwise two streams both win.
// - [new-boot-new-links] A new boot of this peer has none of the earlier links. Their streams stay open until others
//   replace them, because the other side would take the end of a stream for the end of its connection.
// - [direct-replaces-relayed] A direct stream replaces a relayed link at once. Otherwise a short cut leaves a relay in
//   the way for ever.

import type { BootId, PeerId } from '../../../../mesh/ids.ts'
import type { Introduction } from '../handshake.ts'
import { VERIFY_TIMEOUT_MS } from '../limits.ts'
import type { StreamEnd } from './framed-stream.ts'
import type { Link } from './link.ts'

export interface LinkTableEvents {
  /** This peer's current boot. Links of an older one do not count. */
  boot(): BootId
  opened(link: Link): void
  closed(link: Link, end: StreamEnd, replacedBy: Link | undefined): void
}

export class LinkTable {
  readonly #events: LinkTableEvents
  readonly #links = new Map<PeerId, Link>()
  readonly #deciding = new Map<PeerId, Promise<void>>()

  constructor(events: LinkTableEvents) {
    this.#events = events
  }

  get(peer: PeerId): Link | undefined {
    const link = this.#links.get(peer)
    return link?.stream.end === undefined ? link : undefined
  }

  /** The link, unless it is relayed. */
  direct(peer: PeerId): Link | undefined {
    const link = this.get(peer)
    return link?.relay === undefined ? link : undefined
  }

  /**
   * The link that makes a new one redundant. A relayed link counts only if the new one `isRelayed`
   * [direct-replaces-relayed].
   */
  asGoodAs(peer: PeerId, isRelayed: boolean): Link | undefined {
    return isRelayed ? this.get(peer) : this.direct(peer)
  }

  all(): readonly Link[] {
    return [...this.#links.values()]
  }

  /** On the lower ID: a function to call when the new stream is the link or has failed; undefined when it is a duplicate. */
  async decide(peer: PeerId, remote: Introduction, isRelayed = false): Promise<(() => void) | undefined> {
    for (let other = this.#deciding.get(peer); other !== undefined; other = this.#deciding.get(peer))
      await other // [serial-link-decisions]
    const mine = Promise.withResolvers<void>()
    this.#deciding.set(peer, mine.promise)
    const unlock = (): void => {
      if (this.#deciding.get(peer) === mine.promise) this.#deciding.delete(peer)
      mine.resolve()
    }
    const link = this.asGoodAs(peer, isRelayed)
    const same = link !== undefined && link.boot === remote.boot && link.localBoot === this.#events.boot()
    if (!same || !(await link.verify(VERIFY_TIMEOUT_MS))) return unlock // [one-link-per-peer]
    unlock()
    return undefined
  }

  activate(link: Link): void {
    if (link.stream.end !== undefined) return
    const old = this.#links.get(link.peer)
    if (old !== undefined) this.#drop(old, { kind: 'local', detail: 'replaced by a newer stream' }, link)
    this.#links.set(link.peer, link)
    void link.stream.ended.then((end) => this.#drop(link, end))
    this.#events.opened(link)
    link.start()
  }

  /** This peer has a new boot [new-boot-new-links]. */
  retireAll(end: StreamEnd): readonly Link[] {
    const former = this.all().filter(({ stream }) => stream.end === undefined)
    for (const link of former) {
      this.#links.delete(link.peer)
      link.retire()
      this.#events.closed(link, end, link)
    }
    return former
  }

  closeAll(end: StreamEnd): void {
    for (const link of this.all()) this.#drop(link, end)
  }

  #drop(link: Link, end: StreamEnd, replacedBy?: Link): void {
    if (this.#links.get(link.peer) !== link) return // [close-before-next-open]
    this.#links.delete(link.peer)
    link.close(end)
    this.#events.closed(link, end, replacedBy)
  }
}
