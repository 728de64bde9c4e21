// The rules of a node's API that need neither a real disk nor sockets. node/peer/create-node.test.ts has the others.

import { expect, onTestFinished, test } from 'vitest'
import { Actor, type CreateOptions, type MeshNode } from '../../node/index.ts'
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
    isRefused(() => node.actor(Counter, name as string), 'must be a text')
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
    code: 'BAD_INPUT',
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

test('an actor created with options of its own has them in place of its class’s', async () => {
  const node = await start({ resources: { gpu: 2 } })
  await node.createActor(Counter, 'big', { options: { resources: { gpu: 2 }, durability: 'synced' } })
  expect(await node.actor(Counter, 'big').increment()).toBe(1)
  await node.createActor(Counter, 'bigger', { options: { resources: { gpu: 1 }, keepers: 5 } })
  expect(node.actor(Counter, 'big').status()).toMatchObject({
    status: 'running',
    keepersWanted: 3,
  })
  expect(node.actor(Counter, 'bigger').status()).toMatchObject({ status: 'waiting', keepersWanted: 5 })
  const refusals: [CreateOptions, string][] = [
    [{ options: { idleMs: 5 } as object }, 'Counter.options.idleMs can be set only for the class'],
    [{ options: { gpu: 1 } as object }, 'Counter.options.gpu does not exist. The options are '],
    [{ options: { keepers: 99 } }, 'Counter.options.keepers is 99'],
  ]
  for (const [options, message] of refusals)
    await expect(node.createActor(Counter, 'wrong', options)).rejects.toMatchObject({
      code: 'BAD_INPUT',
      message: expect.stringContaining(message),
    })
})
