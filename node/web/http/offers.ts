// During a roll-out, a client may ask this peer for a script or a method that only a peer of another release has. So each peer
// tells the others what it offers, as a list of names for each topic.
//
// - [misses-share-a-question] A peer asks for the whole list, and never for one name. All who miss something wait for the next
//   question, which leaves after a pause. So a flood of unknown addresses costs the other peers a few tiny answers a second.
// - [question-follows-the-miss] An answer counts only if its question left after the miss. An earlier one could lack the release
//   that has just served the page.

import { hash } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { list, object, optional, text } from '../../../checkpoint/shapes.ts'
import type { PeerId } from '../../../mesh/ids.ts'
import { requestType } from '../../driver/mesh-handle.ts'
import { live } from '../../driver/presence.ts'
import { type PeerRoute, peersOn, routeOf } from './route.ts'

interface OffersQuestion {
  readonly topic: string
  /** The digest of the list that the asker has. */
  readonly known: string
}

interface OffersAnswer {
  readonly digest: string
  /** Left out if the asker has them. */
  readonly names?: readonly string[]
}

export const OFFERS = requestType(
  'offers',
  object<OffersQuestion>({ topic: text(), known: text() }),
  object<OffersAnswer>({ digest: text(), names: optional(list(text())) }),
)

/** Between two questions to a peer. In a large mesh it grows, so that a flood causes at most 100 questions a second. */
const PAUSE_MS = { least: 100, perPeer: 10 } as const
/** A frozen peer delays each 404 by this, until it counts as lost. */
const ANSWER_MS = 3000

const NOTHING: readonly string[] = []

export class Offers {
  static readonly #ofRoutes = new WeakMap<PeerRoute, Offers>()
  readonly #route: PeerRoute
  readonly #own = new Map<string, () => Promise<readonly string[]>>()
  readonly #digests = new WeakMap<readonly string[], string>()
  /** By topic and peer. */
  readonly #others = new Map<string, Map<PeerId, OfferOfPeer>>()

  static of(node: object): Offers {
    const route = routeOf(node)
    if (!Offers.#ofRoutes.has(route)) Offers.#ofRoutes.set(route, new Offers(route))
    return Offers.#ofRoutes.get(route)!
  }

  private constructor(route: PeerRoute) {
    this.#route = route
    route.answer(OFFERS, (question) => this.#answer(question))
  }

  /** `names` gives the same array as long as nothing changes. Returns the function that withdraws the offer. */
  offer(topic: string, names: () => Promise<readonly string[]>): () => void {
    this.#own.set(topic, names)
    return () => void (this.#own.get(topic) === names && this.#own.delete(topic))
  }

  /** What each other live peer offers. A peer that does not answer offers nothing. */
  ask(topic: string): readonly { readonly peer: PeerId; readonly names: Promise<ReadonlySet<string>> }[] {
    const mesh = this.#route.mesh()
    const peers = peersOn(live(mesh)).filter((peer) => peer !== mesh.self)
    const before = this.#others.get(topic)
    const offers = new Map(
      peers.map((peer) => [peer, before?.get(peer) ?? new OfferOfPeer(this.#route, peer, topic)]),
    )
    this.#others.set(topic, offers)
    const pauseMs = Math.max(PAUSE_MS.least, PAUSE_MS.perPeer * peers.length)
    return Array.from(offers, ([peer, offer]) => ({ peer, names: offer.next(pauseMs) }))
  }

  /** Resolves with true as soon as a peer offers `name` and passes `test`, so a silent peer delays only a "no". */
  some(topic: string, name: string, test = async (_peer: PeerId) => true): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const checks = this.ask(topic).map(async ({ peer, names }) => {
      if ((await names).has(name) && (await test(peer))) resolve(true)
    })
    void Promise.allSettled(checks).then(() => resolve(false))
    return promise
  }

  async #answer({ topic, known }: OffersQuestion): Promise<OffersAnswer> {
    const names = (await this.#own.get(topic)?.()) ?? NOTHING
    const digest = this.#digests.get(names) ?? hash('sha256', JSON.stringify(names), 'base64url')
    this.#digests.set(names, digest)
    return digest === known ? { digest } : { digest, names }
  }
}

/** What one other peer offers for one topic. */
class OfferOfPeer {
  readonly #route: PeerRoute
  readonly #peer: PeerId
  readonly #topic: string
  #known = { digest: '', names: new Set<string>() }
  /** The answer to the question that has not left yet [question-follows-the-miss]. */
  #next: Promise<ReadonlySet<string>> | undefined
  #askedAt = -Infinity

  constructor(route: PeerRoute, peer: PeerId, topic: string) {
    this.#route = route
    this.#peer = peer
    this.#topic = topic
  }

  /** [misses-share-a-question] */
  next(pauseMs: number): Promise<ReadonlySet<string>> {
    this.#next ??= sleep(Math.max(0, this.#askedAt + pauseMs - performance.now()))
      .then(() => this.#ask())
      .catch(() => new Set())
    return this.#next
  }

  async #ask(): Promise<ReadonlySet<string>> {
    this.#next = undefined
    this.#askedAt = performance.now()
    const known = this.#known
    const question = { topic: this.#topic, known: known.digest }
    const { digest, names } = await this.#route.mesh().ask(this.#peer, OFFERS, question, ANSWER_MS)
    this.#known = names === undefined ? known : { digest, names: new Set(names) }
    return this.#known.names
  }
}
