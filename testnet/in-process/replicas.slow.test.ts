// A deployment changes the option `replicas` of a type that has actors.

import { expect, test } from 'vitest'
import { Actor } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

const release = (replicas: number) => ({
  actors: {
    Counter: class extends Actor {
      static readonly options = { replicas }
      override state = { count: 0 }
      add(): number {
        return ++this.state.count
      }
    },
  },
})

test('[unused-journal-closes]: the former replicas of a type hold up no failover, and can be chosen again', async () => {
  await using mesh = await createTestMesh({ ...release(1), log: () => {} })
  const counts = new Map<string, number>()
  /** New actors begin at the emptiest peer, which is the one that has just restarted. */
  const addToAll = async (): Promise<void> => {
    for (let n = 0; n < 12; n++) counts.set(`counter ${counts.size}`, 0)
    for (const [name, count] of counts) {
      expect(await mesh.node.call('Counter', name, 'add', [])).toBe(count + 1)
      counts.set(name, count + 1)
    }
  }
  await addToAll()
  // The first two peers have the new class while the last one keeps the former option in force.
  for (const peer of mesh.peers) {
    await mesh.restart(peer, release(3))
    await addToAll()
  }
  await mesh.advance('10s')

  expect([...counts.keys()].map((name) => mesh.hostOf(mesh.actor('Counter', name)))).toContain(0)
  await mesh.crash(0)
  await addToAll()

  await mesh.deploy(release(1))
  await addToAll()
})
