// A peer alone has nobody to wait for. So no time-out of the protocol may lie between its crash and its next answer.

import { expect, onTestFinished, test } from 'vitest'
import { Actor, index, type MeshNode } from '../../node/index.ts'
import { createTestMesh } from './create.ts'

class Counter extends Actor<{ count: number }> {
  static readonly options = { methods: { count: { read: true } } }
  static readonly indexes = { byCount: index((state: { count: number }) => ({ key: state.count })) }
  override state = { count: 0 }
  add(): number {
    return ++this.state.count
  }
  count(): number {
    return this.state.count
  }
}

const REQUESTS: Record<string, (node: MeshNode) => Promise<unknown>> = {
  'a change': (node) => node.actor(Counter, 'a').add(),
  'a read': (node) => node.actor(Counter, 'a').count(),
  'a query': (node) => node.index(Counter, 'byCount').count(),
  'the key-value store': (node) => node.kv.put('key', 1),
  'a transaction': (node) =>
    node.transaction(async (tx) => {
      for (const name of ['a', 'b']) await tx.actor(Counter, name).add()
    }),
}

/** Of simulated time. Enough to finish an open transaction, and shorter than any time-out. */
const MARGIN_MS = 20

const askAll = (node: MeshNode) => Object.values(REQUESTS).map((request) => request(node))

test.each([0, 1, 2, 20])('a crash %i commits after requests have begun delays no answer', async (commits) => {
  const mesh = await createTestMesh({ actors: { Counter }, peers: 1 })
  onTestFinished(() => mesh.close())
  const msUntilAnswers = async (): Promise<number> => {
    const since = mesh.now
    await mesh.restart(0)
    await Promise.all(askAll(mesh.peer(0)))
    return mesh.now - since
  }
  await Promise.all(askAll(mesh.peer(0)))
  await mesh.peer(0).leave()
  const afterStopMs = await msUntilAnswers()

  void Promise.allSettled(askAll(mesh.peer(0)))
  for (let n = 0; n < commits; n++) await mesh.peer(0).actor(Counter, 'other').add()
  await mesh.crash(0)
  expect(await msUntilAnswers()).toBeLessThan(afterStopMs + MARGIN_MS)
})
