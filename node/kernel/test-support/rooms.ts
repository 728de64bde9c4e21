// An actor and a mesh for the tests of creations and deletions that are lost with their host.

import { vi } from 'vitest'
import type { ActorKey } from '../../../mesh/ids.ts'
import type { KernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../api/actor.ts'
import type { ActorOptions } from '../../api/actor-options.ts'
import type { Kernel } from '../kernel.ts'

export const KEY = 'Room/x' as ActorKey

/** Requests come from `doomed`, the host itself, so that nobody repeats them after its crash. */
export async function rooms<Made extends Kernel>(
  mesh: KernelMesh<Made>,
  options: ActorOptions = {},
  greets = false,
) {
  /** The rest of `onActivate`, after the call that `greets` asks for. Such a call begins the log of a new actor. */
  const hook = vi.fn(async (_room: { close(): void }) => {})
  class Room extends Actor<{ n: number }> {
    static readonly actorName = 'Room'
    static readonly options: ActorOptions = {
      ...options,
      methods: { count: { read: true }, ...options.methods },
    }
    override state = { n: 0 }
    protected override async onActivate(): Promise<void> {
      if (this.context.name !== 'x') return
      if (greets) await this.context.actor(Room, 'y').count()
      await hook(this)
    }
    post(): void {
      this.state.n++
    }
    close(): void {
      this.context.deleteSelf()
    }
    count(): number {
      return this.state.n
    }
  }
  for (const name of 'abc') await mesh.add(name, [Room])
  await mesh.await(mesh.node('a').runtime.ref(Room, 'x').count())
  const host = mesh.hostOf(KEY)
  const [doomed, app] = [mesh.node(host).runtime, mesh.node(host === 'a' ? 'b' : 'a').runtime]
  const unsaved = async (change: () => Promise<unknown>) => {
    await mesh.clock.run(500)
    mesh.lose(['append'], host)
    change().catch(() => {})
    await mesh.clock.run(300)
  }
  const acrossCrash = async <T>(asked: Promise<T>, ms = 500) => {
    const outcome = asked.catch((error: Error) => error.message)
    await mesh.clock.run(ms)
    mesh.crash(host)
    await mesh.clock.run(5000)
    return mesh.await(outcome)
  }
  const room = app.ref(Room, 'x')
  const stop = async () => {
    await mesh.await(room.post())
    await mesh.await(app.delete('Room', 'x', { keepName: true }))
  }
  const has = () => mesh.await(app.has('Room', 'x'))
  const list = async () => {
    const { actors, unreadable } = await app.directory.list({ prefix: 'Room/', after: '', limit: 10 })
    return { keys: actors.map(({ key }) => key), unreadable }
  }
  return { mesh, app, doomed, room, own: doomed.ref(Room, 'x'), unsaved, acrossCrash, stop, has, list, hook }
}
