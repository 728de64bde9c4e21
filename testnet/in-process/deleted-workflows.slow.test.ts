// An actor is deleted while its workflows are open.

import { expect, test } from 'vitest'
import { Actor, type Workflow } from '../../node/index.ts'
import { createTestMesh, everyCrash, type TestMesh } from './index.ts'

class Book extends Actor {
  override state = { lines: 0 }
  add() {
    this.state.lines++
  }
}

class User extends Actor {
  subscribe(id = 'secret') {
    this.workflows.start(id, this._digest, 'secret')
  }
  async _digest(flow: Workflow, _address: string) {
    await flow.sleep('a week', 7 * 86_400_000)
  }
  unsubscribe() {
    this.workflows.cancel('secret')
  }
  leave(first?: 'subscribe' | 'unsubscribe', then?: 'subscribe') {
    for (const method of [first, then]) if (method) this[method]()
    this.context.deleteSelf()
  }
  expire() {
    this.workflows.start('end', this._end)
  }
  async _end(flow: Workflow) {
    await flow.turn('end', () => this.context.deleteSelf())
  }
  buy() {
    this.workflows.start('secret', this._buy)
  }
  async _buy(flow: Workflow) {
    try {
      await flow.sleep('shipping', 86_400_000)
    } finally {
      await flow.step('refund', () => Promise.reject(new Error('secret')), { cancellable: false })
    }
  }
  book() {
    this.workflows.start('book', this._book)
  }
  async _book(flow: Workflow) {
    const write = (name: string) => async () => {
      await this.context.actor(Book, name).add()
      await new Promise(() => {})
    }
    await Promise.all(['a', 'b'].map((name) => flow.step(name, write(name))))
  }
}

const options = { actors: { User, Book }, patienceMs: 10, log: () => {} }
const LETTER = { kind: 'workflow', name: 'ada', method: '_digest', code: 'ERASED', args: [] }
const ada = (mesh: TestMesh) => mesh.actor(User, 'ada')

const PROGRAMS: Record<string, readonly [letters: number, (mesh: TestMesh) => Promise<unknown>]> = {
  deleteActor: [1, (mesh) => mesh.node.deleteActor(User, 'ada')],
  force: [1, (mesh) => mesh.node.deleteActor(User, 'ada', { force: true })],
  keepName: [1, (mesh) => mesh.node.deleteActor(User, 'ada', { keepName: true })],
  'a transaction': [1, (mesh) => mesh.node.transaction((tx) => tx.deleteActor(User, 'ada'))],
  deleteSelf: [1, (mesh) => ada(mesh).leave()],
  'a cancellation first': [0, (mesh) => ada(mesh).leave('unsubscribe')],
  'a new start behind a cancellation': [1, (mesh) => ada(mesh).leave('unsubscribe', 'subscribe')],
  'the last turn of another workflow': [1, (mesh) => ada(mesh).expire()],
}

test.for(Object.entries(PROGRAMS))(
  '[deletion-reports-workflows]: a sleeping workflow, and %s',
  async ([, [count, remove]]) => {
    await using mesh = await createTestMesh({ ...options, peers: 1 })
    await ada(mesh).subscribe()
    await mesh.advance('1 hour')
    await remove(mesh)
    await mesh.advance('1 minute')
    const letters = await mesh.node.admin.deadLetters.list()
    expect(letters).toMatchObject(Array(count).fill(LETTER))
    expect(JSON.stringify(letters)).not.toContain('secret')
  },
)

test('[deletion-reports-workflows]: the call that starts a workflow deletes its actor', async () => {
  await using mesh = await createTestMesh({ ...options, peers: 1 })
  await ada(mesh).leave('subscribe')
  await mesh.advance('1 minute')
  expect(await mesh.node.admin.deadLetters.list()).toMatchObject([LETTER])
})

test('[deletion-reports-workflows]: one letter names the writes of two half-done steps', async () => {
  await using mesh = await createTestMesh({ ...options, peers: 1 })
  await ada(mesh).book()
  await mesh.advance('1 second')
  await mesh.node.deleteActor(User, 'ada', { force: true })
  const cause = expect.stringMatching(/Book\/a\.add.*Book\/b\.add/)
  expect(await mesh.node.admin.deadLetters.list()).toMatchObject([{ kind: 'workflow', cause }])
})

test('[deletion-reports-workflows]: no crash repeats a letter', { tags: 'night' }, async () => {
  await everyCrash(options, async (mesh) => {
    for (const id of ['one', 'two']) await ada(mesh).subscribe(id)
    await mesh.node.deleteActor(User, 'ada')
    await mesh.advance('2 minutes')
    expect(await mesh.node.admin.deadLetters.list()).toMatchObject([LETTER, LETTER])
  })
})

test.for([
  ['has just begun to undo its work', 0],
  ['is undoing its work', '2 seconds'],
] as const)('[deletion-reports-workflows]: a cancelled workflow that %s', async ([, pause]) => {
  await using mesh = await createTestMesh(options)
  await ada(mesh).buy()
  await mesh.advance('1 hour')
  await ada(mesh).unsubscribe()
  if (pause) await mesh.advance(pause)
  await mesh.node.deleteActor(User, 'ada')
  await mesh.advance('1 minute')
  const letters = await mesh.node.admin.deadLetters.list()
  expect(letters).toMatchObject([{ ...LETTER, method: '_buy' }])
  expect(JSON.stringify(letters)).not.toContain('secret')
})

test('[deletion-reports-workflows]: a cancellation just before deleteActor leaves no letter', async () => {
  await using mesh = await createTestMesh(options)
  await ada(mesh).subscribe()
  await mesh.advance('1 hour')
  await ada(mesh).unsubscribe()
  await mesh.node.deleteActor(User, 'ada')
  await mesh.advance('1 minute')
  expect(await mesh.node.admin.deadLetters.list()).toEqual([])
})
