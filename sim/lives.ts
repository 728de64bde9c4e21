// Checks to which life an answer belongs if names are deleted or stopped, and created again (apply A7, guarantees G1,
// outgoing-call C3).
//
//  1. Each life of a ledger, as its state names it, belongs to one incarnation at its hosts, and each incarnation to
//     one life. A second life in one incarnation would have lost acknowledged calls.
//  2. A name has at most one life more than somebody has requested ends.
//  3. After the answer to a deletion, nobody sees a life that was seen before the request.
//  4. A read finds no actor only before its first life or between two lives (absence A2).
//  5. No host starts a name that is only read (absence A1).

import type { ActorKey } from '../mesh/ids.ts'
import type { LifeNumbers } from '../mesh/registry/types.ts'
import type { ListOperation } from '../testnet/check/linearizability.ts'
import { ABSENT } from './ledger.ts'

/** The name of ledgers that nobody writes. */
export const ONLY_READ = 'only-read'

interface Deletion {
  readonly start: number
  readonly end: number
}

export class Lives {
  /** Incarnations by name and first epoch. */
  readonly #incarnations = new Map<string, number>()
  readonly #seen = new Set<ActorKey>()
  readonly #asked = new Map<string, number>()
  readonly #deletions = new Map<string, Deletion[]>()

  /** Number of names for which somebody has requested an end. */
  get ended(): number {
    return this.#asked.size
  }

  /** Hears of each object that a host has started. */
  started({ actor, incarnation, epoch }: LifeNumbers & { readonly actor: ActorKey }): void {
    this.#seen.add(actor)
    this.#incarnations.set(`${actor} ${epoch}`, incarnation)
  }

  mayHaveEnded(actor: string): boolean {
    return this.#asked.has(actor)
  }

  /** Somebody has requested the end of the actor's life. */
  asked(actor: string): void {
    this.#asked.set(actor, (this.#asked.get(actor) ?? 0) + 1)
  }
  /** A requested deletion was answered. */
  deleted(actor: string, start: number, end: number): void {
    const deletions = this.#deletions.get(actor) ?? []
    deletions.push({ start, end })
    this.#deletions.set(actor, deletions)
  }

  /** Reports problems with the lives that the operations on one actor have seen. */
  check(actor: string, operations: readonly ListOperation[]): readonly string[] {
    const answered = operations.flatMap((operation) => {
      const { place, start, end } = operation
      const who = operation.kind === 'append' ? operation.value : operation.what
      return place && end !== undefined ? { who, start, end, life: place.life } : []
    })
    const placed = answered.filter(({ life }) => life !== ABSENT)
    const wrong: string[] = []
    for (const read of answered.filter(({ life }) => life === ABSENT)) {
      const last = Math.max(ABSENT, ...placed.filter(({ end }) => end < read.start).map(({ life }) => life))
      const livesOn = placed.some(({ start, life }) => start > read.end && life <= last)
      if (last !== ABSENT && (livesOn || !this.mayHaveEnded(actor)))
        wrong.push(
          `${actor}: ${read.who} found no actor during life ${last} (it began at ${read.start.toFixed(0)})`,
        )
    }
    if (actor.endsWith(`/${ONLY_READ}`) && this.#seen.has(actor as ActorKey))
      wrong.push(`${actor}: a read has created it`)
    const lifeOf = new Map<number, number>()
    for (const life of new Set(placed.map((each) => each.life))) {
      const incarnation = this.#incarnations.get(`${actor} ${life}`)
      if (incarnation === undefined) {
        wrong.push(`${actor}: no host had it under epoch ${life}, with which a life of it began`)
        continue
      }
      const other = lifeOf.get(incarnation)
      if (other !== undefined)
        wrong.push(`${actor}: incarnation ${incarnation} began in epoch ${other} and again in epoch ${life}`)
      lifeOf.set(incarnation, life)
    }
    const asked = this.#asked.get(actor) ?? 0
    if (lifeOf.size > asked + 1)
      wrong.push(`${actor}: it had ${lifeOf.size} lives, and ${asked} were asked to end`)
    for (const { start, end } of this.#deletions.get(actor) ?? []) {
      const before = placed.filter((each) => each.end < start)
      const last = Math.max(...before.map(({ life }) => life))
      for (const each of placed)
        if (each.start > end && each.life <= last)
          wrong.push(
            `${actor}: ${each.who} saw life ${each.life}, which was deleted by ${end.toFixed(0)} (it began at ${each.start.toFixed(0)})`,
          )
    }
    return wrong
  }
}
