// What the simulator, the testnet and the commands may use of this module.

export type { FromWorker, ToWorker } from './messages.ts'
export { FrameReader, frameOf } from './wire.ts'
export type { StartWorker, WorkerInit, WorkerProcess } from './worker-process.ts'
export { WorkerSide } from './worker-side.ts'
