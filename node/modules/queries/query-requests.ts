// The requests of the change feed, and those to the replicas of an index (ADR 0061).

import type { BlockPosition } from '../../../checkpoint/records/records.ts'
import {
  amount,
  bytes,
  count,
  flag,
  list,
  nullable,
  object,
  oneOf,
  optional,
  type ShapeReader,
  text,
  tuple,
  variants,
} from '../../../checkpoint/shapes.ts'
import type { ActorKey, BootId, LogKey, StoreId } from '../../../mesh/ids.ts'
import type { Ballot } from '../../../mesh/log-types.ts'
import type { IndexStatus } from '../../api/indexes.ts'
import { requestToEachHost, requestType } from '../../driver/mesh-handle.ts'
import { type Ticket, ticket } from '../../driver/parcels.ts'
import { actor, log, name, singleActor } from '../../driver/registry-shapes.ts'
import { attempt, type TransactionAttempt } from '../../kernel/messages/transaction-frames.ts'
import type { Extent } from '../../kernel/storage/inventory/cold-segment-inventory.ts'

/** A writer holds a {@link TAIL} with `after` for at most this long, so that a reader soon notices a lost connection. */
export const TAIL_WAIT_MS = 3000
/** A replica holds a {@link QUERY} with `watch` for at most this long, so that it forgets watches that have ended. */
export const WATCH_WAIT_MS = 30_000
/** Names in one {@link STATES}. Making their rows takes a few milliseconds. */
export const NAMES_PER_BATCH = 128
/** Names in one {@link STATES} of a scan that somebody waits for. A request costs as much as dozens of small states. */
export const NAMES_PER_BULK = 8 * NAMES_PER_BATCH
/** Names in one {@link STATES} of a walk. The more it has, the more of them share a block. */
export const NAMES_PER_WALK = 4 * NAMES_PER_BULK
export const MOST_ROWS = 1000
/** The most shared keys that the status of a unique index lists. */
export const MOST_DUPLICATES = 100
/** The most prefixes of one query. Each costs a read of the table. */
export const MOST_PREFIXES = 1000

const place = tuple<BlockPosition>(count, count)

/** What the header of a block says about one record. `entry` is the record's index in that header. */
export type Mention = readonly [
  actor: ActorKey,
  epoch: number,
  incarnation: number,
  sequence: number,
  block: number,
  entry: number,
  changedAt?: BlockPosition,
]

const mentions = list(tuple<Mention>(singleActor, count, count, count, count, count, optional(place)))

export interface ScanRequest {
  readonly journal: LogKey
  readonly type: string
  readonly from: number
  readonly to: number
}

export interface Scanned {
  /** The blocks before this one were read. It is above the request's `from`. */
  readonly to: number
  /** The last record of each actor in those blocks, in the journal's order. */
  readonly mentions: readonly Mention[]
}

/** To a replica of a journal. */
export const SCAN = requestType(
  'scan',
  object<ScanRequest>({ journal: log, type: name, from: count, to: count }),
  object<Scanned>({ to: count, mentions }),
)

/** A position in all journals: it includes those with an ordinal below `next`, but those in `partial` only up to an offset. */
export type JournalCut = readonly [
  next: number,
  partial: readonly (readonly [ordinal: number, offset: number])[],
]
export const cut = tuple<JournalCut>(count, list(place))

/**
 * What a reader wants of each actor. For all but `stored`, the owner first brings the state to the shape of its own class.
 *
 * - `stored`: the state as it is.
 * - `converted`: nothing more.
 * - `states`: the state. `version` is that of the reader's class, if it has named one.
 * - `read`: the same as a call would see it: after the outcome of a transaction, and in that version, if the class can make it.
 * - `rows`: the rows in these indexes, and the state if the reader's class could make better ones.
 *
 * With `cut`, the actor is wanted as it was before the transactions from that stamp on (watches/cuts.ts).
 */
export type WantedState =
  | { readonly kind: 'stored' }
  | { readonly kind: 'converted' }
  | { readonly kind: 'states'; readonly version?: number | undefined }
  | { readonly kind: 'read'; readonly version?: number | undefined; readonly cut?: number | undefined }
  | {
      readonly kind: 'rows'
      readonly version: number
      readonly indexes: readonly (readonly [name: string, definition: string])[]
      readonly cut?: number | undefined
    }

