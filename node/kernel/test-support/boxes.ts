// Actors and a mesh for the tests of a full disk, in the kernel and in the modules.

import type { DiskLevel } from '../../../mesh/membership/types.ts'
import type { KernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import type { ActorClass } from '../../api/actor.ts'
import { Actor } from '../../api/actor.ts'
import type { Kernel } from '../kernel.ts'

/** What has happened outside the mesh. */
export const outside: string[] = []
/** Some methods wait for this promise, so that the disk can fill up while they run. */
export let pause = Promise.withResolvers<void>()

export class Box extends Actor<{ items: string[]; changes: number }> {
  static readonly options = { methods: { items: { read: true } }, retry: { attempts: 1 } }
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
  }
  async pile() {
    await pause.promise
    if (this.state.items.length < 3) {
      this.state.items.push('pile')
      return this.checkpoint()
    }
  }
  pileLater() {
    this.schedule.after(0, this.pile)
  }
}

/** Three peers with the boxes `x` and `y`. `disk` sets the level of the disk of `c`. */
export async function boxes<Made extends Kernel>(
  mesh: KernelMesh<Made>,
  moreTypes: Record<string, ActorClass> = {},
) {
  for (const name of ['a', 'b', 'c']) await mesh.add(name, { Box, ...moreTypes })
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

export const REFUSED = { code: 'DISK_FULL', executed: 'no' }
