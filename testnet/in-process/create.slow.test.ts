// The peers, faults and nodes of a test mesh, as the test of an app meets them.

import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, expect, expectTypeOf, test, vi } from 'vitest'
import { Actor, type ActorRef, type DeactivateReason } from '../../node/api/actor.ts'
import type { ActorOptions } from '../../node/api/actor-options.ts'
import type { MeshNode } from '../../node/api/node.ts'
import { historyOfRef } from '../../node/kernel/test-support/refs.ts'
import { restoreOne } from '../../node/modules/past/backup/test-support/restore-one.ts'
import { sweep } from '../../test/sweep.ts'
import { createTestMesh, type TestMeshOptions } from './index.ts'

let gate: Promise<void> | undefined
let effects: string[] = []
afterEach(() => {
  gate = undefined
  effects = []
})

class Counter extends Actor<{ count: number }> {
  override state = { count: 0 }
  add(by = 1) {
    this.state.count += by
    return this.state.count
  }
  async pay() {
    effects.push(this.context.callId)
    await gate
    return this.add()
  }
  async spread(names: string[]) {
    for (const name of names) await this.context.actor(Counter, name).send.add()
  }
  friend(name: string): ActorRef<Counter> {
    return this.context.actor(Counter, name)
  }
  addIn(ms: number) {
    this.schedule.after(ms, 'add')
  }
}
const actors = { Counter }
const names = Array.from({ length: 12 }, (_, n) => `c${n}`)

test('a crash in the middle of a method: it runs again elsewhere with its call ID, and takes effect once', async () => {
  await using mesh = await createTestMesh({ actors })
  const counter = mesh.actor(Counter, 'a')
  const open = Promise.withResolvers<void>()
  gate = open.promise
  const paying = counter.pay()
  await vi.waitFor(() => expect(effects).toHaveLength(1), { interval: 1 })
  await mesh.crash(mesh.hostOf(counter))
  open.resolve()
  expect(await paying).toBe(1)
  expect(effects).toEqual([effects[0], effects[0]])
  expect(await counter.add(0)).toBe(1)
})

sweep([1, 2, 4], 2)(
  'every peer of %i crashes and returns, one by one and all at once: states and alarms stay',
  async (peers) => {
    await using mesh = await createTestMesh({ actors, peers })
    const counters = names.map((name) => mesh.actor(Counter, name))
    await Promise.all(counters.flatMap((counter) => [counter.add(), counter.addIn(3600_000)]))
    for (const peer of mesh.peers) {
      await mesh.crash(peer)
      await mesh.restart(peer)
    }
    await mesh.crash(...mesh.peers)
    await Promise.all(mesh.peers.map((peer) => mesh.restart(peer)))
    await mesh.advance('1 hour')
    expect(await Promise.all(counters.map((counter) => counter.add(0)))).toEqual(names.map(() => 2))
  },
)

test('a partition: the majority continues, the peer that is cut off cannot, and it catches up afterwards', async () => {
  await using mesh = await createTestMesh({ actors })
  const counter = mesh.actor(Counter, 'a')
  await counter.add()
  const host = mesh.hostOf(counter)
  const fenced: number[] = []
  mesh.on('fenced', (_detail, peer) => fenced.push(peer))
  await mesh.partition(host)
  expect(mesh.hostOf(counter)).not.toBe(host)
  expect(await counter.add()).toBe(2)
  const alone = mesh.peer(host).actor(Counter, 'a')
  await expect(alone.with({ timeoutMs: 500 }).add(100)).rejects.toMatchObject({ code: 'CALL_TIMEOUT' })
  await mesh.heal()
  expect(fenced).toEqual([host])
  expect(await alone.add()).toBe(3)
})

