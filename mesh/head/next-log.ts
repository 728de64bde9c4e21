// Prepares the registry's next log: a new log whose first records are a snapshot of the table.
//
// - [snapshot-before-proposal] The snapshot is on a majority of the listed replicas before the log is proposed or
//   announced. So every majority that seals it later has a copy.

import { signed } from '../door.ts'
import type { Env } from '../env.ts'
import type { LogKey, PeerId, StoreId } from '../ids.ts'
import type { Replica, Successor } from '../log-types.ts'
import { LogWriter } from '../logs/writer.ts'
import type { LogMessage } from '../messages.ts'
import { majority } from '../quorum.ts'
import { snapshotBlocks } from '../registry/blocks.ts'
import { withReplicas } from '../registry/copies.ts'
import type { RegistryTable } from '../registry/state.ts'

export interface NextLogInit {
  readonly table: RegistryTable
  readonly term: number
  readonly replicas: readonly Replica[]
  readonly parent: Successor['parent']
  readonly lineage: Successor['lineage']
  /** Records on disk that this store holds the log, as a replica or not, and then calls `then`. */
  readonly holds: (log: LogKey, term: number, then: () => void) => void
  /** A majority has the snapshot, of `length` blocks. */
  readonly ready: (successor: Successor, length: number) => void
  /** The snapshot cannot be written to these replicas in time. */
  readonly failed: (slow: readonly StoreId[]) => void
}

export class NextLog {
  readonly #env: Env
  readonly #init: NextLogInit
  #key: LogKey | undefined
  #writer: LogWriter | undefined
  readonly #startedAt: number
  /** How long the fastest replica took for the snapshot. */
  #fastestMs = Number.POSITIVE_INFINITY
  #blocks = 0
  #stopped = false

  constructor(env: Env, init: NextLogInit) {
    this.#env = env
    this.#init = init
    this.#startedAt = env.now
    env.createLog((key) => {
      if (this.#stopped) return env.drop(key)
      this.#begin(key)
    })
  }

  get key(): LogKey | undefined {
    return this.#key
  }

  handle(message: LogMessage): void {
    const writer = this.#writer
    if (this.#stopped || !writer || !this.#key) return
    writer.handle(message)
    if (writer.holders(this.#blocks).length > 0)
      this.#fastestMs = Math.min(this.#fastestMs, this.#env.now - this.#startedAt)
    if (this.#stopped || writer.committed < this.#blocks) return
    this.stop()
    const { term, replicas, parent, lineage, ready } = this.#init
    const { door, boot } = this.#env
    ready(signed(door, { term, writer: boot, key: this.#key, replicas, parent, lineage }), this.#blocks)
  }

  tick(): void {
    this.#writer?.tick()
    const { replicas } = this.#init
    const gone = (this.#writer?.missing() ?? []).filter(({ peer }) => !this.#env.reaches(peer))
    if (replicas.length - gone.length < majority(replicas.length)) this.#fail(gone.map(({ store }) => store))
  }
  reconnected(peer: PeerId): void {
    this.#writer?.reconnected(peer)
  }

  /** Replicas that do not have the snapshot yet. */
  missing(): readonly StoreId[] {
    return (this.#writer?.missing() ?? []).map(({ store }) => store)
  }

  /** The missing replicas take more than twice as long as the fastest one, so others may do better. */
  get hasStragglers(): boolean {
    return this.#env.now - this.#startedAt > 2 * this.#fastestMs
  }

  stop(): void {
    this.#stopped = true
    this.#writer?.stop()
  }

  #fail(slow: readonly StoreId[]): void {
    if (this.#stopped) return
    this.stop()
    this.#init.failed(slow)
  }

  #begin(key: LogKey): void {
    const { table, term, replicas, holds } = this.#init
    this.#key = key
    const blocks = snapshotBlocks(withReplicas(table, replicas), this.#env.codec)
    this.#blocks = blocks.length
    this.#writer = new LogWriter(
      this.#env,
      { key, class: 'registry', ordinal: term, replicas, length: 0 },
      { committed: () => {}, sealed: () => this.#fail([]) },
    )
    const writer = this.#writer
    holds(key, term, () => {
      if (!this.#stopped) for (const block of blocks) writer.append(block, () => {})
    })
  }
}
