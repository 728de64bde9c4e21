// What a deletion leaves in logs and dead letters. node/modules/past/backup/backup.night.test.ts looks at real files.

import { expect, onTestFinished, test, vi } from 'vitest'
import { Actor } from '../../node/api/actor.ts'
import type { ActorOptions } from '../../node/api/actor-options.ts'
import type { EraseOutcome } from '../../node/api/admin.ts'
import type { TransactionWork } from '../../node/api/transactions.ts'
import type { Workflow } from '../../node/api/workflow-types.ts'
import { sweep } from '../../test/sweep.ts'
import { createTestMesh } from './index.ts'
import { isOnDisks } from './mesh.ts'
import type { PeerNode } from './peer-node.ts'

const ADDRESS = '12 Rue Morgue'

class Customer extends Actor<{ address: string }> {
  static readonly options: ActorOptions = { retry: { attempts: 1 }, idleMs: 1000 }
  override state = { address: '' }
  move(address: string) {
    this.state.address = address
    return address
  }
  note(address: string) {
    this.state.address = address
  }
  moveLater(address: string) {
    this.schedule.after(3600_000, this.note, address)
  }
  refuse(text: string) {
    throw new Error(text)
  }
  async tell(name: string, text: string) {
    await this.context.actor(Customer, name).send.refuse(text)
  }
  /** Makes a letter of each kind. */
  async failAtAll(text: string) {
    this.schedule.after(0, this.refuse, text)
    this.workflows.start('post', this._post, text)
    await this.context.actor(Mailer, 'main').send.mail(text)
  }
  async _post(flow: Workflow, text: string) {
    await flow.step('post', () => this.refuse(text), { attempts: 1, limit: { name: text, perSecond: 1 } })
  }
  async leave(text: string, isQuoted?: boolean) {
    await this.context.actor(Mailer, 'main').send[isQuoted === false ? 'post' : 'mail'](text)
    this.context.deleteSelf()
  }
  expire(text: string) {
    this.schedule.after(1000, this.leave, text)
  }
}

class Mailer extends Actor {
  static readonly options: ActorOptions = { retry: { attempts: 2, delayMs: 10_000 } }
  open() {}
  post(_text: string) {
    throw new Error('the office is closed')
  }
  mail(text: string) {
    throw new Error(`no mailbox at ${text}`)
  }
}

async function stage() {
  const mesh = await createTestMesh({ peers: 3, actors: { Customer, Mailer }, log: () => {} })
  onTestFinished(() => mesh.close())
  const peerOf = (n: number) => (mesh.peer(n) as PeerNode).peer
  const isInLogs = async (text: string): Promise<boolean> => {
    const found = isOnDisks(mesh.peers.map(peerOf), text)
    await mesh.advance(500)
    return found
  }
  const ada = mesh.actor(Customer, 'ada')
  const move = () => ada.with({ idempotencyKey: 'move' }).move(ADDRESS)
  const { node } = mesh
  /** Lets the time pass after which the mesh erases by itself, and waits for that erasure. */
  const nextErasure = async (): Promise<void> => {
    const { at } = await node.admin.actors.erase({ check: true })
    // `advance` moves only the clock of the actors.
    for (const { clock, driver } of mesh.peers.map(peerOf)) {
      const ahead = clock.wall() - clock.now() + driver.settings.eraseEveryMs
      vi.spyOn(clock, 'wall').mockImplementation(() => clock.now() + ahead)
    }
    const isOver = (outcome: EraseOutcome) => outcome.at !== at && outcome.done
    while (!isOver(await node.admin.actors.erase({ check: true }))) await mesh.advance('1 second')
  }
  return { mesh, node, ada, bob: mesh.actor(Customer, 'bob'), move, isInLogs, peerOf, nextErasure }
}

test('an erasure takes state, history, answers and notices out of all logs, and a repeat does not run again', async () => {
  const { mesh, node, ada, bob, move, isInLogs } = await stage()
  await bob.move('Baker Street')
  await move()
  await ada.send.refuse(ADDRESS)
  await mesh.advance('5 seconds')
  await node.admin.actors.erase() // carries the history
  await node.deleteActor(Customer, 'ada')
  expect(await move()).toBe(ADDRESS)
  expect(await isInLogs(ADDRESS)).toBe(true)
  expect(await node.admin.actors.erase()).toMatchObject({ done: true })
  expect(await isInLogs(ADDRESS)).toBe(false)
  await expect(move()).rejects.toMatchObject({ code: 'CALL_EXPIRED' })
  expect(await node.hasActor(Customer, 'ada')).toBe(false)
  expect((await node.admin.actors.state(Customer, 'bob')).state).toEqual({ address: 'Baker Street' })
})

