import { expect, test } from 'vitest'
import { kernelMesh } from '../../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../../api/actor.ts'
import type { Kernel } from '../../kernel.ts'

type How = 'stop' | 'delete'
/** Actors that use the node of their app to end actors. */
let runtime: Kernel

class Order extends Actor<{ items: number }> {
  override state = { items: 0 }
  add() {
    return ++this.state.items
  }
  async finish(how: How) {
    await runtime.delete('Order', this.context.name, { keepName: how === 'stop' })
    return ++this.state.items
  }
  async letOtherFinish(how: How): Promise<string> {
    return this.context.actor(Order, 'clerk').end(how, this.context.name)
  }
  async end(how: How, name: string) {
    await runtime.delete('Order', name, { keepName: how === 'stop' })
    return `${name} ended`
  }
}

test('an actor that ends itself, or is ended by one that it called, returns first', async () => {
  const mesh = kernelMesh()
  for (const name of ['a', 'b', 'c']) await mesh.add(name, [Order])
  runtime = mesh.node('a').runtime
  for (const how of ['stop', 'delete'] as const) {
    const own = runtime.ref(Order, `${how} own`)
    await mesh.await(own.add())
    expect(await mesh.await(own.finish(how))).toBe(2)
    const next = mesh.await(own.add())
    if (how === 'stop') await expect(next).rejects.toMatchObject({ name: 'MeshError', code: 'ACTOR_DIED' })
    else expect(await next).toBe(1)
    const other = runtime.ref(Order, `${how} other`)
    expect(await mesh.await(other.letOtherFinish(how))).toBe(`${how} other ended`)
  }
})
