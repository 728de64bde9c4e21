// What the features of one runtime share. It lasts through all boots of its peer.

import type { LogStore } from '../../../checkpoint/store/port.ts'
import type { CallServices } from '../call/call-services.ts'
import type { Client } from '../call/client.ts'
import type { Inventories } from '../storage/inventory/inventories.ts'
import type { PastLogs } from '../storage/past/past-logs.ts'
import type { HistoryReader } from '../storage/read/history-reader.ts'
import type { JournalCopies } from '../storage/read/journal-copies.ts'
import type { Hosting, PeerParts } from './hosting.ts'

export interface RuntimeParts extends PeerParts, Pick<CallServices, 'closed' | 'checkOpen'> {
  readonly store: LogStore
  readonly inventories: Inventories
  readonly pastLogs: PastLogs
  readonly history: HistoryReader
  readonly journalCopies: JournalCopies
  readonly client: Client
  /** The host and journals of the current boot. */
  readonly hosting: () => Hosting
}
