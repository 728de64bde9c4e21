// The rules of a node's API that need neither a real disk nor sockets. node/peer/create-node.night.test.ts has the others.

import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { Actor, type CreateOptions, type MeshNode } from '../../node/index.ts'
import { statusOfRef } from '../../node/kernel/test-support/refs.ts'
import { createTestMesh, type TestMeshPeerOptions } from './index.ts'

class Counter extends Actor<{ count: number; odd?: unknown }> {
  override state: { count: number; odd?: unknown } = { count: 0 }
  increment(by = 1): number {
    this.state.count += by
    return this.state.count
  }
  /** A state that cannot be stored. */
  spoil(): void {
    this.state.odd = { deep: [1, () => 2] }
  }
  value(): number {
    return this.state.count
  }
}

async function start(options: TestMeshPeerOptions = {}): Promise<MeshNode> {
  const mesh = await createTestMesh({ peers: [options], actors: { Counter } })
  onTestFinished(() => mesh.close())
  return mesh.peer(0)
}

test('an option of a call, or a name of an actor, that is mistyped is refused', async () => {
  const node = await start()
  const ref = node.actor(Counter, 'x')
  const isRefused = (work: () => unknown, text: string): void =>
    expect(work).toThrow(
      expect.objectContaining({ code: 'BAD_INPUT', message: expect.stringContaining(text) }),
    )
  isRefused(() => ref.with({ timeout: 5000 } as object), 'options.timeout does not exist')
  isRefused(() => ref.with({ signal: new AbortController() } as object), 'controller.signal')
  for (const name of [5n, 5, {}, null] as unknown[])
    isRefused(() => node.actor(Counter, name as string), 'must be a string')
  expect(await ref.with({ timeoutMs: 5000, signal: undefined } as object).increment(2)).toBe(2)
})

test('an alarm whose method is gone from the class says so', async () => {
  class Bell extends Actor {
    begin(): void {
      this.schedule.with({ id: 'noon' }).after(3_600_000, this.ring)
    }
    ring(): void {}
  }
  class Silent extends Actor {}
  await using mesh = await createTestMesh({ peers: 1, actors: { Bell }, log: () => {} })
  const failed: unknown[] = []
  mesh.on('alarm:failed', (detail) => failed.push(detail))
  await mesh.actor(Bell, 'x').begin()
  await mesh.restart(0, { actors: { Bell: Silent } })
  await mesh.advance('1 hour')
  const error = { message: expect.stringContaining('Bell has no method "ring" any more') }
  expect(failed[0]).toMatchObject({ id: 'noon', method: 'ring', error })
})

test('forbidden actions in a call have an error code and leave the state unchanged', async () => {
  const node = await start()
  const counter = node.actor(Counter, 'x')
  await counter.increment(5)
  await expect(counter.spoil()).rejects.toMatchObject({
    code: 'UNSERIALISABLE_STATE',
    path: expect.stringMatching(/odd.*deep.*1/),
  })
  await expect(node.call('Counter', 'x', 'nothing', [])).rejects.toMatchObject({ code: 'UNKNOWN_METHOD' })
  await expect(node.call('Nobody', 'x', 'value', [])).rejects.toMatchObject({ code: 'UNKNOWN_TYPE' })
  await expect(node.call('Counter', '', 'value', [])).rejects.toMatchObject({ code: 'BAD_INPUT' })
  await expect(node.deleteActor('Counter', 'nobody', { keepName: true })).rejects.toMatchObject({
    code: 'NOT_FOUND',
  })
  expect(await counter.value()).toBe(5)
})

test('a stopped actor stays stopped until it is created again', async () => {
  const node = await start()
  await node.actor(Counter, 'x').increment(5)
  await node.deleteActor('Counter', 'x', { keepName: true })
  await expect(node.actor(Counter, 'x').value()).rejects.toMatchObject({ code: 'ACTOR_DIED' })
  await node.createActor(Counter, 'x')
  expect(await node.actor(Counter, 'x').increment()).toBe(1)
  await expect(node.createActor(Counter, 'x')).rejects.toMatchObject({ code: 'BAD_INPUT' })
})

test('options for a single actor are refused, with the way to get them', async () => {
  const node = await start()
  await expect(
    node.createActor(Counter, 'big', { options: { replicas: 5 } } as CreateOptions),
  ).rejects.toThrow('make a subclass')
})

test('[options-follow-class] new options reach an actor that is in a call during every restart', {
  tags: 'night',
}, async () => {
  class Slow extends Counter {
    async slowly(): Promise<number> {
      await sleep(60)
      return this.increment()
    }
  }
  class Safer extends Slow {
    static readonly options = { replicas: 5 }
  }
  await using mesh = await createTestMesh({ peers: 5, actors: { Slow } })
  const [idle, ...busy] = [...'abcdef'].map((name) => mesh.actor(Slow, name))
  for (const ref of [idle!, ...busy]) await ref.increment()
  for (const peer of mesh.peers) {
    const calls = busy.map((ref) => ref.slowly())
    await sleep(10)
    await mesh.restart(peer, { actors: { Slow: Safer } })
    await Promise.all(calls)
  }
  await mesh.advance('1 minute')
  for (const ref of [idle!, ...busy]) {
    expect(await ref.value()).toBe(ref === idle ? 1 : 6)
    expect(statusOfRef(ref)).toMatchObject({ replicasWanted: 5, replicas: { length: 5 } })
  }
})

test('the actors of a type can be deleted together once its class is gone, and do not return with it', async () => {
  await using mesh = await createTestMesh({ peers: 3, actors: { Counter } })
  const { node } = mesh
  node.on('actor:recovered', () => {})
  for (const name of 'abcd') await mesh.actor(Counter, name).increment(5)
  await expect(node.admin.actors.deleteAll('Counter')).rejects.toThrow('is still on peer-')
  await mesh.deploy({ actors: {} })
  await mesh.advance('1 minute')
  expect(node.admin.status().warnings).toEqual([expect.stringMatching(/^4 Counter actors wait for/)])
  await expect(node.deleteActor('Counter', 'a')).rejects.toThrow('mesh actors delete --all Counter')
  await node.admin.actors.deleteAll('Counter')
  expect(node.admin.status()).toMatchObject({ actorsTotal: 0, warnings: [] })
  await mesh.restart(0, { actors: { Counter } })
  expect(await mesh.actor(Counter, 'a').increment()).toBe(1)
  expect((await node.admin.actors.list()).actors).toMatchObject([{ name: 'a' }])
})
