// Shows that a peer without any of our code can take part (second-peer.ts).

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../node/api/close.ts'
import { Actor, createNode } from '../node/index.ts'
import { SecondPeer, values } from './second-peer.ts'

class Counter extends Actor<{ count: number }> {
  override state = { count: 0 }
  add(by: number): number {
    this.state.count += by
    return this.state.count
  }
}

test('a peer without any of our code joins, reads the registry, and calls an actor once', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'second-peer-'))
  const node = await createNode({ dataDir, actors: { Counter } })
  onTestFinished(async () => {
    await node[CLOSE]()
    rmSync(dataDir, { recursive: true, force: true })
  })
  await node.actor(Counter, 'visits').add(5)
  const peer = await SecondPeer.join(await node.admin.members.invite())
  onTestFinished(peer.stop)

  const { pointer } = (await peer.next('pointer')) as { pointer: { key: string } }
  const [snapshot, ...others] = (await peer.follow(pointer.key)).map((block) => values.decode(block))
  expect(values.decode(snapshot.data)).toMatchObject({ meshId: pointer.key, shards: [] })
  const commands = others.flatMap((block) => block.commands).map(({ command }) => command.kind)
  expect(commands).toEqual(expect.arrayContaining(['admit', 'shard', 'open']))

  const { id, boot } = peer
  const about = {
    name: 'second',
    store: 'a'.repeat(32),
    addresses: [],
    labels: {},
    types: [],
  }
  const entry = { peer: id, boot, ...about, canHost: false, canKeep: false }
  const command = { kind: 'admit', entry, previous: [] }
  peer.send({ kind: 'cmd', issued: { boot, n: 1, lowWaterMark: 1, command } })
  expect(await peer.next('done')).toMatchObject({ n: 1, result: { ok: true } })

  const call = {
    id: { caller: boot, n: 1, path: '' },
    lowWaterMarks: { own: 1, all: 1 },
    chain: [],
    actor: 'Counter/visits',
    incarnation: 1,
    epoch: 1,
    method: 'add',
    args: values.encode([37]),
    leftMs: 10_000,
    seed: { id: '', at: 1 },
  }
  for (const token of ['first', 'again']) {
    const answer = await peer.call({ ...call, token })
    expect(answer['kind'] === 'result' && values.decode(answer['result'] as Uint8Array)).toBe(42)
  }
  expect(await node.actor(Counter, 'visits').add(0)).toBe(42)
})
