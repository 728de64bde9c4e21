// The moments of a finalization that random seeds seldom hit.

import { expect, test } from 'vitest'
import type { PeerId } from '../../mesh/ids.ts'
import { upgradeStatus } from '../../node/ops/observe/upgrade-status.ts'
import { Stage } from '../stage.ts'
import { RELEASE_0_6 } from './older-release.ts'

/** Three peers that 0.6 has founded, with writes on each. Those outside of `older` start with the present release. */
async function meshOf06() {
  const at = new Stage(1, 3)
  const { mesh } = at
  const older = new Set(at.ids)
  mesh.olderRelease = (id) => (older.has(id) ? RELEASE_0_6 : undefined)
  await at.begin()
  const restart = async (id: PeerId, release: '0.6' | 'present') => {
    if (release === '0.6') older.add(id)
    else older.delete(id)
    mesh.kill(id)
    await at.whole()
    await mesh.clock.run(1000)
  }
  const upgradeAll = async () => {
    for (const id of at.ids) await restart(id, 'present')
  }
  const finalize = (id = at.head) => at.driver(id).command({ kind: 'noop', finalize: 2 })
  const marks = () => at.ids.map((id) => mesh.disks.get(id)!.durableMeshVersion)
  const risen = async () => {
    await at.whole()
    await mesh.until('the version has risen', () =>
      at.ids.every((id) => at.driver(id).registry!.version === 2),
    )
    expect(marks()).toEqual(at.ids.map(() => 2))
  }
  const status = () => upgradeStatus({ driver: at.driver(at.head), network: { connected: () => [] } })!
  return { at, mesh, older, restart, upgradeAll, finalize, marks, risen, status }
}

test('nothing is marked before an operator finalizes, and a peer that has gone back prevents that', async () => {
  const { at, mesh, restart, upgradeAll, finalize, marks, risen, status } = await meshOf06()
  await upgradeAll()
  await mesh.clock.run(10_000)
  expect(status()).toMatchObject({ meshVersion: 1, phase: 'ready' })
  const last = at.ids.findLast((id) => id !== at.head)!
  await restart(last, '0.6')
  await mesh.await(finalize())
  await mesh.clock.run(2000)
  expect(marks()).toEqual([1, 1, 1])
  expect(status()).toMatchObject({ phase: 'waiting', waitsFor: [{ peer: { peerId: last } }] })
  await restart(last, 'present')
  await mesh.await(finalize())
  await risen()
  expect(status()).toMatchObject({ meshVersion: 2, phase: 'current', waitsFor: [] })
})

test('peers say again what they know after a head of 0.6 has dropped it', async () => {
  const { at, restart, status } = await meshOf06()
  const { head } = at
  for (const id of at.ids) if (id !== head) await restart(id, 'present')
  expect(at.head).toBe(head)
  await restart(head, 'present')
  expect(status().phase).toBe('ready')
})

test.each(['returns', 'is removed'])(
  '[mark-before-rise] the rise waits for an absent peer until that %s',
  async (how) => {
    const { at, mesh, upgradeAll, finalize, risen, status } = await meshOf06()
    await upgradeAll()
    const absent = at.ids.findLast((id) => id !== at.head)!
    mesh.kill(absent)
    await mesh.clock.run(3000)
    const waitsFor = [{ peer: { peerId: absent }, why: 'absent' }]
    expect(status()).toMatchObject({ phase: 'waiting', waitsFor })
    await mesh.await(finalize())
    await mesh.clock.run(10_000)
    expect(status()).toMatchObject({ meshVersion: 1, phase: 'finalizing', waitsFor })
    if (how === 'is removed') {
      at.ids.splice(at.ids.indexOf(absent), 1)
      await mesh.await(at.driver(at.head).command({ kind: 'remove', peer: absent }))
    }
    await risen()
  },
)

test('a power failure of all peers at any write of the finalization leaves it undone, or to end by itself', async () => {
  const outcomes = new Set<string>()
  for (let write = 1, isOver = false; !isOver; write++) {
    const { at, mesh, upgradeAll, finalize, marks, risen } = await meshOf06()
    await upgradeAll()
    at.oracle.running = false
    await mesh.clock.run(1000)
    let left = write
    mesh.onDiskOperation = () => {
      if (--left === 0) for (const id of at.ids) mesh.kill(id, true)
    }
    finalize().catch(() => {})
    await mesh.clock.run(1000)
    mesh.onDiskOperation = undefined
    isOver = left > 0
    for (const id of at.ids) mesh.kill(id, true)
    outcomes.add(marks().toSorted().join())
    at.oracle.running = true
    await at.whole()
    if (at.registry.nextVersion === 2) await risen()
    else expect(marks(), `write ${write}`).toEqual([1, 1, 1])
  }
  expect([...outcomes]).toEqual(['1,1,1', '1,1,2', '1,2,2', '2,2,2'])
})

test('[close-links-with-mark] a peer that goes back at the last moment is locked out, and holds the rise up', async () => {
  const { at, mesh, older, restart, upgradeAll, finalize, marks, risen } = await meshOf06()
  await upgradeAll()
  const { head } = at
  const late = at.ids.findLast((id) => id !== head)!
  mesh.network.fate = (from, _to, { kind }) => (from === late && kind === 'cmd' ? 'lost' : 0)
  older.add(late)
  mesh.kill(late)
  await at.start(late)
  await mesh.until('it has links', () => at.driver(head).isLinked(late))
  await mesh.await(finalize(head))
  mesh.network.fate = undefined
  await mesh.clock.run(10_000)
  expect(at.ids.filter((id) => id !== late && at.driver(id).isLinked(late))).toEqual([])
  expect(marks()).toEqual(at.ids.map((id) => (id === late ? 1 : 2)))
  expect(at.registry.version).toBe(1)
  await restart(late, 'present')
  await risen()
})

test('[mark-before-admission] a peer that joins after the rise is marked before it is listed', async () => {
  const { at, mesh, upgradeAll, finalize, risen } = await meshOf06()
  await upgradeAll()
  await mesh.await(finalize())
  await risen()
  const joiner = mesh.name(9)
  mesh.diskSlowness.set(joiner, 100)
  at.ids.push(joiner)
  await at.start(joiner)
  await mesh.until('it is listed', () => at.registry.peers.has(joiner))
  expect(mesh.disks.get(joiner)!.durableMeshVersion).toBe(2)
})

test('a new mesh begins at the newest version, and its peers have nothing to say about that', async () => {
  const at = await new Stage(1, 3).begin()
  expect(at.registry.version).toBe(2)
  expect([...at.registry.peers.values()].flatMap(({ knows, marked }) => knows ?? marked ?? [])).toEqual([])
})
