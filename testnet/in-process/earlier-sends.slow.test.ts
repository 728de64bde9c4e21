// Sends are on their way to a user, and the user is deleted.

import { expect, onTestFinished, test } from 'vitest'
import { Actor, type ActorOptions, type MeshNode } from '../../node/index.ts'
import { sweep } from '../../test/sweep.ts'
import { createTestMesh, everyCrash, type TestMesh } from './index.ts'
import type { PeerNode } from './peer-node.ts'

/** The notes that throw at present. */
const failing = new Set<string>()
const world = { node: undefined as MeshNode | undefined, afterwards: async (): Promise<void> => {} }
const HOUR_MS = 3600_000

class User extends Actor {
  static readonly options: ActorOptions = { methods: { notes: { read: true } } }
  override state = { notes: [] as string[] }
  note(text: string) {
    if (failing.has(text)) throw new Error('the push service is down')
    this.state.notes.push(text)
  }
  notes() {
    return this.state.notes
  }
  async hang(_secret: string) {
    await new Promise(() => {})
  }
  leave() {
    this.context.deleteSelf()
  }
}

/** A failed send to such a user waits for longer than a tombstone stays. */
class Sleeper extends User {
  static override readonly options: ActorOptions = {
    ...User.options,
    retry: { delayMs: 30 * HOUR_MS, maxDelayMs: 30 * HOUR_MS },
  }
}

/** Only one fits on a peer. */
class Patient extends User {
  static override readonly options: ActorOptions = { ...User.options, resources: { bed: 1 } }
}

class Clinic extends Actor {
  async greet(type: string) {
    await this.context.actor(type, 'ada').send['note']!('early')
  }
  async tell(name: string, ...texts: string[]) {
    for (const text of texts) await this.context.actor(User, name).send.note(text)
  }
  hurry(name: string, text: string) {
    this.context
      .actor(User, name)
      .note(text)
      .catch(() => {})
  }
  async dismiss(name: string) {
    await this.context.actor(User, name).send.note('early')
    await world.node!.deleteActor(User, name)
    await this.context.actor(User, name).send.note('later')
    await world.afterwards()
  }
}

const options = { actors: { User, Sleeper, Clinic }, patienceMs: 50, log: () => {} }
const STUB = { name: 'ada', method: 'note', code: 'ERASED', args: [] }

async function stage(peers = 3) {
  failing.clear()
  const mesh = await createTestMesh({ ...options, peers })
  onTestFinished(() => mesh.close())
  return { mesh, node: mesh.node, ada: mesh.actor(User, 'ada') }
}

/** Leaves a send of an actor and one of the app waiting for their retries, which would succeed. */
async function sendEarly(mesh: TestMesh): Promise<void> {
  failing.add('early')
  await mesh.actor(User, 'ada').note('first')
  await mesh.actor(Clinic, 'one').tell('ada', 'early')
  await mesh.actor(User, 'ada').send.note('early')
  await mesh.advance('30 seconds')
  failing.clear()
}

const DELETIONS = {
  deleteActor: ({ node }) => node.deleteActor(User, 'ada'),
  force: ({ node }) => node.deleteActor(User, 'ada', { force: true }),
  keepName: ({ node }) => node.deleteActor(User, 'ada', { keepName: true }),
  'a transaction': ({ node }) => node.transaction((tx) => tx.deleteActor(User, 'ada')),
} satisfies Record<string, (mesh: TestMesh) => Promise<unknown>>

test.for(Object.entries(DELETIONS))('[deleted-stays-deleted]: %s', async ([, remove]) => {
  const { mesh, node } = await stage()
  await sendEarly(mesh)
  await remove(mesh)
  await mesh.advance('2 minutes')
  expect(await node.states(User, ['ada'])).toEqual([undefined])
  expect(await node.admin.deadLetters.list()).toMatchObject([STUB, STUB])
})

