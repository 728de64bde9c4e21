// Fetches the ancestors that a pointer is too short to name (ADR 0009). Say a peer went away at depth 100, and is now shown
// a pointer of depth 9,000. It asks the sender for the logs in between, page by page. With them, the pointer is judged and
// stored like any other. A new peer fetches them all, because it may be the only one left to answer such a peer later.
//
// - [ancestors-match-digest] Fetched ancestors count only if they lead from this store's digest to the one that the
//   pointer's writer has signed. Otherwise any member could make a fork look like a descendant.

import type { Env } from './env.ts'
import type { PeerId } from './ids.ts'
import { ANCESTORS_PER_PAGE, digestWith, firstNamed, NO_ANCESTORS } from './lineage.ts'
import type { Ancestor, Pointer } from './log-types.ts'
import type { MeshMessage } from './messages.ts'
import type { PointerStore } from './pointer.ts'

interface Fetch {
  /** Oldest first. */
  readonly ancestors: Ancestor[]
  /** The depth of the next one, and the digest of all before it. */
  next: number
  digest: string
  askAt: number
}

export class AncestorFetches {
  readonly #env: Env
  readonly #pointers: PointerStore
  /** One for each sender, because they may have different histories. */
  readonly #fetches = new Map<PeerId, Fetch>()

  constructor(env: Env, pointers: PointerStore) {
    this.#env = env
    this.#pointers = pointers
  }

  /** The pointer with all ancestors that this store lacks. Until they are here, asks for them, and returns it as it is. */
  complete(from: PeerId, pointer: Pointer): Pointer | 'forked' {
    const { lineage } = pointer
    const upTo = firstNamed(lineage)
    const begun = this.#fetches.get(from)
    // A late message may bring an older pointer than the one for which the fetch began.
    const fetch = begun && begun.next <= upTo ? begun : this.#begin(from)
    if (fetch.next < upTo) {
      this.#ask(from, fetch, upTo)
      return pointer
    }
    if (fetch.digest !== lineage.earlier) return 'forked' // [ancestors-match-digest]
    return { ...pointer, lineage: { ...lineage, ancestors: fetch.ancestors.concat(lineage.ancestors) } }
  }

  forget(peer: PeerId): void {
    this.#fetches.delete(peer)
  }

  handle(peer: PeerId, message: MeshMessage & { kind: 'fetchAncestors' | 'ancestors' }): void {
    const { from } = message
    if (message.kind === 'fetchAncestors') {
      const ancestors = this.#pointers.ancestors.slice(
        from,
        Math.min(message.upTo, from + ANCESTORS_PER_PAGE),
      )
      return this.#env.send(peer, { kind: 'ancestors', from, ancestors })
    }
    const fetch = this.#fetches.get(peer)
    if (fetch?.next !== from || message.ancestors.length === 0) return
    fetch.ancestors.push(...message.ancestors)
    fetch.next += message.ancestors.length
    fetch.digest = digestWith(this.#env.door, fetch.digest, message.ancestors)
    fetch.askAt = this.#env.now
  }

  #begin(from: PeerId): Fetch {
    const known = this.#pointers.newest?.lineage ?? NO_ANCESTORS
    const fetch = { ancestors: [], next: firstNamed(known), digest: known.earlier, askAt: this.#env.now }
    this.#fetches.set(from, fetch)
    return fetch
  }

  #ask(peer: PeerId, fetch: Fetch, upTo: number): void {
    const env = this.#env
    if (env.now < fetch.askAt) return
    fetch.askAt = env.now + env.settings.resendMs
    env.send(peer, { kind: 'fetchAncestors', from: fetch.next, upTo })
  }
}
