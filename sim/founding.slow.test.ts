// Identical peers found one mesh (mesh/founding.ts).

import { expect, test, vi } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import { sweep } from '../test/sweep.ts'
import { nameOf, SimMesh } from '../testnet/in-process/mesh.ts'

const peers = (count: number): readonly PeerId[] => Array.from({ length: count }, (_, index) => nameOf(index))
const meshOf = (seed: number, named: () => readonly PeerId[], prepares = false): SimMesh =>
  new SimMesh({ seed, founding: () => ({ expect: 3, named: named(), prepares }) })
const chosenIn = (mesh: SimMesh): readonly PeerId[] =>
  [...mesh.peers.values()].flatMap(({ id, driver }) => (driver.foundingStage === 'chosen' ? id : []))
const meshesIn = ({ disks }: SimMesh): number =>
  new Set([...disks.values()].flatMap(({ durablePointer }) => durablePointer?.meshId ?? [])).size

function split({ network }: SimMesh, some: readonly PeerId[], others: readonly PeerId[]): void {
  for (const one of some)
    for (const other of others) {
      network.cut(one, other)
      network.cut(other, one)
    }
}

async function startAll(mesh: SimMesh, ids: readonly PeerId[]): Promise<void> {
  await mesh.await(Promise.all(ids.filter((id) => !mesh.peers.has(id)).map((id) => mesh.begin(id))))
}

/** As the nodes do, if founders have to prepare. */
function prepareAndFound(mesh: SimMesh): void {
  for (const { driver } of mesh.peers.values()) {
    if (driver.foundingStage === 'chosen') driver.prepared()
    if (driver.foundingStage !== 'elected' || founders.has(driver)) continue
    founders.add(driver)
    driver.found()
  }
}
const founders = new WeakSet()

async function endsAsOneMesh(mesh: SimMesh, ids: readonly PeerId[]): Promise<void> {
  mesh.network.heal()
  await startAll(mesh, ids)
  const areIn = () => ids.every((id) => mesh.peers.get(id)!.driver.admitted)
  await mesh.until('all are admitted', () => {
    prepareAndFound(mesh)
    return meshesIn(mesh) > 1 || areIn()
  })
  expect([meshesIn(mesh), mesh.failures]).toEqual([1, []])
}

test('[found-with-all-votes]: fewer peers than expected wait, and say so', async () => {
  const mesh = meshOf(1, () => peers(2))
  await startAll(mesh, peers(2))
  await mesh.clock.run(20_000)
  expect(meshesIn(mesh)).toBe(0)
  expect(mesh.peers.get(nameOf(0))!.driver.whyNotFounded()).toContain('2 of the 3 expected peers are here')
  await endsAsOneMesh(mesh, peers(3))
})

test('with enough peers, a peer says whose vote is missing', async () => {
  const mesh = meshOf(1, () => peers(3))
  split(mesh, [nameOf(1)], [nameOf(2)])
  await startAll(mesh, peers(3))
  mesh.peers.get(nameOf(2))!.driver.named(undefined) // one of its addresses does not answer
  await mesh.clock.run(20_000)
  expect(mesh.peers.get(nameOf(0))!.driver.whyNotFounded()).toMatch(
    new RegExp(`^3 peers are here, which is enough.* needs the vote of .*${nameOf(2)}`),
  )
})

test('[found-with-all-votes]: three new peers that are cut off from the mesh found no second one', async () => {
  let named = peers(3)
  const mesh = meshOf(1, () => named)
  await endsAsOneMesh(mesh, named)
  named = peers(6)
  split(mesh, named.slice(0, 3), named.slice(3))
  await startAll(mesh, named)
  await mesh.clock.run(20_000)
  await endsAsOneMesh(mesh, named)
})

test('[one-durable-vote], [vote-stays-until-withdrawal]: voters wait for a founder that has vanished, also after a power failure', async () => {
  const mesh = meshOf(1, () => [])
  let founder: PeerId | undefined
  mesh.onDiskOperation = (id, operation) => {
    if (operation !== 'append' || founder !== undefined) return
    founder = id
    split(
      mesh,
      [id],
      peers(5).filter((other) => other !== id),
    )
  }
  await startAll(mesh, peers(3))
  await mesh.until('one has founded', () => meshesIn(mesh) === 1)
  for (const id of peers(3)) if (id !== founder) mesh.kill(id, true)
  await startAll(mesh, peers(5))
  await mesh.clock.run(20_000)
  expect(mesh.peers.get(nameOf(4))!.driver.whyNotFounded()).toContain(`${founder} was about to bootstrap`)
  await endsAsOneMesh(mesh, peers(5))
})

test('[no-vote-is-held-while-preparing]: any peer may lose its disk while the chosen one prepares', async () => {
  for (const isChosenLost of [true, false])
    for (let seed = 1; seed <= 5; seed++) {
      let ids = peers(3)
      const mesh = meshOf(seed, () => ids, true)
      await startAll(mesh, ids)
      await mesh.until('one is chosen', () => chosenIn(mesh).length > 0)
      const [chosen] = chosenIn(mesh)
      const written = vi.fn()
      mesh.onDiskOperation = written
      await mesh.clock.run(30_000)
      expect(written).not.toHaveBeenCalled() // Nobody stands or votes.
      expect([chosenIn(mesh), meshesIn(mesh)]).toEqual([[chosen], 0])
      const others = ids.filter((id) => id !== chosen)
      const lost = isChosenLost ? chosen! : others[0]!
      mesh.kill(lost)
      ids = peers(4).filter((id) => id !== lost)
      // The simulator reads the addresses only at a start.
      for (const id of ids) mesh.kill(id)
      await endsAsOneMesh(mesh, ids)
    }
})

sweep([
  ['three peers', 3, true, false],
  ['six peers behind one name', 6, true, false],
  ['five peers whose name lists nobody', 5, false, false],
  ['three peers that have to prepare', 3, true, true],
  ['five peers that have to prepare, and whose name lists nobody,', 5, false, true],
])(
  '%s found one mesh through cuts, power failures, and lost or late messages',
  async (_, count, areNamed, prepares) => {
    for (let seed = 1; seed <= 25; seed++) {
      const ids = peers(count)
      const mesh = meshOf(seed, () => (areNamed ? ids : []), prepares)
      const { random, network } = mesh
      const fates = [{ lost: true }, { lateMs: 700 }, { againMs: 1500 }] as const
      network.chaos = () => fates[Math.floor(random() * 20)]
      for (let step = 0; step < 12; step++) {
        const some = ids.filter(() => random() < 0.4)
        if (random() < 0.6) network.heal()
        else
          split(
            mesh,
            some,
            ids.filter((id) => !some.includes(id)),
          )
        await startAll(mesh, ids)
        await mesh.clock.run(random() * 600)
        prepareAndFound(mesh)
        for (const id of ids) if (random() < 0.1) mesh.kill(id, true)
      }
      network.chaos = () => undefined
      await endsAsOneMesh(mesh, ids)
    }
  },
  60_000,
)
