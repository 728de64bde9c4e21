// What the simulator, the testnet and the commands may use of this module.

export { ArchiveReader, iso, reachOf, readSource } from './archive/archive-reader.ts'
export type { ArchiveInit } from './archive/archiver.ts'
export { ArchiveLease, asFounder, LEASE_MS, RESTING_LEASE_MS } from './archive/lease.ts'
export { lengthOf, type Moment } from './archive/moment.ts'
export { wholeBlocksOf } from './archive/terms.ts'
export { verifyObjects } from './archive/verification.ts'
export { actorsIn, newestIn, type PlacedBlock } from './backup/backed-up-actors.ts'
export { BackupFilter } from './backup/backup-filter.ts'
export { foundRestoredMesh, type RestoredStoreInit } from './backup/restored-store.ts'
export { PastLogs } from './history/past-logs.ts'
