// The moments of a finalization that random seeds seldom hit.

import { expect, test } from 'vitest'
import type { PeerId } from '../../mesh/ids.ts'
import { NEWEST_VERSION as NEW, OLDEST_VERSION as OLD } from '../../mesh/versions.ts'
import { upgradeStatus } from '../../node/ops/observe/upgrade-status.ts'
import { Stage } from '../stage.ts'

/** Three peers that the last release has founded, with writes on each. Those outside of `older` start with the present release. */
async function meshOfLastRelease() {
  const at = new Stage(1, 3)
  const { mesh } = at
  const older = new Set(at.ids)
  mesh.isOlder = (id) => older.has(id)
  await at.begin()
  const restart = async (id: PeerId, release: 'last' | 'present') => {
    if (release === 'last') older.add(id)
    else older.delete(id)
    mesh.kill(id)
    await at.whole()
    await mesh.clock.run(1000)
  }
  const upgradeAll = async () => {
    for (const id of at.ids) await restart(id, 'present')
  }
  const finalize = (id = at.head) => at.driver(id).command({ kind: 'noop', finalize: NEW })
  const marks = () => at.ids.map((id) => mesh.disks.get(id)!.durableMeshVersion)
  const risen = async () => {
    await at.whole()
    await mesh.until('the version has risen', () =>
      at.ids.every((id) => at.driver(id).registry!.version === NEW),
    )
    expect(marks()).toEqual(at.ids.map(() => NEW))
  }
  const status = () => upgradeStatus({ driver: at.driver(at.head), network: { connected: () => [] } })!
  return { at, mesh, older, restart, upgradeAll, finalize, marks, risen, status }
}

test('nothing is marked before an operator finalizes, and a peer that has gone back prevents that', async () => {
  const { at, mesh, restart, upgradeAll, finalize, marks, risen, status } = await meshOfLastRelease()
  await upgradeAll()
  await mesh.clock.run(10_000)
  expect(status()).toMatchObject({ meshVersion: OLD, phase: 'ready' })
  const last = at.ids.findLast((id) => id !== at.head)!
  await restart(last, 'last')
  await mesh.await(finalize())
  await mesh.clock.run(2000)
  expect(marks()).toEqual([OLD, OLD, OLD])
  expect(status()).toMatchObject({ phase: 'waiting', waitsFor: [{ peer: { peerId: last } }] })
  await restart(last, 'present')
  await mesh.await(finalize())
  await risen()
  expect(status()).toMatchObject({ meshVersion: NEW, phase: 'current', waitsFor: [] })
})

test('after the rise, the registry has what a head of the last release has dropped from an admission', async () => {
  const { at, mesh, upgradeAll, finalize, risen } = await meshOfLastRelease()
  await upgradeAll()
  const id = at.ids.findLast((each) => each !== at.head)!
  const entryAtHead = () => at.driver(at.head).registry!.peers.get(id)!
  const { capabilities, leaving: _, ...entry } = entryAtHead()
  await mesh.await(at.driver(id).command({ kind: 'admit', entry, previous: [entry.boot] }))
  await mesh.clock.run(2000)
  expect([capabilities, entryAtHead().capabilities]).toEqual([expect.anything(), undefined])
  await mesh.await(finalize())
  await risen()
  await mesh.clock.run(2000)
  expect(entryAtHead().capabilities).toEqual(capabilities)
})

test.each(['returns', 'is removed'])(
  '[mark-before-rise] the rise waits for an absent peer until that %s',
  async (how) => {
    const { at, mesh, upgradeAll, finalize, risen, status } = await meshOfLastRelease()
    await upgradeAll()
    const absent = at.ids.findLast((id) => id !== at.head)!
    mesh.kill(absent)
    await mesh.clock.run(3000)
    const waitsFor = [{ peer: { peerId: absent }, why: 'absent' }]
    expect(status()).toMatchObject({ phase: 'waiting', waitsFor })
    await mesh.await(finalize())
    await mesh.clock.run(10_000)
    expect(status()).toMatchObject({ meshVersion: OLD, phase: 'finalizing', waitsFor })
    if (how === 'is removed') {
      at.ids.splice(at.ids.indexOf(absent), 1)
      await mesh.await(at.driver(at.head).command({ kind: 'remove', peer: absent }))
    }
    await risen()
  },
)

test('a power failure of all peers at any write of the finalization leaves it undone, or to end by itself', {
  tags: 'night',
}, async () => {
  const outcomes = new Set<number>()
  for (let write = 1, isOver = false; !isOver; write++) {
    const { at, mesh, upgradeAll, finalize, marks, risen } = await meshOfLastRelease()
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
    outcomes.add(marks().filter((mark) => mark === NEW).length)
    at.oracle.running = true
    await at.whole()
    if (at.registry.nextVersion === NEW) await risen()
    else expect(marks(), `write ${write}`).toEqual([OLD, OLD, OLD])
  }
  expect([...outcomes]).toEqual([0, 1, 2, 3])
})

test('[close-links-with-mark] a peer that goes back at the last moment is locked out, and holds the rise up', async () => {
  const { at, mesh, older, restart, upgradeAll, finalize, marks, risen } = await meshOfLastRelease()
  await upgradeAll()
  const { head } = at
  const late = at.ids.findLast((id) => id !== head)!
  // Neither does the registry hear of its release, nor does it hear of the finalization, at which it would stop.
  mesh.network.fate = (from, to, { kind }) =>
    (from === late && kind === 'cmd') || (to === late && kind === 'records') ? 'lost' : 0
  older.add(late)
  mesh.kill(late)
  await at.start(late)
  await mesh.until('it has links', () => at.driver(head).isLinked(late))
  await mesh.await(finalize(head))
  await mesh.clock.run(10_000)
  mesh.network.fate = undefined
  expect(at.ids.filter((id) => id !== late && at.driver(id).isLinked(late))).toEqual([])
  expect(marks()).toEqual(at.ids.map((id) => (id === late ? OLD : NEW)))
  expect(at.registry.version).toBe(OLD)
  await restart(late, 'present')
  await risen()
})

test('[mark-before-admission] a peer that joins after the rise is marked before it is listed', async () => {
  const { at, mesh, upgradeAll, finalize, risen } = await meshOfLastRelease()
  await upgradeAll()
  await mesh.await(finalize())
  await risen()
  const joiner = mesh.name(9)
  mesh.diskSlowness.set(joiner, 100)
  at.ids.push(joiner)
  await at.start(joiner)
  await mesh.until('it is listed', () => at.registry.peers.has(joiner))
  expect(mesh.disks.get(joiner)!.durableMeshVersion).toBe(NEW)
})

test('a new mesh begins at the newest version, and its peers have nothing to say about that', async () => {
  const at = await new Stage(1, 3).begin()
  expect(at.registry.version).toBe(NEW)
  expect([...at.registry.peers.values()].flatMap(({ knows, marked }) => knows ?? marked ?? [])).toEqual([])
})