test.each(['at once', 'after a deployment'])(
  '[erasure-empties-receipts]: a transaction loses its result, and does not run again: %s',
  async (when) => {
    const { mesh, node, ada, isInLogs } = await stage()
    let runs = 0
    const keyed = (name: string, work: (...tx: Parameters<TransactionWork<unknown>>) => Promise<unknown>) =>
      node.transaction((tx) => work(tx).finally(() => runs++), { idempotencyKey: name, name, args: [] })
    const move = () => keyed('move', (tx) => tx.actor(Customer, 'ada').move(ADDRESS))
    const count = () =>
      keyed('count', (tx) =>
        tx
          .actor(Customer, 'bob')
          .note('')
          .then(() => 17),
      )
    await node.transaction((tx) => tx.actor(Customer, 'ada').send.note(ADDRESS), {
      idempotencyKey: 'send',
      name: 'send',
      args: [ADDRESS],
    })
    await ada.note('Elm Street')
    expect([await move(), await count()]).toEqual([ADDRESS, 17])
    if (when !== 'at once') await mesh.deploy()
    await node.deleteActor(Customer, 'ada')
    expect(await move()).toBe(ADDRESS)
    await mesh.advance('10 seconds') // The receipts fall asleep, and store their answers.
    const before = runs
    expect(await mesh.peer(0).admin.actors.erase()).toMatchObject({ done: true })
    expect(await isInLogs(ADDRESS)).toBe(false)
    await expect(move()).rejects.toMatchObject({ code: 'CALL_EXPIRED' })
    expect([await count(), runs, await node.hasActor(Customer, 'ada')]).toEqual([17, before, false])
  },
)

test('an erasure removes the results that the next actor of the name has inherited', async () => {
  const { mesh, node, ada, move, isInLogs } = await stage()
  await move()
  await node.deleteActor(Customer, 'ada')
  await mesh.deploy() // The next actor begins in a journal without records of the deleted one.
  await ada.note('Elm Street')
  expect(await move()).toBe(ADDRESS)
  expect(await node.admin.actors.erase()).toMatchObject({ done: true })
  expect(await isInLogs(ADDRESS)).toBe(false)
  await expect(move()).rejects.toMatchObject({ code: 'CALL_EXPIRED' })
})

test('an erasure removes the name of a deleted key', async () => {
  const { node, isInLogs } = await stage()
  await node.kv.put(ADDRESS, 1)
  await node.kv.delete(ADDRESS)
  expect(await node.admin.actors.erase()).toMatchObject({ done: true })
  expect(await isInLogs(ADDRESS)).toBe(false)
})

test('an actor that gets no more calls loses the result of an expired key with its history', async () => {
  const { mesh, node, bob, isInLogs } = await stage()
  await bob.note('Baker Street')
  await mesh.peer(0).actor(Customer, 'bob').with({ idempotencyKey: 'move' }).move(ADDRESS)
  await bob.note('Baker Street')
  await mesh.deploy()
  await mesh.advance('25 hours')
  expect(await node.admin.actors.erase({ all: true })).toMatchObject({ done: true })
  expect(await isInLogs(ADDRESS)).toBe(false)
})

test.each([0, 1, 2])('peer %i is named while it is away, and erases when it returns', async (away) => {
  const { mesh, ada, isInLogs } = await stage()
  const node = mesh.peer((away + 1) % 3)
  await ada.note(ADDRESS)
  await mesh.crash(away)
  expect((await node.admin.actors.state(Customer, 'ada')).state).toEqual({ address: ADDRESS })
  await node.deleteActor(Customer, 'ada')
  await node.actor(Customer, 'ada').move('the next of the name')
  expect(await node.admin.actors.erase()).toMatchObject({
    done: false,
    pending: [{ name: `peer-${away}` }],
    shards: [],
  })
  await mesh.restart(away)
  expect(await node.admin.actors.erase({ check: true })).toMatchObject({ done: true })
  expect(await isInLogs(ADDRESS)).toBe(false)
})

test('an idle mesh erases by itself: first the state, and after their time the answers and the name', async () => {
  const { mesh, node, ada, move, isInLogs, nextErasure } = await stage()
  await move()
  await ada.move('Elm Street')
  await node.deleteActor(Customer, 'ada')
  await nextErasure()
  expect(await isInLogs('Elm Street')).toBe(false)
  expect(await move()).toBe(ADDRESS)
  await mesh.advance('26 hours')
  await nextErasure()
  expect([await isInLogs(ADDRESS), await isInLogs('Customer/ada')]).toEqual([false, false])
})

sweep(['at once', 'a retry has failed', 'a crash', 'a next actor has a letter'])(
  '[letters-go-before-erasure]: an automatic erasure leaves no byte of the sends of an actor that deleted itself: %s',
  async (when) => {
    const { mesh, node, ada, isInLogs, nextErasure } = await stage()
    const { deadLetters } = node.admin
    // A target keeps its error for a retry until the dead letters call it again, as it does for any living caller.
    await ada.leave(ADDRESS, when !== 'a retry has failed')
    await mesh.advance('1 minute')
    const letters = await deadLetters.list()
    expect(letters).toMatchObject([{ args: [ADDRESS] }]) // [sends-outlast-own-deletion]
    const hasNext = when === 'a next actor has a letter'
    if (hasNext) await ada.tell('bob', 'Elm Street')
    if (when === 'a retry has failed') await deadLetters.retry([letters[0]!.id], { force: true })
    for (const peer of when === 'a crash' ? mesh.peers : []) {
      await mesh.crash(peer)
      await mesh.restart(peer)
    }
    await mesh.advance('1 minute')
    expect(await isInLogs(ADDRESS)).toBe(true)
    await nextErasure()
    expect(await isInLogs(ADDRESS)).toBe(false)
    const stub = { code: 'ERASED', args: [] }
    expect(await deadLetters.list()).toMatchObject(hasNext ? [stub, { args: ['Elm Street'] }] : [stub])
  },
)