test('without a majority a call rejects with the error of a real mesh, and a month passes; a late alarm runs afterwards', async () => {
  await using mesh = await createTestMesh({ actors })
  const counter = mesh.actor(Counter, 'a')
  await counter.addIn(3600_000)
  const host = mesh.hostOf(counter)
  await mesh.crash(host, (host + 1) % 3)
  await expect(counter.add()).rejects.toMatchObject({ code: 'ACTOR_UNAVAILABLE' })
  expect(mesh.node.admin.status().warnings.join()).toContain("of the registry's 3 replicas are available")
  await mesh.advance('30 days')
  await mesh.restart(host)
  await mesh.settle()
  expect(await counter.add(0)).toBe(1)
})

test('a call whose host has lost the other copies points to an explanation that names them', async () => {
  await using mesh = await createTestMesh({ actors })
  const counter = mesh.actor(Counter, 'a')
  await counter.add()
  const others = mesh.peers.filter((peer) => peer !== mesh.hostOf(counter))
  await mesh.crash(...others)
  await expect(counter.add()).rejects.toThrow('node.admin.actors.explain says which')
  const explained = (await mesh.node.admin.actors.explain('Counter', 'a')).sentences.join()
  for (const words of ['a majority of its 3 replicas', ...others.map((peer) => `peer-${peer}`)])
    expect(explained).toContain(words)
})

test('an upgraded class has the name of its type, also if the test has used it before', async () => {
  class NewCounter extends Counter {}
  await using mesh = await createTestMesh({ actors })
  await mesh.actor(Counter, 'a').add()
  mesh.actor(NewCounter, 'a')
  await mesh.deploy({ actors: { Counter: NewCounter } })
  expect(await mesh.actor(NewCounter, 'a').add()).toBe(2)
})

test('a cut that leaves the test with the minority ends, and its references work again', async () => {
  await using mesh = await createTestMesh({ actors })
  const counter = mesh.actor(Counter, 'a')
  await counter.add()
  await mesh.partition(0, 1)
  expect(await mesh.peer(0).actor(Counter, 'a').add()).toBe(2)
  await mesh.heal()
  expect(await counter.add()).toBe(3)
})

test('settle waits for sends, also to new actors; returned references, history and restore work', async () => {
  await using mesh = await createTestMesh({ actors })
  const counter = mesh.actor(Counter, 'a')
  await counter.spread(names)
  await mesh.actor(Counter, 'sent').send.add()
  await mesh.settle()
  for (const name of [...names, 'sent'])
    expect((await mesh.node.admin.actors.state('Counter', name)).state).toEqual({ count: 1 })
  const friend = await counter.friend('b')
  expectTypeOf(friend.add).toEqualTypeOf<(by?: number) => Promise<number>>()
  await friend.add(2)
  await mesh.settle()
  await friend.add(5)
  const { records } = await historyOfRef(friend)
  await restoreOne(mesh.node, 'Counter', 'b', { record: records[1]!.record })
  expect(await friend.add(0)).toBe(2)
})

test('code that takes a MeshNode works with the node of the test; what needs real peers says so', async () => {
  await using mesh = await createTestMesh({ actors })
  const node: MeshNode = mesh.node
  await node.createActor(Counter, 'a')
  expect(await node.call('Counter', 'a', 'add', [2])).toBe(2)
  await node.admin.actors.restart('Counter', 'a', { force: true })
  expect(await node.actor('Counter', 'a')['add']!()).toBe(3)
  expect((await node.admin.actors.explain('Counter', 'a')).sentences.join()).toContain('peer-')
  await node.deleteActor('Counter', 'a', { keepName: true })
  expect(() => mesh.hostOf(node.actor(Counter, 'a'))).toThrow('Counter/a] has no host: it is stopped')
  await node.deleteActor('Counter', 'a')
  expect(await node.actor(Counter, 'a').add()).toBe(1)
  expect(
    node.admin.members
      .list()
      .map(({ name }) => name)
      .sort(),
  ).toEqual(['peer-0', 'peer-1', 'peer-2', 'test'])
  await expect(node.admin.backup('file')).rejects.toThrow('backup needs real peers')

  const peer = mesh.peer(1)
  await peer.leave()
  await peer.closed
  expect(() => mesh.peer(1)).toThrow('peer 1 is not running. restart(1) starts it again')
})

