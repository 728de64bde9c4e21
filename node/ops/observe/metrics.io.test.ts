import { afterEach, expect, test } from 'vitest'
import { anything } from '../../../checkpoint/shapes.ts'
import { type RuntimeMesh, runtimeMesh } from '../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../../api/actor.ts'
import type { MeasuredPeer, PeerMetrics } from '../../api/metrics.ts'
import { requestType } from '../../driver/mesh-handle.ts'
import { MetricsCollector } from './metrics.ts'

const ends: (() => void)[] = []
afterEach(() => {
  for (const end of ends.splice(0)) end()
})

class Gate extends Actor<{ passed: number }> {
  static readonly open: (() => void)[] = []
  override state = { passed: 0 }
  async pass(): Promise<number> {
    await new Promise<void>((resolve) => Gate.open.push(resolve))
    return ++this.state.passed
  }
}

const NO_DISK = { used: { journals: 0, registry: 0, retained: 0, other: 0 }, free: 1 }

async function measuredMesh(): Promise<{
  mesh: RuntimeMesh
  metrics: ReadonlyMap<string, MetricsCollector>
}> {
  const mesh = runtimeMesh()
  const metrics = new Map<string, MetricsCollector>()
  for (const name of ['a', 'b', 'c']) {
    const { peer, runtime } = await mesh.add(name, [Gate])
    const own = new MetricsCollector({
      mesh: peer,
      runtime,
      refOf: (of) => ({ peerId: of, name: of }),
      disk: async () => NO_DISK,
      warnings: { shared: { warnings: [`${name} is warned`] } },
    })
    if (name === 'a') own.keep()
    metrics.set(name, own)
    ends.push(() => own.stop())
  }
  return { mesh, metrics }
}

const measured = (all: readonly PeerMetrics[]): MeasuredPeer[] =>
  all.filter((each): each is MeasuredPeer => each.missing === undefined)

test('every peer sees which method runs where, since when, and who waits', async () => {
  const { mesh, metrics } = await measuredMesh()
  await mesh.await(metrics.get('a')!.all()) // begins to count everywhere
  const ref = mesh.node('a').runtime.ref(Gate, 'x')
  const calls = Array.from({ length: 5 }, () => ref.pass())
  await mesh.untilTrue(() => Gate.open.length === 1)
  await mesh.clock.run(3000)
  for (const own of metrics.values()) {
    const all = measured(await mesh.await(own.all()))
    expect(all).toHaveLength(3)
    expect(all.map(({ warnings }) => warnings.join())).toContain('b is warned')
    expect(all.flatMap(({ methods }) => methods)).toMatchObject([
      { type: 'Gate', method: 'pass', running: 1 },
    ])
    const [busy, ...others] = all.flatMap(({ actors }) => actors)
    expect(others).toEqual([])
    expect(busy).toMatchObject({
      type: 'Gate',
      name: 'x',
      waiting: 4,
      saving: 0,
      running: { method: 'pass' },
    })
    expect(busy!.running!.forMs).toBeGreaterThanOrEqual(3000)
    expect(busy!.waitingMs).toBeGreaterThanOrEqual(3000)
  }
  for (let passed = 0; passed < 5; passed++) {
    await mesh.untilTrue(() => Gate.open.length > 0)
    Gate.open.shift()!()
  }
  await mesh.await(Promise.all(calls))
  const after = measured(await mesh.await(metrics.get('a')!.all()))
  expect(after.flatMap(({ actors }) => actors)).toEqual([])
  expect(after.flatMap(({ methods }) => methods)).toMatchObject([{ method: 'pass', calls: 5, running: 0 }])
})

test('a peer that does not answer is named, with the reason, and delays nobody for long', async () => {
  const { mesh, metrics } = await measuredMesh()
  mesh.node('b').peer.onService('ask', () => {})
  const since = mesh.clock.now
  const all = await mesh.await(metrics.get('a')!.all())
  expect(Math.round(mesh.clock.now - since)).toBeLessThanOrEqual(2000)
  expect(measured(all).map(({ peer }) => peer.name)).toEqual(['a', 'c'])
  expect(all.find(({ peer }) => peer.name === 'b')).toEqual({
    peer: { peerId: 'b', name: 'b' },
    missing: 'does not answer',
  })
})

test('metrics that make no sense are not shown', async () => {
  const { mesh, metrics } = await measuredMesh()
  mesh.node('b').peer.answer(requestType('metrics', anything, anything), () => ({ methods: 'many' }))
  const all = await mesh.await(metrics.get('a')!.all())
  expect(all.filter(({ missing }) => missing !== undefined).map(({ peer }) => peer.name)).toEqual(['b'])
})
