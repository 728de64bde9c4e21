// The connections as one run sees them, or a timer. This is in the peer, whichever process the actor's code is in. It has
// the run's view of the table, and lets the kernel decide when the run's messages may leave.

import type { ActorKey } from '../../../mesh/ids.ts'
import type { CloseReason } from '../../api/connections.ts'
import { MeshError } from '../../api/errors.ts'
import type { CallScope } from '../../kernel/call/scope.ts'
import { TaskQueueDraft } from '../../kernel/task-queue/task-queue-draft.ts'
import {
  CONNECTION_SECTION,
  type ConnectionEntries,
  type ConnectionEntry,
  ConnectionsDraft,
  NO_CONNECTIONS,
} from './connection-table.ts'
import type { HeldOutput } from './held-output.ts'
import { CLOSED, MAX_OUTPUT_BYTES } from './limits.ts'
import type { SettlePiece } from './output-queue.ts'

/** What `this.connections` needs of its actor's host. */
export interface ConnectionOutlet {
  /** The table after the newest record. */
  readonly entries: ConnectionEntries
  /** The connection whose `onConnect` is running. */
  readonly connecting: ConnectionEntry | undefined
  /** The IDs of the connections that are closed, and whose `onDisconnect` has not run yet. */
  readonly closed: ReadonlySet<string>
  /** The object is spoiled, and about to be replaced [dropped-object-is-silent]. */
  readonly isSilenced: boolean
  /** The bytes of the messages that wait for their gates. */
  readonly gatedBytes: number
  readonly held: HeldOutput
  reserve(ids: readonly string[], bytes: Uint8Array, skippable: boolean): SettlePiece
  close(id: string, end: CloseReason): void
  bufferedAmount(id: string): number
}

/** One connection's ID, or all others than some. */
export type Recipients = string | { readonly except: ReadonlySet<string> }

/** Arguments and results are plain data, so a worker can ask for them (../workers/requests.ts). */
export interface RunConnections {
  /** `size`, `get` and `list` have only the open connections. */
  size(): number
  get(id: string): ConnectionEntry | undefined
  list(): readonly ConnectionEntry[]
  /** Like `get`, but also for a closed connection whose `onDisconnect` has not run yet. */
  entryOf(id: string): ConnectionEntry | undefined
  /** Undefined if the connection is closed. */
  bufferedAmount(id: string): number | undefined
  /** Only for a run that may write. */
  setData(id: string, data: Uint8Array): void
  close(id: string, end: CloseReason): void
  /** True if the message waits for the running write. */
  send(bytes: Uint8Array, to: Recipients, skippable: boolean): boolean
  /** For a write that has paused: lets the waiting messages go, if `CallScopeInit.gateAhead` allows it. Returns whether it did. */
  letAhead(isUnchanged: boolean): boolean
}

export class ScopeConnections implements RunConnections {
  /** Undefined in a timer or a callback. */
  readonly #scope: CallScope | undefined
  readonly #key: ActorKey
  /** Undefined while the actor has no connections. */
  readonly #outlet: ConnectionOutlet | undefined

  constructor(scope: CallScope | undefined, key: ActorKey, outlet: ConnectionOutlet | undefined) {
    // The body of a workflow is replayed, so it would see other connections each time, and send again.
    if (scope?.supervisor && !scope.emit && !scope.seen) throw scope.supervisor.cannot('use this.connections')
    this.#scope = scope
    this.#key = key
    this.#outlet = outlet?.isSilenced ? undefined : outlet
  }

  size(): number {
    const areAllOpen = this.#scope && !this.#outlet?.closed.size && !this.#draft?.hasClosed
    return areAllOpen ? this.#seen.size : this.list().length
  }

  get(id: string): ConnectionEntry | undefined {
    return this.#openIn(this.#seen, id)
  }

  list(): readonly ConnectionEntry[] {
    return this.#allOpenIn(this.#seen)
  }

  entryOf(id: string): ConnectionEntry | undefined {
    return this.#seen.get(id)
  }

  bufferedAmount(id: string): number | undefined {
    return this.#openIn(this.#newest, id) && this.#outlet?.bufferedAmount(id)
  }

  setData(id: string, data: Uint8Array): void {
    const entry = this.#draft?.get(id)
    if (entry !== undefined) this.#draft?.put({ ...entry, data })
  }