const wanted = variants<WantedState, 'kind'>('kind', {
  stored: {},
  converted: {},
  states: { version: optional(count) },
  read: { version: optional(count), cut: optional(count) },
  rows: { version: count, indexes: list(tuple(name, name)), cut: optional(count) },
})

export interface StatesRequest {
  /** With the epochs of their shards. */
  readonly actors: readonly (readonly [actor: ActorKey, epoch: number])[]
  /** Leaves out the actors whose newest record the pass meets anyway: in `cut`, but in another journal or from `at` on. */
  readonly unless?: { readonly cut: JournalCut; readonly at: BlockPosition } | undefined
  readonly want: WantedState
  readonly isBackground: boolean
  /** The reader is going through all actors of the type. */
  readonly isFirstPass?: boolean | undefined
  /**
   * The reader fetches an answer that no frame can carry, if its ticket comes within this time. Without this field, the bytes
   * of such a state stay empty.
   */
  readonly ticketWithinMs?: number | undefined
}

const actors: ShapeReader<StatesRequest['actors']> = list(tuple(singleActor, count), NAMES_PER_WALK)

/** To the owner of the actors. The answer has the states of the first few, and none if the reader's link is busy. */
export const STATES = requestType(
  'states',
  object<StatesRequest>({
    actors,
    unless: optional(object<NonNullable<StatesRequest['unless']>>({ cut, at: place })),
    want: wanted,
    isBackground: flag,
    isFirstPass: optional(flag),
    ticketWithinMs: optional(amount()),
  }),
  (answer): Uint8Array | Ticket => (ArrayBuffer.isView(answer) ? bytes(answer) : ticket(answer)),
)

export interface ShardNamesRequest {
  readonly shards: readonly (readonly [shard: ActorKey, epoch: number])[]
  /** Only the keys that follow this text are wanted. */
  readonly after: string
}

export interface ShardNames {
  /** The actors that the owner has in memory, awake or asleep, in order. */
  readonly names: readonly ActorKey[]
  /** The journals that have all other actors of the shards. */
  readonly others: readonly Extent[]
}

/** To the owner of the shards (feed/shard-names.ts). */
export const SHARD_NAMES = requestType(
  'shardNames',
  object<ShardNamesRequest>({ shards: list(tuple(actor, count)), after: text() }),
  object<ShardNames>({
    names: list(text<ActorKey>()),
    others: list(object<Extent>({ journal: log, ordinal: count, length: count })),
  }),
)

export type ActorInBlock = readonly [actor: ActorKey, journal: LogKey, block: number]

/** To the owner of the actors (feed/states-in-memory.ts). The answer is encoded like that to a {@link STATES}, and has a line for each. */
export const STATES_IN_BLOCKS = requestType(
  'statesInBlocks',
  list(tuple<ActorInBlock>(singleActor, log, count), NAMES_PER_BULK),
  bytes,
)

export interface TailRequest {
  readonly journal: LogKey
  readonly type: string
  /** Changes of the type that relaxed durability has deferred are written first. */
  readonly flush?: boolean
  /** The answer waits until a block from this one on has a record of the type. */
  readonly after?: number
  /** Asks for the changes from that block on, too. `known`: the reader has all states as of this cut. */
  readonly changes?:
    | { readonly from: number; readonly known: JournalCut; readonly want: WantedState }
    | undefined
  /** With `changes`: only their mentions are wanted. */
  readonly omitsStates?: boolean | undefined
}

export interface JournalTail {
  /** The number of acknowledged blocks. */
  readonly length: number
  /** No block from this one on has a record of the type. */
  readonly ofType: number
  /** The writer's class has relaxed durability, so a `flush` may bring changes that no block has yet. */
  readonly defers?: boolean | undefined
  /** For `changes`, if the writer has them in memory: what a {@link SCAN} would give. */
  readonly mentions?: readonly Mention[] | undefined
  /** For an index: the rows of each of `mentions`, or null, encoded like the answer to a {@link STATES} (changed-rows.ts). */
  readonly rows?: Uint8Array | undefined
  /** With `mentions`: the first few changed actors without `rows`, and the answer to a {@link STATES} for them. */
  readonly states?: readonly [actors: StatesRequest['actors'], answer: Uint8Array] | undefined
}

