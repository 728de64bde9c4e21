import { afterEach, expect, test } from 'vitest'
import { Actor } from '../api/actor.ts'
import { ActorDiedError } from '../api/errors.ts'
import type { Runtime } from './runtime.ts'
import { FakeMesh } from './test-support/fake-mesh.ts'

type How = 'stop' | 'delete'
/** Actors that use the node of their app to end actors. */
let runtime: Runtime

class Order extends Actor<{ items: number }> {
  override state = { items: 0 }
  add() {
    return ++this.state.items
  }
  async finish(how: How) {
    await runtime[how]('Order', this.context.name)
    return ++this.state.items
  }
  async letOtherFinish(how: How): Promise<string> {
    return this.context.actor(Order, 'clerk').end(how, this.context.name)
  }
  async end(how: How, name: string) {
    await runtime[how]('Order', name)
    return `${name} ended`
  }
}

const mesh = new FakeMesh(1)
afterEach(() => {
  for (const node of mesh.nodes.values()) node.runtime.close()
})

test('an actor that ends itself, or is ended by one that it called, returns first', async () => {
  for (const name of ['a', 'b', 'c']) await mesh.start(name, [Order])
  runtime = mesh.node('a').runtime
  for (const how of ['stop', 'delete'] as const) {
    const own = runtime.ref(Order, `${how} own`)
    await mesh.clock.until(own.add())
    expect(await mesh.clock.until(own.finish(how))).toBe(2)
    const next = mesh.clock.until(own.add())
    if (how === 'stop') await expect(next).rejects.toBeInstanceOf(ActorDiedError)
    else expect(await next).toBe(1)
    const other = runtime.ref(Order, `${how} other`)
    expect(await mesh.clock.until(other.letOtherFinish(how))).toBe(`${how} other ended`)
  }
})
