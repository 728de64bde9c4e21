// A step of a rescue: reads the remaining journals that may have records of which the rescued registry knows nothing.
// These are the journals that it has as open, and those that were opened after its end (ADR 0009).

import type { Env } from '../env.ts'
import type { LogKey, PeerId } from '../ids.ts'
import type { Replica } from '../log-types.ts'
import { LogReading } from '../logs/log-reading.ts'
import type { JournalCopy, LogMessage } from '../messages.ts'
import type { FoundJournal } from '../registry/found-journals.ts'
import type { RegistryState } from '../registry/types.ts'

export interface SearchInit {
  readonly registry: RegistryState
  readonly disks: readonly (Replica & { readonly journals: readonly JournalCopy[] })[]
  /** See {@link LogReading}. */
  readonly id: number
  readonly progressed: () => void
  readonly done: (found: readonly FoundJournal[]) => void
}

type JournalReplica = JournalCopy & Replica

export class JournalSearch {
  readonly #env: Env
  readonly #init: SearchInit
  readonly #found = new Map<LogKey, FoundJournal>()
  /** The longest first. A shorter copy is read only if the longer ones turn out to be damaged. */
  readonly #unread: JournalReplica[] = []
  #reading: LogReading | undefined

  constructor(env: Env, init: SearchInit) {
    this.#env = env
    this.#init = init
    const { registry, disks } = init
    const all = disks.flatMap(({ peer, store, journals }) =>
      journals.map((copy) => ({ ...copy, peer, store })),
    )
    for (const [key, copies] of Map.groupBy(all, ({ log }) => log)) {
      const entry = registry.journals.get(key)
      // A peer with the role `keep` could forge a journal, and so the states of actors.
      const ordinal = (entry ?? copies.find(({ peer }) => env.isHost(peer)))?.ordinal
      if (ordinal === undefined || (entry === undefined && ordinal < registry.nextOrdinal)) continue
      this.#found.set(key, { key, ordinal, copies, length: 0, lives: [] })
      if (entry === undefined || entry.status.kind === 'open')
        this.#unread.push(...copies.toSorted((a, b) => b.length - a.length))
    }
  }

  /** The peer whose copy is being read. */
  get holder(): PeerId | undefined {
    return this.#reading?.holder
  }

  /** Reads the next copy, or ends the search. */
  next(): void {
    const { id, progressed, done } = this.#init
    progressed()
    for (let copy = this.#unread.shift(); copy; copy = this.#unread.shift()) {
      const { log, length, peer: holder } = copy
      if (length <= this.#found.get(log)!.length) continue
      const read = (blocks: readonly Uint8Array[]): void => this.#read(log, blocks)
      const init = { log, length, holder, known: [], id, progressed, done: read, failed: read }
      this.#reading = new LogReading(this.#env, init)
      return
    }
    done([...this.#found.values()])
  }

  ask(): void {
    this.#reading?.ask()
  }

  handle(from: PeerId, message: LogMessage & { kind: 'fetched' }): void {
    this.#reading?.handle(from, message)
  }

  stop(): void {
    this.#reading?.stop()
  }

  #read(log: LogKey, blocks: readonly Uint8Array[]): void {
    const found = this.#found.get(log)!
    if (blocks.length > found.length)
      this.#found.set(log, { ...found, length: blocks.length, lives: this.#env.codec.livesIn(blocks) })
    this.next()
  }
}