/** To the writer of an open journal. */
export const TAIL = requestToEachHost(
  'tail',
  object<TailRequest>({
    journal: log,
    type: name,
    flush: optional(flag),
    after: optional(count),
    changes: optional(object<NonNullable<TailRequest['changes']>>({ from: count, known: cut, want: wanted })),
    omitsStates: optional(flag),
  }),
  object<JournalTail>({
    length: count,
    ofType: count,
    defers: optional(flag),
    mentions: optional(mentions),
    rows: optional(bytes),
    states: optional(tuple<NonNullable<JournalTail['states']>>(actors, bytes)),
  }),
)

export type VouchRequest = readonly (readonly [journal: LogKey, store: StoreId, length: number])[]

/** To a replica of open journals: for each, whether that store has certainly acknowledged no more than `length` blocks. */
export const VOUCH = requestType(
  'vouch',
  list(tuple<VouchRequest[number]>(log, text<StoreId>(), count)),
  list(flag),
)

/** To an owner of the type's shards: a digest of the fields of its class. */
export const SHAPE = requestType('shape', object<{ readonly type: string }>({ type: name }), name)

/** Where a row sorts among the rows of several prefixes: first by the `rest` after its prefix, and then by the prefix. */
export type RowPosition = readonly [rest: string, prefix: string]

/**
 * What a query wants of which rows, in sortable texts. selection.ts says which rows those are.
 *
 * - `page`: the rows.
 * - `count`: their number.
 * - `counts`: their number under each prefix.
 * - `groups`: their number for each value of the part after the only prefix.
 */
export interface Selection {
  readonly kind: 'page' | 'count' | 'counts' | 'groups'
  /** Each row of a page gets its actor's state. The asking peer reads those states, so a replica ignores this field. */
  readonly states?: boolean | undefined
  /** All have the same number of parts. Only those of `counts` may repeat. Without any, nothing is selected. */
  readonly prefixes: readonly string[]
  /** The bounds of what follows a prefix: `from` ≤ rest < `to`. */
  readonly from: string
  readonly to: string
  /** Set for bounds with several parts: a row is selected only if the parts after its prefix have these types. */
  readonly types?: readonly string[] | undefined
  readonly reverse: boolean
  /** For a following page: the position at which the page before has ended, and that page's `QueryAnswer.orders`. */
  readonly after?: RowPosition | undefined
  readonly orders?: readonly number[] | undefined
  /** The most rows or groups. 0 for the other kinds. */
  readonly limit: number
}

/** An actor that the asker's transaction has changed, with the encoded entries that it has there. */
export type OwnRows = readonly [name: string, entries: Uint8Array]

/** What a query has if it is a part of a transaction. */
export interface OfTransaction {
  /** All rows have to be from this definition. Default: the replica's. */
  readonly definition?: string | undefined
  /** These entries count in place of the stored rows of their actors. */
  readonly own: readonly OwnRows[]
}

export interface QueryRequest {
  readonly type: string
  readonly index: string
  /** Names of actors for which the asking replica has failed to make entries. It wants their last ones [unfit-keeps-rows]. */
  readonly kept?: readonly string[] | undefined
  /** Without `selection` and `kept`, only the index's status is wanted. */
  readonly selection?: Selection | undefined
  readonly transaction?: OfTransaction | undefined
  /** The answer waits until its result has another digest than `seen`, or the same watch asks again. */
  readonly watch?: { readonly id: string; readonly seen: string } | undefined
  /** The rows are wanted as they were before the transactions from this stamp on (watches/cuts.ts). */
  readonly cut?: number | undefined
}

/** For each sortable key, the two lowest names of the actors that have it. Two, because one may be the asker's own. */
export type NamesByKey = readonly (readonly [key: string, names: readonly string[]])[]

/** The encoded entries of an actor, with the definition of the index that has made them. */
export type KeptRows = readonly [definition: string, entries: Uint8Array]

