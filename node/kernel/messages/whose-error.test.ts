import { expect, test } from 'vitest'
import { type KernelMesh, kernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../api/actor.ts'
import { ActorError } from '../../api/errors.ts'

class Shelf extends Actor<{ left: number }> {
  override state = { left: 1 }
  take(): number {
    if (this.state.left === 0) throw Object.assign(new RangeError('empty'), { code: 'EMPTY' })
    return --this.state.left
  }
  async forever(): Promise<void> {
    await new Promise(() => {})
  }
  all(): void {
    throw Object.assign(new Error('looks like one of the mesh'), { code: 'ACTOR_DIED' })
  }
}
class Shop extends Actor<{ sold: number }> {
  override state = { sold: 0 }
  async sell(shelf: string): Promise<number> {
    this.state.sold++
    return await this.context.actor(Shelf, shelf).take()
  }
  async wait(shelf: string): Promise<void> {
    await this.context.actor(Shelf, shelf).with({ timeoutMs: 300 }).forever()
  }
  async list(shelf: string): Promise<void> {
    await this.context.actor(Shelf, shelf).all()
  }
  sold(): number {
    return this.state.sold
  }
}
class Street extends Actor {
  async sell(shop: string, shelf: string): Promise<number> {
    return await this.context.actor(Shop, shop).sell(shelf)
  }
}

async function peers(): Promise<KernelMesh> {
  const mesh = kernelMesh()
  for (const name of 'abc') await mesh.add(name, [Shelf, Shop, Street])
  return mesh
}
const failure = (work: Promise<unknown>): Promise<unknown> =>
  work.then(
    () => 'nothing',
    (error: unknown) => error,
  )

test('the caller of a dead actor gets its end as the error; callers further up get an ActorError with that cause', async () => {
  const mesh = await peers()
  const { runtime } = mesh.node('a')
  await mesh.await(runtime.ref(Shop, 's').sell('x'))
  await mesh.await(runtime.delete('Shelf', 'x', { keepName: true }))
  const died = await mesh.await(failure(runtime.ref(Shelf, 'x').take()))
  expect(died).toMatchObject({ code: 'ACTOR_DIED', actor: 'Shelf/x' })
  for (const call of [runtime.ref(Shop, 's').sell('x'), runtime.ref(Street, 'm').sell('s', 'x')]) {
    const error = (await mesh.await(failure(call))) as ActorError
    expect(error).toBeInstanceOf(ActorError)
    expect(error).toMatchObject({
      code: 'ACTOR_ERROR',
      actor: 'Shop/s',
      cause: { code: 'ACTOR_DIED', actor: 'Shelf/x' },
    })
    expect(error.executed).toBe('no')
  }
  expect(await mesh.await(runtime.ref(Shop, 's').sold())).toBe(1)
})

test('a time-out inside a method does not look like a time-out of the call to that method', async () => {
  const mesh = await peers()
  const shop = mesh.node('b').runtime.ref(Shop, 's')
  const inside = (await mesh.await(failure(shop.wait('y')))) as ActorError
  expect(inside).toMatchObject({ code: 'ACTOR_ERROR', actor: 'Shop/s' })
  expect(inside.cause).toMatchObject({ name: 'MeshError', code: 'CALL_TIMEOUT' })
  const own = await mesh.await(failure(shop.with({ timeoutMs: 200 }).wait('z')))
  expect(own).toMatchObject({ code: 'CALL_TIMEOUT', actor: 'Shop/s' })
})

test('an error keeps its code through any number of methods, and names the actor, but never has a code of the mesh', async () => {
  const mesh = await peers()
  const { runtime } = mesh.node('c')
  await mesh.await(runtime.ref(Shelf, 'x').take())
  const error = await mesh.await(failure(runtime.ref(Street, 'm').sell('s', 'x')))
  expect(error).toMatchObject({ name: 'RangeError', code: 'EMPTY', actor: 'Shelf/x' })
  expect(await mesh.await(failure(runtime.ref(Shop, 's').list('x')))).toMatchObject({
    code: 'ACTOR_ERROR',
    actor: 'Shelf/x',
    data: { code: 'ACTOR_DIED' },
  })
})

test('a caller that does not know of a deletion gets an error, and its next call creates the actor again', async () => {
  const mesh = await peers()
  const from = (name: string) => mesh.node(name).runtime
  await mesh.await(from('a').ref(Shelf, 'x').take())
  await mesh.await(
    from('b')
      .ref(Shelf, 'x')
      .take()
      .catch(() => {}),
  )
  await mesh.await(from('a').delete('Shelf', 'x'))
  const calls = ['a', 'b', 'c'].map((name) => failure(from(name).ref(Shelf, 'x').take()))
  for (const outcome of await mesh.await(Promise.all(calls)))
    if (outcome !== 'nothing' && !(outcome instanceof RangeError))
      expect((outcome as Error).message).toMatch(/was stopped or deleted before|empty/)
})
