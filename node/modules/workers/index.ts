// What the simulator, the testnet and the commands may use of this module.

export type { FromWorker, ToWorker } from './messages.ts'
export type { StartThread, Thread, ThreadInit } from './thread.ts'
export { WorkerSide } from './worker-side.ts'
