// A method uses each member of the node and of its context, and is interrupted [unlisted-forbids-rerun].

import { AsyncResource } from 'node:async_hooks'
import { expect, onTestFinished, test } from 'vitest'
import { Actor, type ActorContext, type RefOf } from '../../node/api/actor.ts'
import { invokeOf } from '../../node/kernel/call/ref.ts'
import { guardMembers, membersOf, USES } from '../../node/kernel/call/untracked.ts'
import { OPERATION_NAMES, OPERATIONS } from '../../node/ops/operations.ts'
import { createTestMesh, type TestMesh } from './index.ts'

type Use = (context: ActorContext) => unknown

/** What `Desk.work` does. `hold` marks the moment of the crash. */
const world = { use: (() => {}) as Use, hold: async (): Promise<void> => {} }

class Ledger extends Actor {
  static readonly options = { methods: { count: { read: true }, self: { read: true } } } as const
  override state = { count: 0 }
  count() {
    return this.state.count
  }
  self(): unknown {
    return this.context.actor(Ledger, this.context.name)
  }
  add() {
    this.state.count++
  }
}

class Desk extends Actor {
  async work(writesAfterwards: boolean) {
    const answer = await world.use(this.context)
    if (writesAfterwards) await this.context.actor(Ledger, 'a').add()
    await world.hold()
    return answer
  }
}

async function stage(): Promise<TestMesh> {
  const mesh = await createTestMesh({ actors: { Desk, Ledger }, peers: 1, log: () => {} })
  onTestFinished(() => mesh.close())
  return mesh
}

let desks = 0

/** Crashes the host at the end of `work`. Resolves with the result of the rerun, or with the code and message of its error. */
async function interrupted(mesh: TestMesh, use: Use, writesAfterwards = true): Promise<unknown> {
  const reached = Promise.withResolvers<void>()
  world.use = use
  world.hold = () => {
    world.hold = async () => {}
    reached.resolve()
    return new Promise(() => {})
  }
  // A new name each time, because a call that is present at several crashes is quarantined.
  const outcome = mesh.actor(Desk, `${++desks}`).work(writesAfterwards)
  const ended = outcome.catch((error) => `${error.code}: ${error.message}`)
  await Promise.race([reached.promise, outcome])
  await mesh.crash(0)
  await mesh.restart(0)
  return ended
}

const forbidden = (what: string): unknown => expect.stringMatching(`^AMBIGUOUS_RERUN: .*${what}`)
const memberAt = (root: object, path: string): unknown =>
  path.split('.').reduce((each, key) => each[key as never], root)

test('a rerun does not take its own write for the answer of node.hasActor', async () => {
  const mesh = await stage()
  expect(await interrupted(mesh, () => mesh.node.hasActor(Ledger, 'a'))).toEqual(forbidden('node.hasActor'))
})

test('a read through the node alone leaves the rerun free', async () => {
  const mesh = await stage()
  expect(await interrupted(mesh, () => mesh.node.hasActor(Ledger, 'a'), false)).toBe(false)
})

test('each function of the node that is not tracked forbids the rerun, a write even before it begins', {
  tags: 'night',
}, async () => {
  const mesh = await stage()
  const ofKv = Object.keys(mesh.kv).map((name) => `kv.${name}`)
  const paths = [...OPERATION_NAMES, ...ofKv, 'on'].filter(
    (path) => !USES.get(`node.${path}`)?.startsWith('tracked'),
  )
  expect(paths.length).toBeGreaterThan(40)
  const pointless = Symbol('an argument that no function takes')
  for (const path of paths) {
    const use = async (): Promise<unknown> =>
      (memberAt(mesh.node, path) as (...args: unknown[]) => unknown)(pointless, pointless)
    const isRead = USES.has(`node.${path}`)
    const outcome = await interrupted(mesh, () => use().then(nothing, nothing), isRead)
    expect(outcome).toEqual(forbidden(`node.${path}`))
  }
})

const nothing = (): void => {}

test('the list names each member of the context and each synchronous one of the node, and nothing that is gone', async () => {
  const mesh = await stage()
  let ofContext: readonly string[] = []
  world.hold = async () => {}
  world.use = (context) => {
    ofContext = [...membersOf(context).keys()].map((name) => `context.${name}`)
  }
  await mesh.actor(Desk, 'one').work(false)
  const listed = (owner: string): string[] => [...USES.keys()].filter((path) => path.startsWith(owner))
  expect(listed('context.').toSorted()).toEqual(ofContext.toSorted())
  // A write waits for the disk, so an unlisted view would return a promise.
  for (const name of OPERATION_NAMES)
    if (OPERATIONS[name].kind === 'view') expect(USES.get(`node.${name}`)).toBe('read')
  const exists = (path: string): boolean => path in mesh.node || memberAt(mesh.node, path) !== undefined
  expect(listed('node.').filter((path) => !exists(path.slice('node.'.length)))).toEqual([])
  // Only `node.admin` reaches the last two, and `connect` refuses to work in a method.
  const ofReference = ['call', 'send', 'watch', 'connect', 'status', 'history']
  expect(Object.keys(invokeOf(mesh.actor(Ledger, 'a')))).toEqual(ofReference)
})

test.for(['method', 'getter', 'group.inner'])('a %s that somebody adds runs only once', async (path) => {
  const mesh = await stage()
  let runs = 0
  const count = async (): Promise<number> => ++runs
  class Extended {
    readonly group = { inner: count }
    method() {
      return count()
    }
    get getter() {
      return count
    }
  }
  const node = guardMembers('node', new Extended())
  const outcome = await interrupted(mesh, () => (memberAt(node, path) as typeof count)(), false)
  expect([outcome, runs]).toEqual([forbidden(`node.${path}`), 1])
})

test('creating, restarting and deleting an actor through the node are in the trail', async () => {
  const mesh = await stage()
  const { node } = mesh
  const use = async (): Promise<string> => {
    await node.createActor(Ledger, 'b')
    await node.admin.actors.restart(Ledger, 'b')
    await node.deleteActor(Ledger, 'b')
    return 'done'
  }
  expect(await interrupted(mesh, use)).toBe('done')
})

test('a send through a reference that the app has got in a result is not made twice', async () => {
  const mesh = await stage()
  const ledger = (await mesh.actor(Ledger, 'b').self()) as RefOf<typeof Ledger>
  expect(await interrupted(mesh, () => ledger.send.add(), false)).toEqual(forbidden('Ledger/b'))
  await mesh.settle()
  expect(await ledger.count()).toBe(1)
})

test('the states and the feed of a context belong to its call, also in the callback of a shared connection', async () => {
  const mesh = await stage()
  const connection = new AsyncResource('shared')
  await mesh.actor(Ledger, 'a').add()
  const states: Use = (context) => connection.runInAsyncScope(() => context.states(Ledger, ['a']))
  expect(await interrupted(mesh, states)).toEqual([{ count: 1 }])
  const feed: Use = (context) =>
    connection.runInAsyncScope(() => context.changes(Ledger)[Symbol.asyncIterator]().next())
  expect(await interrupted(mesh, feed)).toEqual(forbidden('the feed of Ledger'))
})
