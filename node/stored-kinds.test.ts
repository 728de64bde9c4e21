import { expect, onTestFinished, test } from 'vitest'
import { KernelMesh } from '../testnet/in-process/test-support/kernel-mesh.ts'
import { Kernel, type KernelInit } from './kernel/kernel.ts'
import { KvShard } from './modules/kv/shard.ts'
import { STORED_KINDS } from './stored-kinds.ts'

test('no two kinds share a name or a place', () => {
  const claims = STORED_KINDS.flatMap(({ name, places }) => [`the name ${name}`, ...places])
  expect(new Set(claims).size).toBe(claims.length)
})

test('[nothing-outside-the-table]: a kernel does not start with a built-in actor that no kind names', async () => {
  class Forgetful extends Kernel {
    constructor(init: KernelInit) {
      super(init)
      this.add({ actors: [KvShard] })
      this.start()
    }
  }
  const mesh = new KernelMesh(Forgetful, 1)
  onTestFinished(() => mesh.close())
  await expect(async () => mesh.add('a', [])).rejects.toThrow('a stored kind names each built-in actor')
})
