// What the simulator, the testnet and the commands may use of this module.

export { shardOf } from './limits.ts'
