// Finds the transactions that a restore would undo only in part: one of their writers goes back, and another does not.
// It follows the links in the histories of the actors that go back (kernel/transaction/links.ts). A send or a plain call between
// two actors can move money just as well, so it counts as a transaction of those two.
//
// - [no-half-transaction] Without `force`, a restore splits no transaction. If records since the restore point are gone, or are
//   from before links were written, it cannot rule that out, and needs `force` too. An actor whose `lastLinked` is older than the
//   restore point has no link to find, so its history is not read, and may be gone.
// - [no-half-exchange] The same holds for a write from one actor to another. The target's call table names its callers, and the
//   sender's history its targets (history/outgoing-writes.ts). An actor that has taken no task number has written to nobody.

import { inParallel } from '../../../../checkpoint/archive/in-parallel.ts'
import type { MakeRef } from '../../../../checkpoint/records/reference.ts'
import type { SectionType } from '../../../../checkpoint/records/sections.ts'
import { type ActorKey, actorOfCaller, type CallerId, typeOfActor } from '../../../../mesh/ids.ts'
import { splitLabel } from '../../../kernel/transaction/links.ts'
import { isReserved } from '../../../kernel/type/reserved.ts'
import type { HistoryReader, HistorySpan } from '../history/history-reader.ts'
import type { HistoryLine } from '../history/history-scan.ts'
import { type OutgoingWrite, outgoingWritesIn } from '../history/outgoing-writes.ts'
import type { PastParts } from '../parts.ts'
import type { PastActor } from './backed-up-actors.ts'
import type { PastActors } from './past-actors.ts'

const AT_ONCE = 32
/** The writes in a large record are found by replaying the actor up to it. An actor with more such records counts as unchecked. */
const MOST_REPLAYS = 8

/** Records that a restore undoes. */
export interface UndoneSpan extends Omit<HistorySpan, 'afterTime'> {
  /**
   * The last task number before them. A snapshot repeats older sends, which the restored state has paid for. Infinite if the
   * actor has written to nobody since.
   */
  readonly lastTask: number
}

export class SplitTransactions {
  /** The actors whose transactions are not known. */
  readonly unchecked = new Set<ActorKey>()
  readonly #history: HistoryReader
  readonly #makeRef: MakeRef
  readonly #sections: readonly SectionType[]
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
  /** The actors that have written to one that the restore writes, or the other way round [no-half-exchange]. */
  readonly #partners = new Set<ActorKey>()

  /** `unlinkedRoots`: the methods that have been transactions without leaving a link, as under mesh version 1. */
  constructor(
    { history, makeRef, sections }: PastParts,
    present: PastActors,
    after: number,
    unlinkedRoots?: ReadonlySet<string>,
  ) {
    this.#unlinkedRoots = unlinkedRoots
    this.#history = history
    this.#makeRef = makeRef
    this.#sections = sections
    this.#present = present
    this.#after = after
  }

  /** Notes the partners that the two moments show of an actor which the restore writes. */
  addActor(then: PastActor | undefined, now: PastActor | undefined): void {
    for (const caller of now?.calls.callersSince(then?.calls) ?? []) this.#noteCaller(caller)
    // A call that was half done has changed its targets already, and its own actor only later.
    if (then) this.#noteTargets(writesOf(then), then.taskQueue.last)
  }

  async add(spans: readonly UndoneSpan[]): Promise<void> {
    await inParallel(spans, AT_ONCE, async (span) => {
      const { key } = span.entry
      this.#undone.add(key)
      const afterTime = span.afterRecord === undefined ? this.#after : Number.NEGATIVE_INFINITY
      const large: number[] = []
      const visit = ({ sequence, writes }: HistoryLine): void => {
        if (writes) this.#noteTargets(writes, span.lastTask)
        else if (span.lastTask < Number.POSITIVE_INFINITY) large.push(sequence)
      }
      const take = (linked: string, caller: CallerId | null): void => {
        this.#noteCaller(caller)
        const { label, link } = splitLabel(linked)
        if (typeof link === 'string')
          this.#byPrimary.set(link, (this.#byPrimary.get(link) ?? new Set()).add(key))
        else if (link !== undefined) this.#note(key, link)
        else if (isUnlinkedPart(label) || this.#unlinkedRoots?.has(label.split(' ').at(-1)!))
          this.unchecked.add(key)
      }
      const read = await this.#history.labels({ ...span, afterTime }, take, visit)
      if (read === 'gone' || !(await this.#readLarge(span, large))) this.unchecked.add(key)
    })
  }

  /** Notes the targets in those records. Resolves with whether all could be read. */
  async #readLarge({ entry, lastTask }: UndoneSpan, records: readonly number[]): Promise<boolean> {
    if (records.length > MOST_REPLAYS) return false
    for (const record of records) {
      const after = await this.#history.stateAt(entry, record, this.#makeRef).catch(() => undefined)
      if (after === undefined) return false
      this.#noteTargets(writesOf(withSections(after, this.#sections)), lastTask)
    }
    return true
  }

  #noteCaller(caller: CallerId | null): void {
    const actor = caller && actorOfCaller(caller)?.actor
    if (actor) this.#partners.add(actor)
  }

  #noteTargets(writes: readonly OutgoingWrite[], lastTask: number): void {
    for (const { target, send } of writes)
      if (send === undefined || send > lastTask) this.#partners.add(target)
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
    // The mesh's own actors only pass writes on, as the app's outboxes do, and cannot go back.
    const partners = this.#partners.values().filter((each) => !isReserved(typeOfActor(each)))
    return [...new Set([...split.toArray().flat(), ...partners])].filter((each) => !goesBack(each)).sort()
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

/** Reads the sections of a replayed task queue. Until then, it lacks the task numbers of steps, and keeps the trails of ended ones. */
export function withSections<Actor extends Pick<PastActor, 'taskQueue'>>(
  actor: Actor,
  sections: readonly SectionType[],
): Actor {
  try {
    actor.taskQueue.sections.readAll(sections)
  } catch {
    // An unknown or damaged section stays unread, and then the history is searched.
  }
  return actor
}

const writesOf = ({ taskQueue }: Pick<PastActor, 'taskQueue'>): readonly OutgoingWrite[] =>
  outgoingWritesIn(taskQueue.toData()?.[1] ?? [])

/** Only under mesh version 1 does a prepare, or a part of a transaction, lack its link. */
const isUnlinkedPart = (label: string): boolean =>
  label.startsWith('#transaction ') && !/^#transaction (prepare|abort|delivered)$/.test(label)
