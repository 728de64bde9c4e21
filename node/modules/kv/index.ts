// What the simulator, the testnet and the commands may use of this module.

export { KV_KEY_BYTES, KV_SHARD_BYTES, KV_SHARD_KEYS, KV_VALUE_BYTES, shardNames, shardOf } from './limits.ts'