test('[deleted-stays-deleted]: a write that its method has not awaited', async () => {
  const { mesh, node, ada } = await stage()
  await ada.note('first')
  failing.add('early')
  await mesh.actor(Clinic, 'one').hurry('ada', 'early')
  await mesh.advance('2 seconds')
  await node.deleteActor(User, 'ada')
  failing.clear()
  await mesh.advance('2 minutes')
  expect(await node.states(User, ['ada'])).toEqual([undefined])
  expect(await node.admin.deadLetters.list()).toMatchObject([STUB])
})

test.for([false, true])(
  '[deleted-stays-deleted]: the actor has left already, with keepName: %s',
  async (keepName) => {
    const { mesh, node, ada } = await stage()
    await sendEarly(mesh)
    await ada.leave()
    await expect(node.deleteActor(User, 'ada', { keepName })).rejects.toMatchObject({ code: 'NOT_FOUND' })
    await mesh.advance('2 minutes')
    expect(await node.states(User, ['ada'])).toEqual([undefined])
    expect(await node.admin.deadLetters.list()).toMatchObject([STUB, STUB])
    await ada.note('later')
    expect(await ada.notes()).toEqual(['later'])
  },
)

test.for(['in use', 'unused'])(
  '[deleted-stays-deleted]: the name has no records, and its shard is %s',
  async (shard) => {
    const { mesh, node, ada } = await stage()
    if (shard === 'in use') await ada.notes()
    const early = ada.send.note('early')
    await expect(node.deleteActor(User, 'ada')).rejects.toMatchObject({ code: 'NOT_FOUND' })
    await early
    await mesh.advance('2 minutes')
    expect(await node.states(User, ['ada'])).toEqual([undefined])
    expect(await node.admin.deadLetters.list()).toMatchObject([STUB])
    await ada.send.note('later')
    await mesh.advance('10 seconds')
    expect(await ada.notes()).toEqual(['later'])
  },
)

test('two deletions at once both find that a name has no actor', async () => {
  const { node } = await stage()
  const deletion = () => node.deleteActor(User, 'ada').catch(({ code }) => code)
  for (const _round of ['without records', 'with a tombstone'])
    expect(await Promise.all([deletion(), deletion()])).toEqual(['NOT_FOUND', 'NOT_FOUND'])
})

test('the deletion of a name in an unused shard spares the call that follows it', async () => {
  const { node, ada } = await stage()
  const deleted = node.deleteActor(User, 'ada').catch(({ code }) => code)
  await ada.note('later')
  expect([await deleted, await ada.notes()]).toEqual(['NOT_FOUND', ['later']])
})

test('[deleted-stays-deleted]: the send waits for room, and so does one to another name', async () => {
  failing.clear()
  const mesh = await createTestMesh({ ...options, actors: { Patient }, peers: [{ resources: { bed: 1 } }] })
  onTestFinished(() => mesh.close())
  const { node } = mesh
  await mesh.actor(Patient, 'eve').note('first')
  for (const name of ['ada', 'bob']) await mesh.actor(Patient, name).send.note('early')
  await mesh.advance('2 seconds')
  await node.deleteActor(Patient, 'ada')
  await expect(node.deleteActor(Patient, 'joe')).rejects.toMatchObject({ code: 'NOT_FOUND' })
  await node.deleteActor(Patient, 'eve')
  await mesh.advance('1 minute')
  expect(await mesh.actor(Patient, 'bob').notes()).toEqual(['early'])
  await node.deleteActor(Patient, 'bob')
  await expect(node.deleteActor(Patient, 'joe')).rejects.toMatchObject({ code: 'NOT_FOUND' })
  await mesh.advance('1 minute')
  expect(await node.hasActor(Patient, 'ada')).toBe(false)
  expect(await node.admin.deadLetters.list()).toMatchObject([STUB])
  expect(await mesh.actor(Patient, 'ada').note('later')).toBeUndefined()
})

test('[deleted-stays-deleted]: a deletion fails while the send waits for a host with the class', async () => {
  const mesh = await createTestMesh({ ...options, actors: { Clinic }, peers: 1 })
  onTestFinished(() => mesh.close())
  await mesh.actor(Clinic, 'one').greet('User')
  await expect(mesh.node.deleteActor('User', 'ada')).rejects.toThrow('no host has the class')
})

