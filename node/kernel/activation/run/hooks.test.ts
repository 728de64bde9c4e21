import { expect, test } from 'vitest'
import type { ActorKey } from '../../../../mesh/ids.ts'
import { type KernelMesh, kernelMesh } from '../../../../testnet/in-process/test-support/kernel-mesh.ts'
import type { DeactivateReason } from '../../../api/actor.ts'
import { Actor } from '../../../api/actor.ts'
import type { ActorOptions } from '../../../api/actor-options.ts'
import type { MeshError } from '../../../api/errors.ts'
import { Counter } from '../../test-support/types.ts'

const IDLE_MS = 1000
/** Records the hooks of the present test, and controls their behaviour. */
const seen: string[] = []
let failing = 0
let hang = false

class Hooked extends Actor<{ starts: string[]; ends: string[]; count: number }> {
  static readonly options: ActorOptions = { idleMs: IDLE_MS, methods: { all: { read: true } } }
  override state = { starts: [] as string[], ends: [] as string[], count: 0 }
  protected override async onActivate(restored: boolean): Promise<void> {
    seen.push(`start ${restored}`)
    this.state.starts.push(`${restored}`)
    if (this.context.name.startsWith('calling')) await this.context.actor(Counter, 'side').send.increment(1)
    if (failing-- > 0) throw new RangeError('not yet')
  }
  protected override async onDeactivate(reason: DeactivateReason): Promise<void> {
    seen.push(reason)
    this.state.ends.push(reason)
    if (hang) await new Promise(() => {})
  }
  add(): number {
    return ++this.state.count
  }
  all(): { starts: string[]; ends: string[]; count: number } {
    return { starts: [...this.state.starts], ends: [...this.state.ends], count: this.state.count }
  }
}

async function peers(names: string): Promise<KernelMesh> {
  seen.length = 0
  failing = 0
  hang = false
  const mesh = kernelMesh()
  for (const name of names) await mesh.add(name, [Hooked, Counter])
  return mesh
}
const KEY = 'Hooked/x' as ActorKey
const move = async (mesh: KernelMesh, to: string): Promise<void> => {
  void mesh.move(KEY, to)
  await mesh.untilTrue(() => mesh.hostOf(KEY) === to)
}
const others = (mesh: KernelMesh): string[] =>
  [...mesh.nodes.keys()].filter((name) => name !== mesh.hostOf(KEY))

test('[output-gate]: onActivate runs before the first call, and what it changes is durable before an answer, that of a read too', async () => {
  const mesh = await peers('abc')
  await mesh.await(mesh.node('a').runtime.create(Hooked, 'x'))
  const ref = mesh.node('a').runtime.ref(Hooked, 'x')
  expect(await mesh.await(ref.all())).toEqual({ starts: ['false'], ends: [], count: 0 })
  mesh.crash(mesh.hostOf(KEY))
  const left = [...mesh.nodes.keys()][0]!
  expect((await mesh.await(mesh.node(left).runtime.ref(Hooked, 'x').all())).starts).toEqual(['false', 'true'])
})

test('onActivate runs at every activation, and onDeactivate at every end except a crash', async () => {
  const mesh = await peers('abc')
  const { runtime } = mesh.node('a')
  await mesh.await(runtime.ref(Hooked, 'x').add())
  await mesh.clock.run(2 * IDLE_MS)
  expect(seen).toEqual(['start false', 'passivated'])
  await mesh.await(runtime.ref(Hooked, 'x').add())
  await move(mesh, others(mesh)[0]!)
  await mesh.await(runtime.ref(Hooked, 'x').add())
  const host = mesh.node(mesh.hostOf(KEY))
  void host.peer.command({ kind: 'leaving', peer: host.peer.self, boot: host.peer.boot })
  await mesh.untilTrue(() => mesh.registry.shards.of(KEY)?.owner !== host.peer.boot)
  await mesh.await(runtime.ref(Hooked, 'x').add())
  await mesh.await(runtime.delete('Hooked', 'x', { keepName: true }))
  expect(seen).toEqual([
    ...[
      'start false',
      'passivated',
      'start true',
      'moving',
      'start true',
      'leaving',
      'start true',
      'stopping',
    ],
  ])
})

