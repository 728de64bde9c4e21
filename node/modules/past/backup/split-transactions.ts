// Finds the transactions that a restore would undo only in part: one of their writers goes back, and another does not.
// It follows the links in the histories of the actors that go back (kernel/transaction/links.ts).
//
// - [no-half-transaction] Without `force`, a restore splits no transaction. If records since the restore point are gone, or are
//   from before links were written, it cannot rule that out, and needs `force` too. An actor whose `lastLinked` is older than the
//   restore point has no link to find, so its history is not read, and may be gone.

import { inParallel } from '../../../../checkpoint/archive/in-parallel.ts'
import { type ActorKey, typeOfActor } from '../../../../mesh/ids.ts'
import { splitLabel } from '../../../kernel/transaction/links.ts'
import type { HistoryReader, HistorySpan } from '../history/history-reader.ts'
import type { PastActors } from './past-actors.ts'

const AT_ONCE = 32

export class SplitTransactions {
  /** The actors whose transactions are not known. */
  readonly unchecked = new Set<ActorKey>()
  readonly #history: HistoryReader
  readonly #present: PastActors
  /** The time of the restore point. */
  readonly #after: number
  readonly #unlinkedRoots: ReadonlySet<string> | undefined
  /** The actors that the restore writes, and that may have had a transaction since. */
  readonly #undone = new Set<ActorKey>()
  /** Those of them that have named a primary, by that primary. */
  readonly #byPrimary = new Map<ActorKey, Set<ActorKey>>()
  /** By primary, each distinct list of writers. */
  readonly #writers = new Map<ActorKey, Map<string, readonly ActorKey[]>>()

  /** `unlinkedRoots`: the methods that have been transactions without leaving a link, as under mesh version 1. */
  constructor(
    history: HistoryReader,
    present: PastActors,
    after: number,
    unlinkedRoots?: ReadonlySet<string>,
  ) {
    this.#unlinkedRoots = unlinkedRoots
    this.#history = history
    this.#present = present
    this.#after = after
  }

  /** `spans`: the records that the restore undoes. */
  async add(spans: readonly Omit<HistorySpan, 'afterTime'>[]): Promise<void> {
    await inParallel(spans, AT_ONCE, async (span) => {
      const { key } = span.entry
      this.#undone.add(key)
      const afterTime = span.afterRecord === undefined ? this.#after : Number.NEGATIVE_INFINITY
      const read = await this.#history.labels({ ...span, afterTime }, (linked) => {
        const { label, link } = splitLabel(linked)
        if (typeof link === 'string')
          this.#byPrimary.set(link, (this.#byPrimary.get(link) ?? new Set()).add(key))
        else if (link !== undefined) this.#note(key, link)
        else if (isUnlinkedPart(label) || this.#unlinkedRoots?.has(label.split(' ').at(-1)!))
          this.unchecked.add(key)
      })
      if (read === 'gone') this.unchecked.add(key)
    })
  }

  /** The writers that keep their part of a transaction which the restore undoes. Call it after the last `add`. */
  async others(goesBack: (actor: ActorKey) => boolean): Promise<readonly ActorKey[]> {
    const unread = [...this.#byPrimary].filter(([primary]) => !this.#undone.has(primary))
    await inParallel(unread, AT_ONCE, async ([primary, participants]) => {
      if (await this.#readPrimary(primary)) return
      for (const each of participants) this.unchecked.add(each)
    })
    const lists = this.#writers.values().flatMap((byText) => byText.values())
    const split = lists.filter((writers) => writers.some((each) => this.#undone.has(each)))
    return [...new Set(split.flatMap((writers) => writers.filter((each) => !goesBack(each))))].sort()
  }

  /** Resolves with whether all its records since the restore point were there. */
  async #readPrimary(primary: ActorKey): Promise<boolean> {
    const present = this.#present
    if (present.moment.lacks.some(({ type }) => type === typeOfActor(primary))) return false
    const now = (await present.read(await present.locate([primary]))).get(primary)
    if (now === undefined || now instanceof Error) return false
    const { entry, sequence: upTo } = now
    const expected = new Set(this.#byPrimary.get(primary))
    const read = await this.#history.labels({ entry, upTo, afterTime: this.#after }, (linked) => {
      const { link } = splitLabel(linked)
      if (typeof link !== 'object' || !link.some((each) => this.#undone.has(each))) return
      this.#note(primary, link)
      for (const each of link) expected.delete(each)
    })
    // An earlier actor of that name may have been the primary.
    return read === 'whole' || (read === 'life' && expected.size === 0)
  }

  #note(primary: ActorKey, writers: readonly ActorKey[]): void {
    this.#writers.set(primary, (this.#writers.get(primary) ?? new Map()).set(writers.join('\0'), writers))
  }
}

/** Only under mesh version 1 does a prepare, or a part of a transaction, lack its link. */
const isUnlinkedPart = (label: string): boolean =>
  label.startsWith('#transaction ') && !/^#transaction (prepare|abort|delivered)$/.test(label)