test('[deletion-reports-half-done]: a send that a forced deletion interrupts leaves a letter', async () => {
  const { mesh, node, ada } = await stage()
  await ada.note('first')
  await ada.send.hang('secret')
  await mesh.advance('2 seconds')
  await node.deleteActor(User, 'ada', { force: true })
  await mesh.advance('2 minutes')
  expect(await node.admin.deadLetters.list()).toMatchObject([{ ...STUB, method: 'hang' }])
})

const MEANWHILE = {
  'a move': (mesh) => mesh.deploy(),
  'a compaction': (mesh) => mesh.node.admin.actors.erase({ all: true }),
  'a crash': async (mesh) => {
    const host = mesh.hostOf(mesh.actor(User, 'ada'))
    await mesh.crash(host)
    await mesh.restart(host)
  },
  'a first call that throws': async (mesh) => {
    failing.add('bad')
    await mesh
      .actor(User, 'ada')
      .note('bad')
      .catch(() => {})
  },
} satisfies Record<string, (mesh: TestMesh) => Promise<unknown>>

test.for(Object.keys(MEANWHILE).flatMap((what) => [[what, false] as const, [what, true] as const]))(
  '[deleted-stays-deleted]: after %s, with a next actor: %s',
  async ([what, hasNext]) => {
    const { mesh, node, ada } = await stage()
    await sendEarly(mesh)
    await node.deleteActor(User, 'ada')
    if (hasNext) await ada.note('next')
    await MEANWHILE[what as keyof typeof MEANWHILE](mesh)
    expect(await node.admin.deadLetters.list()).toEqual([])
    await mesh.advance('2 minutes')
    expect(await node.states(User, ['ada'])).toEqual([hasNext ? { notes: ['next'] } : undefined])
    expect(await node.admin.deadLetters.list()).toMatchObject([STUB, STUB])
  },
)

test('[deleted-stays-deleted]: wherever a host crashes', { tags: 'night' }, async () => {
  await everyCrash(options, async (mesh) => {
    await sendEarly(mesh)
    await mesh.node.deleteActor(User, 'ada')
    await mesh.actor(Clinic, 'one').tell('ada', 'later')
    await mesh.advance('3 minutes')
    expect(await mesh.actor(User, 'ada').notes()).toEqual(['later'])
  })
})

test('the sends of a transaction count in the order of its code', async () => {
  const { mesh, node, ada } = await stage()
  await ada.note('first')
  await node.transaction(async (tx) => {
    await tx.actor(User, 'ada').send.note('early')
    await tx.deleteActor(User, 'ada')
    await tx.actor(User, 'ada').send.note('later')
  })
  await mesh.advance('10 seconds')
  expect(await ada.notes()).toEqual(['later'])
})

test('[deleted-stays-deleted]: the sends of a method that deletes count in the order of its code, also in a rerun', async () => {
  const { mesh, ada } = await stage(1)
  await ada.note('first')
  Object.assign(world, { node: mesh.peer(0), afterwards: () => new Promise(() => {}) })
  await mesh.actor(Clinic, 'one').send.dismiss('ada')
  await mesh.advance('5 seconds')
  await mesh.crash(0)
  world.afterwards = async () => {}
  const restarted = mesh.restart(0)
  world.node = { deleteActor: (...actor) => mesh.peer(0).deleteActor(...actor) } as MeshNode
  await restarted
  await mesh.advance('1 minute')
  expect(await ada.notes()).toEqual(['later'])
})

test('a deletion does not overtake a send that the app has not awaited', async () => {
  const { mesh, node, ada } = await stage()
  await ada.note('first')
  await Promise.all([ada.send.note('early'), node.deleteActor(User, 'ada')])
  await mesh.advance('10 seconds')
  expect(await node.hasActor(User, 'ada')).toBe(false)
})

test('after deleteSelf, an earlier send makes the next actor', async () => {
  const { mesh, ada } = await stage()
  await sendEarly(mesh)
  await ada.leave()
  await mesh.advance('2 minutes')
  expect(await ada.notes()).toEqual(['early', 'early'])
})

