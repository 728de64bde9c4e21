// Pages through the names in a journal, for work that goes through all of them.

import type { ActorKey } from '../../../../mesh/ids.ts'
import type { Extent } from '../inventory/cold-segment-inventory.ts'
import type { JournalReader } from '../read/journal-reader.ts'

/** Names that are copied at a time: enough to fill a block and share a sync, few enough to leave room for calls. */
export const NAMES_AT_A_TIME = 128

/** The names with that prefix that have any record in the journal. */
export async function* pagesOfNames(
  reader: JournalReader,
  extent: Extent,
  prefix = '',
): AsyncGenerator<readonly ActorKey[]> {
  for (let after = ''; ;) {
    const page = await reader.names(extent, { prefix, after, limit: NAMES_AT_A_TIME })
    const names = page.map(([name]) => name)
    yield names
    const last = names.at(-1)
    if (last === undefined || names.length < NAMES_AT_A_TIME) return
    after = last
  }
}
