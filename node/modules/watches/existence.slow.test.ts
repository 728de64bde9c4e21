// No watch learns of a creation or a deletion that is lost with its host.

import { describe, expect, test, vi } from 'vitest'
import { runtimeMesh } from '../../../testnet/in-process/test-support/runtime-mesh.ts'
import type { MeshError } from '../../api/errors.ts'
import { rooms } from '../../kernel/test-support/rooms.ts'

describe.each([
  {},
  { durability: 'manual' },
  { methods: { post: { transaction: true }, close: { transaction: true } } },
] as const)('%j', (options) => {
  test('a watch outlasts a lost creation', async () => {
    const { mesh, room, own, unsaved, acrossCrash } = await rooms(runtimeMesh(), options)
    const [ended, watch] = [vi.fn(), room.watch.count()]
    watch.subscribe(({ isOver }) => isOver && ended())
    await unsaved(() => own.post())
    await acrossCrash(watch.fresh())
    await mesh.await(room.post())
    await mesh.await(watch.fresh())
    expect(ended).not.toHaveBeenCalled()
  })
  test('a watch and has outlast a lost deletion', async () => {
    const { mesh, app, room, own, unsaved, acrossCrash } = await rooms(runtimeMesh(), options)
    await mesh.await(room.post())
    const ended = vi.fn()
    room.watch.count().subscribe(({ isOver }) => isOver && ended())
    await unsaved(() => own.close())
    expect(await acrossCrash(Promise.all([app.has('Room', 'x'), room.count()]))).toEqual([true, 1])
    expect(ended).not.toHaveBeenCalled()
  })
})

test('a watch outlasts a lost second creation', async () => {
  const { mesh, app, room, own, unsaved, acrossCrash } = await rooms(runtimeMesh())
  await mesh.await(room.post())
  await mesh.await(app.delete('Room', 'x'))
  await unsaved(() => own.post())
  const ended = vi.fn()
  room.watch.count().subscribe(({ isOver }) => isOver && ended())
  expect(await acrossCrash(app.has('Room', 'x'))).toBe(false)
  expect(ended).not.toHaveBeenCalled()
})

test('a watch shows no stand-in for a kept name during a creation that is lost', async () => {
  const { room, doomed, unsaved, acrossCrash, stop } = await rooms(runtimeMesh(), {}, true)
  await stop()
  await unsaved(() => doomed.create('Room', 'x'))
  const seen: unknown[] = []
  room.watch.count().subscribe(({ hasValue, value, error }) => {
    if (error || hasValue) seen.push((error as MeshError | undefined)?.code ?? value)
  })
  await acrossCrash(Promise.resolve())
  expect(seen).toEqual(['ACTOR_DIED'])
})