test('a later send to a kept name leaves only a stub', async () => {
  const { mesh, node, ada } = await stage()
  await ada.note('first')
  await node.deleteActor(User, 'ada', { keepName: true })
  await ada.send.note('later')
  await mesh.advance('10 seconds')
  expect(await node.admin.deadLetters.list()).toMatchObject([STUB])
})

sweep(['a transaction', 'deleteActor'])(
  '[deletion-parts-sends]: only the app knows the order, and the clocks differ: %s',
  async (how) => {
    const { mesh } = await stage(5)
    const peers = mesh.peers.map((peer) => mesh.peer(peer) as PeerNode)
    const aheadMs = peers.map(() => 0)
    const wall = (): number => Date.now()
    for (const [n, { peer }] of peers.entries()) peer.driver.stamps.follow(() => wall() + aheadMs[n]!)
    const names = Array.from({ length: 10 }, (_, n) => `${n}`)
    for (const [n, name] of names.entries()) {
      const [first, second, third] = [0, 1, 2].map((offset) => peers[(n + offset) % 5]!)
      await mesh.actor(User, name).note('first')
      failing.add('early')
      // The second send waits behind the first one's retry, so no frame brings its stamp to the owner.
      await first!.actor(User, name).send.note('early')
      await mesh.advance(100)
      const fastest = n % 2 === 0 ? first! : mesh.peer(mesh.hostOf(mesh.actor(User, name)))
      aheadMs[peers.indexOf(fastest as PeerNode)] = Math.max(...aheadMs) + 3000
      await first!.actor(User, name).send.note('early')
      if (how === 'deleteActor') await second!.deleteActor(User, name)
      else await second!.transaction((tx) => tx.deleteActor(User, name))
      failing.clear()
      await third!.actor(User, name).send.note('later')
    }
    await mesh.advance('2 minutes')
    expect(await mesh.node.states(User, names)).toEqual(names.map(() => ({ notes: ['later'] })))
  },
)

const UNSURE = {
  name: 'ada',
  code: 'NOT_FOUND',
  args: ['early'],
  cause: expect.stringContaining('no longer knows'),
}

test.for([false, true])('[forgotten-deletion-refuses]: deleteAll, with a next actor: %s', async (hasNext) => {
  const { mesh, node, ada } = await stage()
  await sendEarly(mesh)
  await mesh.deploy({ actors: { Clinic } })
  await node.admin.actors.deleteAll('User')
  await mesh.deploy({ actors: options.actors })
  if (hasNext) await ada.note('next')
  await mesh.actor(Clinic, 'one').tell('bob', 'later')
  await mesh.advance('2 minutes')
  const states = [hasNext ? { notes: ['next'] } : undefined, { notes: ['later'] }]
  expect(await node.states(User, ['ada', 'bob'])).toEqual(states)
  expect(await node.admin.deadLetters.list()).toMatchObject([UNSURE, UNSURE])
})

test('[forgotten-deletion-refuses]: a send outlasts the tombstone, and a person decides', async () => {
  const { mesh, node } = await stage(1)
  const [ada, bob] = [mesh.actor(Sleeper, 'ada'), mesh.actor(Sleeper, 'bob')]
  failing.add('early')
  for (const user of [ada, bob]) await user.note('first').then(() => user.send.note('early'))
  await mesh.advance('1 second')
  failing.clear()
  await node.deleteActor(Sleeper, 'ada')
  await node.admin.actors.erase()
  await mesh.advance('26 hours')
  await node.admin.actors.erase()
  await mesh.advance('5 hours')
  expect(await node.states(Sleeper, ['ada', 'bob'])).toEqual([undefined, { notes: ['first', 'early'] }])
  const letters = await node.admin.deadLetters.list()
  expect(letters).toMatchObject([UNSURE])
  await node.admin.deadLetters.retry(letters.map(({ id }) => id))
  await mesh.advance('10 seconds')
  expect(await ada.notes()).toEqual(['early'])
})
