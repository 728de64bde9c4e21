import { expect, test } from 'vitest'
import type { ActorKey } from '../../../mesh/ids.ts'
import { type KernelMesh, kernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../api/actor.ts'
import type { ActorOptions } from '../../api/actor-options.ts'
import { ActorError } from '../../api/errors.ts'
import { Counter } from '../test-support/types.ts'

const IDLE_MS = 1000
let made = 0
/** Counts the objects that were made of it. */
class Sleeper extends Actor<{ count: number; text: string }> {
  static readonly options: ActorOptions = { idleMs: IDLE_MS, methods: { peek: { read: true } } }
  override state = { count: 0, text: '' }
  constructor() {
    super()
    made++
  }
  increment(by = 1): number {
    this.state.count += by
    return this.state.count
  }
  write(text: string): number {
    this.state.text = text
    return text.length
  }
  length(): number {
    return this.state.text.length
  }
  fail(): void {
    throw new RangeError(`at ${this.state.count++}`)
  }
  peek(): number {
    return this.state.count
  }
  async slowly(other: string, times: number): Promise<number> {
    for (let time = 0; time < times; time++) await this.context.actor(Counter, other).increment(1)
    return ++this.state.count
  }
}

async function peers(names: string, seed = 1): Promise<KernelMesh> {
  made = 0
  const mesh = kernelMesh(seed)
  for (const name of names) await mesh.add(name, [Sleeper, Counter])
  return mesh
}
const host = (mesh: KernelMesh, name: string) => mesh.node(mesh.hostOf(`Sleeper/${name}`)).runtime
const asleep = (mesh: KernelMesh, name: string): Promise<void> =>
  mesh.untilTrue(() => host(mesh, name).host.passive === 1 && host(mesh, name).host.count === 0)

test('[sleep-only-saved]: an idle actor leaves memory, and the next call reads it back from this disk', async () => {
  const mesh = await peers('abc')
  const ref = mesh.node('a').runtime.ref(Sleeper, 'x')
  await mesh.await(ref.increment(5))
  await mesh.await(ref.increment(2))
  await asleep(mesh, 'x')
  expect(made).toBe(1)
  const { epoch } = mesh.registry.shards.of('Sleeper/x' as ActorKey)!
  expect(await mesh.await(ref.peek())).toBe(7)
  await mesh.untilTrue(() => host(mesh, 'x').host.actorMemory.used === 0)
  expect(await mesh.await(ref.increment(1))).toBe(8)
  expect(made).toBe(3)
  expect(mesh.registry.shards.of('Sleeper/x' as ActorKey)).toMatchObject({ epoch, restarts: 0 })
})

test('[sleep-only-saved]: no actor is passivated while a call runs', async () => {
  const mesh = await peers('abc')
  const ref = mesh.node('a').runtime.ref(Sleeper, 'x')
  await mesh.await(ref.increment(1))
  mesh.latencyMs = 400
  const slow = ref.slowly('c', 10)
  await mesh.clock.run(3 * IDLE_MS)
  expect(host(mesh, 'x').host.passive).toBe(0)
  expect(await mesh.await(slow)).toBe(2)
  expect(made).toBe(1)
})

test('[sleeper-keeps-answers]: errors and results from before a passivation are still the answers to retries after it', async () => {
  const mesh = await peers('abc')
  await mesh.await(mesh.node('a').runtime.ref(Sleeper, 'x').increment(1))
  const { peer, runtime } = mesh.node(['b', 'c'].find((each) => each !== mesh.hostOf('Sleeper/x'))!)
  const ref = runtime.ref(Sleeper, 'x')
  const frames: { to: string; frame: Parameters<typeof peer.sendService>[1] }[] = []
  const send = peer.sendService.bind(peer)
  peer.sendService = (to, frame) => {
    if ((frame.body as { kind?: string }).kind === 'call') frames.push({ to, frame })
    return send(to, frame)
  }
  await expect(mesh.await(ref.fail())).rejects.toBeInstanceOf(ActorError)
  await asleep(mesh, 'x')
  for (const { to, frame } of frames) send(to as never, frame)
  await mesh.clock.run(100)
  expect(made).toBe(2)
  expect(await mesh.await(ref.increment(0))).toBe(1)
  await asleep(mesh, 'x')
  // The low-water mark is above these calls by now, so they are refused in every life of the object.
  for (const { to, frame } of frames) send(to as never, frame)
  await mesh.clock.run(100)
  expect(await mesh.await(ref.peek())).toBe(1)
})

test('a passivated actor moves and stops like any other', async () => {
  const mesh = await peers('abc')
  const { runtime } = mesh.node('a')
  await mesh.await(runtime.ref(Sleeper, 'x').increment(3))
  await asleep(mesh, 'x')
  const from = mesh.hostOf('Sleeper/x')
  const to = ['a', 'b', 'c'].find((name) => name !== from)!
  void mesh.move('Sleeper/x', to)
  await mesh.untilTrue(() => mesh.hostOf('Sleeper/x') === to)
  expect(made).toBe(1)
  expect(await mesh.await(runtime.ref(Sleeper, 'x').increment(1))).toBe(4)
  await asleep(mesh, 'x')
  expect(mesh.node(from).runtime.host.passive).toBe(0)
  await mesh.await(runtime.delete('Sleeper', 'x', { keepName: true }))
  await mesh.clock.run(100)
  expect(mesh.node(to).runtime.host.passive).toBe(0)
})

test('a roll copies a passivated actor without making an object, so old journals can be retired', async () => {
  const mesh = await peers('abc')
  const { runtime } = mesh.node('a')
  for (let index = 0; index < 20; index++)
    await mesh.await(runtime.ref(Sleeper, `x${index}`).increment(index))
  await mesh.clock.run(3 * IDLE_MS)
  for (const name of 'abc') expect(mesh.node(name).runtime.host.count).toBe(0)
  const before = made
  for (const name of 'abc') await mesh.await(mesh.roll(name))
  await mesh.clock.run(3 * IDLE_MS)
  expect(made).toBe(before)
  const open = [...mesh.registry.journals.values()].filter(({ status }) => status.kind === 'open')
  expect([...mesh.registry.shards.values()].flatMap(({ segments }) => segments)).toEqual([])
  expect(mesh.registry.journals.size).toBe(open.length)
  for (const name of 'abc') expect(mesh.node(name).runtime.host.count).toBe(0)
  for (let index = 0; index < 20; index++)
    expect(await mesh.await(runtime.ref(Sleeper, `x${index}`).peek())).toBe(index)
})

test('a state of many parts is read back, and its next change is a delta', async () => {
  const mesh = await peers('abc')
  const ref = mesh.node('a').runtime.ref(Sleeper, 'x')
  const size = 3_000_000
  await mesh.await(ref.write('x'.repeat(size)))
  await asleep(mesh, 'x')
  expect(await mesh.await(ref.length())).toBe(size)
  await asleep(mesh, 'x')
  const blocks = () => mesh.blocksOf(mesh.hostOf('Sleeper/x'))
  const before = await blocks()
  await mesh.await(ref.increment())
  expect((await blocks()) - before).toBe(1)
  mesh.crash(mesh.hostOf('Sleeper/x'))
  const left = [...mesh.nodes.keys()][0]!
  expect(await mesh.await(mesh.node(left).runtime.ref(Sleeper, 'x').length())).toBe(size)
})

test('random calls around passivations: each takes effect once, in order', { tags: 'night' }, async () => {
  for (let seed = 1; seed <= 30; seed++) {
    const mesh = await peers('abc', seed)
    const refs = ['a', 'b', 'c'].map((name) => mesh.node(name).runtime.ref(Sleeper, 'x'))
    let sum = 0
    for (let round = 0; round < 12; round++) {
      const calls = Array.from({ length: 1 + Math.floor(mesh.random() * 3) }, () =>
        refs[Math.floor(mesh.random() * 3)]!.increment(1),
      )
      sum += calls.length
      const results = await mesh.await(Promise.all(calls))
      expect(Math.max(...results)).toBe(sum)
      if (mesh.random() < 0.3) await mesh.await(mesh.roll(mesh.hostOf('Sleeper/x')))
      // Around the time when the actor is found idle, its snapshot is written, and its object is dropped.
      await mesh.clock.run(IDLE_MS * (0.98 + 0.3 * mesh.random()))
    }
    expect(made).toBeGreaterThan(1)
  }
})
