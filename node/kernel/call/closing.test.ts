import { expect, test } from 'vitest'
import { type KernelMesh, kernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import type { ActorClass, DeactivateReason } from '../../api/actor.ts'
import { Actor } from '../../api/actor.ts'
import type { ActorOptions } from '../../api/actor-options.ts'
import { Counter } from '../test-support/types.ts'

/** Collects values in a field, and puts them into its state at its end. */
class Buffer extends Actor<{ stored: number[]; ends: string[] }> {
  override state = { stored: [] as number[], ends: [] as string[] }
  #buffer: number[] = []
  report(value: number): void {
    this.#buffer.push(value)
  }
  async reportLate(value: number, ms: number): Promise<void> {
    await pause(ms)
    this.#buffer.push(value)
    this.state.stored.push(0)
  }
  all(): { stored: readonly number[]; ends: readonly string[] } {
    return { stored: [...this.state.stored], ends: [...this.state.ends] }
  }
  protected override async onDeactivate(reason: DeactivateReason): Promise<void> {
    this.state.stored.push(...this.#buffer.splice(0))
    this.state.ends.push(reason)
    if (this.context.name === 'calling') await this.context.actor(Counter, 'told').send.increment(1)
    if (this.context.name === 'hanging') await new Promise(() => {})
  }
}

class Unwritten extends Actor<{ count: number }> {
  static readonly options: ActorOptions = { durability: 'manual' }
  override state = { count: 0 }
  add(): number {
    return ++this.state.count
  }
}

class Hanging extends Unwritten {
  protected override onDeactivate(): Promise<void> {
    return new Promise(() => {})
  }
}

/** Keeps its state in its own fields. */
class Own extends Actor<number[]> {
  #stored: number[] = []
  #buffer: number[] = []
  getState(): number[] {
    return this.#stored
  }
  loadState(stored: number[]): void {
    this.#stored = stored
  }
  report(value: number): void {
    this.#buffer.push(value)
  }
  all(): readonly number[] {
    return this.#stored
  }
  protected override onDeactivate(): void {
    this.#stored = [...this.#stored, ...this.#buffer.splice(0)]
  }
}

const TYPES = [Buffer, Unwritten, Hanging, Own, Counter] as readonly ActorClass[]
let mesh: KernelMesh
const pause = (ms: number): Promise<void> => new Promise((resolve) => void mesh.clock.set(ms, resolve))

/** A runtime on the only peer of its own mesh. */
async function alone() {
  mesh = kernelMesh()
  const { runtime } = await mesh.add('a', TYPES)
  return runtime
}
/** Closes the peer and starts it again with its disk. Returns how long its actors took to end. */
async function closeAndStart(reason: DeactivateReason = 'closing'): Promise<number> {
  const since = mesh.clock.now
  await mesh.await(mesh.node('a').runtime.finish(reason))
  const tookMs = mesh.clock.now - since
  mesh.crash('a')
  await mesh.add('a', TYPES)
  return tookMs
}

test.each(['closing', 'leaving'] as const)(
  'the last peer ends (%s): objects are told, and what they change is there at the next start',
  async (reason) => {
    const runtime = await alone()
    await mesh.await(runtime.ref(Buffer, 'x').report(1))
    await mesh.await(runtime.ref(Own, 'x').report(2))
    expect(await closeAndStart(reason)).toBeLessThan(1000)
    const next = mesh.node('a').runtime
    expect(await mesh.await(next.ref(Buffer, 'x').all())).toEqual({ stored: [1], ends: [reason] })
    expect(await mesh.await(next.ref(Own, 'x').all())).toEqual([2])
  },
)

test.each([
  ['without a hook', Unwritten],
  ['also if onDeactivate never ends', Hanging],
])('unsaved answered calls are written before a peer closes, %s', async (_, type) => {
  const runtime = await alone()
  for (let n = 1; n <= 5; n++) await mesh.await(runtime.ref(type, 'x').add())
  expect(await mesh.await(runtime.finish('closing'))).toBe(true)
  mesh.crash('a')
  await mesh.restart('a')
  expect(await mesh.await(mesh.node('a').runtime.ref(type, 'x').add())).toBe(6)
})

test('[stop-defers-nothing]: a call that is answered while its peer closes is durable', async () => {
  const runtime = await alone()
  await mesh.await(runtime.ref(Hanging, 'x').add())
  const finished = runtime.finish('closing')
  await mesh.clock.run(2000)
  for (let n = 1; n <= 5; n++) await mesh.await(runtime.ref(Hanging, 'late').add())
  expect(await mesh.await(finished)).toBe(true)
  mesh.crash('a')
  await mesh.restart('a')
  expect(await mesh.await(mesh.node('a').runtime.ref(Hanging, 'late').add())).toBe(6)
})

test('onDeactivate can send to other actors on the same peer while that closes', async () => {
  const runtime = await alone()
  await mesh.await(runtime.ref(Counter, 'told').increment(1))
  await mesh.await(runtime.ref(Buffer, 'calling').report(1))
  await closeAndStart()
  await mesh.clock.run(5000)
  expect(await mesh.await(mesh.node('a').runtime.ref(Counter, 'told').get())).toBe(2)
})

test('a running call can finish while its host closes; a long one is discarded, and onDeactivate still runs', async () => {
  const runtime = await alone()
  const short = runtime.ref(Buffer, 'short')
  const long = runtime.ref(Buffer, 'long')
  await mesh.await(Promise.all([short.report(1), long.report(1)]))
  const late = [short.reportLate(2, 500), long.reportLate(2, 60_000)]
  for (const call of late) call.catch(() => {})
  await mesh.clock.run(100)
  await closeAndStart()
  const next = mesh.node('a').runtime
  expect((await mesh.await(next.ref(Buffer, 'short').all())).stored).toEqual([0, 1, 2])
  expect((await mesh.await(next.ref(Buffer, 'long').all())).stored).toEqual([1])
})

test('an object that does not end delays a closing peer for seconds, and other actors not at all', async () => {
  const runtime = await alone()
  await mesh.await(runtime.ref(Buffer, 'hanging').report(1))
  await mesh.await(runtime.ref(Buffer, 'x').report(1))
  await mesh.await(runtime.ref(Unwritten, 'x').add())
  expect(Math.round(await closeAndStart())).toBeLessThanOrEqual(4000)
  const next = mesh.node('a').runtime
  expect((await mesh.await(next.ref(Buffer, 'hanging').all())).stored).toEqual([])
  expect((await mesh.await(next.ref(Buffer, 'x').all())).stored).toEqual([1])
  expect(await mesh.await(next.ref(Unwritten, 'x').add())).toBe(2)
})

test('a peer whose actors have ended serves nothing', async () => {
  const runtime = await alone()
  await mesh.await(runtime.ref(Counter, 'x').increment(1))
  await mesh.await(runtime.finish('closing'))
  const call = runtime.ref(Counter, 'x').with({ timeoutMs: 1000 }).increment(1)
  await expect(mesh.await(call)).rejects.toThrow('its host')
})

test('a peer that closes without the others names the actors whose last changes may be lost, and the reason', async () => {
  mesh = kernelMesh()
  const warnings: object[] = []
  const logger = {
    info: () => {},
    warn: (about: object, text: string) => void warnings.push({ ...about, text }),
  }
  await mesh.add('a', TYPES, { logger })
  for (const name of 'bc') await mesh.add(name, [])
  const { runtime } = mesh.node('a')
  await mesh.await(runtime.ref(Buffer, 'x').report(1))
  await mesh.await(runtime.ref(Counter, 'x').increment(1))
  mesh.isolate('a')
  expect(await mesh.await(runtime.finish('closing'))).toBe(false)
  expect(warnings).toEqual([
    {
      actor: 'Buffer/x',
      text: 'its last change may be lost, because this peer closed before it was saved',
      err: expect.objectContaining({ message: expect.stringContaining('too few of the peers') }),
    },
  ])
})
