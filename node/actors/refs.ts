// The history of an actor, with rewinds, as its references offer them. Also answers other peers' requests
// about histories.

import type { Keyring } from '../../checkpoint/records/keyring.ts'
import type { LogStore } from '../../checkpoint/store/port.ts'
import type { LogKey } from '../../mesh/ids.ts'
import type { MeshHandle } from '../driver/mesh-handle.ts'
import { checkHost } from '../driver/rights.ts'
import type { Clock } from '../ports.ts'
import type { Client } from './call/client.ts'
import type { Invoke } from './call/ref.ts'
import type { Target } from './call/target.ts'
import type { Directory } from './directory.ts'
import type { Hosting } from './host/hosting.ts'
import { HistoryReader } from './journal/history-reader.ts'
import type { Indexes } from './journal/indexes.ts'
import type { JournalReader } from './journal/journal-reader.ts'
import { serveRestores } from './journal/journal-service.ts'
import { RESTORE } from './type/reserved.ts'

export interface RefsInit {
  readonly mesh: MeshHandle
  readonly store: LogStore
  readonly clock: Clock
  readonly indexes: Indexes
  readonly directory: Directory
  readonly reader: JournalReader
  readonly pause: () => Promise<void>
  readonly cipher: Keyring | undefined
  /** The host and journals of the current boot. */
  readonly hosting: () => Hosting
  readonly client: () => Client
  /** Throws if the node is closed. */
  readonly checkOpen: () => void
}

export class Refs {
  readonly #init: RefsInit
  readonly history: HistoryReader

  constructor(init: RefsInit) {
    this.#init = init
    const { mesh, store, clock, indexes, reader, hosting } = init
    const acknowledged = (journal: LogKey): number | undefined => hosting().journals.acknowledged(journal)
    serveRestores(mesh, { store, indexes, acknowledged })
    this.history = new HistoryReader({
      mesh,
      store,
      reader,
      acknowledged,
      cipher: init.cipher,
      wall: () => clock.wall(),
      pause: init.pause,
    })
  }

  membersOf(target: Target): Pick<Invoke, 'history' | 'rewind'> {
    const { history } = this
    const { mesh, directory, client, checkOpen } = this.#init
    return {
      history: async (options) => {
        checkOpen()
        checkHost(mesh, 'reading a history')
        return history.list(await directory.entryOf(target.key), options, target.info?.history)
      },
      rewind: async ({ record }, options) => {
        checkOpen()
        checkHost(mesh, 'rewinding an actor')
        // Sent at once for a known actor, so that the calls of one caller keep their order.
        if (!mesh.registry?.shards.of(target.key)) await directory.entryOf(target.key)
        return (await client().call(target, RESTORE, [record], options, 'system')) as number
      },
    }
  }
}
