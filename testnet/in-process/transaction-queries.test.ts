import { expect, test } from 'vitest'
import { Actor, index, type Transaction } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

class Project extends Actor {
  static readonly indexes = { all: index((_, name) => ({ key: name })) }
  override state = {}
}

test('a transaction that waits for an index is repeated until its caller gives up, and is not called too slow', async () => {
  await using mesh = await createTestMesh({ peers: [{}, {}, { actors: { Project } }], log: () => {} })
  await mesh.crash(2)
  let attempts = 0
  const count = (tx: Transaction) => {
    attempts++
    return tx.index(Project, 'all').count({})
  }
  const ended = mesh.node.transaction(count, { timeoutMs: 20_000 }).catch(({ code }) => code)
  await mesh.advance('1 minute')
  expect(await ended).toBe('CALL_TIMEOUT')
  expect(attempts).toBeGreaterThan(1)
})
