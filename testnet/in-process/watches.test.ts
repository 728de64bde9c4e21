// What apps do with watches, on a test mesh. node/modules/watches/watch.slow.test.ts has the faults.

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { expect, expectTypeOf, onTestFinished, test } from 'vitest'
import type { MethodRan } from '../../node/api/channels.ts'
import { Actor, type Watch } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

class Counter extends Actor<{ count: number }> {
  static readonly options = {
    methods: { get: { read: true }, sneaky: { read: true }, odd: { read: true } },
    idleMs: 60_000,
  }
  override state = { count: 0 }
  add(by = 1): void {
    this.state.count += by
  }
  get(): number {
    return this.state.count
  }
  sneaky(): number {
    return ++this.state.count
  }
  odd(): unknown {
    return { made: this.state.count > 0 ? () => {} : null }
  }
  watch(): string {
    return 'its own method'
  }
}

let leftOpen: Promise<Error | undefined> | undefined

class Follower extends Actor {
  async until(least: number): Promise<number> {
    for await (const count of this.context.actor(Counter, 'x').watch.get()) if (count >= least) return count
    return -1
  }
  leaveOpen(): void {
    const watch = this.context.actor(Counter, 'x').watch.get()
    leftOpen = new Promise((resolve) => watch.subscribe(({ isOver, error }) => isOver && resolve(error)))
  }
}

async function begin() {
  const mesh = await createTestMesh({ actors: { Counter, Follower } })
  onTestFinished(() => mesh.close())
  const counter = mesh.actor(Counter, 'x')
  await counter.add(0)
  return { mesh, counter }
}

const loopOver = <T>(watch: AsyncIterable<T>): AsyncIterator<T> => watch[Symbol.asyncIterator]()

test('a loop gets each change through a crash of the host, and a slow one only the newest', async () => {
  const { mesh, counter } = await begin()
  const seen: number[] = []
  for await (const count of counter.watch.get()) {
    if (seen.push(count) === 4) break
    if (count === 1) await mesh.crash(mesh.hostOf(counter))
    for (let n = count === 2 ? 10 : 1; n > 0; n--) {
      await counter.add()
      await mesh.advance(100)
    }
  }
  expect(seen).toEqual([0, 1, 2, 12])
})

test('a listener hears of changes without a wait for time, and stays live while days pass', async () => {
  const { mesh, counter } = await begin()
  const heard: unknown[] = []
  const changed = Promise.withResolvers<void>()
  const watch = counter.watch.get()
  watch.subscribe(({ value, live }) => heard.push([value, live]) === 2 && changed.resolve())
  await watch.fresh()
  await counter.add()
  await changed.promise
  await mesh.advance('30d')
  await counter.add()
  await watch.fresh()
  expect(heard).toEqual([0, 1, 2].map((value) => [value, true]))
})

test('`close` and a signal end loops and listeners; without users a watch rests, and can be used again', async () => {
  const { counter } = await begin()
  const watch = counter.watch.get()
  for await (const _ of watch) break
  expect(watch.live).toBe(false)
  await counter.add()
  const loop = loopOver(watch)
  expect(await loop.next()).toEqual({ done: false, value: 1 })
  const second = await new Promise((resolve) => watch.subscribe(resolve))
  expect(second).toMatchObject({ value: 1, live: true })
  const waiting = loop.next()
  watch.close()
  expect(await waiting).toEqual({ done: true, value: undefined })
  await expect(watch.fresh()).rejects.toThrow('was closed')

  const controller = new AbortController()
  const cancelled = loopOver(counter.with({ signal: controller.signal }).watch.get())
  await cancelled.next()
  controller.abort()
  await expect(cancelled.next()).rejects.toMatchObject({ code: 'CALL_CANCELLED' })
})

test('a node that closes ends its watches, and begins no more', async () => {
  const { mesh } = await begin()
  const node = mesh.peer(1)
  const counter = node.actor(Counter, 'x')
  const [loop, unused] = [loopOver(counter.watch.get()), counter.watch.get()]
  await loop.next()
  await node.leave()
  await expect(loop.next()).rejects.toMatchObject({ code: 'MESH_UNAVAILABLE' })
  await expect(unused.fresh()).rejects.toMatchObject({ code: 'MESH_UNAVAILABLE' })
  expect(() => counter.watch.get()).toThrow('closed')
})

test('what cannot be watched is refused, with advice', async () => {
  const { counter } = await begin()
  expectTypeOf(counter.watch.get).toEqualTypeOf<() => Watch<number>>()
  // @ts-expect-error: the compiler finds it too
  expect(() => counter.watch.add()).toThrow('give it read: true in Counter.options.methods')
  await expect(counter.watch.sneaky().fresh()).rejects.toMatchObject({ code: 'BAD_STATE_CHANGE' })
  const odd = loopOver(counter.watch.odd())
  await odd.next()
  await counter.add()
  await expect(odd.next()).rejects.toThrow('Counter.odd: result.made is a function')
  expect(await counter.watch()).toBe('its own method')
  expect(await counter.get()).toBe(1)
})

test('methods can watch, for as long as they run', async () => {
  const { mesh, counter } = await begin()
  const follower = mesh.actor(Follower, 'f')
  const reached = follower.until(2)
  await counter.add(2)
  expect(await reached).toBe(2)
  await follower.leaveOpen()
  await mesh.advance('2s')
  expect((await leftOpen)?.message).toContain('Await its values inside the method')
  await expect(follower.with({ timeoutMs: 100 }).until(3)).rejects.toMatchObject({ code: 'CALL_TIMEOUT' })
  expect(await follower.until(2)).toBe(2)
})

test('runs of watched methods are published', async () => {
  const { counter } = await begin()
  const runs: MethodRan[] = []
  const ran = (run: unknown): void => void runs.push(run as MethodRan)
  subscribe('actor-mesh:execute', ran)
  onTestFinished(() => void unsubscribe('actor-mesh:execute', ran))
  await counter.watch.get().fresh()
  expect(runs).toMatchObject([{ type: 'Counter', name: 'x', method: 'get', by: 'watch' }])
})

test('[refresh-awaits-advance]: a watch that reads the clock is right after a leap of a month, and runs only once for it', async () => {
  const MONTH = 30 * 24 * 3600_000
  let runs = 0
  class Auction extends Actor {
    static readonly options = { methods: { isOpen: { read: true } } }
    override state = { endsAt: 0 }
    open(): void {
      this.state.endsAt = Date.now() + MONTH - 1000
    }
    isOpen(): boolean {
      runs++
      return Date.now() < this.state.endsAt
    }
  }
  await using mesh = await createTestMesh({ actors: { Auction } })
  await mesh.actor(Auction, 'a').open()
  const seen: unknown[] = []
  const watch = mesh.actor(Auction, 'a').watch.isOpen()
  watch.subscribe(({ value }) => value !== seen.at(-1) && seen.push(value))
  await watch.fresh()
  runs = 0
  await mesh.advance(MONTH)
  expect([seen, runs]).toEqual([[true, false], 1])
})
