// One way to read the past from any journal: a live one, one that a host has retained, or one in the archive. Each has an
// inventory of names, so a reader asks for the blocks of its actors, and reads only these.

import { StoreUnavailable } from '../../../../checkpoint/archive/object-store.ts'
import type { NameBlocks, NameSpan, StoredLog } from '../../../../checkpoint/archive/stored-log.ts'
import { reasonOf } from '../../../../checkpoint/store/errors.ts'
import type { Extent } from '../../../kernel/storage/inventory/cold-segment-inventory.ts'
import type { JournalReader } from '../../../kernel/storage/read/journal-reader.ts'
import type { Clock } from '../../../ports/ports.ts'
import { within } from '../../../ports/timing.ts'
import type { PastLogs, RetainedJournals } from './past-logs.ts'

/** Names in one answer about a live journal. Each may have thousands of blocks. */
const PAGE_NAMES = 500
/** A bucket may take half a minute to time out, which is too long for a person who waits for a history. */
const ARCHIVE_MS = 5000

/** The committed blocks of a journal, perhaps without the last ones. The methods are those of a {@link StoredLog}. */
export interface ReadableJournal extends Pick<StoredLog, 'names' | 'read'> {
  readonly ordinal: number
  readonly length: number
  /** Where the copy is. If one copy cannot be reached, a search skips the others from the same source. */
  readonly source: string
}

export interface FoundCopies {
  /** In no order. A journal may have several copies. */
  readonly copies: readonly ReadableJournal[]
  /** A sentence for each place that could not be asked, and may have further copies. */
  readonly unreadable: readonly string[]
}

/** Lists its copies at the first call, and remembers them. Never rejects. */
export type CopySource = () => Promise<FoundCopies>

/** May reject with StoreUnavailable. */
export type ArchivedJournals = () => Promise<readonly { readonly ordinal: number; readonly log: StoredLog }[]>

interface JournalCopiesInit {
  readonly reader: JournalReader
  readonly pastLogs: PastLogs
  readonly archivedJournals: ArchivedJournals
  readonly clock: Clock
}

export class JournalCopies {
  readonly #init: JournalCopiesInit

  constructor(init: JournalCopiesInit) {
    this.#init = init
  }

  /** A journal of the registry, up to a committed length [read-only-committed]. Its methods reject with SegmentUnreachable. */
  live(extent: Extent): ReadableJournal {
    const { reader } = this.#init
    const { journal, ordinal, length } = extent
    return {
      ordinal,
      length,
      source: 'replicas',
      async *names({ from, to }) {
        for (let next: string | undefined = from; next !== undefined && length > 0;) {
          const page: readonly NameBlocks[] = await reader.places(extent, {
            from: next,
            to,
            limit: PAGE_NAMES,
          })
          yield page
          next = page.length < PAGE_NAMES ? undefined : `${page.at(-1)![0]}\0`
        }
      },
      read: (blockNumbers) => reader.blocksAt(journal, blockNumbers),
    }
  }

  /**
   * Where retired journals are, the nearest first: retained by this peer, retained by other hosts, and in the archive. The
   * archive also has live journals. The methods of their copies reject with StoreUnavailable, within seconds, or BadObject.
   */
  retired(): readonly [here: CopySource, elsewhere: CopySource, archive: CopySource] {
    const { pastLogs } = this.#init
    return [
      once(() => pastLogs.here().then(retainedCopies)),
      once(() => pastLogs.elsewhere().then(retainedCopies)),
      once(() => this.#archived()),
    ]
  }

  async #archived(): Promise<FoundCopies> {
    const { archivedJournals, clock } = this.#init
    const inTime = async <Result>(work: Promise<Result>): Promise<Result> => {
      const done = await within(
        clock,
        work.then((result) => ({ result })),
        ARCHIVE_MS,
        undefined,
      )
      if (done === undefined) throw new StoreUnavailable('the archive does not answer')
      return done.result
    }
    try {
      const journals = await inTime(archivedJournals())
      return {
        copies: journals.map(({ ordinal, log }) => copyOf(ordinal, log, 'archive', inTime)),
        unreadable: [],
      }
    } catch (error) {
      return { copies: [], unreadable: [`older records may be in the archive: ${reasonOf(error)}`] }
    }
  }
}

const retainedCopies = ({ copies, unreadable }: RetainedJournals): FoundCopies => ({
  copies: copies.map(({ ordinal, log, host }) => copyOf(ordinal, log, host)),
  unreadable,
})

function copyOf(
  ordinal: number,
  log: StoredLog,
  source: string,
  inTime = <Result>(work: Promise<Result>) => work,
): ReadableJournal {
  return {
    ordinal,
    length: log.entry.length,
    source,
    async *names(span: NameSpan) {
      const pages = log.names(span)
      for (let page = await inTime(pages.next()); !page.done; page = await inTime(pages.next()))
        yield page.value
    },
    read: (blockNumbers) => inTime(log.read(blockNumbers)),
  }
}

function once(ask: CopySource): CopySource {
  let asked: Promise<FoundCopies> | undefined
  return () => {
    asked ??= ask()
    return asked
  }
}
