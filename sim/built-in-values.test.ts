// Temporal values, URLs, errors and the like in workers, and in a mesh that is not finalized.

import { expect, test } from 'vitest'
import { builtInSamples, comparable } from '../checkpoint/test-support/built-ins.ts'
import { Actor } from '../node/api/actor.ts'
import type { ActorOptions } from '../node/api/actor-options.ts'
import { meshOf } from './actor-stage.ts'
import { SIM_ISOLATION } from './sim-worker.ts'

const WAYS = ['state', 'result', 'call', 'send', 'init', 'alarm', 'kv', 'once', 'halves'] as const

class Shelf extends Actor<{ value?: unknown }> {
  static readonly actorName: string = 'Ledger'
  static readonly options: ActorOptions = {}
  override state: { value?: unknown } = {}
  swap(value: unknown): unknown {
    const before = this.state.value
    this.state.value = value
    return before
  }
  async write(way: (typeof WAYS)[number]): Promise<unknown> {
    await Promise.resolve()
    const { url, halves } = builtInSamples()
    const other = this.context.actor('Ledger', 'other')
    if (way === 'state') this.state.value = url
    if (way === 'halves') this.state.value = halves
    if (way === 'call') await other.swap!(url)
    if (way === 'send') await other.send.swap!(url)
    if (way === 'init') this.state.value = this.context.actor('Ledger', 'third', url)
    if (way === 'alarm') this.schedule.after(1000, this.swap, url)
    if (way === 'kv') await this.context.kv.put('key', url)
    if (way === 'once') await this.context.once('work', () => url)
    return way === 'result' ? url : undefined
  }
}

class ShelfInWorker extends Shelf {
  static override readonly actorName = 'WideLedger'
  static override readonly options: ActorOptions = { isolation: SIM_ISOLATION }
}

const types = [Shelf, ShelfInWorker]

test('they pass through a worker, and outlast a kill', async () => {
  const at = await meshOf(1, { types })
  const large = { buffer: new Uint8Array(600_000).fill(7).buffer, error: new Error('a'.repeat(300_000)) }
  const value = { ...builtInSamples(), large }
  await at.call(at.head, 'wide', 'swap', value)
  at.mesh.kill(at.head)
  await at.mesh.start(at.ids[0]!)
  expect(comparable(await at.call(at.ids[0]!, 'wide', 'swap', 0))).toEqual(comparable(value))
})

test('[write-by-mesh-version]: of two meshes in a process, only the finalized one takes them', async () => {
  const old = await meshOf(1, { types, isUnfinalized: true })
  const present = await meshOf(1, { types })
  const refusal = 'mesh upgrade finalize'
  for (const name of ['a', 'wide'])
    for (const way of WAYS) {
      await expect(old.call(old.head, name, 'write', way), `${name} ${way}`).rejects.toThrow(refusal)
      await present.call(present.head, name, 'write', way)
    }
  const runtime = old.runtimes.get(old.head)!
  for (const value of Object.values(builtInSamples())) {
    await expect(old.call(old.head, 'a', 'swap', value)).rejects.toThrow(refusal)
    await expect(runtime.kv.put('key', value)).rejects.toThrow(refusal)
    expect(() => runtime.ref('Ledger', 'b', value)).toThrow(refusal)
  }
})
