// What status says about one more loss, in whole meshes.

import { expect, onTestFinished, test } from 'vitest'
import { Actor } from '../../node/api/actor.ts'
import type { MeshNode } from '../../node/api/node.ts'
import type { TestMesh, TestMeshOptions } from './api.ts'
import { createTestMesh } from './create.ts'

class Counter extends Actor<{ n: number }> {
  override state = { n: 0 }
  add(): number {
    return ++this.state.n
  }
}

const NO_OTHER_HOST =
  'one more loss (peer-0) would stop Counter actors: no other peer can run them. Start one with their class, and the labels and key that they need'

/** With two actors of each type. */
async function start(options: TestMeshOptions, types = ['Counter']): Promise<TestMesh> {
  const mesh = await createTestMesh({ actors: { Counter }, log: () => {}, ...options })
  onTestFinished(() => mesh.close())
  for (const type of types) for (const name of 'xy') await mesh.node.call(type, name, 'add', [])
  await mesh.advance('1s')
  return mesh
}

/** The risks, which must be the same on these peers and on the test's own node, and be warnings unless intended. */
function risksAt(mesh: TestMesh, peers = mesh.peers): readonly string[] {
  const { risks } = mesh.node.admin.status()
  for (const node of [mesh.node, ...peers.map((peer): MeshNode => mesh.peer(peer))]) {
    expect(node.admin.status().risks).toEqual(risks)
    for (const { text, intended } of risks)
      expect(node.admin.status().warnings.includes(text)).toBe(!intended)
  }
  return risks.map(({ text, intended }) => (intended ? `intended: ${text}` : text))
}

test('three peers are at risk while one is lost', async () => {
  const mesh = await start({})
  expect(risksAt(mesh)).toEqual([])
  await mesh.crash(2)
  await mesh.node.call('Counter', 'new', 'add', [])
  expect(risksAt(mesh, [0, 1])).toEqual([
    'one more loss (peer-0 or peer-1) would stop Counter actors and the registry: peer-2 is lost. Start peer-2 again, or add a peer',
  ])
  await mesh.restart(2)
  expect(risksAt(mesh)).toEqual([])
})

test('it gets no quieter when the majority is lost', async () => {
  const mesh = await start({})
  await mesh.crash(1, 2)
  expect(risksAt(mesh, [0])).toEqual([
    'one more loss (peer-0) could destroy the last replica of Counter actors and the registry: peer-1 and peer-2 are lost. Start peer-1 and peer-2 again',
    NO_OTHER_HOST,
  ])
})

test('five peers are at risk only after the second loss', async () => {
  const mesh = await start({ peers: 5 })
  await mesh.crash(4)
  expect(risksAt(mesh, [0, 1, 2, 3])).toEqual([])
  await mesh.crash(3)
  expect(risksAt(mesh, [0, 1, 2])).toEqual([
    expect.stringMatching(/would stop the registry: peer-3 and peer-4 are lost.*"mesh members remove"/),
  ])
})

test.each([
  ['two peers', 2],
  ['three peers of which one keeps nothing', [{}, {}, { keep: false }]],
])('%s are at risk', async (_what, peers) => {
  expect(risksAt(await start({ peers }))).toEqual([
    'one more loss (peer-0) would stop Counter actors and the registry: fewer than three peers can keep replicas. Add a peer',
  ])
})

test('a single peer is told so, and gets no warning', async () => {
  const mesh = await start({ peers: 1 })
  expect(risksAt(mesh)).toEqual([expect.stringMatching(/^intended: only peer-0 keeps replicas/)])
  expect(mesh.peer(0).admin.status().warnings).toEqual([])
})

test('the last peer of three that have left is no single peer', async () => {
  const mesh = await start({})
  await mesh.peer(2).leave()
  await mesh.peer(1).leave()
  await mesh.advance('1s')
  expect(risksAt(mesh, [0])).toEqual([
    expect.stringMatching(
      /^one more loss .* last replica .*: peer-1 and peer-2 have stopped. Start peer-1 and peer-2/,
    ),
    NO_OTHER_HOST,
  ])
})

