// Looks for the records of one actor in the journals that its shard no longer needs, for one request. There may be thousands,
// some of them in a bucket. So it reads the nearest source first, the newest journal first, and only while something is missing:
//
//     the page so far     90 89 88 · · · 70 69 · · ·
//     in the journal      └── 12 ──┘     └─ 9 ─┘
//
// If 88 and 70 have the same epoch, one boot has written all between them, so only the journals from 9 to 12 can have these.
// Otherwise any journal can, as for those below 69.

import { BadObject } from '../../../../checkpoint/archive/parts.ts'
import { UnreadableBlock } from '../../../../checkpoint/records/records.ts'
import { reasonOf } from '../../../../checkpoint/store/errors.ts'
import {
  fragmentUpTo,
  type HistoryLine,
  type HistoryRequest,
  historyOf,
  type RecordFragment,
  type RecordId,
} from './history-scan.ts'
import type { CopySource, ReadableJournal } from './journal-copies.ts'

/** The search begins with one journal, and then reads more and more at once, to hide the latency of a bucket. */
const MOST_AT_ONCE = 16

export interface FoundHistoryLine extends HistoryLine {
  readonly copy: ReadableJournal
}

export interface Lines {
  /** The newest first. */
  readonly found: readonly FoundHistoryLine[]
  readonly unreadable: readonly string[]
}

/** The lowest and the highest ordinal of the journals that may have missing records. */
type JournalGap = readonly [least: number, most: number]
const ANYWHERE: JournalGap = [0, Number.POSITIVE_INFINITY]

export const linesIn = async (
  copy: ReadableJournal,
  request: HistoryRequest,
): Promise<readonly FoundHistoryLine[]> => (await historyOf(copy, request)).map((line) => ({ ...line, copy }))

/**
 * The newest `limit` lines. After an accepted loss, a later epoch uses the numbers of the lost records again, and its records
 * win.
 */
export function pageOf(lines: readonly FoundHistoryLine[], limit: number): readonly FoundHistoryLine[] {
  const page: FoundHistoryLine[] = []
  for (const line of lines.toSorted((a, b) => a.sequence - b.sequence || b.epoch - a.epoch)) {
    const { sequence = 0, epoch = 0 } = page.at(-1) ?? {}
    if (line.sequence > sequence && line.epoch >= epoch) page.push(line)
  }
  return page.reverse().slice(0, limit)
}

function gapsIn(page: readonly FoundHistoryLine[], { before, limit }: HistoryRequest): readonly JournalGap[] {
  const gaps: JournalGap[] = []
  let [lowest, above]: [number, FoundHistoryLine?] = [before]
  for (const line of page) {
    if (line.sequence < lowest - 1)
      gaps.push(above?.epoch === line.epoch ? [line.copy.ordinal, above.copy.ordinal] : ANYWHERE)
    lowest = Math.min(line.sequence, ...line.folded.map(([sequence]) => sequence))
    above = line
  }
  return page.length < limit && lowest > 1 ? [...gaps, ANYWHERE] : gaps
}

export class HistorySearch {
  readonly #sources: readonly CopySource[]
  /** The sources that have not answered, with their errors. They are not asked again. */
  readonly #unreachable = new Map<string, unknown>()

  constructor(sources: readonly CopySource[]) {
    this.#sources = sources
  }

  /** Fills the gaps in the page `begun`. `skipped`: the ordinals of the journals that were read for it already. */
  async complete(
    begun: readonly FoundHistoryLine[],
    skipped: readonly number[],
    request: HistoryRequest,
  ): Promise<Lines> {
    let found = begun
    /** The longest copy that was read of each journal, by ordinal. A copy may lack its end, so a longer copy is read too. */
    const lengths = new Map(skipped.map((ordinal) => [ordinal, Number.POSITIVE_INFINITY]))
    const failures: (readonly [ReadableJournal, string])[] = []
    const unreadable: string[] = []
    const isWanted = ({ ordinal, length }: ReadableJournal): boolean =>
      length > (lengths.get(ordinal) ?? 0) &&
      gapsIn(found, request).some(([least, most]) => least <= ordinal && ordinal <= most)
    const read = async (copies: readonly ReadableJournal[]): Promise<void> => {
      for (const copy of copies.toSorted((a, b) => b.length - a.length))
        try {
          if (!isWanted(copy)) return
          const lines = await this.#from(copy, () => linesIn(copy, request))
          found = pageOf([...found, ...lines], request.limit)
          lengths.set(copy.ordinal, copy.length)
        } catch (error) {
          failures.push([copy, reasonOf(error)])
        }
    }
    const isComplete = (): boolean => gapsIn(found, request).length === 0

    for (const source of this.#sources) {
      if (isComplete()) break
      const listed = await source()
      unreadable.push(...listed.unreadable)
      const journals = [...Map.groupBy(listed.copies, ({ ordinal }) => ordinal)].sort(([a], [b]) => b - a)
      for (let some = 1; journals.length > 0 && !isComplete(); some = Math.min(2 * some, MOST_AT_ONCE))
        await Promise.all(journals.splice(0, some).map(([, copies]) => read(copies)))
    }
    const reasons = failures.flatMap(([copy, reason]) => (isWanted(copy) ? reason : []))
    return { found, unreadable: isComplete() ? [] : [...new Set([...unreadable, ...reasons])] }
  }

  /** The fragment of `record` in the journal with that ordinal. Undefined if no source has it. Throws if a source cannot be asked. */
  async fragmentIn(ordinal: number, record: RecordId): Promise<RecordFragment | undefined> {
    const reasons: string[] = []
    for (const source of this.#sources) {
      const { copies, unreadable } = await source()
      reasons.push(...unreadable)
      for (const copy of copies.filter((each) => each.ordinal === ordinal))
        try {
          const fragment = await this.#from(copy, () => fragmentUpTo(copy, record))
          if (fragment !== undefined) return fragment
        } catch (error) {
          reasons.push(reasonOf(error))
        }
    }
    if (reasons.length > 0) throw new Error(reasons.join('; '))
    return undefined
  }

  async #from<Result>({ source }: ReadableJournal, read: () => Promise<Result>): Promise<Result> {
    if (this.#unreachable.has(source)) throw this.#unreachable.get(source)
    try {
      return await read()
    } catch (error) {
      if (!(error instanceof BadObject || error instanceof UnreadableBlock))
        this.#unreachable.set(source, error)
      throw error
    }
  }
}
