import { expect, test, vi } from 'vitest'
import type { DiskLevel } from '../../../mesh/membership/types.ts'
import { runtimeMesh } from '../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../../api/actor.ts'
import { index } from '../../api/indexes.ts'
import type { Workflow } from '../../api/workflow-types.ts'

/** What has happened outside the mesh. */
const outside: string[] = []
let pause = Promise.withResolvers<void>()

class Box extends Actor<{ items: string[]; changes: number }> {
  static readonly options = { readOnly: ['items'], retry: { attempts: 1 } } as const
  override state = { items: [] as string[], changes: 0 }

  items() {
    return this.state.items
  }
  size() {
    return this.state.items.length
  }
  put(item: string) {
    outside.push(item)
    this.state.items.push(item)
  }
  take() {
    this.state.changes++
    return this.state.items.pop()!
  }
  async fetch(from: string) {
    this.state.items.push(await this.context.actor(Box, from).take())
  }
  async give(to: string) {
    await pause.promise
    await this.context.actor(Box, to).put(this.take())
  }
  bequeath(to: string) {
    void this.context.actor(Box, to).send.put(this.take())
    this.context.deleteSelf()
  }
  async promise(to: string) {
    await pause.promise
    for (const item of ['send 1', 'send 2']) void this.context.actor(Box, to).send.put(item)
    this.schedule.after(0, this.put, 'alarm')
    this.workflows.start('once', this._once, to)
  }
  async _once(flow: Workflow, to: string) {
    await flow.step('put', () => this.context.actor(Box, to).put('step'), { attempts: 1 })
  }
  async pile() {
    await pause.promise
    while (this.state.items.length < 3) {
      this.state.items.push('pile')
      await this.checkpoint()
    }
  }
  pileLater() {
    this.schedule.after(0, this.pile)
  }
  load() {
    this.workflows.start('load', this._load)
  }
  async _load(flow: Workflow) {
    const load = async () => {
      await pause.promise
      for (let n = 0; n < 8; n++) await this.context.actor(Box, 'bulk').put(`${n}`.repeat(500_000))
    }
    await flow.step('load', load, { attempts: 2 })
  }
}

async function boxes() {
  const mesh = runtimeMesh()
  for (const name of ['a', 'b', 'c']) await mesh.add(name, { Box })
  const { runtime } = mesh.node('a')
  const begin = (name: string, method: string, ...args: unknown[]) => runtime.call('Box', name, method, args)
  const call = (...how: Parameters<typeof begin>) => mesh.await(begin(...how))
  const disk = async (level?: DiskLevel): Promise<void> => {
    await mesh.clock.run(200)
    mesh.node('c').peer.diskChanged(level)
    await mesh.clock.run(1500)
  }
  for (const name of ['x', 'y']) await call(name, 'put', name)
  outside.length = 0
  pause = Promise.withResolvers()
  return { mesh, runtime, begin, call, disk }
}

const REFUSED = { code: 'DISK_FULL', executed: 'no' }

test('[full-disk-refuses-growth]: reads and deletions go on', async () => {
  const { mesh, runtime, call, disk } = await boxes()
  await disk('low')
  await mesh.await(runtime.kv.put('key', 1))
  await disk('full')
  for (const name of ['x', 'y', 'new']) await expect(call(name, 'put', 'more')).rejects.toMatchObject(REFUSED)
  await expect(mesh.await(runtime.kv.put('other', 1))).rejects.toMatchObject(REFUSED)
  await expect(mesh.await(runtime.create('Box', 'new'))).rejects.toMatchObject(REFUSED)
  expect([await call('x', 'items'), await call('x', 'size')]).toEqual([['x'], 1])
  expect(await mesh.await(runtime.kv.delete('key'))).toBe(true)
  await call('x', 'bequeath', 'y')
  await mesh.clock.run(1000)
  expect(await mesh.await(runtime.has('Box', 'x'))).toBe(false)
  expect(await call('y', 'take')).toBe('x')
  await disk('exhausted')
  await mesh.await(runtime.delete('Box', 'y', {}))
  await disk()
  await call('new', 'put', 'more')
})

test('[one-full-disk-stops-growth]: until its peer is stopped', async () => {
  const { mesh, call, disk } = await boxes()
  await disk('full')
  for (let n = 0; n < 9; n++)
    await expect(call(`${n}`, 'put', 'more')).rejects.toThrow('the disk of c is full')
  mesh.crash('c')
  await mesh.clock.run(5000)
  await call('x', 'put', 'more')
})

