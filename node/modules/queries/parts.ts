// What the feeds and indexes of one peer share.

import type { LogStore } from '../../../checkpoint/store/port.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import type { Elsewhere } from '../../kernel/activation/shared/elsewhere.ts'
import type { ActorTurns } from '../../kernel/activation/shared/turns.ts'
import type { CallServices } from '../../kernel/call/call-init.ts'
import type { Hosting, PeerParts } from '../../kernel/host/hosting.ts'
import type { Extent } from '../../kernel/storage/inventory/cold-segment-inventory.ts'
import type { TypeInfo } from '../../kernel/type/type-info.ts'
import type { PastLogs } from '../past/history/past-logs.ts'
import type { InputSource } from '../watches/inputs.ts'
import type { RecentCommits } from '../watches/recent-commits.ts'
import type { BootRequests } from './boot-requests.ts'
import type { Selection } from './query-requests.ts'

/** Where the names of a type were when a walk began, as far as they follow `after`. */
export interface Roster {
  readonly type: string
  readonly after: string
  /** In order. */
  readonly inMemory: readonly ActorKey[]
  /** The journals that have all other names. */
  readonly extents: readonly Extent[]
}

/** The first names of a roster that follow `after`, in order. */
export interface WalkPage {
  readonly roster: Roster
  readonly after: string
  readonly names: readonly ActorKey[]
  readonly isLast: boolean
}

/** Implemented and explained in feed/shard-names.ts. */
export interface WalkNames {
  /**
   * The page with the names that come next after `after`; it may begin earlier. `last`: a page that this walk has had.
   * Catch up with the registry first.
   */
  of(walk: string, type: string, after: string, last?: WalkPage): Promise<WalkPage>
  drop(walk: string): void
  stop(): void
}

export interface QueryParts extends PeerParts, Pick<CallServices, 'closed' | 'checkOpen'> {
  readonly store: LogStore
  readonly pastLogs: PastLogs
  readonly hosting: () => Hosting
  /** The transactions that the current boot remembers. */
  readonly commits: () => RecentCommits
  /** For live queries: a selection of an index, and a stored state. `info`: the class that the reader has named, if any. */
  readonly indexInput: (
    type: string,
    index: string,
    selection: Selection,
    tolerance: Tolerance,
  ) => InputSource
  readonly stateInput: (actor: ActorKey, info: TypeInfo | undefined) => InputSource
  readonly requests: BootRequests
  readonly readers: Readers
  readonly nameLists: WalkNames
  /** A single peer answers many reads from memory. Without turns, a loop of such reads would starve the event loop. */
  readonly turns: ActorTurns
  readonly elsewhere: Elsewhere
  /** The actors of the type with the lowest names. */
  readonly firstActors: (type: string, limit: number) => Promise<readonly ActorKey[]>
}

/** Pauses between attempts: a registry lags by milliseconds, and a failover takes about a second. */
export const RETRY_MS = [5, 500] as const
/** For a request that waits for nothing but a disk or a quorum. */
export const ANSWER_MS = 3000
/** After failures for this long, a watch is not live any more. */
export const STALE_MS = 2000
/** Enough to build an index of some thousand actors, so a small app never sees that it is not ready. */
export const BUILDING_MS = 5000
/** The states of so many actors can be read while a call waits. */
export const FEW_ACTORS = 1000
/** The time-out for one replica: enough to catch up, and to count a million rows. */
export const QUERY_MS = 10_000

/** Counts the watches and feeds of a peer that may lack a change, such as during a pause. A test mesh waits for them. */
export class Readers {
  behind = 0

  /** Counts a reader as behind while `work` runs. */
  reading<Result>(work: Promise<Result>): Promise<Result> {
    this.behind++
    return work.finally(() => this.behind--)
  }

  /** Within `reading`: does not count the reader while `work` waits for a change. */
  waiting<Result>(work: Promise<Result>): Promise<Result> {
    this.behind--
    return work.finally(() => this.behind++)
  }
}

/** Which `incomplete` results a reader of an index takes: none, those due to failed actors and duplicates, or all. */
export type Tolerance = 'none' | 'failures' | 'all'
