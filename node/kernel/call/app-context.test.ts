import { AsyncLocalStorage } from 'node:async_hooks'
import { beforeEach, describe, expect, test } from 'vitest'
import { type KernelMesh, kernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../api/actor.ts'

/** The data of an app for each of its requests. */
const request = new AsyncLocalStorage<string>()

class Shop extends Actor<{ orders: number }> {
  override state = { orders: 0 }
  request(): string {
    return request.getStore() ?? 'none'
  }
  enter(): void {
    request.enterWith('of the actor')
  }
  async order(): Promise<void> {
    await null
    this.state.orders++
  }
}

describe("the app's AsyncLocalStorage and actors on the same peer", () => {
  let mesh: KernelMesh
  const shop = () => mesh.node('a').runtime.ref(Shop, 'x')
  beforeEach(async () => {
    mesh = kernelMesh()
    await mesh.add('a', [Shop])
    await mesh.await(shop().order())
  })

  test('neither its caller nor the next call sees the store that a method has entered', async () => {
    const [entering, after] = request.run('mine', () => [shop().enter(), request.getStore()])
    expect(after).toBe('mine')
    const next = shop().request()
    await mesh.await(Promise.all([entering]))
    expect(await mesh.await(next)).toBe('none')
  })

  test('a method sees no caller’s request', async () => {
    const first = request.run('first', () => shop().order())
    const second = request.run('second', () => shop().request())
    await mesh.await(first)
    expect(await mesh.await(second)).toBe('none')
  })
})
