import { expect, test, vi } from 'vitest'
import { kernelMesh } from '../../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../../api/actor.ts'

class List extends Actor {
  static readonly options = { idleMs: 100, methods: { all: { read: true } } }
  override state = { items: [] as string[] }
  add(item: string) {
    this.state.items.push(item)
  }
  all() {
    return this.state.items
  }
}

async function stage(recordBytes: number) {
  const mesh = kernelMesh()
  for (const name of 'ab') await mesh.add(name, [List], { limits: { recordBytes } })
  const { runtime } = mesh.node('a')
  const list = runtime.ref(List, 'x')
  const asleep = () =>
    mesh.untilTrue(() => [...mesh.nodes.values()].every(({ runtime }) => runtime.host.count === 0))
  return { mesh, list, asleep }
}

test.each([
  [1e6, false],
  [0, true],
])('with %i bytes for records, a small actor wakes by a read of the store: %s', async (bytes, isRead) => {
  const { mesh, list, asleep } = await stage(bytes)
  await mesh.await(list.add('first'))
  await asleep()
  const reads = [...mesh.peers.values()].map(({ store }) => vi.spyOn(store, 'read'))
  expect(await mesh.await(list.all())).toEqual(['first'])
  expect(reads.some(({ mock }) => mock.calls.length > 0)).toBe(isRead)
})

test('[cache-has-same-chain]: an actor that returns to a host has what it did elsewhere', async () => {
  const { mesh, list, asleep } = await stage(1e6)
  const items: string[] = []
  for (let n = 0; n < 30; n++) {
    items.push(`${n}`)
    await mesh.await(list.add(`${n}`))
    await asleep()
    const host = mesh.hostOf('List/x')
    if (n % 3 === 0) void mesh.move('List/x')
    if (n % 3 === 0) await mesh.untilTrue(() => ![host, ''].includes(mesh.hostOf('List/x')))
    if (n % 7 === 0) await mesh.await(mesh.roll(host))
    expect(await mesh.await(list.all())).toEqual(items)
  }
})
