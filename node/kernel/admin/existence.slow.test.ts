// Nobody learns of a creation or a deletion that can still fail, or be lost with its host.

import { describe, expect, test } from 'vitest'
import { kernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import { KEY, rooms } from '../test-support/rooms.ts'

describe.each([
  {},
  { durability: 'manual' },
  { methods: { post: { transaction: true }, close: { transaction: true } } },
] as const)('%j', (options) => {
  test('create is not refused for a creation that is lost', async () => {
    const { app, own, unsaved, acrossCrash, has } = await rooms(kernelMesh(), options)
    await unsaved(() => own.post())
    expect([await acrossCrash(app.create('Room', 'x')), await has()]).toEqual([undefined, true])
  })
  test('a list has an actor as soon as it has answered, and not after its deletion', async () => {
    const { mesh, doomed, own, list } = await rooms(kernelMesh(), options)
    expect(await mesh.await(own.post().then(list))).toEqual({ keys: [KEY], unreadable: [] })
    expect(await mesh.await(doomed.delete('Room', 'x').then(list))).toEqual({ keys: [], unreadable: [] })
  })
  test('has outlasts a lost deletion', async () => {
    const { mesh, app, room, own, unsaved, acrossCrash } = await rooms(kernelMesh(), options)
    await mesh.await(room.post())
    await unsaved(() => own.close())
    expect(await acrossCrash(Promise.all([app.has('Room', 'x'), room.count()]))).toEqual([true, 1])
  })
})

test('has does not show a kept name as free before that is durable', async () => {
  const { app, doomed, unsaved, acrossCrash, stop, has } = await rooms(kernelMesh())
  await stop()
  await unsaved(() => doomed.delete('Room', 'x'))
  expect([await acrossCrash(app.has('Room', 'x')), await has()]).toEqual([true, true])
})

test('a stopped actor keeps its notice if its deletion is lost', async () => {
  const { mesh, doomed, unsaved, acrossCrash, stop, has } = await rooms(kernelMesh())
  await stop()
  await unsaved(() => doomed.delete('Room', 'x'))
  await acrossCrash(Promise.resolve())
  expect(await has()).toBe(true)
  expect(mesh.registry.shards.of(KEY)!.notices?.[0]?.status).toBe('stopped')
})

test('has does not show a kept name as free during a creation that is lost', async () => {
  const { app, doomed, unsaved, acrossCrash, stop, has } = await rooms(kernelMesh(), {}, true)
  await stop()
  await unsaved(() => doomed.create('Room', 'x'))
  expect([await acrossCrash(app.has('Room', 'x')), await has()]).toEqual([true, true])
})

test.each(['post', 'close'] as const)('a list does not show the effect of a lost %s', async (method) => {
  const { mesh, room, own, unsaved, acrossCrash, list } = await rooms(kernelMesh())
  if (method === 'close') await mesh.await(room.post())
  await unsaved(() => own[method]())
  expect(await acrossCrash(list())).toEqual(await mesh.await(list()))
})

describe.each([false, true])('a name stays stopped until it is created (onActivate calls: %s)', (greets) => {
  test.each(['throws', 'crashes'])('if the first attempt %s', async (how) => {
    const { mesh, app, doomed, room, acrossCrash, stop, has, list, hook } = await rooms(
      kernelMesh(),
      {},
      greets,
    )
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
    const { mesh, app, room, stop, hook } = await rooms(kernelMesh(), {}, greets)
    await stop()
    hook.mockImplementation(async (self) => self.close())
    await expect(mesh.await(app.create('Room', 'x'))).rejects.toThrow('deleteSelf')
    hook.mockReset()
    await expect(mesh.await(room.post())).rejects.toThrow('stopped')
  })

  test('if its transaction is aborted', async () => {
    const { mesh, app, room, stop } = await rooms(kernelMesh(), {}, greets)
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
    const { mesh, app, room, stop, hook } = await rooms(kernelMesh(), {}, greets)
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
