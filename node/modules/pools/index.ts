// What the simulator, the testnet and the commands may use of this module.

export type { JobState } from './job-state.ts'
export { seedIdOf } from './values.ts'
export type { Batch } from './worker.ts'