test('labels place actors, and a type with isolation runs without its module', async () => {
  class Model extends Counter {
    static readonly options: ActorOptions = { labels: { gpu: 'yes' }, isolation: 'worker' }
  }
  const peers = [{}, {}, { labels: { gpu: 'yes' } }]
  await using mesh = await createTestMesh({ actors: { Model }, peers, log: (line) => effects.push(line) })
  const model = mesh.actor(Model, 'a')
  await model.add()
  expect(mesh.hostOf(model)).toBe(2)
  await mesh.crash(2)
  expect(() => mesh.hostOf(model)).toThrow(/has no host: it is waiting: .*gpu/)
  expect(effects).toEqual([expect.stringMatching(/Model shard \d+ is waiting/)])
  await mesh.restart(0, { labels: { gpu: 'yes' } })
  expect(await model.add()).toBe(2)
  expect(mesh.hostOf(model)).toBe(0)
})

test('onDeactivate has its real time at a restart and at the end, and does not run at a crash', async () => {
  class Tidy extends Counter {
    protected override async onDeactivate(reason: DeactivateReason) {
      await sleep(20)
      effects.push(reason)
    }
  }
  const mesh = await createTestMesh({ actors: { Tidy } })
  const tidy = mesh.actor(Tidy, 'a')
  await tidy.add()
  await mesh.restart(mesh.hostOf(tidy))
  await tidy.add()
  await mesh.crash(mesh.hostOf(tidy))
  await tidy.add()
  await mesh.close()
  expect(effects).toEqual(['leaving', 'closing'])
})

test('close ends everything that still waits, and later calls say that it is closed', async () => {
  const mesh = await createTestMesh({ actors })
  const counter = mesh.actor(Counter, 'a')
  await mesh.actor(Counter, 'b').add()
  gate = new Promise(() => {})
  const open = [counter.pay(), mesh.kv.watch('key')[Symbol.asyncIterator]().next()]
  const ends = Promise.allSettled(open)
  const others = Promise.allSettled([
    mesh.restart(0),
    mesh.advance('1 day'),
    mesh.node.admin.actors.history(Counter, 'b'),
  ])
  await Promise.all([mesh.close(), mesh.close(), others])
  const closed = { code: 'MESH_UNAVAILABLE' }
  expect(await ends).toMatchObject([{ reason: closed }, { reason: closed }])
  await expect(counter.add()).rejects.toMatchObject(closed)
  await expect(mesh.advance(1)).rejects.toThrow('this test mesh is closed')
})

test('the same test gives the same mesh, and another seed other IDs', async () => {
  const run = async (options: TestMeshOptions = {}) => {
    await using mesh = await createTestMesh({ actors, now: 1e12, ...options })
    await Promise.all(names.map((name) => mesh.actor(Counter, name).pay()))
    await mesh.crash(0)
    return [mesh.now, effects.at(-1), names.map((name) => mesh.hostOf(mesh.actor(Counter, name)))]
  }
  const first = await run()
  expect(await run()).toEqual(first)
  expect((await run({ seed: 2 }))[1]).not.toBe(first[1])
})

test.each<[unknown, string]>([
  [3, 'the argument of createTestMesh is 3: give options'],
  [{ actor: {} }, 'options.actor does not exist'],
  [{ actors: './actors.ts' }, "options.actors is './actors.ts': give classes"],
  [{ actors: { Map } }, 'Map'],
  [{ peers: 0 }, 'peers is 0: give a number from 1 to 20'],
  [{ peers: '3' }, "peers is '3'"],
  [{ peers: [{ label: {} }] }, 'peers[0].label does not exist'],
  [{ now: '2030' }, "now is '2030': give a Date"],
  [{ now: 1e18 }, 'give a Date'],
])('the options %j are refused', async (options, text) => {
  const refused = { code: 'BAD_INPUT', message: expect.stringContaining(text) }
  await expect(createTestMesh(options as TestMeshOptions)).rejects.toMatchObject(refused)
})

