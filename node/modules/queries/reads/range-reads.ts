// Makes the ranges that a transaction reads a part of it (ADR 0072). A range has no actor that could be locked, so the commit
// checks that no row has moved in it since the read. Only the hosts can tell that: an index skips states, and would miss a row that
// has come and gone.
//
// Ada and Bob each find room 7 free, and book it:
//
//     Ada's transaction                  the hosts of Booking                  Bob's transaction
//     asks for a *mark* ───────────────▶ begin to log the rows that move ◀──── asks for a mark
//     reads the index: no booking                                              reads the index: no booking
//     prepares Booking/a ──────────────▶ log its new row, and that of b ◀───── prepares Booking/b
//     validates ───────────────────────▶ find b after Ada's mark, and wait
//                                        find a after Bob's mark: no ◀──────── validates, aborts, and runs again
//     commits ◀───────────────────────── b was aborted: yes
//
// - [mark-before-read] A host gives its mark when all earlier changes are durable. So each change is in the index or in the log.
// - [ranges-validate-after-prepare] A transaction's own moves are in the logs before it validates. So of two that write into each
//   other's ranges, at least one finds the other.
// - [older-awaits-younger] A validation that finds only younger transactions waits for their outcomes. Otherwise both could abort.
// - [same-hosts-throughout] A validation fails if any peer has started or ended since the mark. Such a peer may have had a shard, and
//   its log was not asked.

