// What the parts of this module share.

import type { KernelParts } from '../../kernel/host/kernel-parts.ts'
import type { HistoryReader } from './history/history-reader.ts'
import type { JournalCopies } from './history/journal-copies.ts'
import type { PastLogs } from './history/past-logs.ts'

export interface PastParts extends KernelParts {
  readonly pastLogs: PastLogs
  readonly journalCopies: JournalCopies
  readonly history: HistoryReader
}
