// What the simulator, the testnet and the commands may use of this module.

export type { JobState } from './job-state.ts'
export { MAX_INPUT_BYTES, MAX_VALUE_BYTES, MAX_WORKERS } from './limits.ts'
export { seedIdOf } from './values.ts'
export type { Batch } from './worker.ts'
