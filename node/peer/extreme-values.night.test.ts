// Values at and beyond the limits of the registry, with real links and files.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../api/close.ts'
import { Actor, createNode, type NodeOptions } from '../index.ts'
import { writeCheckedFile } from '../net/transport/checked-file.ts'

class Counter extends Actor {
  override state = { n: 0 }
  add(): number {
    return ++this.state.n
  }
}

/** Each of them has an entry in the registry. */
class Dedicated extends Counter {
  static readonly options = { resources: {} }
}

async function start(options: Partial<NodeOptions> = {}) {
  const dataDir = mkdtempSync(join(tmpdir(), 'extreme-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true }))
  const node = await createNode({ dataDir, actors: { Counter, Dedicated }, keep: true, ...options })
  onTestFinished(() => node[CLOSE]())
  return node
}

test('a founder that no other peer could read does not start', async () => {
  await expect(start({ name: 'n'.repeat(513) })).rejects.toMatchObject({
    code: 'BAD_INPUT',
    message: expect.stringContaining('name'),
  })
})

test('the longest name works on every peer, and large first arguments stop none', async () => {
  const first = await start()
  const name = 'n'.repeat(512)
  for (const node of [first, await start({ invite: await first.admin.members.invite() })]) {
    await node.createActor(Dedicated, node.peerId, { init: [new Uint8Array(15e6)] })
    expect(await node.actor(Counter, name).add()).toBe(1)
    await node.deleteActor('Counter', name)
  }
})

test('a peer without its store rejoins, whatever another one has called its address', async () => {
  const first = await start()
  const second = await start({ invite: await first.admin.members.invite() })
  const { dataDir } = second
  await second[CLOSE]()
  const file = join(dataDir, 'peer.info')
  const { identity, mesh } = JSON.parse(readFileSync(file, 'utf8'))
  await writeCheckedFile(file, { identity, mesh: { ...mesh, addresses: ['/no/address', ...mesh.addresses] } })
  rmSync(join(dataDir, 'store'), { recursive: true })
  expect((await start({ dataDir })).admin.status().meshId).toBe(mesh.id)
})
