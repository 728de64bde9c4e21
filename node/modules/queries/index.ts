// What code outside node/ may use of queries. The test mesh checks classes before it has a peer, and the simulator drops claims.

export { BootRequests } from './boot-requests.ts'
export { type ExportEnd, exportOf } from './feed/export.ts'
export { NameLists } from './feed/shard-names.ts'
export type { UnreadyType } from './migration/trials.ts'
export { CLAIM, MOST_PREFIXES, MOST_ROWS } from './query-requests.ts'
export type { ReplicaStatus } from './replica/index-service.ts'
export { MOST_CHARACTERS } from './rows/index-keys.ts'
export { declaredIndexes, ENTRIES_BYTES, MOST_ENTRIES, VALUE_BYTES } from './rows/indexes.ts'