test('the change of onDeactivate is in the last record, wherever the next object is made', async () => {
  const mesh = await peers('abc')
  const { runtime } = mesh.node('a')
  await mesh.await(runtime.ref(Hooked, 'x').add())
  await mesh.clock.run(2 * IDLE_MS)
  expect((await mesh.await(runtime.ref(Hooked, 'x').all())).ends).toEqual(['passivated'])
  await move(mesh, others(mesh)[0]!)
  expect((await mesh.await(runtime.ref(Hooked, 'x').all())).ends).toEqual(['passivated', 'moving'])
})

test('a call that comes while onDeactivate runs waits for it, and is served by the next object', async () => {
  const mesh = await peers('abc')
  const { runtime } = mesh.node('a')
  await mesh.await(runtime.ref(Hooked, 'x').add())
  hang = true
  await mesh.untilTrue(() => seen.includes('passivated'))
  hang = false
  expect(await mesh.await(runtime.ref(Hooked, 'x').add())).toBe(2)
  // The hook did not end in time, so its change is dropped.
  expect(await mesh.await(runtime.ref(Hooked, 'x').all())).toEqual({
    starts: ['false', 'true'],
    ends: [],
    count: 2,
  })
})

test('a host that dies during onDeactivate loses only the change of that hook', async () => {
  const mesh = await peers('abc')
  await mesh.await(mesh.node('a').runtime.ref(Hooked, 'x').add())
  hang = true
  await mesh.untilTrue(() => seen.includes('passivated'))
  mesh.crash(mesh.hostOf(KEY))
  const left = [...mesh.nodes.keys()][0]!
  expect(await mesh.await(mesh.node(left).runtime.ref(Hooked, 'x').all())).toMatchObject({
    ends: [],
    count: 1,
  })
})

test('an error in onActivate is a failed start, which is retried: its change and its sends are dropped', async () => {
  const mesh = await peers('abc')
  const { runtime } = mesh.node('a')
  failing = 3
  await mesh.await(runtime.create(Hooked, 'calling'))
  expect((await mesh.await(runtime.ref(Hooked, 'calling').all())).starts.length).toBe(1)
  expect(seen.length).toBe(4)
  await mesh.clock.run(500)
  expect(await mesh.await(runtime.ref(Counter, 'side').get())).toBe(1)
})

test('onActivate can schedule and send, which takes effect once its change is durable; onDeactivate cannot', async () => {
  class Planner extends Actor<{ rung: number }> {
    static readonly options: ActorOptions = { idleMs: IDLE_MS }
    override state = { rung: 0 }
    protected override async onActivate(restored: boolean): Promise<void> {
      if (restored) return
      this.schedule.after(3 * IDLE_MS, this.ring)
      await this.context.actor(Counter, 'sent').send.increment(1)
    }
    protected override onDeactivate(): void {
      try {
        this.schedule.after(1, this.ring)
      } catch (error) {
        seen.push((error as MeshError).code)
      }
    }
    ring(): void {
      this.state.rung++
    }
    rung(): number {
      return this.state.rung
    }
  }
  seen.length = 0
  const mesh = kernelMesh()
  for (const name of 'abc') await mesh.add(name, [Planner, Counter])
  const ref = mesh.node('a').runtime.ref(Planner, 'x')
  expect(await mesh.await(ref.rung())).toBe(0)
  await mesh.clock.run(2 * IDLE_MS)
  expect(seen).toEqual(['BAD_STATE_CHANGE'])
  await mesh.clock.run(3 * IDLE_MS)
  expect(await mesh.await(ref.rung())).toBe(1)
  expect(await mesh.await(mesh.node('a').runtime.ref(Counter, 'sent').get())).toBe(1)
})

test('hooks are not methods', async () => {
  const mesh = await peers('a')
  const { runtime } = mesh.node('a')
  for (const hook of ['onActivate', 'onDeactivate'])
    await expect(mesh.await(runtime.call('Hooked', 'x', hook, [true]))).rejects.toMatchObject({
      name: 'MeshError',
      code: 'UNKNOWN_METHOD',
    })
})
