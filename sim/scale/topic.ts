// Simulates gossipsub's delivery of one publication, with the settings of node/net/transport/gossip.ts. The publisher sends
// it to all peers (floodPublish). A peer that gets it for the first time passes it to its neighbours, except to the one
// that has sent it.

import { shuffle } from '../../mesh/membership/random.ts'

/** The callbacks for one publication. */
export interface Copies {
  /** Called for each copy that is sent. Returns its travel time in milliseconds, or undefined if it is lost. */
  send(from: number): number | undefined
  after(ms: number, run: () => void): void
  /** Called once for each peer that a copy reaches. */
  deliver(to: number): void
}

/** gossipsub's D: the number of neighbours that a peer chooses. */
const DEGREE = 6

export class Topic {
  readonly #neighbours: readonly (readonly number[])[]

  constructor(size: number, random: () => number) {
    this.#neighbours = graph(size, random)
  }

  publish(publisher: number, copies: Copies): void {
    const seen = new Uint8Array(this.#neighbours.length)
    seen[publisher] = 1
    const copy = (from: number, to: number): void => {
      const travelMs = copies.send(from)
      if (travelMs === undefined || seen[to] === 1) return
      copies.after(travelMs, () => {
        if (seen[to] === 1) return
        seen[to] = 1
        copies.deliver(to)
        for (const next of this.#neighbours[to]!) if (next !== from && next !== publisher) copy(to, next)
      })
    }
    for (let to = 0; to < seen.length; to++) if (to !== publisher) copy(publisher, to)
  }
}

/** Combines DEGREE / 2 random rings. So everybody is reached, and nearly everybody has DEGREE neighbours. */
function graph(size: number, random: () => number): number[][] {
  const neighbours = Array.from({ length: size }, () => new Set<number>())
  for (let ring = 0; ring < DEGREE / 2; ring++) {
    const order = shuffle(
      neighbours.map((_, index) => index),
      random,
    )
    for (const [place, one] of order.entries()) {
      const two = order[(place + 1) % size]!
      if (one === two) continue
      neighbours[one]!.add(two)
      neighbours[two]!.add(one)
    }
  }
  return neighbours.map((each) => [...each])
}