/** A result that comes with a `why` is `incomplete` because a migration changes the rows (replica/old-rows.ts). */
export interface QueryAnswer extends IndexStatus {
  /** For `kept`: the entries of each actor, or null. The list ends early if they are large. */
  readonly kept?: readonly (KeptRows | null)[]
  /** With a page: the IDs of the replica's order of rows (`StoredIndex.orders`), which go into the page's cursor. */
  readonly orders?: readonly number[]
  /** With a page that has not reached the end of its selection: the position of the first row after it. */
  readonly following?: RowPosition | undefined
  /** The page cannot be continued here, because a release may have changed the keys since the page before. */
  readonly isReordered?: boolean
  /** The result is empty, and the keys under the prefixes have this type instead of that of the bounds [bound-fits-keys]. */
  readonly otherKeyType?: string | undefined
  /** The result is left out, because the watch has it already. */
  readonly isSeen?: boolean
  /** An encoded page, count or page of counts, if the index is ready. */
  readonly result?: Uint8Array
  /** Tells which transactions the result has (watches/recent-commits.ts). Missing if that is not known. */
  readonly committed?: number | undefined
  /** About how long the replica has worked for this answer. */
  readonly costMs?: number
}

export const MOST_ORDERS = 5
export const orderNames = list(count, MOST_ORDERS)
const bound = text(4096)
export const position = tuple<RowPosition>(bound, bound)
/** A key has up to 1,000 characters. */
const MOST_PARTS = 1000
const namesByKey = list(tuple<NamesByKey[number]>(bound, list(text())))

const selection = object<Selection>({
  states: optional(flag),
  kind: oneOf('page', 'count', 'counts', 'groups'),
  prefixes: list(bound, MOST_PREFIXES),
  from: bound,
  to: bound,
  types: optional(list(name, MOST_PARTS)),
  reverse: flag,
  after: optional(position),
  orders: optional(orderNames),
  limit: count,
})

/** The rows that a query has depended on. Without `definition`, the asker's class lacks the index. */
export interface ReadRange {
  readonly index: string
  readonly definition?: string | undefined
  readonly selection: Selection
}

const indexVersion = { index: name, definition: optional(name) }
const readRange = object<ReadRange>({ ...indexVersion, selection })

// The kernel knows no indexes, so a transaction carries the following types as bytes (kernel/transaction/ranges.ts).

/** The index in which a transaction wants the rows of the actors that it has changed. The kernel calls it `table`. */
export const indexOfRange = object<Omit<ReadRange, 'selection'>>(indexVersion)

/** Where the logs of a type's hosts stood before a read (range-reads.ts). */
export interface LogPositions {
  /** A digest of the peers that the reader has known. */
  readonly membership: string
  /** One for each host, in the order of their boots. */
  readonly positions: readonly number[]
}

/** A query that an attempt has made. */
export interface RangeRead {
  readonly type: string
  readonly range: ReadRange
  readonly marks: LogPositions
}

export const rangeRead = object<RangeRead>({
  type: name,
  range: readRange,
  marks: object<LogPositions>({ membership: name, positions: list(count) }),
})

/** The sortable keys whose rows a change of one actor moves in one index. `updated`: only the value changes. */
export type IndexMoves = readonly [
  index: string,
  definition: string,
  addedOrRemoved: readonly string[],
  updated: readonly string[],
]

/** In an index that is not listed with its definition, any row of the actor may move. */
export type RowMoves = readonly IndexMoves[]

export const rowMoves = list(tuple<IndexMoves>(text(), text(), list(text()), list(text())))

export interface MarkRequest extends Pick<LogPositions, 'membership'> {
  /** No later boot of the peer may answer in its place. */
  readonly boot: BootId
  readonly type: string
}

/** To each host of a type, before a transaction reads an index: the position in its log of the rows that move. */
export const MARK = requestToEachHost(
  'mark',
  object<MarkRequest>({ boot: text<BootId>(), type: text(), membership: text() }),
  count,
)

export interface UnmovedRequest extends Pick<MarkRequest, 'boot' | 'type'> {
  readonly attempt: TransactionAttempt
  readonly reads: readonly (readonly [range: ReadRange, mark: number])[]
}

/** To the same hosts, at the commit: true if no other call has moved a row in these ranges since their marks. */
export const UNMOVED = requestToEachHost(
  'unmoved',
  object<UnmovedRequest>({
    boot: text<BootId>(),
    type: text(),
    attempt,
    reads: list(tuple(readRange, count)),
  }),
  flag,
)

