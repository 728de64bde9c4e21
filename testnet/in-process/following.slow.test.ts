// Rooms prefer the peer that has their sockets, on whole peers in virtual time.

import { expect, onTestFinished, test } from 'vitest'
import { hash53 } from '../../mesh/placement/hash.ts'
import { Actor, type ActorSocket } from '../../node/index.ts'
import { createTestMesh, type TestMeshOptions } from './index.ts'

/** A move would close its sockets. */
class Board extends Actor {
  override state = { made: false }
  make(): void {
    this.state.made = true
  }
  protected override onMessage(): void {}
}

class Game extends Board {
  protected override onResume(): void {}
}

const namesOf = (count: number): string[] => Array.from({ length: count }, (_, n) => `room-${n}`)

async function begin(options: TestMeshOptions = {}) {
  const mesh = await createTestMesh({ actors: { Board, Game }, peers: 3, ...options })
  onTestFinished(() => mesh.close())
  const hostOf = (type: typeof Board, name: string): number => mesh.hostOf(mesh.actor(type, name))
  /** As the hash of a proxy chooses it. */
  const gatewayOf = (name: string): number => mesh.peers[hash53(name, 7) % 3]!
  return {
    mesh,
    hostOf,
    gatewayOf,
    others: (peer: number): number[] => mesh.peers.filter((each) => each !== peer),
    localShare: (type: typeof Board, names: readonly string[]): number =>
      names.filter((name) => hostOf(type, name) === gatewayOf(name)).length / names.length,
    async connect(type: typeof Board, name: string, peer = gatewayOf(name)): Promise<ActorSocket> {
      const socket = mesh.peer(peer).actor(type, name).connect()
      await socket.opened
      return socket
    },
    async talk(sockets: readonly ActorSocket[], seconds: number): Promise<void> {
      for (let passed = 0; passed < seconds; passed += 5) {
        for (const socket of sockets) socket.send('input')
        await mesh.advance('5 seconds')
      }
    },
  }
}

test.each([30, 300])(
  'most of %i new rooms begin at their gateways, and stay',
  { tags: 'night' },
  async (count) => {
    const { connect, talk, localShare } = await begin()
    const sockets: ActorSocket[] = []
    for (const name of namesOf(count)) sockets.push(await connect(Board, name))
    await talk(sockets, 10)
    expect(localShare(Board, namesOf(count))).toBeGreaterThan(0.8)
    expect(sockets.filter(({ live }) => !live)).toEqual([])
  },
)

test('most rooms that a call has made move before their first socket opens', async () => {
  const { mesh, connect, localShare } = await begin()
  const names = namesOf(60)
  await Promise.all(names.map((name) => mesh.actor(Board, name).make()))
  expect(localShare(Board, names)).toBeLessThan(0.5)
  const sockets: ActorSocket[] = []
  for (const name of names) sockets.push(await connect(Board, name))
  expect(localShare(Board, names)).toBeGreaterThan(0.75)
  expect(sockets.filter(({ live }) => !live)).toEqual([])
})

test('[following-closes-no-socket] sockets that race from all peers stay open, wherever the others go', async () => {
  const { mesh, connect, talk, hostOf, others } = await begin()
  await mesh.actor(Board, 'a').make()
  const first = hostOf(Board, 'a')
  const sockets = await Promise.all([...others(first), first].map((peer) => connect(Board, 'a', peer)))
  const host = hostOf(Board, 'a')
  for (let n = 0; n < 9; n++) sockets.push(await connect(Board, 'a', others(host)[0]))
  await talk(sockets, 180)
  expect(hostOf(Board, 'a')).toBe(host)
  expect(sockets.filter(({ live }) => !live)).toEqual([])
})

test('a running room with onResume follows most of its sockets, once', async () => {
  const { mesh, connect, talk, hostOf, others } = await begin()
  const sockets = [await connect(Game, 'a', mesh.peers[0])]
  const [second, third] = others(hostOf(Game, 'a'))
  sockets.push(await connect(Game, 'a', second), await connect(Game, 'a', third))
  await talk(sockets, 40)
  expect(sockets.map(({ resumes }) => resumes)).toEqual([0, 0, 0])
  for (let n = 0; n < 4; n++) sockets.push(await connect(Game, 'a', second))
  await talk(sockets, 300)
  expect(hostOf(Game, 'a')).toBe(second)
  expect(sockets.map(({ live, resumes }) => live && resumes)).toEqual(sockets.map(() => 1))
})

test('after a deployment, most rooms find their gateways again, and then rest', async () => {
  const { mesh, connect, talk, localShare } = await begin()
  const names = namesOf(45)
  await Promise.all(names.map((name) => mesh.actor(Game, name).make()))
  await mesh.deploy()
  const sockets = await Promise.all(names.map((name) => connect(Game, name)))
  await talk(sockets, 240)
  expect(localShare(Game, names)).toBeGreaterThan(0.75)
  const resumes = sockets.map((socket) => socket.resumes)
  await talk(sockets, 150)
  expect(sockets.map((socket) => socket.resumes)).toEqual(resumes)
})

test('[following-rests] a visitor who changes gateways moves a room once in two minutes', async () => {
  const { mesh, connect, hostOf, others } = await begin()
  await mesh.actor(Board, 'a').make()
  let moves = 0
  for (let seconds = 0; seconds < 200; seconds += 10) {
    const before = hostOf(Board, 'a')
    const socket = await connect(Board, 'a', others(before)[0])
    socket.close()
    await mesh.advance('10 seconds')
    if (hostOf(Board, 'a') !== before) moves++
  }
  expect(moves).toBe(2)
})

test.each([
  ['[affinity-keeps-balance] new rooms', 0],
  ['[following-spreads-rooms] a few of many stored rooms', 400],
])('%s do not gather at a single gateway', async (_, stored) => {
  const { mesh, connect, talk, hostOf } = await begin()
  await Promise.all(namesOf(stored).map((name) => mesh.actor(Game, name).make()))
  const [gateway] = mesh.peers
  const sockets: ActorSocket[] = []
  for (const name of namesOf(36)) sockets.push(await connect(Game, name, gateway))
  await talk(sockets, 60)
  expect(namesOf(36).filter((name) => hostOf(Game, name) === gateway).length).toBeLessThanOrEqual(20)
})

test('[following-yields] no room goes to a gateway without its labels', async () => {
  class Pinned extends Game {
    static readonly options = { labels: { gpu: 'yes' } }
  }
  const peers = [{ labels: { gpu: 'yes' } }, {}, {}]
  const { mesh, connect, talk, hostOf } = await begin({ actors: { Pinned }, peers })
  await talk([await connect(Pinned, 'a', mesh.peers[1])], 40)
  expect(hostOf(Pinned, 'a')).toBe(mesh.peers[0])
})
