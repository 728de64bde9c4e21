// Disks from elsewhere: data directories that were moved, and old copies in place of lost disks.

import { describe, expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import type { Copied } from '../mesh/log-types.ts'
import { type Stage, stage } from './stage.ts'

/** Replaces the disk of a stopped peer by a copy. */
function putBack(on: Stage, id: PeerId, image: ReturnType<Stage['image']>, copied: Copied): void {
  const disk = on.mesh.disks.get(id)!
  on.invariants.remember(disk)
  disk.restore({ ...image, hardState: { ...image.hardState!, copied } })
  on.invariants.wentBack(image.hardState!.storeId)
}

const storesOf = (on: Stage) => on.ids.map((id) => on.mesh.disks.get(id)!.storeId)
const heads = (on: Stage) => [...on.mesh.peers.values()].filter(({ driver }) => driver.isHead)

describe('[copied-store-needs-all]: a copied disk', () => {
  test('the copies of a whole mesh, each stopped before, continue as the original stores', async () => {
    const on = await stage(51, 3)
    const stores = storesOf(on)
    for (const id of on.ids) on.mesh.kill(id)
    for (const id of on.ids) putBack(on, id, on.image(id), 'whole')
    await on.whole()
    expect(storesOf(on)).toEqual(stores)
    for (const id of on.ids) expect(on.mesh.disks.get(id)!.durableHardState?.copied).toBeUndefined()
  })

  test('an older copy decides nothing about the registry without all others, and becomes another store in the end', async () => {
    for (const seed of [52, 53, 54]) {
      const on = await stage(seed, 3)
      const [c, b, a] = on.ids as [PeerId, PeerId, PeerId]
      const { key } = on.driver(c).pointer!
      on.mesh.kill(a)
      const old = on.image(a)
      await on.start(a)
      await on.mesh.until('it is back', () => on.driver(a).admitted)
      // From now on, b lacks the committed blocks.
      on.mesh.network.fate = (_from, to, { kind }) =>
        to === b && ['append', 'records', 'pointer', 'seal', 'accept'].includes(kind) ? 'lost' : 0
      await on.mesh.clock.run(500)
      expect(on.driver(c).pointer!.key).toBe(key) // otherwise a has no part of the log to vote about
      for (const id of on.ids) on.mesh.kill(id)
      on.mesh.network.fate = undefined
      putBack(on, a, old, 'whole')
      await on.start(a)
      await on.start(b)
      await on.mesh.clock.run(10_000)
      expect(heads(on)).toEqual([])
      await on.whole()
      expect(on.mesh.disks.get(a)!.storeId).not.toBe(old.hardState?.storeId)
    }
  })

  test('a copy that was made while its peer ran becomes another store, and nothing is lost', async () => {
    for (const seed of [55, 56]) {
      const on = await stage(seed, 5)
      const id = on.ids[seed % 2 ? 0 : 3]!
      const old = on.image(id)
      await on.mesh.clock.run(500)
      on.mesh.kill(id)
      putBack(on, id, old, 'torn')
      await on.whole()
      expect(on.mesh.disks.get(id)!.storeId).not.toBe(old.hardState?.storeId)
      await on.mesh.until('five keep the registry', () => on.driver(id).pointer?.replicas.length === 5)
    }
  })

  test('two sound peers of three choose a head without such a copy, although its peer is there', async () => {
    for (const index of [0, 2]) {
      const on = await stage(61, 3)
      const id = on.ids[index]!
      for (const each of on.ids) on.mesh.kill(each)
      putBack(on, id, on.image(id), 'torn')
      await on.whole()
      await on.mesh.until('three keep the registry', () => on.driver(id).pointer?.replicas.length === 3)
    }
  })
})

describe('[copy-waits-for-original]: a copy whose original may run', () => {
  /** A mesh of three peers, one of them stopped, and a copy of its disk from before its last start. */
  async function withOlderDisk(seed: number) {
    const on = await stage(seed, 3)
    const id = on.ids[seed % 3]!
    on.mesh.kill(id)
    const old = on.image(id)
    await on.start(id)
    const known = () => on.driver(on.ids.find((other) => other !== id)!).registry!.peers.get(id)!
    await on.mesh.until('it is back', () => known().boot === on.driver(id).boot)
    const newest = on.image(id)
    on.mesh.kill(id)
    const ends: string[] = []
    on.mesh.onFatal = (_id, { message }) => ends.push(message)
    return { on, id, old, newest, ends, known }
  }

  test('ends even if the original was silent for long, and says what to do', async () => {
    for (const [seed, found, advice] of [
      [57, 'accepted', 'Stop that one first'],
      [58, 'unknown', '--moved'],
    ] as const) {
      const { on, id, old, ends, known } = await withOlderDisk(seed)
      putBack(on, id, old, 'whole')
      on.mesh.network.elsewhere.set(id, found)
      await on.mesh.clock.run(5000)
      await on.start(id)
      await on.mesh.until('it ends', () => ends.length > 0)
      expect(ends.join()).toContain(advice)
      expect(known().store).toBe(old.hardState!.storeId)
    }
  })

  test('continues if somebody confirms that the original is gone, and counts as another disk if it is older', async () => {
    const { on, id, old, ends, known } = await withOlderDisk(59)
    putBack(on, id, old, 'whole')
    on.mesh.network.elsewhere.set(id, 'unknown')
    on.mesh.moved.add(id)
    await on.whole()
    expect(ends).toEqual([])
    expect(known().store).not.toBe(old.hardState!.storeId)
  })

  test('does not replace the original while something listens there, even with its newest state and a confirmation', async () => {
    const { on, id, newest, ends, known } = await withOlderDisk(60)
    const { boot } = known()
    expect(newest.hardState!.boots).toContain(boot)
    on.mesh.network.elsewhere.set(id, 'accepted')
    on.mesh.moved.add(id)
    await on.start(id)
    await on.mesh.until('it ends', () => ends.length > 0)
    expect(known().boot).toBe(boot)
    on.mesh.network.elsewhere.clear()
    await on.whole()
  })
})

describe('[reminder-before-vote]: a volume snapshot that is put back in place', () => {
  /** The store cannot tell by itself: it is in its old place, and knows its last boot. */
  function rollBack(on: Stage, id: PeerId, image: ReturnType<Stage['image']>): void {
    const disk = on.mesh.disks.get(id)!
    on.invariants.remember(disk)
    disk.restore(image)
    on.invariants.wentBack(image.hardState!.storeId)
  }

  test.each([0, 1, 2])('becomes another store, also after all peers were down (peer %i)', async (index) => {
    for (const areAllDown of [false, true]) {
      const on = await stage(71 + index, 3)
      const id = on.ids[index]!
      const old = on.image(id)
      await on.mesh.clock.run(1000)
      for (const each of areAllDown ? on.ids : [id]) on.mesh.kill(each)
      rollBack(on, id, old)
      await on.whole()
      expect(on.mesh.disks.get(id)!.storeId).not.toBe(old.hardState!.storeId)
    }
  })

  test('makes no majority with a replica that has missed the same writes', async () => {
    for (const seed of [74, 75, 76]) {
      const on = await stage(seed, 3)
      const [lagging, rolledBack, whole] = on.ids as [PeerId, PeerId, PeerId]
      const old = on.image(rolledBack)
      on.mesh.network.fate = (_from, to, { kind }) => (to === lagging && kind === 'append' ? 'lost' : 0)
      await on.mesh.clock.run(1000)
      for (const id of on.ids) on.mesh.kill(id)
      on.mesh.network.fate = undefined
      rollBack(on, rolledBack, old)
      await on.start(lagging)
      await on.start(rolledBack)
      await on.mesh.clock.run(10_000)
      expect(heads(on)).toEqual([])
      await on.start(whole)
      await on.whole()
    }
  })

  test('[revision-on-disk-first] is not suspected after power failures', async () => {
    const on = await stage(77, 3)
    const stores = storesOf(on)
    for (let round = 0; round < 20; round++) {
      await on.mesh.clock.run(37 * round)
      for (const id of on.ids.slice(round % 3)) {
        on.invariants.remember(on.mesh.disks.get(id)!)
        on.mesh.kill(id, { loseUnsynced: true })
      }
      await on.whole()
    }
    expect(storesOf(on)).toEqual(stores)
  })
})
