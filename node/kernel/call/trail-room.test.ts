// Trails that are larger than a run may have for itself, on a peer with 20 MiB for those.

import { expect, test } from 'vitest'
import { kernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../api/actor.ts'

const MIB = 2 ** 20
let payments = 0
let added = 0

class Source extends Actor {
  static readonly options = { methods: { part: { read: true }, count: { read: true } } }
  override state = { count: 0 }
  part(): Uint8Array {
    return new Uint8Array(7 * MIB)
  }
  add(bytes = 0): Uint8Array {
    added++
    this.state.count++
    return new Uint8Array(bytes)
  }
  count(): number {
    return this.state.count
  }
}

class Reader extends Actor {
  async work(parts: number, then: 'write' | 'once' | 'key' | 'send' | 'checkpoint'): Promise<unknown> {
    const source = this.context.actor(Source, 'a')
    for (let n = 0; n < parts; n++) await source.part()
    if (then === 'once') return this.context.once('pay', () => ++payments)
    if (then === 'key') return [this.context.idempotencyKey, ++payments]
    if (then === 'checkpoint') return this.checkpoint(0, 'write')
    return then === 'send' ? source.send.add() : source.add()
  }
  async collect(parts: number): Promise<void> {
    for (let n = 0; n < parts; n++) await this.context.actor(Source, 'a').add(MIB / 4)
  }
}

async function stage(pendingBytes = 256 * MIB) {
  const mesh = kernelMesh()
  const { runtime } = await mesh.add('a', [Source, Reader], {
    limits: { trailBytes: 20 * MIB, pendingBytes },
  })
  const count = (): Promise<number> => mesh.await(runtime.ref(Source, 'a').count())
  return { mesh, reader: runtime.ref(Reader, 'one'), count }
}

test('[full-trail-refuses-writes]: a write or a payment fails without any crash, and the advice works', {
  tags: 'night',
}, async () => {
  const { mesh, reader, count } = await stage()
  for (const then of ['write', 'once', 'key'] as const)
    await expect(mesh.await(reader.work(3, then))).rejects.toMatchObject({
      code: 'AMBIGUOUS_RERUN',
      message: expect.stringMatching(/do not fit into the 20 MiB.*this\.checkpoint\(\).*ref\.send/),
    })
  expect([await count(), payments]).toEqual([0, 0])
  for (const then of ['checkpoint', 'send'] as const) await mesh.await(reader.work(3, then))
  await mesh.until('the send', () => added === 2)
  expect(await count()).toBe(2)
})

test('[trails-are-bounded]: an actor keeps the large results of one run, however many those are', async () => {
  const { mesh, reader, count } = await stage(2 * MIB)
  await mesh.await(reader.collect(5))
  expect(await count()).toBe(5)
})
