// Checks incarnations when names are deleted or stopped, and created again (ADR 0042, [no-acknowledged-call-is-lost]). A
// `life` is the number that a ledger's constructor puts into its initial state. The actor may stay provisional: then only
// reads and calls that throw see it, and it ends without a deletion.
//
//  1. Each life of a ledger, as its state names it, belongs to one incarnation at its hosts, and a later life to a
//     higher one. A second life in one incarnation would have lost acknowledged calls.
//  2. No more actors of a name have ended than clients have asked for.
//  3. After the answer to a deletion, no call sees a life that was seen before the request, or by the deleting call.
//  4. A read finds no actor only before the first one or between two.
//  5. No host starts a name that is only read [only-creators-create].
//  6. A stopped name stays stopped, unless a client has asked to free it.

import type { ActorKey } from '../mesh/ids.ts'
import type { ListOperation } from '../testnet/check/linearizability.ts'
import { ABSENT } from './ledger.ts'

/** The name of ledgers that nobody writes. */
export const ONLY_READ = 'only-read'
/** The name of ledgers whose calls all throw. */
export const ONLY_THROWN = 'only-thrown'

const LIVES_PER_EPOCH = 100_000

interface Deletion {
  readonly start: number
  readonly end: number
  /** Of an actor that has deleted itself. */
  readonly life?: number
  readonly keepName?: boolean
}

interface Start {
  readonly epoch: number
  readonly restored: boolean
}

interface Sight {
  readonly who: string
  readonly start: number
  readonly end: number
  readonly life: number
  /** It proves that a call of this life has succeeded. */
  readonly isCreated: boolean
}

const newest = (sights: readonly Sight[]): number => Math.max(ABSENT, ...sights.map(({ life }) => life))

export class Lives {
  /** The newest life, by name and epoch. */
  readonly #named = new Map<string, number>()
  /** By name and life. */
  readonly #incarnations = new Map<string, number>()
  readonly #highest = new Map<string, number>()
  readonly #asked = new Map<string, number>()
  readonly #dropped = new Set<string>()
  readonly #freed = new Set<string>()
  readonly #deletions = new Map<string, Deletion[]>()

  /** The `life` for a ledger's constructor. Those of a name grow with the epoch, and within it with time. */
  name({ key, epoch, restored }: Start & { readonly key: string }): number {
    if (epoch === 0 || restored) return ABSENT
    const life = (this.#named.get(`${key} ${epoch}`) ?? epoch * LIVES_PER_EPOCH) + 1
    this.#named.set(`${key} ${epoch}`, life)
    return life
  }

  /** Called for each actor object that a host has started. */
  started({
    actor,
    incarnation,
    epoch,
    restored,
  }: Start & { readonly actor: ActorKey; readonly incarnation: number }): void {
    this.#highest.set(actor, Math.max(incarnation, this.#highest.get(actor) ?? 0))
    if (!restored) this.#incarnations.set(`${actor} ${this.#named.get(`${actor} ${epoch}`)}`, incarnation)
  }

  highestIncarnation(actor: string): number | undefined {
    return this.#highest.get(actor)
  }

  mayHaveEnded(actor: string): boolean {
    return this.#asked.has(actor)
  }

  /** A client has asked to stop or delete the actor. */
  asked(actor: string): void {
    this.#asked.set(actor, (this.#asked.get(actor) ?? 0) + 1)
  }
  /** A client has made a request that frees a stopped name. */
  freed(actor: string): void {
    this.#freed.add(actor)
  }
  /** The actor's dedicated shard was deleted without an owner, so it has no tombstone (docs/guarantees.md, limits). */
  dropped(actor: string): void {
    this.#dropped.add(actor)
  }
  wasDropped(actor: string): boolean {
    return this.#dropped.has(actor)
  }
  /** A requested deletion was answered. */
  deleted(actor: string, deletion: Deletion): void {
    this.#deletions.set(actor, [...(this.#deletions.get(actor) ?? []), deletion])
  }

  /** Reports problems with the lives that the operations on one actor have seen. */
  check(actor: string, operations: readonly ListOperation[]): readonly string[] {
    const sights = operations.flatMap((operation): Sight | [] => {
      const { place, start, end } = operation
      if (place === undefined || end === undefined) return []
      const who = operation.kind === 'append' ? operation.value : operation.what
      // `size` is not declared as a read, so it creates its actor.
      return { who, start, end, life: place.life, isCreated: place.size > 0 || who === 'size' }
    })
    const placed = sights.filter(({ life }) => life !== ABSENT)
    const wrong = [
      ...this.#misnumbered(actor, placed),
      ...this.#lost(actor, sights),
      ...this.#undead(actor, placed),
    ]
    if (actor.endsWith(`/${ONLY_READ}`) && this.#highest.has(actor)) wrong.push('a read has created it')
    return wrong.map((text) => `${actor}: ${text}`)
  }

  /** Rule 1. */
  *#misnumbered(actor: string, placed: readonly Sight[]): Iterable<string> {
    let before = 0
    for (const life of new Set(placed.map((each) => each.life).sort((a, b) => a - b))) {
      const incarnation = this.#incarnations.get(`${actor} ${life}`)
      if (incarnation === undefined) yield `no host has started life ${life}`
      else if (incarnation <= before)
        yield `life ${life} has incarnation ${incarnation}, and an earlier one ${before}`
      before = incarnation ?? before
    }
  }

  /** Rules 2 and 4. */
  *#lost(actor: string, sights: readonly Sight[]): Iterable<string> {
    const created = sights.filter(({ isCreated }) => isCreated)
    const ended = new Set(created.map(({ life }) => life))
    ended.delete(newest(sights))
    for (const { life } of this.#deletions.get(actor) ?? []) if (life !== undefined) ended.add(life)
    for (const read of sights.filter(({ life }) => life === ABSENT)) {
      const last = newest(created.filter(({ end }) => end < read.start))
      if (last === ABSENT) continue
      ended.add(last)
      if (sights.some(({ start, life }) => start > read.end && life !== ABSENT && life <= last))
        yield `${read.who} found no actor during life ${last} (it began at ${read.start.toFixed(0)})`
    }
    const asked = this.#asked.get(actor) ?? 0
    // Without a tombstone, the repeat of a deletion can end the next actor.
    if (ended.size > (this.wasDropped(actor) ? 2 * asked : asked))
      yield `the lives ${[...ended]} have ended, and ${asked} were asked to`
  }

  /** Rules 3 and 6. */
  *#undead(actor: string, placed: readonly Sight[]): Iterable<string> {
    for (const { start, end, life, keepName } of this.#deletions.get(actor) ?? []) {
      const last = life ?? newest(placed.filter((each) => each.end < start))
      const isForGood = keepName && !this.#freed.has(actor)
      for (const each of placed)
        if (each.start > end && (isForGood || each.life <= last))
          yield `${each.who} saw life ${each.life}, but the actor was deleted by ${end.toFixed(0)} (it began at ${each.start.toFixed(0)})`
    }
  }
}
