// Adds the key-value store to a kernel. See README.md.

import type { Kernel } from '../../kernel/kernel.ts'
import type { Module } from '../../kernel/module.ts'
import { KV_TYPE } from '../../kernel/type/reserved.ts'
import { KeyValue } from './kv.ts'
import { KvShard } from './shard.ts'

export function keyValueStore(kernel: Kernel): Module {
  const { client } = kernel.parts
  const kv = new KeyValue({
    ...kernel.parts,
    makeRef: client.makeRefOfCaller,
    call: (shard, ...call) => client.call(kernel.target(KV_TYPE, shard), ...call),
    watch: (shard, ...watched) => kernel.provided.watch(kernel.target(KV_TYPE, shard), ...watched),
  })
  return { actors: [KvShard], provides: { kv } }
}
