// Two histories of one mesh meet (docs/adr/0009). Whatever the other side has done, no peer gives up an answered call.

import { describe, expect, test } from 'vitest'
import { doorWithoutKeys } from '../mesh/door.ts'
import { firstOf } from '../mesh/generation.ts'
import { bootId, logKey, type PeerId } from '../mesh/ids.ts'
import { lineageAfter } from '../mesh/lineage.ts'
import { ActorMesh } from './actor-mesh.ts'

type Five = [PeerId, PeerId, PeerId, PeerId, PeerId]

const driver = (on: ActorMesh, id: PeerId) => on.mesh.peers.get(id)!.driver
const termAt = (on: ActorMesh, id: PeerId) => on.mesh.disks.get(id)!.durablePointer!.term

async function restart(on: ActorMesh, ids: readonly PeerId[]): Promise<void> {
  for (const id of ids) on.mesh.kill(id)
  for (const id of ids) await on.mesh.start(id)
  await on.mesh.until('they are admitted', () => ids.every((id) => driver(on, id).admitted))
}

/** Takes snapshots of the disks, and returns a function that puts them back. Nothing marks them as copies. */
function snapshots(on: ActorMesh, ids: readonly PeerId[]): () => void {
  const images = ids.map((id) => on.mesh.disks.get(id)!.image())
  return () => {
    for (const id of ids) on.mesh.kill(id)
    for (const [index, id] of ids.entries()) on.mesh.disks.get(id)!.restore(images[index]!)
  }
}

async function rescue(on: ActorMesh, id: PeerId): Promise<void> {
  await on.mesh.clock.run(5000)
  expect(await on.mesh.await(driver(on, id).rescue(true))).toMatchObject({ done: true })
}

async function meet(on: ActorMesh, real: readonly PeerId[], other: PeerId): Promise<void> {
  on.mesh.network.heal()
  on.mesh.kill(other)
  await on.mesh.start(other) // A new process knows the addresses of all that run.
  await on.mesh.clock.run(10_000)
  for (const id of real) expect(driver(on, id).diverged().has(other), id).toBe(true)
}

describe('[follow-own-history]', () => {
  test.each([1, 4])(
    'old copies of two of three disks begin %d terms, and the third keeps its history',
    async (terms) => {
      const on = await ActorMesh.of(3)
      const [a, b, c] = on.ids as Five
      const putBack = snapshots(on, [a, b])
      await on.place('x', c, 'answered')
      const { key } = driver(on, c).pointer!
      on.mesh.kill(c)
      putBack()
      for (let n = 0; n < terms; n++) await restart(on, [a, b])
      await on.mesh.start(c)
      await meet(on, [c], a)
      expect(driver(on, c).pointer!.key).toBe(key)
      await rescue(on, c)
      expect(await on.tokens(c, 'x')).toEqual(['answered'])
    },
  )

  test('a copy from when its peer was alone has more terms than the mesh', async () => {
    const on = await ActorMesh.of(1)
    const [a, b, c] = [0, 1, 2].map((index) => on.mesh.name(index)) as Five
    const putBack = snapshots(on, [a])
    await restart(on, [b, c])
    await on.mesh.clock.run(6000)
    await on.call(b, 'x', 'add', 'answered')
    putBack()
    on.split([a], [b, c])
    do await restart(on, [a])
    while (termAt(on, a) < termAt(on, b) + 5)
    await meet(on, [b, c], a)
    expect(driver(on, a).diverged().size).toBe(2)
    expect(await on.tokens(b, 'x')).toEqual(['answered'])
  })

  test('a rescued old copy is not followed, even by a peer without a head', async () => {
    const on = await ActorMesh.of(3)
    const [a, b, c] = on.ids as Five
    const putBack = snapshots(on, [c])
    await on.call(a, 'synced', 'add', 'answered')
    for (const id of on.ids) on.mesh.kill(id)
    putBack()
    await on.mesh.start(c)
    await rescue(on, c)
    await on.mesh.start(a)
    await meet(on, [a], c)
    await restart(on, [a, b])
    expect(await on.tokens(b, 'synced')).toEqual(['answered'])
  })
})

describe('an expelled host rescues its copy', () => {
  async function robbed() {
    const on = await ActorMesh.of(5)
    const [a, b, c, away, thief] = on.ids as Five
    const real = [a, b, c]
    for (const id of [away, thief]) on.mesh.kill(id)
    await on.mesh.await(driver(on, a).command({ kind: 'expel', peer: thief, at: 0 }))
    await on.call(a, 'synced', 'add', 'answered')
    on.split([thief], real)
    await on.mesh.start(thief)
    await rescue(on, thief)
    return { on, real, away, thief }
  }

  test('[head-outranks-rescue]: a member that returns finds the mesh, although the thief is faster', async () => {
    const { on, real, away } = await robbed()
    on.mesh.network.fate = (from, to) => (to === away && real.includes(from) ? 300 : 0)
    await restart(on, [away])
    expect(await on.tokens(away, 'synced')).toEqual(['answered'])
  })

  test('a member that has followed the thief takes nobody along', async () => {
    const { on, real, away, thief } = await robbed()
    on.split([away], real)
    await restart(on, [away])
    on.mesh.kill(thief)
    await meet(on, real, away)
    await restart(on, real)
    expect(await on.tokens(real[0]!, 'synced')).toEqual(['answered'])
  })
})

test('[head-outranks-rescue]: a mesh with a head follows no rescue that has its whole registry, and none later', async () => {
  const on = await ActorMesh.of(3)
  const [a, b] = on.ids as Five
  const c = on.mesh.name(9)
  const known = driver(on, a).pointer!
  const key = logKey('ab'.repeat(32))
  const lineage = lineageAfter(
    doorWithoutKeys(() => undefined),
    known,
    1000,
  )
  const pointer = {
    ...known,
    term: firstOf(1),
    writer: bootId(c, '0'.repeat(32)),
    key,
    parent: null,
    lineage,
    rescues: [key],
  }
  const tell = async (id: PeerId) => {
    driver(on, id).message(c, pointer.writer, { kind: 'pointer', pointer })
    await on.mesh.clock.run(5000)
    expect([driver(on, id).pointer!.rescues, driver(on, id).diverged().has(c)]).toEqual([[], true])
  }
  await tell(a)
  for (const id of on.ids) on.mesh.kill(id)
  await on.mesh.start(b)
  await tell(b)
})
