// Changes of megabytes: how they are written, whom they disturb, and what a crash leaves of them.

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { crc32 } from 'node:zlib'
import { expect, onTestFinished, test } from 'vitest'
import { readHeader } from '../../../checkpoint/records/records.ts'
import { peerId } from '../../../mesh/ids.ts'
import { sweep } from '../../../test/sweep.ts'
import { Bottleneck } from '../../../testnet/in-process/slow-stream.ts'
import { type KernelMesh, kernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../api/actor.ts'
import type { ActorOptions } from '../../api/actor-options.ts'
import { Counter } from '../test-support/types.ts'

const MB = 1_000_000

interface Weights {
  layers: Uint32Array[]
  rows: { id: number; text: string }[]
  step: number
}
type Change = readonly [kind: 'fill' | 'poke' | 'append' | 'drop', layer: number, value: number]

const firstWeights = (bytes: number, layers: number): Weights => ({
  layers: Array.from({ length: layers }, () => new Uint32Array(bytes / 4 / layers)),
  rows: [],
  step: 0,
})

/** `poke` adds to a number, so a record with bytes of a later state would give another result than the live actor. */
function apply(state: Weights, [kind, layer, value]: Change): void {
  if (kind === 'fill') state.layers[layer]!.fill(value)
  else if (kind === 'poke') state.layers[layer]![(value * 7919) % state.layers[layer]!.length]! += value
  else if (kind === 'drop') state.rows = []
  else for (let id = 0; id < 2000; id++) state.rows.push({ id, text: `${value} `.repeat(50) })
}

const digestOf = ({ layers, rows }: Weights): string =>
  `${layers.map((layer) => crc32(layer))} ${crc32(rows.map(({ id, text }) => id + text).join())}`

/** The steps at which runs of `train` have begun. */
let runs: number[] = []

class Model extends Actor<Weights> {
  static readonly options: ActorOptions = { methods: { digest: { read: true } } }
  constructor(bytes: number, layers = 1) {
    super()
    this.state = firstWeights(bytes, layers)
  }
  change(change: Change): void {
    apply(this.state, change)
  }
  fillAll(value: number): void {
    for (const layer of this.state.layers) layer.fill(value)
  }
  train(steps: number): number {
    runs.push(this.state.step)
    if (this.state.step === steps) return steps
    this.state.layers[0]!.fill(++this.state.step)
    return this.checkpoint()
  }
  digest(): string {
    return digestOf(this.state)
  }
}

class RelaxedModel extends Model {
  static override readonly options: ActorOptions = {
    methods: { digest: { read: true }, train: { durability: 'manual' } },
  }
}

async function stage(type: typeof Model, bytes: number, layers = 1, seed = 1) {
  runs = []
  const mesh = kernelMesh(seed)
  for (const name of 'abc') await mesh.add(name, [Model, RelaxedModel, Counter])
  const key = `${type.name}/m`
  await mesh.await(mesh.node('a').runtime.ref(type, 'm', bytes, layers).change(['poke', 0, 0]))
  const host = mesh.hostOf(key)
  const caller = host === 'a' ? 'b' : 'a'
  return { mesh, key, host, caller, model: mesh.node(caller).runtime.ref(type, 'm', bytes, layers) }
}

/** Counts the bytes of the blocks that journals get from now on. */
function countAppended(): { bytes: number } {
  const appended = { bytes: 0 }
  const count = (event: unknown): void => {
    appended.bytes += (event as { bytes: number }).bytes
  }
  subscribe('actor-mesh:append', count)
  onTestFinished(() => void unsubscribe('actor-mesh:append', count))
  return appended
}

const transfersAt = (mesh: KernelMesh, host: string) => mesh.node(host).runtime.host.transfers

test('a change beyond 64 MiB is stored, and outlives its host', {
  tags: 'night',
  timeout: 180_000,
}, async () => {
  const { mesh, host, model } = await stage(Model, 70 * MB)
  await mesh.await(model.change(['fill', 0, 7]))
  const digest = await mesh.await(model.digest())
  mesh.crash(host)
  expect(await mesh.await(model.digest())).toBe(digest)
})

test('[bounded-bytes-ahead]: an actor in the same journal is answered during a large change', async () => {
  const { mesh, host, model } = await stage(Model, 20 * MB)
  const counter = mesh.node(host).runtime.ref(Counter, 'near')
  await mesh.await(counter.increment())
  if (mesh.hostOf('Counter/near') !== host) await mesh.await(mesh.move('Counter/near', host))
  await mesh.await(counter.increment())
  const changed = model.change(['fill', 0, 7])
  await mesh.untilTrue(() => transfersAt(mesh, host).length > 0)
  await mesh.await(counter.increment())
  expect(transfersAt(mesh, host)).toMatchObject([{ actor: 'Model/m' }])
  await mesh.await(changed)
})

sweep([3 * MB, 12 * MB, 20 * MB])(
  '[rewrite-is-a-snapshot], [large-record-gets-room]: each checkpoint of %i bytes is written once, and old ones go',
  async (bytes) => {
    const { mesh, model } = await stage(Model, bytes)
    const appended = countAppended()
    await mesh.await(model.train(8))
    await mesh.clock.run(30_000)
    expect(appended.bytes / bytes).toBeGreaterThan(8)
    expect(appended.bytes / bytes).toBeLessThan(8.1)
    const { store } = mesh.peers.values().next().value!
    const sizes = await mesh.await(
      Promise.all([...mesh.registry.journals.values()].map(({ key }) => store.size(key))),
    )
    expect(sizes.reduce((sum, size) => sum + size, 0)).toBeLessThan(Math.max(20 * MB, 2.1 * bytes))
  },
  180_000,
)

test('old checkpoints go as fast as a relaxed computation makes new ones', {
  tags: 'night',
  timeout: 180_000,
}, async () => {
  const { mesh, model } = await stage(RelaxedModel, 12 * MB)
  // Compaction may rest for a second. With shorter round trips, several checkpoints fit into that rest.
  mesh.latencyMs = 70
  const trained = model.train(16)
  let most = 0
  await mesh.untilTrue(() => {
    // At first, compaction has only its least share of the time.
    if (runs.length > 8) most = Math.max(most, [...mesh.registry.journals.values()].length)
    return runs.length === 17
  })
  await mesh.await(trained)
  expect(most).toBeLessThanOrEqual(3)
})

test('a large change of a part of the state writes only that part, and only repeated rewrites are tagged', async () => {
  const { mesh, host, model } = await stage(Model, 6 * MB, 3)
  const { store } = [...mesh.peers.values()].find(({ id }) => id === host)!
  const lastRecord = async () => {
    const { key } = mesh.journalsOf(host).at(-1)!
    const length = await mesh.await(store.length(key))
    return readHeader((await mesh.await(store.read(key, length - 1, length)))[0]!).at(-1)!
  }
  const appended = countAppended()
  await mesh.await(model.change(['fill', 1, 7]))
  expect(appended.bytes).toBeLessThan(2.1 * MB)
  expect(await lastRecord()).toMatchObject({ kind: 'delta' })
  const tags = []
  for (const value of [8, 9]) {
    await mesh.await(model.fillAll(value))
    const { kind, tags: own } = await lastRecord()
    tags.push([kind, own?.isRewrite])
  }
  expect(tags).toEqual([
    ['snapshot', undefined],
    ['snapshot', true],
  ])
})

test('the first checkpoint after a failover is tagged too, so the history keeps no state for each failover', async () => {
  const { mesh, host, model } = await stage(Model, 2 * MB)
  for (const value of [1, 2]) await mesh.await(model.fillAll(value))
  mesh.crash(host)
  await mesh.await(model.fillAll(3))
  const next = mesh.hostOf('Model/m')!
  const { store } = [...mesh.peers.values()].find(({ id }) => id === next)!
  const snapshots = []
  for (const { key } of mesh.journalsOf(next))
    for (const block of await mesh.await(store.read(key, 0, await mesh.await(store.length(key)), 8 * MB)))
      snapshots.push(...readHeader(block).filter(({ kind }) => kind === 'snapshot'))
  expect(new Set(snapshots.map(({ tags }) => tags?.isRewrite))).toEqual(new Set([true]))
})

test('a crash in the middle of a checkpoint leaves the one before, and the training ends as without it', async () => {
  const { mesh, host, model } = await stage(Model, 8 * MB)
  const trained = model.train(3)
  await mesh.untilTrue(
    () => runs.length === 2 && transfersAt(mesh, host).some((each) => each.acknowledgedBytes > MB),
  )
  mesh.crash(host)
  expect(await mesh.await(trained)).toBe(3)
  expect(runs).toEqual([0, 1, 1, 2, 3])
})

test('by default, the next run waits until the checkpoint is stored', async () => {
  const { mesh, model } = await stage(Model, MB)
  mesh.lose(['append'])
  const trained = model.train(4)
  await mesh.clock.run(1000)
  expect(runs).toEqual([0])
  mesh.lose([])
  await mesh.await(trained)
})

test('[one-checkpoint-under-way]: under a relaxed durability one further run begins, and the answer waits for all', async () => {
  const { mesh, host, model } = await stage(RelaxedModel, MB)
  mesh.lose(['append'])
  const trained = model.train(4)
  await mesh.clock.run(1000)
  expect(runs).toEqual([0, 1])
  mesh.lose([])
  expect(await mesh.await(trained)).toBe(4)
  const digest = await mesh.await(model.digest())
  mesh.crash(host)
  expect(await mesh.await(model.digest())).toBe(digest)
})

test("a caller's durability: 'synced' makes a relaxed method wait for each checkpoint", async () => {
  const { mesh, model } = await stage(RelaxedModel, MB)
  mesh.lose(['append'])
  const trained = model.with({ durability: 'synced' }).train(4)
  await mesh.clock.run(1000)
  expect(runs).toEqual([0])
  mesh.lose([])
  await mesh.await(trained)
})

test('a call gets more than its 30 s while the replicas acknowledge parts of its change', {
  tags: 'night',
  timeout: 180_000,
}, async () => {
  const { mesh, host, model } = await stage(Model, 10 * MB)
  const uplink = new Bottleneck(250_000)
  for (const peer of mesh.nodes.keys()) if (peer !== host) mesh.network.slow(peerId(host), peer, uplink)
  const since = mesh.clock.now
  await mesh.await(model.change(['fill', 0, 7]), 600_000)
  expect(mesh.clock.now - since).toBeGreaterThan(35_000)
})

sweep([1, 2, 3, 4, 5, 6])(
  '[lent-bytes-stay]: large and small changes overlap through rolls, moves and crashes, and the records equal the state (seed %i)',
  async (seed) => {
    const { mesh, key, caller, model } = await stage(Model, 2.4 * MB, 2 + (seed % 2), seed)
    const expected = firstWeights(2.4 * MB, 2 + (seed % 2))
    const pick = <Item>(items: readonly Item[]): Item => items[Math.floor(mesh.random() * items.length)]!
    for (let round = 0; round < 6; round++) {
      const calls: Promise<unknown>[] = []
      for (let n = 0; n < 5; n++) {
        const kind = pick(['fill', 'fill', 'poke', 'poke', 'poke', 'append', 'drop'] as const)
        const change: Change = [kind, pick([0, 0, 1]), 1 + 5 * round + n]
        apply(expected, change)
        calls.push(model.change(change))
        await mesh.clock.run(pick([5, 5, 12]))
        if (mesh.random() < 0.2) void mesh.roll(mesh.hostOf(key))
      }
      await mesh.await(Promise.all(calls))
      const host = mesh.hostOf(key)
      if (host === caller || round % 2 === 0) await mesh.await(mesh.move(key))
      else {
        mesh.crash(host)
        await mesh.restart(host)
      }
      await mesh.clock.run(2000)
      expect(await mesh.await(model.digest())).toBe(digestOf(expected))
    }
  },
  60_000,
)