test('[full-disk-splits-no-work]: a call that has begun is finished, and a later one changes nobody', async () => {
  const { mesh, runtime, begin, call, disk } = await boxes()
  const giving = begin('x', 'give', 'y')
  await disk('full')
  pause.resolve()
  await mesh.await(giving)
  const keyed = () => mesh.await(runtime.call('Box', 'x', 'fetch', ['y'], { idempotencyKey: 'k' }))
  await expect(call('x', 'fetch', 'y')).rejects.toMatchObject({ code: 'DISK_FULL' })
  await expect(keyed()).rejects.toMatchObject(REFUSED)
  expect([await call('x', 'items'), await call('y', 'items')]).toEqual([[], ['y', 'x']])
  await disk()
  await keyed()
  expect(await call('x', 'items')).toEqual(['x'])
})

test('[promised-work-awaits-room]: it runs once, also with one attempt and after a failover', async () => {
  const { mesh, runtime, begin, call, disk } = await boxes()
  await mesh.await(mesh.move('Box/x', 'b'))
  await mesh.clock.run(1000)
  const promising = begin('x', 'promise', 'new')
  await disk('full')
  pause.resolve()
  await mesh.await(promising)
  for (const item of ['app 1', 'app 2']) await runtime.ref('Box', 'y').send['put']!(item)
  await mesh.clock.run(10_000)
  mesh.crash('b')
  await mesh.clock.run(120_000)
  expect(outside).toEqual([])
  await disk()
  expect(outside.toSorted()).toEqual(['alarm', 'app 1', 'app 2', 'send 1', 'send 2', 'step'])
  expect(await call('y', 'items')).toEqual(['y', 'app 1', 'app 2'])
  expect(await mesh.await(runtime.deadLetters.list())).toEqual([])
})

test('a running step takes only the allowance, and goes on when there is room', async () => {
  const { mesh, call, disk } = await boxes()
  await call('x', 'load')
  await disk('full')
  pause.resolve()
  await mesh.clock.run(30_000)
  expect(await call('bulk', 'size')).toBe(5)
  await disk()
  expect(await call('bulk', 'size')).toBe(8)
})

test('[compaction-spares-reserve]: an erasure waits while the reserve is used up', async () => {
  const { mesh, runtime, call, disk } = await boxes()
  for (let n = 0; n < 12; n++) await call(`${n}`, 'put', 'x'.repeat(400_000))
  await disk('exhausted')
  await mesh.await(runtime.delete('Box', 'x', {}))
  expect(await mesh.await(runtime.eraser.erase({ waitMs: 20_000 }))).toMatchObject({ done: false })
  await disk('full')
  expect(await mesh.await(runtime.eraser.erase({ check: true }))).toMatchObject({ done: true })
})

test('old states are converted in the background only while there is room', async () => {
  const { mesh } = await boxes()
  const migrate = vi.fn((state: object) => state)
  const indexes = { size: index((state: Box['state']) => ({ key: state.items.length })) }
  const Newer = Object.assign(class extends Box {}, { version: 1, migrate, indexes })
  await mesh.add('d', {})
  await mesh.clock.run(200)
  mesh.node('d').peer.diskChanged('exhausted')
  for (const name of ['a', 'b', 'c']) {
    await mesh.await(mesh.node(name).runtime.finish('leaving'))
    mesh.crash(name)
    await mesh.add(name, { Box: Newer })
  }
  await mesh.clock.run(10_000)
  expect(migrate).not.toHaveBeenCalled()
  mesh.node('d').peer.diskChanged(undefined)
  await mesh.clock.run(5000)
  expect(migrate).toHaveBeenCalledTimes(2)
})

test('a first checkpoint is refused for a call, and waits for room in an alarm', async () => {
  const { mesh, runtime, begin, call, disk } = await boxes()
  const piling = begin('x', 'pile')
  await call('y', 'pileLater')
  await disk('full')
  pause.resolve()
  await expect(mesh.await(piling)).rejects.toThrow('is full')
  await mesh.clock.run(5000)
  expect(await call('y', 'items')).toEqual(['y'])
  await disk()
  expect([await call('x', 'items'), await call('y', 'items')]).toEqual([['x'], ['y', 'pile', 'pile']])
  expect(await mesh.await(runtime.deadLetters.list())).toEqual([])
})