import { hash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import type { ActorLog } from '../../../../checkpoint/records/actor-log.ts'
import { decode, encode } from '../../../../checkpoint/records/codec.ts'
import { capabilityAt } from '../../../../mesh/capabilities.ts'
import { type ActorKey, type BootId, nameOfActor, typeOfActor } from '../../../../mesh/ids.ts'
import { liveHostsOf } from '../../../../mesh/registry/migrations.ts'
import type { RegistryState } from '../../../../mesh/registry/types.ts'
import { MeshError } from '../../../api/errors.ts'
import {
  compareAges,
  nameOfAttempt,
  type TransactionAttempt,
} from '../../../kernel/messages/transaction-frames.ts'
import { LONGEST_ATTEMPT_MS } from '../../../kernel/transaction/limits.ts'
import type { RangeValidator, TentativeState } from '../../../kernel/transaction/ranges.ts'
import { eraOf } from '../feed/cursor.ts'
import { ANSWER_MS, type QueryParts } from '../parts.ts'
import type { IndexMoves } from '../query-requests.ts'
import {
  indexOfRange,
  type LogPositions,
  MARK,
  type MarkRequest,
  type RowMoves,
  rangeRead,
  rowMoves,
  UNMOVED,
  type UnmovedRequest,
} from '../query-requests.ts'
import { encodeEntries, entriesIn, storedEntries } from '../rows/index-entries.ts'
import { type Entries, type IndexInfo, indexesOf } from '../rows/indexes.ts'
import { ANY_ROW, affects } from '../rows/selection.ts'

/** The size of one type's `MoveLog`. A transaction whose mark has dropped out of the log runs again. */
const MOST_LOG_BYTES = 8 * 1024 * 1024
/** How long a transaction can use its mark: enough for its code and its votes. */
const LEASE_MS = 2 * LONGEST_ATTEMPT_MS
/** About the memory of a move beside its keys. */
const MOVE_BYTES = 256

interface LoggedMove {
  readonly position: number
  readonly name: string
  readonly moves: RowMoves
  /** Set if a transaction's attempt has only prepared the change, and may still abort. */
  readonly prepared:
    | { readonly attempt: TransactionAttempt; readonly isAborted: Promise<boolean> }
    | undefined
  readonly bytes: number
  /** On the monotonic clock. */
  readonly loggedAt: number
}

interface MoveLog {
  /** Oldest first. */
  readonly moves: Set<LoggedMove>
  /** No move from this position on is missing. */
  completeFrom: number
  bytes: number
  /** When every transaction with a mark has ended, so that the log can go. */
  neededUntil: number
}

const bootDigests = new WeakMap<RegistryState, string>()

/** A digest that changes when a peer starts or ends [same-hosts-throughout], or actors of the type vanish without a record. */
function membershipOf(registry: RegistryState, type: string): string {
  if (!bootDigests.has(registry)) {
    const boots = Array.from(registry.boots.values(), ({ boot, status }) => `${boot} ${status}`)
    bootDigests.set(registry, hash('sha256', boots.sort().join(), 'base64url'))
  }
  return `${bootDigests.get(registry)} ${eraOf(registry, type)}`
}

const hostsOf = (registry: RegistryState, type: string): readonly BootId[] =>
  liveHostsOf(registry, type)
    .map(({ boot }) => boot)
    .sort()

export class RangeReads implements RangeValidator {
  readonly #parts: QueryParts
  /** By type, while transactions read its indexes. Changes of other types cost nothing. */
  readonly #logs = new Map<string, MoveLog>()
  /** The position of the next move. All types share this counter. */
  #position = 0

  constructor(parts: QueryParts) {
    this.#parts = parts
    parts.mesh.answer(MARK, (asked) => this.#mark(asked))
    parts.mesh.answer(UNMOVED, (asked) => this.#areUnmoved(asked))
  }

  // In a transaction

  /** Call it before the read [mark-before-read]. Rejects if a host does not answer. */
  async marks(type: string): Promise<LogPositions> {
    const { mesh, requests } = this.#parts
    const membership = membershipOf(mesh.registry!, type)
    const ask = (boot: BootId) => requests.ask(boot, MARK, { boot, type, membership }, ANSWER_MS)
    return { membership, positions: await Promise.all(hostsOf(mesh.registry!, type).map(ask)) }
  }

  async validate(
    attempt: TransactionAttempt,
    encoded: readonly Uint8Array[],
    timeoutMs: number,
  ): Promise<boolean> {
    const ranges = encoded.map((each) => rangeRead(decode(each)))
    const { mesh, requests } = this.#parts
    const hasSameHosts = (): boolean =>
      ranges.every(({ type, marks }) => marks.membership === membershipOf(mesh.registry!, type))
    const checkHosts = (): void => {
      if (!hasSameHosts()) throw new Error('a peer has started or ended since the read') // [same-hosts-throughout]
    }
    if (!hasSameHosts()) await mesh.catchUp(timeoutMs) // The peer that has read may be ahead of this one.
    checkHosts()
    const asked = [...Map.groupBy(ranges, ({ type }) => type)].flatMap(([type, its]) =>
      hostsOf(mesh.registry!, type).map((boot, n) => {
        const reads = its.map(({ range, marks }) => [range, marks.positions[n]!] as const)
        return requests.ask(boot, UNMOVED, { boot, type, attempt, reads }, timeoutMs)
      }),
    )
    const [answers] = await Promise.all([Promise.all(asked), mesh.catchUp(timeoutMs)])
    checkHosts()
    return answers.every(Boolean)
  }

  // At a host

  /** The entries of `actor` in a transaction's tentative state, for the index that `table` names. Throws INDEX_NOT_READY. */
  rowsOf(
    actor: ActorKey,
    table: Uint8Array,
    { state, isChanged, attribution }: TentativeState,
  ): Uint8Array | undefined {
    if (state === undefined) return encodeEntries(new Map())
    const type = typeOfActor(actor)
    const { index, definition } = indexOfRange(decode(table))
    const declared = indexesOf(this.#parts.types.find(type)).find(
      (each) => each.name === index && each.definition === (definition ?? each.definition),
    )
    if (declared === undefined && isChanged)
      throw new MeshError(
        'INDEX_NOT_READY',
        `the transaction reads ${type}.indexes.${index}, and changes ${actor}, whose host lacks that index, or has another version of it. Try it again when the deployment has reached all hosts`,
      )
    const entries = declared && entriesIn(declared, state, nameOfActor(actor), attribution)
    return entries instanceof Map ? encodeEntries(entries) : undefined
  }

  movesBetween(
    actor: ActorKey,
    before: object | undefined,
    after: object | undefined,
  ): Uint8Array | undefined {
    const moves = movesFrom(this.#parts, actor, before)(after)
    return moves && encode(moves)
  }

  prepared(
    actor: ActorKey,
    moves: Uint8Array,
    attempt: TransactionAttempt,
    isAborted: Promise<boolean>,
  ): void {
    this.#add(actor, rowMoves(decode(moves)), { attempt, isAborted })
  }

  replaced(actor: ActorKey): void {
    this.#add(actor, ANY_ROW)
  }

  observe(actor: ActorKey, log: ActorLog, isConversion = false): (() => void) | undefined {
    if (this.#logs.size === 0 || this.#logOf(typeOfActor(actor)) === undefined) return undefined
    if (log.taskQueue.prepared?.moves) return undefined // `prepared` has logged these moves already.
    if (!isConversion && log.version !== this.#parts.types.find(typeOfActor(actor))?.version)
      return () => this.replaced(actor)
    const before = log.absence || log.isBeingCreated ? undefined : log.state
    const movesTo = movesFrom(this.#parts, actor, before, isConversion)
    return () => {
      const moves = movesTo(log.absence ? undefined : log.state)
      if (moves !== undefined) this.#add(actor, moves)
    }
  }

  #add(actor: ActorKey, moves: RowMoves, prepared?: LoggedMove['prepared']): void {
    const log = this.#logOf(typeOfActor(actor))
    if (log === undefined) return
    const keys = moves.flatMap(([, , addedOrRemoved, updated]) => [...addedOrRemoved, ...updated])
    const bytes = keys.reduce((sum, key) => sum + 2 * key.length, MOVE_BYTES)
    const loggedAt = this.#parts.clock.now()
    const move = { position: this.#position++, name: nameOfActor(actor), moves, prepared, bytes, loggedAt }
    const remove = (each: LoggedMove): void => {
      if (log.moves.delete(each)) log.bytes -= each.bytes
    }
    log.moves.add(move)
    log.bytes += bytes
    void prepared?.isAborted.then((isAborted) => isAborted && remove(move))
    for (const oldest of log.moves) {
      if (log.bytes <= MOST_LOG_BYTES && oldest.loggedAt + LEASE_MS > loggedAt) break
      remove(oldest)
      log.completeFrom = oldest.position + 1
    }
  }

  #logOf(type: string): MoveLog | undefined {
    const log = this.#logs.get(type)
    if (log === undefined || this.#parts.clock.now() < log.neededUntil) return log
    this.#logs.delete(type)
    return undefined
  }

  async #mark({ boot, type, membership }: MarkRequest): Promise<number> {
    const { mesh, clock, hosting } = this.#parts
    // Which changes are logged depends on the indexes of the other hosts (`hasAllIndexes`).
    if (boot !== mesh.boot || membership !== membershipOf(mesh.registry!, type))
      throw new Error('knows of other peers at present')
    // A new log starts above all marks that an earlier log of the type has given, so those fail their validation.
    const log = this.#logOf(type) ?? {
      moves: new Set(),
      completeFrom: ++this.#position,
      bytes: 0,
      neededUntil: 0,
    }
    log.neededUntil = clock.now() + LEASE_MS
    this.#logs.set(type, log)
    const mark = this.#position
    await hosting().host.written(type) // [mark-before-read]
    return mark
  }

  async #areUnmoved({ boot, type, attempt, reads }: UnmovedRequest): Promise<boolean> {
    const log = this.#logOf(type)
    const first = Math.min(...reads.map(([, mark]) => mark))
    if (boot !== this.#parts.mesh.boot || log === undefined || first < log.completeFrom) return false
    const own = nameOfAttempt(attempt)
    const younger: Promise<boolean>[] = []
    for (const { position, name, moves, prepared } of log.moves) {
      if (position < first || (prepared && nameOfAttempt(prepared.attempt) === own)) continue
      if (!reads.some(([range, mark]) => position >= mark && affects(moves, name, range))) continue
      if (prepared === undefined || compareAges(prepared.attempt, attempt) < 0) return false
      younger.push(prepared.isAborted) // [older-awaits-younger]
    }
    return (await Promise.all(younger)).every(Boolean)
  }
}

// Which rows a change moves. Only the transactions that have read such a row conflict with the change, and only the queries that
// select one wait for it while it is prepared (held-rows.ts).

/** The most keys that are listed for one index. More count as moving all rows, so that prepared entries and logs stay small. */
const MOST_KEYS = 1000

/** Returns the moves that lead to the state `after`. Undefined if no row moves in any host's indexes. */
type MovesTo = (after: object | undefined) => RowMoves | undefined

/**
 * Reads `before` at once, because the change may alter that state in place. An undefined state: the actor does not exist.
 * With `isConversion`, a function that cannot read `before` moves only its new rows. Otherwise each step of a migration that renames
 * a field would conflict with every range.
 */
function movesFrom(
  parts: QueryParts,
  actor: ActorKey,
  before: object | undefined,
  isConversion = false,
): MovesTo {
  const type = typeOfActor(actor)
  const indexes = indexesOf(parts.types.find(type))
  const entriesOf = (index: IndexInfo, state: object | undefined): Entries | Error =>
    state ? storedEntries(parts.shapes, index, actor, state) : new Map()
  const had = indexes
    .map((index) => entriesOf(index, before))
    .map((its) => (isConversion && its instanceof Error ? new Map() : its))
  return (after) => {
    if (before === undefined && after === undefined) return undefined
    const moves = indexes.flatMap((index, n) => movesIn(index, had[n]!, entriesOf(index, after)))
    const isStill =
      moves.length === indexes.length &&
      moves.every(([, , addedOrRemoved, updated]) => addedOrRemoved.length + updated.length === 0)
    return isStill && hasAllIndexes(parts, type) ? undefined : moves
  }
}

/** The moves in one index, as a list of one. Empty if they are unknown or too many, which means that any row may move. */
function movesIn({ name, definition }: IndexInfo, had: Entries | Error, has: Entries | Error): IndexMoves[] {
  if (has instanceof Error) return [[name, definition, [], []]] // the old rows stay [unfit-keeps-rows]
  if (had instanceof Error) return []
  const isUpdated = (key: string): boolean => {
    const [old, next] = [had.get(key)![1], has.get(key)![1]]
    return !Object.is(old, next) && Buffer.compare(encode(old), encode(next)) !== 0
  }
  const addedOrRemoved = [...had.keys(), ...has.keys()].filter((key) => had.has(key) !== has.has(key))
  const updated = [...has.keys()].filter((key) => had.has(key) && isUpdated(key))
  return addedOrRemoved.length + updated.length > MOST_KEYS
    ? []
    : [[name, definition, addedOrRemoved, updated]]
}

/** False during a deployment that adds or changes an index. Another host then makes rows that this one cannot predict. */
function hasAllIndexes({ mesh, types }: QueryParts, type: string): boolean {
  const own = indexesOf(types.find(type)).map(({ name, definition }) => [name, definition])
  return liveHostsOf(mesh.registry!, type).every((host) =>
    Object.entries(capabilityAt(host, type)?.indexes ?? {}).every((its) =>
      own.some((each) => isDeepStrictEqual(each, its)),
    ),
  )
}
