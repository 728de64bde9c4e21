import { expect, test } from 'vitest'
import { type KernelMesh, kernelMesh } from '../../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor, type ActorRef } from '../../../api/actor.ts'
import type { ActorOptions } from '../../../api/actor-options.ts'
import { Counter } from '../../test-support/types.ts'
import { once } from './output-gate.ts'

class Loose extends Actor<{ count: number }> {
  static readonly options: ActorOptions = { durability: 'manual', methods: { get: { read: true } } }
  override state = { count: 0 }
  add(by: number): number {
    this.state.count += by
    return this.state.count
  }
  get(): number {
    return this.state.count
  }
}
class Teller extends Actor {
  async tell(): Promise<void> {
    await this.context.actor(Counter, 'x').with({ durability: 'synced' }).send.increment(1)
  }
}

async function peers(names = 'abcd'): Promise<KernelMesh> {
  const mesh = kernelMesh(1)
  for (const name of names) await mesh.add(name, [Counter, Loose, Teller])
  return mesh
}
async function crash(mesh: KernelMesh, key: string): Promise<string> {
  const old = mesh.hostOf(key)
  mesh.crash(old)
  await mesh.untilTrue(() => mesh.hostOf(key) !== old && mesh.hostOf(key) !== '')
  return [...mesh.nodes.keys()][0]!
}

test.each([
  ['its change', (ref: ActorRef<Loose>) => ref.add(1), 3],
  ['what it saw', (ref: ActorRef<Loose>) => ref.get(), 2],
])(
  'under a relaxed policy, a call with durability is answered when %s is written',
  async (_, call, count) => {
    const mesh = await peers()
    const loose = mesh.node('a').runtime.ref(Loose, 'x')
    for (const by of [1, 1]) await mesh.await(loose.add(by))
    expect(await mesh.await(call(loose.with({ durability: 'synced' })))).toBe(count)
    const there = await crash(mesh, 'Loose/x')
    expect(await mesh.await(mesh.node(there).runtime.ref(Loose, 'x').get())).toBe(count)
  },
)

test('sends take no durability, and other values are refused', async () => {
  const mesh = await peers()
  const { runtime } = mesh.node('a')
  const refused = { code: 'BAD_INPUT' }
  await expect(
    runtime.ref(Counter, 'x').with({ durability: 'synced' }).send.increment(1),
  ).rejects.toMatchObject(refused)
  await expect(mesh.await(runtime.ref(Teller, 't').tell())).rejects.toMatchObject(refused)
  const advice = /the only durability is 'synced'.*durability: /
  const wrong = { durability: 'replicated' as 'synced' }
  await expect(mesh.await(runtime.ref(Counter, 'x').with(wrong).increment(1))).rejects.toThrow(advice)
})

test('an unknown option is refused, however the call is made', async () => {
  const { runtime } = (await peers('a')).node('a')
  const options = { durable: true } as object
  const refusal =
    'options.durable does not exist. The options are durability, idempotencyKey, keyOwner, maxRetries, mustExist, signal, timeoutMs'
  expect(() => runtime.ref(Counter, 'x').with(options)).toThrow(refusal)
  await expect(runtime.call('Counter', 'x', 'get', [], options)).rejects.toThrow(refusal)
})

test('a gate that nobody uses fails without an unhandled rejection', async () => {
  const unhandled: unknown[] = []
  const note = (error: unknown): void => void unhandled.push(error)
  process.on('unhandledRejection', note)
  once(Promise.reject(new Error('its host was fenced')))
  await new Promise(setImmediate)
  process.off('unhandledRejection', note)
  expect(unhandled).toEqual([])
})
