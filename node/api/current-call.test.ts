// A library can find the call that it runs in, and make calls that are no part of it.

import { expect, test } from 'vitest'
import { createTestMesh } from '../../testnet/in-process/index.ts'
import { Actor, currentCall } from '../index.ts'

class Counter extends Actor<{ count: number }> {
  override state = { count: 0 }
  add() {
    return ++this.state.count
  }
  async look() {
    const call = currentCall()
    await Promise.resolve()
    return {
      isSame: call === currentCall(),
      hasContext: call?.context === this.context,
      outside: call?.outside(currentCall),
    }
  }
}

test('a method has one current call with its context, and the app has none', async () => {
  await using mesh = await createTestMesh({ peers: 1, actors: { Counter } })
  expect(await mesh.actor(Counter, 'a').look()).toEqual({
    isSame: true,
    hasContext: true,
    outside: undefined,
  })
  expect(currentCall()).toBeUndefined()
})

test('a method can begin a transaction of the node only outside of its call', async () => {
  class Caller extends Actor {
    inside() {
      return add()
    }
    outside() {
      return currentCall()?.outside(add)
    }
  }
  await using mesh = await createTestMesh({ peers: 1, actors: { Counter, Caller } })
  const add = (): Promise<number> => mesh.node.transaction((tx) => tx.actor(Counter, 'a').add())
  await expect(mesh.actor(Caller, 'a').inside()).rejects.toThrow('used node.transaction')
  expect(await mesh.actor(Caller, 'a').outside()).toBe(1)
})
