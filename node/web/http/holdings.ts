// What clients hold in a process, as a tree: the peer's memory, its gateways, their groups, and their users.
//
//     peer 128 MiB ─ gateway ─┬─ visitors 64 MiB ─┬─ visitor:1
//                             │                   └─ visitor:2 …
//                             ├─ ada 16 MiB
//                             └─ eve 16 MiB
//
// Say that eve and her other accounts have filled the peer's memory, and ada opens a page. Refusing ada would reward
// whoever came first. So eve loses her oldest connection. If all held about the same, ada would be refused: the one who
// had to go would only come back, and push out the next.
//
// - [largest-gives-way] Where the tree is full, a branch grows only at the expense of a clearly larger sibling.
// - [values-go-first] A user's large watches drop their values before the user loses a connection. Others may have made them large.
// - [calls-keep-headroom] Connections and watches never fill a limit, and the last part is for users who hold little.
// - [slow-transfers-give-way] Many cookies can fill even that part, with bodies that never end and answers that nobody
//   reads. Then the oldest of those is dropped. An honest one is over before it becomes the oldest.

import { RequestRefused } from './problems.ts'

type Measure = 'bytes' | 'connections'
type Amounts = Record<Measure, number>

/** What memory is wanted for. `growth`: of a running watch. What is under way is dropped last, because its work is done. */
export type Purpose = 'watch' | 'growth' | 'connection' | 'request' | 'underWay'

/** Bytes that count until they are set to 0. */
export type SetHeldBytes = (bytes: number) => void

/** Up to which share of a limit each goes on. A user's own limit is only about fairness, so it may be exceeded for a moment. */
const SHARES: Readonly<Record<'own' | 'shared', Record<Purpose, number>>> = {
  own: { watch: 0.75, growth: 0.75, connection: 1, request: 1, underWay: 2 },
  shared: { watch: 0.7, growth: 0.8, connection: 0.7, request: 0.8, underWay: 0.9 },
}
/** About one page. A smaller difference between two branches is no reason to end a connection. */
const LITTLE: Readonly<Amounts> = { bytes: 512 * 1024, connections: 1 }

const roomNeeded = (): RequestRefused =>
  new RequestRefused('TOO_MANY_REQUESTS', 'The gateway needs this room for users who hold less.')

export class Holdings {
  /** The oldest comes first. */
  readonly #evictions = new Set<(why: RequestRefused) => void>()
  #values: Set<() => void> | undefined
  readonly #parent: Holdings | undefined
  readonly #limits: Amounts
  readonly #refusal: () => RequestRefused
  readonly #held: Amounts = { bytes: 0, connections: 0 }
  /** The children with more than a little. Only they can lose anything, so a flood of small ones makes no search longer. */
  #large: Set<Holdings> | undefined
  /** For a group, whose members may all be small: those that hold anything, the oldest first. */
  #active: Set<Holdings> | undefined
  /** Those of all users below it, the oldest first. */
  #transfers: Set<(why: RequestRefused) => void> | undefined

  constructor(limits: Partial<Amounts>, refusal: () => RequestRefused, parent?: Holdings) {
    this.#limits = { bytes: Infinity, connections: Infinity, ...limits }
    this.#refusal = refusal
    this.#parent = parent
  }

  get isEmpty(): boolean {
    return this.#held.bytes === 0
  }

  hold(first: number, measure: Measure = 'bytes'): SetHeldBytes {
    let held = 0
    const holding: SetHeldBytes = (amount) => {
      const more = Math.ceil(amount) - held
      held += more
      if (more !== 0) this.#add(measure, more)
    }
    holding(first)
    return holding
  }

  /** `end` drops a connection. Returns the function to call when that has ended anyway. */
  onEviction(end: (why: RequestRefused) => void): () => void {
    this.#evictions.add(end)
    return () => this.#evictions.delete(end)
  }

  /** The same for the value of a watch [values-go-first]. */
  onValueEviction(drop: () => void): () => void {
    this.#values ??= new Set()
    this.#values.add(drop)
    return () => this.#values?.delete(drop)
  }

  /** The same for a body or an answer that is on its way. `end` must free its bytes at once. */
  onTransferEviction(end: (why: RequestRefused) => void): () => void {
    const lists = [this.#evictions]
    for (let above = this.#parent; above !== undefined; above = above.#parent) {
      above.#transfers ??= new Set()
      lists.push(above.#transfers)
    }
    for (const list of lists) list.add(end)
    return () => {
      for (const list of lists) list.delete(end)
    }
  }

  /** Throws RequestRefused unless this user may hold more. It may end a connection of another. */
  makeRoom(purpose: Purpose): void {
    const refusal = this.refusalOf(purpose)
    if (refusal !== undefined) throw refusal
  }

  /** Like {@link makeRoom}, but returns the error. */
  refusalOf(purpose: Purpose): RequestRefused | undefined {
    const own = this.#held.bytes
    if (own > this.#limits.bytes * SHARES.own[purpose]) return this.#refusal()
    const isSmallCall = (purpose === 'request' || purpose === 'underWay') && own <= LITTLE.bytes
    for (let above = this.#parent; above !== undefined; above = above.#parent) {
      const { bytes, connections } = above.#held
      const filled = bytes / above.#limits.bytes
      if (filled > SHARES.shared[purpose]) {
        const mayGrow = this.#displace(above, 'bytes') || isSmallCall // [calls-keep-headroom]
        if (isSmallCall) above.#dropTransfers()
        if (!mayGrow || above.#held.bytes > above.#limits.bytes) return above.#refusal()
      } else if (
        purpose === 'connection' &&
        connections >= above.#limits.connections &&
        !this.#displace(above, 'connections')
      )
        return above.#refusal()
    }
    return undefined
  }

  /** [slow-transfers-give-way] */
  #dropTransfers(): void {
    for (const end of this.#transfers ?? []) {
      if (this.#held.bytes <= this.#limits.bytes) return
      end(roomNeeded())
    }
  }

  #add(measure: Measure, more: number): void {
    const [held, parent] = [this.#held, this.#parent]
    held[measure] += more
    if (parent === undefined) return
    parent.#large ??= new Set()
    parent.#active ??= new Set()
    if (held.bytes > LITTLE.bytes || held.connections > LITTLE.connections) parent.#large.add(this)
    else parent.#large.delete(this)
    if (this.isEmpty) parent.#active.delete(this)
    else parent.#active.add(this)
    parent.#add(measure, more)
  }

  /** [largest-gives-way]. Tries each fork on the way from `full` down to this one. */
  #displace(full: Holdings, measure: Measure): boolean {
    const parent = this.#parent!
    if (parent !== full && parent.#displace(full, measure)) return true
    return parent.#evictChild(measure, this.#held[measure] + LITTLE[measure])
  }

  #evictChild(measure: Measure, least: number): boolean {
    return [...(this.#large ?? [])]
      .filter((child) => child.#held[measure] > least)
      .sort((a, b) => b.#held[measure] - a.#held[measure])
      .some((child) => child.#evict(measure))
  }

  /** False if it has only running calls, which nothing can take back. */
  #evict(measure: Measure): boolean {
    const [dropValue] = (measure === 'bytes' && this.#values) || []
    dropValue?.() // [values-go-first]
    if (dropValue !== undefined) return true
    const [oldest] = this.#evictions
    if (oldest === undefined)
      return (
        this.#evictChild(measure, 0) || this.#active?.values().some((child) => child.#evict(measure)) === true
      )
    this.#evictions.delete(oldest)
    oldest(roomNeeded())
    return true
  }
}
