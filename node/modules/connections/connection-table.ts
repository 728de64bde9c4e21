// Who is connected, as a section of the actor's records. A connection enters it in the record of its `onConnect`, and leaves it
// in that of its `onDisconnect`. So the state and the table never disagree, at any host.

import { kept } from '../../../checkpoint/records/kept.ts'
import type {
  Section,
  SectionChange,
  SectionType,
  SectionValue,
} from '../../../checkpoint/records/sections.ts'
import type { TaskQueue } from '../../../checkpoint/records/task-queue.ts'
import { bytes, count, object, optional, text, variants } from '../../../checkpoint/shapes.ts'
import type { CloseReason } from '../../api/connections.ts'
import type { SectionDraftInit } from '../../kernel/task-queue/services.ts'
import { CLOSED } from './limits.ts'
import { closeReason } from './stream-frames.ts'

/** `user` and `data` are encoded. */
export interface ConnectionEntry {
  readonly id: string
  readonly user: Uint8Array
  readonly data?: Uint8Array | undefined
  /**
   * The version of the class that has set `data`: from a downgrade until the next start, and in a connection that was closed
   * because `migrateWork` has ignored its data (outdated-data.ts). From mesh version 3 on.
   */
  readonly version?: number | undefined
  /** The actor has closed the connection, whose `onDisconnect` has not run yet. */
  readonly end?: CloseReason | undefined
}

export type ConnectionChange =
  | { readonly kind: 'put'; readonly entry: ConnectionEntry }
  | { readonly kind: 'remove'; readonly id: string }
  | { readonly kind: 'clear' }

/** The method as whose argument `migrateWork` gets the `data` of a connection. */
export const SET_DATA = 'setData'

export const readEntry = object<ConnectionEntry>({
  id: text(),
  user: bytes,
  data: optional(bytes),
  version: optional(count),
  end: optional(closeReason),
})

const readChange = variants<ConnectionChange, 'kind'>('kind', {
  put: { entry: readEntry },
  remove: { id: text() },
  clear: {},
})

/** The table as one run sees it. */
export interface ConnectionEntries {
  readonly size: number
  get(id: string): ConnectionEntry | undefined
  values(): Iterable<ConnectionEntry>
}

const bytesOf = (entry: ConnectionEntry | undefined): number =>
  entry ? entry.user.length + (entry.data?.length ?? 0) : 0

export class ConnectionTable implements Section {
  readonly openNumbers = []
  /** A restored state knows nothing of the present connections, so they go without an `onDisconnect`. */
  readonly ofRestore: ConnectionChange = { kind: 'clear' }
  entries = new Map<string, ConnectionEntry>()
  bytes = 0
  /** A read has `entries`, so the next change works on a copy. */
  #isViewed = false
  /** The IDs of the entries with `end`. Searching for them would make each new connection cost more than the one before. */
  readonly #closed = new Set<string>()

  get size(): number {
    return this.entries.size
  }

  /** With any connection, work waits: a new host has to start the actor, to find the connections whose sockets are gone. */
  get dueAt(): number | undefined {
    if (this.size === 0) return undefined
    return this.#closed.size > 0 ? 0 : Number.POSITIVE_INFINITY
  }

  view(): ConnectionEntries {
    this.#isViewed = true
    return this.entries
  }

  appValues(): readonly SectionValue[] {
    return [...this.entries.values()].flatMap(({ version, ...entry }) => {
      if (entry.data === undefined) return []
      const replaced: SectionValue['replaced'] = (data, mark) =>
        recorded({ kind: 'put', entry: { ...entry, data, ...(mark !== undefined && { version: mark }) } })
      const setAside: SectionValue['setAside'] = (mark) =>
        recorded({ kind: 'put', entry: { ...entry, version: mark, end: entry.end ?? CLOSED.outdated } })
      return {
        what: 'the data of a connection',
        method: SET_DATA,
        value: entry.data,
        version,
        replaced,
        setAside,
      }
    })
  }

  apply(stored: unknown): number {
    const change = readChange(stored)
    if (change.kind === 'clear') {
      this.bytes = 0
      this.#closed.clear()
    }
    if (change.kind === 'clear' || this.#isViewed)
      this.entries = new Map(change.kind === 'clear' ? [] : this.entries)
    this.#isViewed = false
    if (change.kind === 'remove') {
      this.bytes -= bytesOf(this.entries.get(change.id))
      this.entries.delete(change.id)
      this.#closed.delete(change.id)
    } else if (change.kind === 'put') {
      const { id, user, data, end } = change.entry
      if (end) this.#closed.add(id)
      else this.#closed.delete(id)
      this.bytes += bytesOf(change.entry) - bytesOf(this.entries.get(id))
      this.entries.set(id, { ...change.entry, user: kept(user), ...(data && { data: kept(data) }) })
    }
    return 0
  }

  snapshot(): readonly ConnectionChange[] {
    return Array.from(this.entries.values(), (entry) => ({ kind: 'put', entry }))
  }
}

export const CONNECTION_SECTION: SectionType<ConnectionTable> = {
  name: 'connections',
  empty: () => new ConnectionTable(),
}

export const NO_CONNECTIONS: ConnectionEntries = new Map()

export const connectionsIn = (taskQueue: TaskQueue | undefined): ConnectionEntries =>
  taskQueue?.sections.get(CONNECTION_SECTION)?.entries ?? NO_CONNECTIONS

const recorded = (change: ConnectionChange): SectionChange => [
  'section',
  CONNECTION_SECTION.name,
  change,
  change.kind === 'put' ? 'visible' : 'cancels',
]

/** For a restore: the connections that the earlier state knows come back closed, so that each gets its `onDisconnect`. */
export const closedByRestore = (earlier: TaskQueue): readonly SectionChange[] =>
  Array.from(connectionsIn(earlier).values(), (entry) =>
    recorded({ kind: 'put', entry: { ...entry, end: CLOSED.restored } }),
  )

/** The table with the changes of a running write. Use `TaskQueueDraft.section(ConnectionsDraft)`. */
export class ConnectionsDraft implements ConnectionEntries {
  /** The write has closed a connection. */
  hasClosed = false
  readonly #init: SectionDraftInit
  /** Undefined for a removed connection. */
  readonly #changed = new Map<string, ConnectionEntry | undefined>()

  constructor(init: SectionDraftInit) {
    this.#init = init
  }

  get #stored(): ConnectionEntries {
    return connectionsIn(this.#init.taskQueue)
  }

  get size(): number {
    let { size } = this.#stored
    for (const [id, entry] of this.#changed) size += (entry ? 1 : 0) - (this.#stored.get(id) ? 1 : 0)
    return size
  }

  get(id: string): ConnectionEntry | undefined {
    return this.#changed.has(id) ? this.#changed.get(id) : this.#stored.get(id)
  }

  values(): Iterable<ConnectionEntry> {
    const stored = this.#stored
    if (this.#changed.size === 0) return stored.values()
    const added = [...this.#changed.keys()].filter((id) => stored.get(id) === undefined)
    return [...Array.from(stored.values(), ({ id }) => id), ...added].flatMap((id) => this.get(id) ?? [])
  }

  put(entry: ConnectionEntry): void {
    this.#changed.set(entry.id, entry)
    if (entry.end) this.hasClosed = true
    this.#init.changes.push(recorded({ kind: 'put', entry }))
  }

  remove(id: string): void {
    this.#changed.set(id, undefined)
    this.#init.changes.push(recorded({ kind: 'remove', id }))
  }
}