test('a type that asks for one replica is told so, and one that finds too few is warned', async () => {
  class Cheap extends Counter {
    static readonly options = { replicas: 1 }
  }
  class Picky extends Counter {
    static readonly options = { replicas: { count: 3, labels: { disk: 'fast' } } }
  }
  const fast = { labels: { disk: 'fast' } }
  const mesh = await start({ actors: { Cheap, Picky }, peers: [fast, fast, {}] }, ['Cheap', 'Picky'])
  expect(risksAt(mesh).toSorted()).toEqual([
    expect.stringMatching(/^intended: .* last replica of Cheap actors: their options ask for fewer/),
    'one more loss (peer-0 or peer-1) would stop Picky actors: fewer than three peers can keep replicas. Add a peer that their options allow as a replica',
  ])
})

test('the only peer with a class', async () => {
  const mesh = await start({ peers: [{}, { actors: {} }, { actors: {} }] })
  expect(risksAt(mesh)).toEqual([NO_OTHER_HOST])
  await mesh.restart(1, { actors: { Counter } })
  expect(risksAt(mesh)).toEqual([])
})

test('actors that wait for an owner get new copies, too', async () => {
  const mesh = await start({ peers: [{ actors: {} }, { actors: {} }, { actors: {} }, {}] })
  await mesh.crash(3)
  await mesh.advance('5s')
  expect(risksAt(mesh, [0, 1, 2])).toEqual([])
})

test('the only peer that can read migrated states', async () => {
  class Newer extends Counter {
    static readonly version = 1
    static migrate = (state: object): object => state
  }
  const mesh = await start({ peers: [{}, { host: false }, { host: false }] })
  await mesh.restart(0, { actors: { Counter: Newer } })
  await mesh.node.call('Counter', 'x', 'add', [])
  await mesh.restart(1, { host: true })
  expect(risksAt(mesh)).toEqual([NO_OTHER_HOST])
})

test('actors for which the other peers have no room', async () => {
  class Model extends Counter {
    static readonly options = { resources: { gpu: 1 } }
  }
  const mesh = await start({ actors: { Model }, peers: Array(3).fill({ resources: { gpu: 1 } }) }, ['Model'])
  expect(risksAt(mesh)).toEqual([])
  await mesh.node.call('Model', 'third', 'add', [])
  expect(risksAt(mesh)).toEqual([
    'one more loss (peer-0, peer-1 or peer-2) would stop Model actors: the other peers have no room for them. Add a peer with enough resources',
  ])
  await mesh.node.deleteActor('Model', 'x')
  await mesh.advance('1s')
  expect(risksAt(mesh)).toEqual([])
})

const inZones = (zones: string): TestMeshOptions => ({
  peers: [...zones].map((zone) => ({ labels: { zone } })),
})

test('[no-zone-has-majority]: it is a risk while a zone is away, and after its return any zone can be lost', {
  tags: 'night',
}, async () => {
  const mesh = await start(inZones('abcabc'))
  const addToAll = () =>
    Promise.all([...'stuvwxyz'].map((name) => mesh.node.call('Counter', name, 'add', [])))
  await addToAll()
  expect(risksAt(mesh)).toEqual([])
  for (const zone of [2, 0, 1]) {
    await mesh.crash(zone, zone + 3)
    await mesh.advance('1 minute')
    await addToAll()
    expect(mesh.node.admin.status().risks.map(({ text }) => text)).toContainEqual(
      expect.stringMatching(
        `^the loss of zone (.) would stop Counter actors.*: the majority of their replicas is in zone \\1. Start peer-${zone} and peer-${zone + 3} again, or add a peer in another zone$`,
      ),
    )
    for (const peer of [zone, zone + 3]) await mesh.restart(peer)
    await mesh.advance('30s')
    expect(risksAt(mesh)).toEqual([])
  }
})

test('[no-zone-has-majority]: two zones are no risk, and a third one that cannot mend five replicas is', async () => {
  const mesh = await start(inZones('aaabb'))
  expect(risksAt(mesh)).toEqual([])
  await mesh.restart(4, { labels: { zone: 'c' } })
  await mesh.advance('30s')
  expect(risksAt(mesh)).toEqual([
    'the loss of zone a would stop the registry: the majority of their replicas is in zone a. Add a peer in another zone',
  ])
})
