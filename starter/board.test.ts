import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestMesh } from 'actor-mesh/test'
import { Board } from './board.ts'
import { app } from './mesh.ts'

test('a note outlives the machine that has taken it', async (t) => {
  const mesh = await createTestMesh({ ...app, peers: 3 })
  t.after(() => mesh.close())
  const board = mesh.actor(Board, 'ideas')
  const id = await board.add('A game')

  await mesh.crash(mesh.hostOf(board))

  await board.like(id)
  const { notes } = await board.view()
  assert.deepEqual(notes, [{ id, text: 'A game', likes: 1 }])
})
