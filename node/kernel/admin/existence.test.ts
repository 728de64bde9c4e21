// Nobody learns of a creation or a deletion that can still fail, or be lost with its host.

import { describe, expect, test, vi } from 'vitest'
import type { ActorKey } from '../../../mesh/ids.ts'
import { runtimeMesh } from '../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../../api/actor.ts'
import type { ActorOptions } from '../../api/actor-options.ts'

const KEY = 'Room/x' as ActorKey

/** Requests come from `doomed`, the host itself, so that nobody repeats them after its crash. */
async function stage(options: ActorOptions = {}, greets = false) {
  /** The rest of `onActivate`, after the call that `greets` asks for. Such a call begins the log of a new actor. */
  const hook = vi.fn(async (_room: { close(): void }) => {})
  class Room extends Actor<{ n: number }> {
    static readonly actorName = 'Room'
    static readonly options: ActorOptions = { readOnly: ['count'], ...options }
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
  const mesh = runtimeMesh(1)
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

describe.each([{}, { checkpoint: 'manual' }, { transactions: ['post', 'close'] }] as const)(
  '%j',
  (options) => {
    test('create is not refused for a creation that is lost', async () => {
      const { app, own, unsaved, acrossCrash, has } = await stage(options)
      await unsaved(() => own.post())
      expect([await acrossCrash(app.create('Room', 'x')), await has()]).toEqual([undefined, true])
    })
    test('a list has an actor as soon as it has answered, and not after its deletion', async () => {
      const { mesh, doomed, own, list } = await stage(options)
      expect(await mesh.await(own.post().then(list))).toEqual({ keys: [KEY], unreadable: [] })
      expect(await mesh.await(doomed.delete('Room', 'x').then(list))).toEqual({ keys: [], unreadable: [] })
    })
    test('a presence outlasts a lost creation', async () => {
      const { mesh, room, own, unsaved, acrossCrash } = await stage(options)
      const [ended, presence] = [vi.fn(), room.presence('ada')]
      void presence.ended.then(ended)
      await unsaved(() => own.post())
      await acrossCrash(presence.seen())
      await mesh.await(room.post())
      await mesh.await(presence.seen())
      expect(ended).not.toHaveBeenCalled()
    })
    test('a presence and has outlast a lost deletion', async () => {
      const { mesh, app, room, own, unsaved, acrossCrash } = await stage(options)
      await mesh.await(room.post())
      const ended = vi.fn()
      void room.presence('ada').ended.then(ended)
      await unsaved(() => own.close())
      expect(await acrossCrash(Promise.all([app.has('Room', 'x'), room.count()]))).toEqual([true, 1])
      expect(ended).not.toHaveBeenCalled()
    })
  },
)

test('a presence outlasts a lost second creation', async () => {
  const { mesh, app, room, own, unsaved, acrossCrash } = await stage()
  await mesh.await(room.post())
  await mesh.await(app.delete('Room', 'x'))
  await unsaved(() => own.post())
  const ended = vi.fn()
  void room.presence('ada').ended.then(ended)
  expect(await acrossCrash(app.has('Room', 'x'))).toBe(false)
  expect(ended).not.toHaveBeenCalled()
})

test('has does not show a kept name as free before that is durable', async () => {
  const { app, doomed, unsaved, acrossCrash, stop, has } = await stage()
  await stop()
  await unsaved(() => doomed.delete('Room', 'x'))
  expect([await acrossCrash(app.has('Room', 'x')), await has()]).toEqual([true, true])
})

test('a stopped actor keeps its notice if its deletion is lost', async () => {
  const { mesh, doomed, unsaved, acrossCrash, stop, has } = await stage()
  await stop()
  await unsaved(() => doomed.delete('Room', 'x'))
  await acrossCrash(Promise.resolve())
  expect(await has()).toBe(true)
  expect(mesh.registry.shards.of(KEY)!.notices?.[0]?.status).toBe('stopped')
})

test('has does not show a kept name as free during a creation that is lost', async () => {
  const { app, doomed, unsaved, acrossCrash, stop, has } = await stage({}, true)
  await stop()
  await unsaved(() => doomed.create('Room', 'x'))
  expect([await acrossCrash(app.has('Room', 'x')), await has()]).toEqual([true, true])
})

test('a watch shows no stand-in for a kept name during a creation that is lost', async () => {
  const { room, doomed, unsaved, acrossCrash, stop } = await stage({}, true)
  await stop()
  await unsaved(() => doomed.create('Room', 'x'))
  const seen: unknown[] = []
  room.watch.count().subscribe(({ hasValue, value, error }) => {
    if (error || hasValue) seen.push(error?.name ?? value)
  })
  await acrossCrash(Promise.resolve())
  expect(seen).toEqual(['ActorDiedError'])
})

test.each(['post', 'close'] as const)('a list does not show the effect of a lost %s', async (method) => {
  const { mesh, room, own, unsaved, acrossCrash, list } = await stage()
  if (method === 'close') await mesh.await(room.post())
  await unsaved(() => own[method]())
  expect(await acrossCrash(list())).toEqual(await mesh.await(list()))
})

describe.each([false, true])('a name stays stopped until it is created (onActivate calls: %s)', (greets) => {
  test.each(['throws', 'crashes'])('if the first attempt %s', async (how) => {
    const { mesh, app, doomed, room, acrossCrash, stop, has, list, hook } = await stage({}, greets)
    await stop()
    if (how === 'throws') hook.mockRejectedValue(new Error('not now'))
    else hook.mockReturnValueOnce(new Promise(() => {}))
    const created = doomed.create('Room', 'x')
    created.catch(() => {})
    if (how === 'throws') await expect(mesh.await(created)).rejects.toThrow('not now')
    else await acrossCrash(Promise.resolve())
    await mesh.clock.run(10_000)
    hook.mockReset()
    expect(await has()).toBe(true)
    expect(await mesh.await(list())).toEqual({ keys: [KEY], unreadable: [] })
    await expect(mesh.await(room.post())).rejects.toThrow('stopped')
    await expect(mesh.await(room.count())).rejects.toThrow('stopped')
    expect(hook).not.toHaveBeenCalled()
    await mesh.await(app.create('Room', 'x'))
    expect(await mesh.await(room.count())).toBe(0)
    await mesh.await(app.delete('Room', 'x'))
    expect(await has()).toBe(false)
  })

  test('if onActivate deletes the actor', async () => {
    const { mesh, app, room, stop, hook } = await stage({}, greets)
    await stop()
    hook.mockImplementation(async (self) => self.close())
    await expect(mesh.await(app.create('Room', 'x'))).rejects.toThrow('deleteSelf')
    hook.mockReset()
    await expect(mesh.await(room.post())).rejects.toThrow('stopped')
  })

  test('if its transaction is aborted', async () => {
    const { mesh, app, room, stop } = await stage({}, greets)
    await stop()
    const reopen = (aborts: boolean) =>
      app.transactions.run(async (tx) => {
        await tx.createActor('Room', 'x')
        await tx.actor('Room', 'x').post!()
        await tx.actor('Room', 'z').post!()
        if (aborts) throw new Error('not now')
      })
    await expect(mesh.await(reopen(true))).rejects.toThrow('not now')
    await expect(mesh.await(room.post())).rejects.toThrow('stopped')
    await expect(mesh.await(app.transactions.run((tx) => tx.actor('Room', 'x').post!()))).rejects.toThrow(
      'stopped',
    )
    await mesh.await(reopen(false))
    expect(await mesh.await(room.count())).toBe(1)
  })

  test('if the attempt times out, and a call waits behind it', async () => {
    const { mesh, app, room, stop, hook } = await stage({}, greets)
    await stop()
    const slow = Promise.withResolvers<void>()
    hook.mockReturnValue(slow.promise)
    const created = app.create('Room', 'x')
    created.catch(() => {})
    await mesh.clock.run(20_000)
    const posted = room.post().catch((error: Error) => error.message)
    await expect(mesh.await(created)).rejects.toThrow()
    await mesh.clock.run(100)
    slow.resolve()
    expect(await mesh.await(posted)).toContain('stopped')
  })
})
