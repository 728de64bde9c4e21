import { describe, expect, test } from 'vitest'
import type { ActorKey } from '../../../mesh/ids.ts'
import { type KernelMesh, kernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../api/actor.ts'
import type { MeshError } from '../../api/errors.ts'
import { Counter, Relay, Store } from '../test-support/types.ts'

const types = [Counter, Store, Relay]

async function peers(names: string, seed = 1): Promise<KernelMesh> {
  const mesh = kernelMesh(seed)
  for (const name of names) await mesh.add(name, types)
  return mesh
}
const failure = (promise: Promise<unknown>): Promise<unknown> =>
  promise.then(
    (value) => {
      throw new Error(`resolved with ${String(value)}`)
    },
    (error: unknown) => error,
  )

describe('lifecycle', () => {
  test('move: the actor drains, is handed over, and serves elsewhere without losing a call', async () => {
    const mesh = await peers('abc')
    const { runtime, peer } = mesh.node('a')
    const counter = runtime.ref(Counter, 'x')
    await mesh.await(counter.increment(1))
    for (let round = 0; round < 6; round++) {
      const calls = Array.from({ length: 10 }, () => counter.slowly(1, 5))
      const { key: actor, epoch } = mesh.registry.shards.of('Counter/x' as ActorKey)!
      const to = [...mesh.nodes.keys()].find((name) => name !== mesh.hostOf('Counter/x'))!
      void peer.command({ kind: 'move', shard: actor, epoch, to })
      await mesh.await(Promise.all(calls))
      await mesh.untilTrue(() => mesh.hostOf('Counter/x') === to)
    }
    expect(await mesh.await(counter.get())).toBe(61)
    expect((await mesh.await(counter.where())).restarts).toBe(0)
  })

  test('move away and back without a write keeps the state', async () => {
    const mesh = await peers('abc')
    const { runtime, peer } = mesh.node('a')
    await mesh.await(runtime.ref(Counter, 'x').increment(7))
    const owner = mesh.hostOf('Counter/x')
    for (const to of ['a', 'b', 'c'].filter((name) => name !== owner).concat(owner)) {
      const { key: actor, epoch } = mesh.registry.shards.of('Counter/x' as ActorKey)!
      void peer.command({ kind: 'move', shard: actor, epoch, to: mesh.node(to).peer.self })
      await mesh.untilTrue(() => mesh.hostOf('Counter/x') === to)
    }
    expect(await mesh.await(runtime.ref(Counter, 'x').get())).toBe(7)
  })

  test('leaving: every actor moves away, then nothing is left here', async () => {
    const mesh = await peers('abc')
    const { runtime } = mesh.node('a')
    for (let index = 0; index < 12; index++) await mesh.await(runtime.ref(Counter, `n${index}`).increment(1))
    const b = mesh.node('b')
    void b.peer.command({ kind: 'leaving', peer: b.peer.self, boot: b.peer.boot })
    await mesh.clock.run(20)
    await mesh.untilTrue(() => b.runtime.load() === 0, 10_000)
    mesh.crash('b')
    for (let index = 0; index < 12; index++)
      expect(await mesh.await(runtime.ref(Counter, `n${index}`).increment(1))).toBe(2)
  })

  test('stop: calls fail with ActorDied after a check with the head, and create makes a new actor with the name', async () => {
    const mesh = await peers('abc')
    const { runtime } = mesh.node('a')
    await mesh.await(runtime.ref(Counter, 'x').increment(1))
    await mesh.await(runtime.delete('Counter', 'x', { keepName: true }))
    expect(await mesh.await(failure(mesh.node('b').runtime.ref(Counter, 'x').get()))).toMatchObject({
      name: 'MeshError',
      code: 'ACTOR_DIED',
    })
    await mesh.await(runtime.create(Counter, 'x', { init: [50] }))
    expect(await mesh.await(mesh.node('b').runtime.ref(Counter, 'x').increment(1))).toBe(51)
    const error = await mesh.await(failure(runtime.create(Counter, 'x')))
    expect(String(error)).toContain('Counter/x exists')
  })

  test('a new actor whose constructor fails is dead, with the cause', async () => {
    class Broken extends Actor {
      constructor() {
        super()
        throw new Error('no database')
      }
      get(): number {
        return 1
      }
    }
    const mesh = kernelMesh()
    for (const name of ['a', 'b']) await mesh.add(name, [Broken])
    const error = await mesh.await(failure(mesh.node('a').runtime.ref(Broken, 'x').get()))
    expect(error).toMatchObject({ name: 'MeshError', code: 'ACTOR_DIED' })
    expect((error as Error).message).toContain('no database')
  })

  test('no owner: the call fails after its time-out, with the reason, the duration, and that nothing was executed', async () => {
    const mesh = kernelMesh()
    await mesh.add('a', [Counter])
    for (const name of ['b', 'c', 'd']) await mesh.add(name, [])
    await mesh.await(mesh.node('b').runtime.ref('Counter', 'x').increment!(1))
    mesh.crash('a')
    await mesh.clock.run(500)
    const error = (await mesh.await(
      failure(mesh.node('b').runtime.ref('Counter', 'x').with({ timeoutMs: 2000 }).get!()),
    )) as MeshError<'ACTOR_UNAVAILABLE'>
    expect(error).toMatchObject({ name: 'MeshError', code: 'ACTOR_UNAVAILABLE' })
    expect(error.executed).toBe('no')
    expect(error.why).toContain('no owner')
    expect(error.since).toBeGreaterThan(1900)
    await mesh.add('a', [Counter])
    expect(await mesh.await(mesh.node('b').runtime.ref('Counter', 'x').get!())).toBe(1)
  })

  test('a method that takes too long: CallTimeout with an unknown outcome', async () => {
    class Slow extends Actor {
      async wait(): Promise<void> {
        await new Promise(() => {})
      }
    }
    const mesh = kernelMesh()
    await mesh.add('a', [Slow])
    const error = (await mesh.await(
      failure(mesh.node('a').runtime.ref(Slow, 'x').with({ timeoutMs: 1000 }).wait()),
    )) as MeshError<'CALL_TIMEOUT'>
    expect(error).toMatchObject({ name: 'MeshError', code: 'CALL_TIMEOUT' })
    expect(error.executed).toBe('unknown')
    expect(error.message).toContain('"mesh explain Slow/x" or node.admin.actors.explain says which')
  })

  test('a restored actor whose constructor fails here waits, and does not end', async () => {
    let broken = false
    class Picky extends Actor<{ n: number }> {
      override state = { n: 0 }
      constructor() {
        super()
        if (broken) throw new Error('no licence')
      }
      bump(): number {
        return ++this.state.n
      }
    }
    const mesh = kernelMesh(2)
    for (const name of ['a', 'b', 'c']) await mesh.add(name, [Picky])
    const caller = () => [...mesh.nodes.values()][0]!.runtime.ref(Picky, 'x')
    await mesh.await(caller().bump())
    broken = true
    mesh.crash(mesh.hostOf('Picky/x'))
    const error = (await mesh.await(
      failure(caller().with({ timeoutMs: 3000 }).bump()),
    )) as MeshError<'ACTOR_UNAVAILABLE'>
    expect(error).toMatchObject({ name: 'MeshError', code: 'ACTOR_UNAVAILABLE' })
    expect(error.why).toContain('no licence')
    broken = false
    expect(await mesh.await(caller().bump())).toBe(2)
  })
})
