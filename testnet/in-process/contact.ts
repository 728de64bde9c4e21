// The true connectivity of a simulated mesh: since when peers have reached each other without interruption. Times
// are virtual. NEVER means that the condition does not hold at present. So the latest of several times stands for
// "and", the earliest for "or". A majority of peers has been reachable since the time of the last one that it needs.

import { machineOf, type PeerId } from '../../mesh/ids.ts'
import { majority } from '../../mesh/quorum.ts'

export const NEVER = Number.POSITIVE_INFINITY

/** The current causes that prevent something, or the time since which there are none. */
interface Impediment {
  readonly causes: Set<string>
  since: number
}

export class Contact {
  readonly #now: () => number
  /** The conditions of peers. A peer that never ran has none. */
  readonly #peers = new Map<PeerId, Impediment>()
  /** The conditions of links, by both IDs in order. A link that was never cut has none. */
  readonly #ways = new Map<string, Impediment>()
  /** When the process of each peer last ended. */
  readonly #endedAt = new Map<PeerId, number>()
  readonly #everything: Impediment = { causes: new Set(), since: 0 }
  /** Times at which a condition began or ended. */
  readonly #changes: number[] = [0]
  /** The last time at which lossy peers recovered, and how many did. */
  #recovered = { at: 0, peers: 0 }

  /** When each frozen peer was frozen. */
  readonly #frozenAt = new Map<PeerId, number>()
  /** The freezes that are over. */
  readonly #freezes: { readonly ms: number; readonly until: number }[] = []
  /** When something else than a freeze last ended, or a peer first ran. */
  #troubledAt = 0

  constructor(now: () => number) {
    this.#now = now
  }

  /** The last time at which a condition began or ended. */
  get changedAt(): number {
    return this.#changes.at(-1)!
  }

  /** Number of times at which a condition began or ended, in the `ms` before the last change and including it. */
  changesWithin(ms: number): number {
    return this.#changes.filter((at) => at > this.changedAt - ms).length
  }

  /** Number of lossy peers that recovered with the last change. */
  get lossyRecovered(): number {
    return this.#recovered.at === this.changedAt ? this.#recovered.peers : 0
  }

  /** The process runs, with processor time and a working disk. */
  runs(id: PeerId, cause = 'ended'): void {
    const known = this.#peers.get(id)
    if (known) this.#end(known, cause)
    else this.#peers.set(id, { causes: new Set(), since: this.#changed() })
    const until = this.#now()
    if (cause !== 'frozen') this.#troubledAt = until
    else if (this.#frozenAt.has(id)) this.#freezes.push({ ms: until - this.#frozenAt.get(id)!, until })
    if (cause === 'frozen' || cause === 'ended') this.#frozenAt.delete(id)
  }
  stops(id: PeerId, cause = 'ended'): void {
    const known = this.#peers.get(id)
    if (known) this.#begin(known, cause)
    if (cause === 'frozen' && !this.#frozenAt.has(id)) this.#frozenAt.set(id, this.#now())
    if (cause === 'ended') this.#endedAt.set(id, this.#now())
  }

  cut(from: PeerId, to: PeerId): void {
    const name = way(from, to)
    const known = this.#ways.get(name) ?? { causes: new Set(), since: 0 }
    this.#ways.set(name, known)
    this.#begin(known, from)
  }
  mend(from: PeerId, to: PeerId): void {
    const known = this.#ways.get(way(from, to))
    if (known) this.#end(known, from)
  }

  /** The network loses or delays the messages of all peers. */
  disturb(cause: string): void {
    this.#begin(this.#everything, cause)
  }
  calm(cause: string): void {
    this.#end(this.#everything, cause)
  }

  /** Since when messages pass directly between the two, in both directions. For one peer with itself: since when it runs. An attached process needs its holder. */
  direct(a: PeerId, b: PeerId): number {
    return Math.max(
      sinceOf(this.#everything),
      this.#runs(a),
      this.#runs(b),
      a === b
        ? 0
        : Math.max(this.#runs(machineOf(a)), this.#runs(machineOf(b)), sinceOf(this.#ways.get(way(a, b)))),
    )
  }

  /** The same, directly or over a third peer. */
  overOne(a: PeerId, b: PeerId): number {
    const over = [...this.#peers.keys()].map((third) =>
      Math.max(this.direct(a, third), this.direct(third, b)),
    )
    return Math.min(this.direct(a, b), ...over)
  }

  /** When the peer last ended. Undefined if the peer has never ended. */
  endedAt(id: PeerId): number | undefined {
    return this.#endedAt.get(id)
  }

  /** For each peer that ended after that time, since when its link to this one has not been cut. */
  toEnded(id: PeerId, after: number): number[] {
    return [...this.#endedAt].flatMap(([other, at]) =>
      at > after ? sinceOf(this.#ways.get(way(id, other))) : [],
    )
  }

  /** Since when the peer has directly reached a majority of these peers. */
  majority(from: PeerId, peers: readonly PeerId[]): number {
    const since = peers.map((peer) => this.direct(from, peer)).sort((a, b) => a - b)
    return since[majority(peers.length) - 1] ?? NEVER
  }

  /** Since when the peer, or its holder, has been frozen. */
  frozenSince(id: PeerId): number {
    return Math.min(this.#frozenAt.get(id) ?? NEVER, this.#frozenAt.get(machineOf(id)) ?? NEVER)
  }

  /** Since when nothing has been wrong, except that peers were frozen for less than `busyMs` at a time. */
  onlyBusySince(busyMs: number): number {
    const all = [this.#everything, ...this.#peers.values(), ...this.#ways.values()]
    if (all.some(({ causes }) => [...causes].some((cause) => cause !== 'frozen'))) return NEVER
    if ([...this.#frozenAt.values()].some((at) => this.#now() - at >= busyMs)) return NEVER
    return Math.max(this.#troubledAt, this.#freezes.findLast(({ ms }) => ms >= busyMs)?.until ?? 0)
  }

  #runs(id: PeerId): number {
    const known = this.#peers.get(id)
    return known ? sinceOf(known) : NEVER
  }

  #begin(condition: Impediment, cause: string): void {
    condition.causes.add(cause)
    this.#changed()
  }

  #end(condition: Impediment, cause: string): void {
    if (!condition.causes.delete(cause)) return
    condition.since = this.#changed()
    if (cause !== 'frozen') this.#troubledAt = condition.since
    if (cause === 'grey') this.#recovered = { at: this.changedAt, peers: this.lossyRecovered + 1 }
  }

  #changed(): number {
    const now = this.#now()
    if (now !== this.changedAt) this.#changes.push(now)
    return now
  }
}

const sinceOf = (condition: Impediment | undefined): number =>
  condition === undefined ? 0 : condition.causes.size > 0 ? NEVER : condition.since

/** Links are between machines. */
function way(one: PeerId, other: PeerId): string {
  const [a, b] = [machineOf(one), machineOf(other)]
  return a < b ? `${a} ${b}` : `${b} ${a}`
}
