import { expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import type { JournalClass } from '../mesh/log-types.ts'
import { SimMesh } from '../testnet/in-process/mesh.ts'

const three: JournalClass = { replicas: 3 }

async function started(size: number, seed: number): Promise<{ mesh: SimMesh; ids: PeerId[] }> {
  const mesh = new SimMesh({ seed })
  const ids = Array.from({ length: size }, (_, index) => mesh.name(index))
  for (const [index, id] of ids.entries()) await mesh.start(id, index === 0)
  await mesh.until('everybody is admitted', () =>
    [...mesh.peers.values()].every(({ driver }) => driver.admitted),
  )
  const replicas = size >= 5 ? 5 : size >= 3 ? 3 : 1
  await mesh.until('the registry is kept', () =>
    [...mesh.peers.values()].every(
      ({ driver }) => driver.pointer?.replicas.length === replicas && driver.registry !== undefined,
    ),
  )
  return { mesh, ids }
}

const heads = (mesh: SimMesh) =>
  [...mesh.peers.values()].filter(({ driver }) => driver.isHead).map(({ id }) => id)

test('five peers find each other, one head, five registry replicas', async () => {
  const { mesh, ids } = await started(5, 1)
  await mesh.until('one head', () => heads(mesh).length === 1)
  expect(heads(mesh)).toEqual([ids[0]])
  await mesh.until('everybody sees everybody', () =>
    [...mesh.peers.values()].every(({ driver }) => driver.registry?.peers.size === 5),
  )
  for (const { driver } of mesh.peers.values()) {
    expect(driver.members().filter(({ liveness }) => liveness === 'alive')).toHaveLength(5)
    expect(driver.registry?.peers.size).toBe(5)
  }
})

test('a journal acknowledges, survives its host, and its boot is recovered', async () => {
  const { mesh, ids } = await started(5, 2)
  const host = mesh.peers.get(ids[3]!)!
  const journal = await mesh.await(host.driver.journal(three))
  const blockNumbers = await mesh.await(
    Promise.all([1, 2, 3].map((byte) => journal.append(new Uint8Array([byte])))),
  )
  expect(blockNumbers).toEqual([0, 1, 2])
  await mesh.await(journal.confirm())
  const { boot } = host.driver
  mesh.kill(host.id)
  const other = mesh.peers.get(ids[1]!)!.driver
  await mesh.until('its boot is recovered', () => other.registry?.boots.get(boot)?.status === 'dead')
  expect(other.registry?.reports.at(-1)?.boot).toBe(boot)
})

test('the head dies: the next lowest takes the registry over and commits', async () => {
  const { mesh, ids } = await started(5, 3)
  mesh.kill(ids[0]!)
  await mesh.until('a new head', () => heads(mesh).length === 1)
  expect(heads(mesh)).toEqual([ids[1]])
  const result = await mesh.await(mesh.peers.get(ids[4]!)!.driver.command({ kind: 'noop' }))
  expect(result.ok).toBe(true)
})

test('the whole mesh stops at once and starts again', async () => {
  const { mesh, ids } = await started(5, 4)
  const journal = await mesh.await(mesh.peers.get(ids[2]!)!.driver.journal(three))
  await mesh.await(journal.append(new Uint8Array([7])))
  for (const id of ids) mesh.kill(id)
  for (const id of ids) await mesh.start(id)
  await mesh.until('everybody is admitted again', () =>
    [...mesh.peers.values()].every(({ driver }) => driver.admitted),
  )
  await mesh.until('old boots are recovered', () =>
    [...mesh.peers.values()].every(
      ({ driver }) =>
        [...driver.registry!.boots.values()].filter(({ status }) => status === 'live').length === 5 &&
        ![...driver.registry!.boots.values()].some(({ status }) => status === 'superseded'),
    ),
  )
  const sealed = [...mesh.peers.get(ids[0]!)!.driver.registry!.journals.values()]
  for (const each of sealed) expect(each.status.kind).not.toBe('open')
})

test('a frozen host wakes up fenced', async () => {
  const { mesh, ids } = await started(5, 5)
  const host = mesh.peers.get(ids[2]!)!
  const journal = await mesh.await(host.driver.journal(three))
  await mesh.await(journal.append(new Uint8Array([1])))
  const { boot } = host.driver
  mesh.freeze(host.id)
  await mesh.until(
    'its boot is recovered',
    () => mesh.peers.get(ids[0]!)!.driver.registry?.boots.get(boot)?.status === 'dead',
  )
  const late = journal.append(new Uint8Array([2]))
  late.catch(() => {})
  mesh.thaw(host.id)
  await expect(mesh.await(late)).rejects.toThrow('fenced')
  await mesh.until('it is admitted under a new boot', () => host.driver.admitted && host.driver.boot !== boot)
})

test('a peer that has left is no longer searched for, once it is forgotten', async () => {
  const { mesh, ids } = await started(4, 8)
  await mesh.clock.run(3000)
  const gone = ids[3]!
  const stored = () => ids.slice(0, 3).map((id) => mesh.disks.get(id)!.durableHardState!.peers[gone])
  expect(stored().every((addresses) => addresses!.length > 0)).toBe(true)
  expect(await mesh.await(mesh.peers.get(gone)!.driver.leave())).toBe(true)
  mesh.kill(gone)
  await mesh.until('its addresses are gone', () => stored().every((addresses) => addresses!.length === 0))
  await mesh.start(gone)
  await mesh.until('it is back', () => stored().every((addresses) => addresses!.length > 0))
})

test('a graceful leave passes the registry on', async () => {
  const { mesh, ids } = await started(5, 6)
  const journal = await mesh.await(mesh.peers.get(ids[0]!)!.driver.journal(three))
  await mesh.await(journal.append(new Uint8Array([1])))
  const { driver } = mesh.peers.get(ids[0]!)!
  expect(await mesh.await(driver.leave())).toBe(true)
  mesh.kill(ids[0]!)
  await mesh.until('a new head', () => heads(mesh).length === 1 && heads(mesh)[0] === ids[1])
  expect(mesh.peers.get(ids[1]!)!.driver.pointer?.replicas).toHaveLength(5)
})

test('peers leave one after the other, each within a second, the head as well', async () => {
  for (const seed of [21, 22, 23]) {
    const { mesh, ids } = await started(5, seed)
    for (const { driver } of mesh.peers.values()) {
      const journal = await mesh.await(driver.journal(three))
      await mesh.await(journal.append(new Uint8Array([1])))
    }
    for (const id of ids) {
      const since = mesh.clock.now
      const { driver } = mesh.peers.get(id)!
      expect(await mesh.await(driver.leave())).toBe(true)
      // The fourth has to find out that there is no head any more.
      expect(mesh.clock.now - since).toBeLessThan(id === ids[3] ? 2000 : 1000)
      mesh.kill(id)
    }
  }
})

test('[commit-before-departure]: a peer that has to leave before its admission leaves like an admitted one', async () => {
  const { mesh, ids } = await started(3, 10)
  const late = mesh.name(7)
  const { driver } = await mesh.start(late)
  expect(driver.admitted).toBe(false)
  expect(await mesh.await(driver.leave())).toBe(true)
  const { registry } = mesh.peers.get(ids[0]!)!.driver
  expect([...registry!.peers.keys()].sort()).toEqual([...ids].sort())
})

test.each([2, 3, 5])(
  '[last-replicas-wait]: all leave at once: within seconds, and together they are the mesh, %i peers',
  async (size) => {
    const { mesh, ids } = await started(size, 11)
    const journals = await mesh.await(
      Promise.all([...mesh.peers.values()].map(({ driver }) => driver.journal(three))),
    )
    await mesh.await(Promise.all(journals.map((journal) => journal.append(new Uint8Array([1])))))
    const since = mesh.clock.now
    const gone = [...mesh.peers.values()].map(async ({ id, driver }) => {
      await driver.leave()
      mesh.kill(id)
    })
    await mesh.await(Promise.all(gone))
    expect(mesh.clock.now - since).toBeLessThan(2000)
    for (const id of ids) await mesh.start(id)
    await mesh.until('all are back', () => [...mesh.peers.values()].every(({ driver }) => driver.admitted))
    const { registry } = mesh.peers.get(ids[0]!)!.driver
    expect([...registry!.journals.values()].filter(({ status }) => status.kind === 'open')).toEqual([])
  },
)

test('the last peer that leaves keeps the mesh on its disk, and the others wait for it', async () => {
  const { mesh, ids } = await started(2, 9)
  const leave = async (id: PeerId): Promise<boolean> => {
    const isFinished = await mesh.await(mesh.peers.get(id)!.driver.leave())
    mesh.kill(id)
    return isFinished
  }
  const [first, last] = ids
  expect(await leave(first!)).toBe(true)
  const { driver } = mesh.peers.get(last!)!
  await mesh.until(
    'the other one is gone',
    () => driver.members().filter(({ liveness }) => liveness === 'alive').length === 1,
  )
  expect(await leave(last!)).toBe(true)
  await mesh.start(first!)
  await mesh.clock.run(10_000)
  expect(mesh.peers.get(first!)!.driver.admitted).toBe(false)
  await mesh.start(last!)
  await mesh.until('both are back', () => [...mesh.peers.values()].every(({ driver }) => driver.admitted))
})

test('[no-append-before-open]: a host gets no journal that the registry has refused', async () => {
  const { mesh, ids } = await started(3, 2)
  const opening = mesh.peers.get(ids[1]!)!.driver.journal({ ...three, labels: { zone: 'nowhere' } })
  expect(await mesh.await(opening.then(() => 'opened', String))).toContain(
    'no connected peer can keep replicas',
  )
})
