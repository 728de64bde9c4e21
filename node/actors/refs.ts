// Carries out what references offer: calls, bounded reads, and the history of an actor with restores and forks. Also
// answers other peers' questions about histories.

import type { JournalIndexes } from '../../checkpoint/records/journal-index.ts'
import type { Keyring } from '../../checkpoint/records/keyring.ts'
import type { MakeRef } from '../../checkpoint/records/reference.ts'
import type { LogStore } from '../../checkpoint/store/port.ts'
import type { ActorKey, LogKey } from '../../mesh/ids.ts'
import type { CallOptions } from '../api/call-options.ts'
import type { MeshHandle } from '../driver/mesh-handle.ts'
import type { Clock } from '../ports.ts'
import { BoundedReads, type Life } from './bounded-reads.ts'
import type { Client } from './call/client.ts'
import type { Invoke } from './call/ref.ts'
import type { Target } from './call/target.ts'
import type { WatchRun } from './execute/executor.ts'
import { fork } from './fork.ts'
import type { Home } from './host/home.ts'
import { HistoryReader } from './journal/history-reader.ts'
import type { JournalReader } from './journal/journal-reader.ts'
import { serveRestores } from './journal/journal-service.ts'
import type { Newest } from './messages/journal-frames.ts'
import { RESTORE } from './type/reserved.ts'

export interface RefsInit {
  readonly mesh: MeshHandle
  readonly store: LogStore
  readonly clock: Clock
  readonly indexes: JournalIndexes
  readonly reader: JournalReader
  readonly makeRef: MakeRef
  readonly cipher: Keyring | undefined
  /** The home of the present boot. */
  readonly home: () => Home
  readonly client: () => Client
  readonly watchRun: WatchRun | undefined
  /** Throws if the node is closed. */
  readonly checkOpen: () => void
  /** Reports an error that nobody can catch, from an object that only served reads of a copy. */
  readonly strayed: (actor: ActorKey, error: unknown) => void
}

/** The options without those that change the type of the result. */
const plain = ({ receipt: _receipt, reads: _reads, ...rest }: CallOptions): CallOptions => rest

export class Refs {
  readonly #init: RefsInit
  readonly history: HistoryReader
  /** Answers reads with `maxLagMs`. */
  readonly bounded: BoundedReads

  constructor(init: RefsInit) {
    this.#init = init
    const { mesh, store, clock, indexes, reader, makeRef, home } = init
    const acknowledged = (journal: LogKey): number | undefined => home().journals.acknowledged(journal)
    const newest = (life: Life): Promise<Newest | undefined> => this.#newest(life)
    serveRestores(mesh, { store, indexes, acknowledged, newest })
    this.history = new HistoryReader({
      mesh,
      store,
      reader,
      acknowledged,
      cipher: init.cipher,
      wall: () => clock.wall(),
    })
    const context: Home['context'] = (entry) => home().context(entry)
    const { strayed, watchRun } = init
    this.bounded = new BoundedReads({ mesh, clock, reader, makeRef, newest, context, strayed, watchRun })
  }

  membersOf(target: Target): Pick<Invoke, 'history' | 'restore' | 'fork'> {
    const { history } = this
    const { mesh, clock, makeRef, cipher, client, checkOpen } = this.#init
    return {
      history: async (options) => {
        checkOpen()
        return history.list(await history.entryOf(target.key), options, target.info?.history)
      },
      restore: async ({ record }, options) => {
        checkOpen()
        // Sent at once for a known actor, so that the calls of one caller keep their order.
        if (mesh.registry?.actors.has(target.key) !== true) await history.entryOf(target.key)
        return (await client().call(target, RESTORE, [record], plain(options), 'system')) as number
      },
      fork: async (name, from = {}, options = {}) => {
        checkOpen()
        const entry = await history.entryOf(target.key)
        await fork(
          { mesh, clock, client: client(), history, makeRef, cipher },
          { origin: target, entry, name, from, options: plain(options) },
        )
      },
    }
  }

  /** First looks up the record, then confirms that this host was not replaced (bounded-reads D1). */
  async #newest(life: Life): Promise<Newest | undefined> {
    const { mesh, home } = this.#init
    const { host, journals } = home()
    const newest = host.newest(life)
    const entry = mesh.registry?.actors.get(life.key)
    if (newest === undefined || entry === undefined) return undefined
    await journals.confirm(entry.options.class)
    return newest
  }
}
