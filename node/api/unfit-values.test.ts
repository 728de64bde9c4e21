import { expect, onTestFinished, test } from 'vitest'
import { createTestMesh } from '../../testnet/in-process/index.ts'
import { Actor, type ActorRef } from './actor.ts'

function doubled() {
  let value: object = {}
  for (let level = 0; level < 40; level++) value = { left: value, right: value }
  return value
}

class Tree extends Actor {
  override state = { root: {} }
  take(_: unknown) {}
  give() {
    return doubled()
  }
  keep() {
    this.state.root = doubled()
  }
}

test.for<[string, (tree: ActorRef<Tree>) => unknown]>([
  ['an argument', (tree) => tree.take(doubled())],
  ['a result', (tree) => tree.give()],
  ['a state', (tree) => tree.keep()],
])('%s with too many repeats gets advice about those, since it is plain data already', async ([, use]) => {
  const mesh = await createTestMesh({ actors: [Tree] })
  onTestFinished(() => mesh.close())
  await expect(async () => use(mesh.node.actor(Tree, 'one'))).rejects.toMatchObject({
    code: 'UNSERIALISABLE_STATE',
    message: expect.stringMatching(/wherever they are used\. Keep each object in one place/),
  })
})

test('an import with too many repeats gets that advice as BAD_INPUT, like other unfit states', async () => {
  const mesh = await createTestMesh({ actors: [Tree] })
  onTestFinished(() => mesh.close())
  const actor = { name: 'one', state: { root: doubled() }, version: 0 }
  await expect(mesh.node.admin.actors.import(Tree, actor)).rejects.toMatchObject({
    code: 'BAD_INPUT',
    message: expect.stringMatching(/wherever they are used\. Keep each object in one place/),
  })
})