test('an erasure needs no class, and keeps states and alarms for its return', async () => {
  const { mesh, node, bob, move, isInLogs } = await stage()
  for (const address of ['Elm Street', 'Baker Street']) await bob.move(address)
  await bob.moveLater('Abbey Road')
  await move()
  await node.deleteActor(Customer, 'ada')
  await mesh.deploy({ actors: {} })
  expect(await isInLogs(ADDRESS)).toBe(true)
  expect(await node.admin.actors.erase()).toMatchObject({ done: true })
  expect(await isInLogs(ADDRESS)).toBe(false)
  await mesh.deploy({ actors: { Customer } })
  expect((await node.admin.actors.state(Customer, 'bob')).state).toEqual({ address: 'Baker Street' })
  await expect(move()).rejects.toMatchObject({ code: 'CALL_EXPIRED' })
  await mesh.advance('2 hours')
  expect((await node.admin.actors.state(Customer, 'bob')).state).toEqual({ address: 'Abbey Road' })
})

test('a deletion removes the letters for its actor, but not those that failed to create another', async () => {
  const { mesh, node, ada, bob } = await stage()
  await ada.note('Elm Street')
  await bob.tell('nobody', 'first')
  await bob.tell('ada', ADDRESS)
  await mesh.advance('1 minute')
  await node.deleteActor(Customer, 'ada')
  await mesh.advance('1 minute')
  expect((await node.admin.deadLetters.list()).flatMap(({ args }) => args)).toEqual(['first'])
})

sweep(['itself', 'an alarm', 'the admin', 'force', 'a retry under way', 'crashes', 'its type'])(
  '[letters-go-with-actor], [limit-name-stays-here]: only stubs are left of an actor that is deleted: %s',
  async (how) => {
    const { mesh, node, ada, isInLogs } = await stage()
    await mesh.actor(Mailer, 'main').open()
    await ada.failAtAll(ADDRESS)
    await mesh.advance('1 minute')
    const letters = await node.admin.deadLetters.list()
    expect(letters.map(({ args }) => args)).toEqual([[ADDRESS], [ADDRESS], [ADDRESS]])
    if (how === 'a retry under way') await node.admin.deadLetters.retry(letters.map(({ id }) => id))
    const hasLastSend = ['itself', 'an alarm', 'crashes'].includes(how)
    if (hasLastSend) await (how === 'an alarm' ? ada.expire(ADDRESS) : ada.leave(ADDRESS))
    else if (how !== 'its type') await node.deleteActor(Customer, 'ada', { force: how === 'force' })
    else {
      await mesh.deploy({ actors: { Mailer } })
      await node.admin.actors.deleteAll('Customer')
    }
    for (const peer of how === 'crashes' ? mesh.peers : []) {
      await mesh.crash(peer)
      await mesh.restart(peer)
    }
    await mesh.advance('1 minute')
    expect(await node.admin.actors.erase()).toMatchObject({ done: true })
    expect(await isInLogs(ADDRESS)).toBe(false)
    const stubs = await node.admin.deadLetters.list()
    const stub = { type: 'Mailer', method: 'mail', code: 'ERASED', args: [], from: undefined }
    const { send, workflow = [] } = Object.groupBy(stubs, ({ kind }) => kind)
    expect(send).toMatchObject(hasLastSend ? [stub, stub] : [stub])
    // A workflow that is being retried has no letter that could leave a stub.
    if (how !== 'a retry under way') expect(workflow).toMatchObject([{ code: 'ERASED', args: [] }])
    await node.admin.deadLetters.retry([stubs[0]!.id], { force: true })
    expect(await node.admin.deadLetters.list()).toEqual(stubs)
  },
)

test.each([0, 5000])(
  'a state is read without the records of other actors, after %i ms of rest',
  { tags: 'night' },
  async (ms) => {
    const { mesh, ada, peerOf } = await stage()
    await ada.move(ADDRESS)
    await mesh.advance(ms)
    for (let n = 0; n < 100; n++) await mesh.actor(Customer, `${n}`).move('Baker Street')
    for (const peer of mesh.peers) {
      await mesh.peer(peer).admin.actors.state(Customer, 'ada') // makes the inventory
      const read = vi.spyOn(peerOf(peer).store, 'read')
      expect(await mesh.peer(peer).admin.actors.state(Customer, 'ada')).toMatchObject({
        state: { address: ADDRESS },
        notes: [],
      })
      expect(read.mock.calls.reduce((sum, [, from, to]) => sum + to - from, 0)).toBeLessThan(10)
    }
  },
)
