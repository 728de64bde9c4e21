// The index rows that travel with a change. When a host puts an actor's change into a block, the state in memory is exactly that
// of the record, and the guard has usually just run the index functions on it. So the host takes those rows, and gives them to each
// index replica together with the record's mention. No replica makes the host load the state, or run a function again.
//
// A change has no rows here if they are large, if a function fails, or if a migration has made it without an object. Neither has
// the vote of a transaction, whose outcome a replica has to wait for [prepared-keys-hold-index]. The feed then reads the state.
//
// - [rows-are-of-newest-record] Rows are given only while their record is the actor's newest acknowledged one. Otherwise a late
//   acknowledgement in a rolled journal would bring an index older rows after newer ones.

import { type BlockPosition, endsRecord, type RecordPart } from '../../../../checkpoint/records/records.ts'
import { type ActorKey, type LogKey, typeOfActor } from '../../../../mesh/ids.ts'
import type { HostParts } from '../../../kernel/host/residents.ts'
import { Lru } from '../../../kernel/storage/read/lru.ts'
import type { QueryParts } from '../parts.ts'
import type { WantedState } from '../query-requests.ts'
import { type ActorRows, rowsOf, shapeOf } from '../rows/index-entries.ts'
import { indexesOf } from '../rows/indexes.ts'
import { takeEntries } from '../rows/kept-entries.ts'

/** Enough for 3,000 actors with a few rows each. An idle index reads twice a second. */
const MOST_BYTES = 2 * 1024 * 1024
const MOST_BYTES_OF_ACTOR = MOST_BYTES / 16
/** What the objects around an actor's entries take. */
const OVERHEAD_BYTES = 600

interface RowsOfChange {
  /** Encoded, in the order of the class's indexes. Undefined if the actor does not exist. */
  readonly entries: readonly Uint8Array[] | undefined
  readonly version: number
  readonly shape: number
  readonly committed: number
  readonly bytes: number
}

interface AcknowledgedRows extends Pick<RecordPart, 'epoch' | 'incarnation'> {
  readonly rows: RowsOfChange
  readonly changedAt: BlockPosition
  /** Of the last record that has made or repeated the change. */
  sequence: number
}

/** The `Latest` of states-answer.ts, as far as rows need it. */
type LatestRows = readonly [
  incarnation: number,
  sequence: number,
  content:
    | { readonly version: number; readonly rows: readonly ActorRows[]; readonly shape: number }
    | undefined,
  committed: number,
]

export class ChangedRows {
  readonly #parts: QueryParts
  readonly #host: HostParts
  readonly #actors = new Map<ActorKey, AcknowledgedRows>()
  readonly #lru = new Lru<ActorKey>()

  constructor(parts: QueryParts, host: HostParts) {
    this.#parts = parts
    this.#host = host
    host.journals.onBlock((journal, parts) => {
      // Until its last part, a large record changes nothing. Forgetting the rows would make queries wait for that part.
      const records = parts.filter(endsRecord)
      const made = records.map((record) => this.#rowsOf(record))
      return (block) => {
        for (const [n, record] of records.entries()) this.#acknowledged(record, made[n], journal, block)
      }
    })
  }

  /** The actor's newest acknowledged record with its rows. Undefined if `want` needs the state. */
  latest(actor: ActorKey, want: WantedState): LatestRows | undefined {
    const known = this.#actors.get(actor)
    if (known === undefined || want.kind !== 'rows' || want.cut !== undefined) return undefined
    const { epoch, incarnation, sequence } = known
    const { shard, last, activation } = this.#host.residents.inMemory(actor) ?? {}
    const durable = activation?.log.now?.durable ?? last?.sequence
    if (shard?.epoch !== epoch || last?.incarnation !== incarnation || durable !== sequence) return undefined // [rows-are-of-newest-record]
    const { entries, version, shape, committed } = known.rows
    if (entries === undefined) return [incarnation, sequence, undefined, committed]
    const indexes = indexesOf(this.#parts.types.find(typeOfActor(actor)))
    const rows: ActorRows[] = []
    for (const [name, definition] of want.indexes) {
      const its = entries[indexes.findIndex((own) => own.name === name && own.definition === definition)]
      if (its === undefined) return undefined // The replica runs another release.
      rows.push([definition, its])
    }
    return [incarnation, sequence, { version, rows, shape }, committed]
  }

  #rowsOf({ actor, incarnation, sequence, tags }: RecordPart): RowsOfChange | undefined {
    const { shapes, commits } = this.#parts
    const activation = tags?.changedAt ? undefined : this.#host.residents.awake.get(actor)
    const [indexes, log] = [indexesOf(activation?.info), activation?.log.now]
    if (!activation || !log || indexes.length === 0 || log.taskQueue.prepared?.moves) return undefined
    if (log.incarnation !== incarnation || log.sequence !== sequence) return undefined // The state is of a later record.
    if (!log.absence && !(activation.live && shapes.fits(activation.info, log))) return undefined
    const [checked, entries] = [takeEntries(log), [] as Uint8Array[]]
    let bytes = OVERHEAD_BYTES
    for (const index of log.absence ? [] : indexes) {
      const its = checked ? checked.get(index)?.encoded : rowsOf(shapes, index, actor, log.state)[1]
      if (typeof its !== 'object' || bytes + its.length > MOST_BYTES_OF_ACTOR) return undefined
      bytes += its.length
      entries.push(its)
    }
    const { committed } = commits().asOf(actor, undefined)
    const { version, absence } = log
    return { entries: absence ? undefined : entries, version, shape: shapeOf(log), committed, bytes }
  }

  #acknowledged(record: RecordPart, rows: RowsOfChange | undefined, journal: LogKey, block: number): void {
    const { actor, epoch, incarnation, sequence, tags } = record
    const ordinal = rows && this.#host.journals.ordinalOf(journal)
    if (rows && ordinal) {
      this.#actors.set(actor, { epoch, incarnation, sequence, rows, changedAt: [ordinal, block] })
      this.#lru.use(actor, rows.bytes, 0)
      while (this.#lru.weight > MOST_BYTES) this.#forget(this.#lru.oldest!.item)
      return
    }
    const known = this.#actors.get(actor)
    if (known === undefined) return
    // A record that changes nothing, such as the snapshot before a sleep, leaves the rows valid [copies-are-no-changes].
    const [changedIn, changedBlock = 0] = tags?.changedAt ?? []
    if (changedIn === known.changedAt[0] && changedBlock <= known.changedAt[1]) known.sequence = sequence
    else this.#forget(actor)
  }

  #forget(actor: ActorKey): void {
    this.#actors.delete(actor)
    this.#lru.delete(actor)
  }
}
