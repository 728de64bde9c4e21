// What others can do while a large change is on its way to the replicas.

import { expect, test } from 'vitest'
import { runtimeMesh } from '../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../api/actor.ts'
import type { ActorOptions } from '../api/actor-options.ts'
import { index } from '../api/indexes.ts'
import { presentMoment } from './past/backup/present.ts'

const MB = 1_000_000

interface Weights {
  weights: Uint8Array
  step: number
}

class Model extends Actor<Weights> {
  static readonly options: ActorOptions = { methods: { train: { durability: 'manual' } } }
  static readonly indexes = { byStep: index(({ step }: Weights) => ({ key: step })) }
  override state = { weights: new Uint8Array(), step: 0 }
  fill(bytes: number): void {
    this.state.weights = new Uint8Array(bytes).fill(++this.state.step)
  }
  train(bytes: number): void {
    this.fill(bytes)
    return this.checkpoint()
  }
}

/** Small parts make a transfer of a few MB as long as one of hundreds. */
async function stage(limits: { readonly partBytes?: number }) {
  const mesh = runtimeMesh()
  for (const name of 'abc') await mesh.add(name, [Model], { limits })
  await mesh.await(mesh.node('a').runtime.ref(Model, 'm').fill(1))
  const host = mesh.hostOf('Model/m')
  const { runtime } = mesh.node(host === 'a' ? 'b' : 'a')
  const delayAppends = (ms: number): void => {
    mesh.network.fate = (_from, _to, message) =>
      message.kind === 'append' && mesh.registry.journals.has(message.log) ? ms : 0
  }
  const transfers = () => mesh.node(host).runtime.host.transfers
  return { mesh, host, runtime, delayAppends, transfers }
}

test('queries and backups do not wait for the checkpoint that a computation has under way', async () => {
  const { mesh, runtime, delayAppends, transfers } = await stage({ partBytes: 2048 })
  const byStep = runtime.index(Model, 'byStep')
  await mesh.await(byStep.count())
  delayAppends(500)
  const trained = runtime.ref(Model, 'm').train(2 * MB)
  trained.catch(() => {})
  await mesh.untilTrue(() => transfers().length > 0)
  for (const step of [2, 3]) {
    const { since } = transfers()[0]!
    await mesh.untilTrue(() => (transfers()[0]?.since ?? 0) > since)
    await mesh.clock.run(1000)
    const askedAt = mesh.clock.now
    expect((await mesh.await(byStep.page())).rows).toMatchObject([{ key: step }])
    await mesh.await(presentMoment(runtime.past.parts, false))
    expect(mesh.clock.now - askedAt).toBeLessThan(3000)
  }
}, 60_000)

test('a call gets more than its 30 s while its large change waits for that of another actor', {
  tags: 'night',
  timeout: 60_000,
}, async () => {
  const { mesh, host, runtime, delayAppends, transfers } = await stage({ partBytes: 8192 })
  const other = runtime.ref(Model, 'other')
  await mesh.await(other.fill(1))
  if (mesh.hostOf('Model/other') !== host) await mesh.await(mesh.move('Model/other', host))
  await mesh.await(other.fill(1))
  delayAppends(2500)
  const first = runtime.ref(Model, 'm').fill(12 * MB)
  await mesh.untilTrue(() => transfers().some((each) => each.acknowledgedBytes > 4.5 * MB), 600_000)
  const second = other.fill(12 * MB)
  await mesh.clock.run(31_000)
  expect(transfers()).toMatchObject([{ actor: 'Model/m' }])
  delayAppends(0)
  await mesh.await(Promise.all([first, second]))
})