export const QUERY = requestType(
  'query',
  object<QueryRequest>({
    type: name,
    index: name,
    kept: optional(list(text(), NAMES_PER_BATCH)),
    selection: optional(selection),
    transaction: optional(
      object<OfTransaction>({ definition: optional(name), own: list(tuple<OwnRows>(text(), bytes)) }),
    ),
    watch: optional(object<NonNullable<QueryRequest['watch']>>({ id: name, seen: name })),
    cut: optional(count),
  }),
  object<QueryAnswer>({
    ready: flag,
    progress: amount(1),
    rows: count,
    why: text(),
    duplicates: optional(list(list(text()))),
    outdated: optional(count),
    failed: optional(count),
    failures: optional(list(object({ name: text(), why: text() }))),
    kept: optional(list(nullable(tuple<KeptRows>(name, bytes)))),
    orders: optional(orderNames),
    following: optional(position),
    isReordered: optional(flag),
    otherKeyType: optional(name),
    isSeen: optional(flag),
    result: optional(bytes),
    committed: optional(count),
    costMs: optional(amount()),
  }),
)

const ballot = object<Ballot>({ n: count, boot: text<BootId>() })

export interface ClaimRequest {
  readonly type: string
  /** The name of a unique index. */
  readonly index: string
  /** The name of the claiming actor. */
  readonly name: string
  /** The index function fails for the actor's present state, so the change is a repair. */
  readonly isRepair: boolean
  /** See `Claimant.isConversion`. */
  readonly isConversion?: boolean | undefined
  /** Sortable keys, for which the asker has noted its intent. */
  readonly keys: readonly string[]
  /** The definition of the index that has made `keys`. */
  readonly definition: string
  /** The `IndexInfo.text` of the function that has made `keys`. 0.7 does not know this field. */
  readonly text?: string | undefined
  /** The asker has seen that another owner makes other keys of the same state. 0.7 does not know this field. */
  readonly differs?: boolean | undefined
  /** The highest ballot that the asker has promised for this index. */
  readonly promised?: Ballot | undefined
  /** A digest of the owners of the type's shards, as the asker knows them. */
  readonly placement: string
}

export interface Ruling {
  /** Why the index cannot tell yet; otherwise empty. */
  readonly why: string
  /** The actors that have the keys. */
  readonly holders: NamesByKey
  /** The actors that are about to take the keys. */
  readonly rivals: NamesByKey
  /** Another function than the asker's may have made rows [doubted-rows-prove-nothing]. 0.7 does not know this field. */
  readonly isInDoubt?: boolean | undefined
  /** The only reason for `isInDoubt` is a new host of a type with few actors [precaution-is-cheap]. */
  readonly isPrecaution?: boolean | undefined
}

/** From the owner of an actor to a replica of the index (ADR 0061). */
export const CLAIM = requestType(
  'claim',
  object<ClaimRequest>({
    type: name,
    index: name,
    name: text(),
    isRepair: flag,
    isConversion: optional(flag),
    keys: list(bound, MOST_ROWS),
    definition: name,
    text: optional(name),
    differs: optional(flag),
    promised: optional(ballot),
    placement: name,
  }),
  object<Ruling>({
    why: text(),
    holders: namesByKey,
    rivals: namesByKey,
    isInDoubt: optional(flag),
    isPrecaution: optional(flag),
  }),
)

export interface OpinionRequest extends Pick<ClaimRequest, 'type' | 'index' | 'name'> {
  /** The encoded state that the actor is about to get. */
  readonly state: Uint8Array
  /** See `Claimant.partners`. */
  readonly partners: readonly string[]
}

export interface Opinion extends Pick<Ruling, 'why'> {
  readonly isTaken: boolean
}

/** From the owner of an actor to a host with another function: whether that function finds a new value of the state taken. */
export const OPINION = requestToEachHost(
  'opinion',
  object<OpinionRequest>({ type: name, index: name, name: text(), state: bytes, partners: list(text()) }),
  object<Opinion>({ why: text(), isTaken: flag }),
)

export interface IntentsRequest extends Pick<ClaimRequest, 'type' | 'index'> {
  /** No later boot of the peer may answer in its place. */
  readonly boot: BootId
  readonly ballot: Ballot
}

export interface Intents {
  /** The ballot of the request, unless the owner has promised a higher one. */
  readonly promised: Ballot
  readonly intents: NamesByKey
}

/** From the arbiter to the owners of the type's shards: which keys their actors are about to take. */
export const INTENTS = requestToEachHost(
  'intents',
  object<IntentsRequest>({ boot: text<BootId>(), type: name, index: name, ballot }),
  object<Intents>({ promised: ballot, intents: namesByKey }),
)