  close(id: string, end: CloseReason): void {
    this.#checkRunsOnce('close a connection')
    const entry = this.#openIn(this.#newest, id)
    if (entry === undefined) return
    if (this.#draft) this.#draft.put({ ...entry, end })
    else if (!this.#scope?.isOver?.()) this.#outlet?.close(id, end)
  }

  send(bytes: Uint8Array, to: Recipients, skippable: boolean): boolean {
    const scope = this.#scope
    const outlet = this.#outlet
    this.#checkRunsOnce('send to its connections')
    const ids = this.#idsOf(to)
    if (outlet === undefined || ids.length === 0 || scope?.isOver?.()) return false
    if (outlet.gatedBytes > MAX_OUTPUT_BYTES) {
      if (!skippable) this.#overflow(outlet, ids)
      return false
    }
    const reserve = (): SettlePiece => outlet.reserve(ids, bytes, skippable)
    if (scope === undefined) return outlet.held.addStray(reserve())
    // A read or a step has its gate at once. But one that is run again emits nothing, and must not keep a place.
    const changesNothing = !this.#draft && (scope.seen || scope.supervisor)
    if (changesNothing) scope.emit?.((gate) => reserve()(gate))
    else outlet.held.addOfRun(reserve(), scope)
    return scope.gateAhead !== undefined
  }

  letAhead(isUnchanged: boolean): boolean {
    const scope = this.#scope
    const gate = scope?.gateAhead?.(isUnchanged)
    if (scope && gate) this.#outlet?.held.letAhead(scope, gate)
    return gate !== undefined
  }

  #checkRunsOnce(action: string): void {
    if (this.#scope === undefined || this.#scope.emit !== undefined) return
    throw new MeshError(
      'BAD_STATE_CHANGE',
      `${this.#key} can't ${action} in a watched method, or in a read of a transaction, which may run any number of times. Do it in the method that makes the change`,
    )
  }

  #overflow(outlet: ConnectionOutlet, ids: readonly string[]): void {
    // Nobody would hear the error of a timer, so its message would be missing without notice.
    if (this.#scope === undefined) for (const id of ids) outlet.close(id, CLOSED.slow)
    else
      throw new MeshError(
        'OVERLOADED',
        `${this.#key} has ${outlet.gatedBytes} bytes of messages that wait until its changes are stored. Send less, or send from a method that returns this.checkpoint() in between`,
      )
  }

  #idsOf(to: Recipients): readonly string[] {
    if (typeof to === 'string') return this.#openIn(this.#newest, to) ? [to] : []
    const ids = this.#allOpenIn(this.#newest).map(({ id }) => id)
    return to.except.size === 0 ? ids : ids.filter((id) => !to.except.has(id))
  }

  #isOpen({ id, end }: ConnectionEntry): boolean {
    return end === undefined && !this.#outlet?.closed.has(id)
  }

  /** A library has met a connection in `onConnect`, so its timers see the connection before that hook has returned. */
  get #connecting(): ConnectionEntry | undefined {
    const connecting = this.#scope ? undefined : this.#outlet?.connecting
    return connecting && !this.#newest.get(connecting.id) ? connecting : undefined
  }

  #openIn(entries: ConnectionEntries, id: string): ConnectionEntry | undefined {
    const entry = entries.get(id) ?? (this.#connecting?.id === id ? this.#connecting : undefined)
    return entry && this.#isOpen(entry) ? entry : undefined
  }

  #allOpenIn(entries: ConnectionEntries): readonly ConnectionEntry[] {
    const all = [...entries.values()]
    if (this.#connecting) all.push(this.#connecting)
    return all.filter((entry) => this.#isOpen(entry))
  }

  /** Defined in a run that may write. */
  get #draft(): ConnectionsDraft | undefined {
    const seen = this.#scope?.seen
    return seen instanceof TaskQueueDraft ? seen.section(ConnectionsDraft) : undefined
  }

  /** A read that streams for long also reaches those who have connected since it began. */
  get #newest(): ConnectionEntries {
    return this.#draft ?? this.#outlet?.entries ?? NO_CONNECTIONS
  }

  /** A read sees the table that belongs to its state. A step, a timer and `onDeactivate` see the newest. */
  get #seen(): ConnectionEntries {
    const seen = this.#scope?.seen
    if (seen === undefined || seen instanceof TaskQueueDraft || !('sections' in seen)) return this.#newest
    return (seen.sections?.get(CONNECTION_SECTION.name) as ConnectionEntries | undefined) ?? NO_CONNECTIONS
  }
}
