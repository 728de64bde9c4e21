// The links between the peers of a testnet: each direction between two peers has a condition, whoever opened the connection.

import type { PeerOptions } from '../ipc.ts'
import { type Condition, HEALTHY } from './condition.ts'
import type { Route } from './redirect.ts'

/** Counts of all peers since the testnet began. */
export interface PacketCounts {
  readonly lost: number
  /** Segments that TCP sent again, and how many of them had arrived already: TCP also resends when an answer is late. */
  readonly retransmitted: number
  readonly spurious: number
}

/** A change of one direction. */
export interface LinkChange {
  readonly from: number
  readonly to: number
  readonly change: Partial<Condition>
}

export abstract class TestnetLinks {
  readonly #conditions: Condition[][]
  /** Gives a running peer new routes. */
  onRoutes: (peer: number, routes: readonly Route[]) => void = () => {}

  constructor(peers: number) {
    this.#conditions = Array.from({ length: peers }, () => Array.from({ length: peers }, () => HEALTHY))
  }

  /** Every direction between two peers. */
  get directions(): readonly { readonly from: number; readonly to: number }[] {
    const peers = [...this.#conditions.keys()]
    return peers.flatMap((from) => peers.filter((to) => to !== from).map((to) => ({ from, to })))
  }

  condition(from: number, to: number): Condition {
    const found = this.#conditions[from]?.[to]
    if (found === undefined) throw new RangeError(`there is no link from peer ${from} to peer ${to}`)
    return found
  }

  /** Changes one direction; omitted fields stay as they are. */
  set(from: number, to: number, change: Partial<Condition>): void {
    this.update([{ from, to, change }])
  }

  /** Changes several directions at the same moment. */
  update(changes: readonly LinkChange[]): void {
    for (const { change } of changes)
      if (change.loss !== undefined && !(change.loss >= 0 && change.loss <= 1))
        throw new RangeError(`a loss of ${change.loss} is not a share from 0 to 1`)
    const before = new Map<LinkChange, Condition>()
    for (const each of changes) before.set(each, this.condition(each.from, each.to))
    for (const [{ from, to, change }] of before)
      this.#conditions[from]![to] = { ...this.condition(from, to), ...change }
    try {
      this.changed(changes)
    } catch (error) {
      for (const [{ from, to }, condition] of [...before].reverse()) this.#conditions[from]![to] = condition
      this.changed(changes)
      throw error
    }
  }

  /** Cuts all links between this group and the other peers. */
  isolate(group: readonly number[], isCut = true): void {
    const between = this.directions.filter(({ from, to }) => group.includes(from) !== group.includes(to))
    this.update(between.map((direction) => ({ ...direction, change: { cut: isCut } })))
  }

  healAll(): void {
    this.update(this.directions.map((direction) => ({ ...direction, change: HEALTHY })))
  }

  /** Ends the connections of two peers; they may dial again at once. */
  abstract reset(a: number, b: number): void
  /** Gives a peer another address while it runs, as a laptop has in another network; only with `links: 'packets'`. */
  renumber(_peer: number): void {
    throw new Error("peers have addresses of their own only with `links: 'packets'` (docs/guide/testing.md)")
  }
  /** The options with which a peer must start to use these links. */
  abstract options(peer: number): Pick<PeerOptions, 'listen' | 'announce' | 'routes'>
  /** The command to put before the program of a peer. */
  abstract command(peer: number): readonly string[]
  /** How many packets were lost, if the links can lose packets. */
  get packets(): PacketCounts | undefined {
    return undefined
  }
  abstract end(): void

  /** Applies the new conditions of these directions. If it throws, the old ones stay. */
  protected abstract changed(changes: readonly LinkChange[]): void
}