test('mistakes in a test say what to do, and change nothing', async () => {
  await using mesh = await createTestMesh({ actors })
  await expect(mesh.advance('1 month')).rejects.toThrow(
    "the duration is '1 month': give milliseconds, or a string",
  )
  await expect(mesh.advance(-1)).rejects.toThrow('the duration is -1')
  await expect(mesh.advance(1e18)).rejects.toThrow('give at most 100 years')
  await expect(mesh.crash(0, 3)).rejects.toThrow('there is no peer 3: give one of the numbers 0, 1, 2')
  await expect(mesh.crash()).rejects.toThrow('crash got no peer')
  await expect(mesh.partition([0] as never)).rejects.toThrow('there is no peer [ 0 ]')
  await expect(mesh.restart(0, { Counter } as never)).rejects.toThrow('options.Counter does not exist')
  expect(() => mesh.hostOf(mesh.actor(Counter, 'new'))).toThrow(
    'does not exist yet. Its first call creates it',
  )
  expect(() => mesh.hostOf('Counter' as never)).toThrow('give a reference')
  class Forgotten extends Actor {
    ping() {}
  }
  await expect(mesh.actor(Forgotten, 'a').ping()).rejects.toThrow('Forgotten')
  expect(mesh.peer(0).admin.status().members).toBe(4)
})

test.each([0, 2])('large first arguments keep their place among the calls, at peer %i', async (peer) => {
  class Model extends Counter {
    static readonly options: ActorOptions = { resources: { gpu: 1 } }
  }
  await using mesh = await createTestMesh({
    actors: { Model },
    peers: [{ resources: { gpu: 1 } }, {}, { actors: {} }],
  })
  const calls = [9e6, 1, 2, 1].map((size) =>
    mesh.peer(peer).actor('Model', 'a', new Uint8Array(size))['add']!(),
  )
  expect(await Promise.all(calls)).toEqual([1, 2, 3, 4])
})

test('arguments of an actor that exists are not refused by a peer that has not heard of it', async () => {
  class Model extends Counter {
    static readonly options: ActorOptions = { resources: { gpu: 1 } }
  }
  await using mesh = await createTestMesh({ actors: { Model }, peers: [{ resources: { gpu: 1 } }, {}, {}] })
  await mesh.partition(1)
  await mesh.actor(Model, 'a').add()
  const called = mesh.peer(1).actor('Model', 'a', new Uint8Array(9e6))['add']!()
  expect(await Promise.all([called, mesh.heal()])).toEqual([2, undefined])
})

test('a deployment begins with a crashed peer, so that the mesh keeps its majority', async () => {
  await using mesh = await createTestMesh()
  await mesh.crash(2)
  const restart = vi.spyOn(mesh, 'restart')
  await mesh.deploy()
  expect(restart.mock.calls.map(([peer]) => peer)).toEqual([2, 0, 1])
})

test('a read of an absent actor with resources finds none, and its shard gives them back', async () => {
  class Model extends Actor {
    static readonly options = {
      methods: { where: { read: true } },
      labels: { zone: 'x' },
      resources: { gpu: 1 },
    }
    override state = { uses: 0 }
    use(): number {
      return ++this.state.uses
    }
    where(): string {
      return this.context.peer
    }
  }
  const [labels, resources] = [{ zone: 'x' }, { gpu: 1 }]
  const peers = [{ labels }, { resources }, { labels, resources, host: false }, { labels, resources }]
  await using mesh = await createTestMesh({ actors: { Model }, peers, log: () => {} })
  const able = mesh.peer(3).peerId
  await expect(mesh.node.actor(Model, 'absent').where()).rejects.toMatchObject({ code: 'NOT_FOUND' })
  expect(await mesh.node.actor(Model, 'made').use()).toBe(1)
  expect(await mesh.node.actor(Model, 'made').where()).toBe(able)
})
