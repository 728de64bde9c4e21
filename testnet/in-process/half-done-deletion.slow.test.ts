// A deletion meets a transfer that has debited one account, and has yet to credit the other.

import { expect, onTestFinished, test } from 'vitest'
import { Actor } from '../../node/api/actor.ts'
import type { ActorOptions } from '../../node/api/actor-options.ts'
import type { Workflow } from '../../node/api/workflow-types.ts'
import { createTestMesh, type TestMesh } from './index.ts'

/** What the methods see of the world outside the mesh. */
const world = { canStart: true, between: async (): Promise<void> => {} }

class Book extends Actor {
  static readonly options = { methods: { lines: { read: true } } } as const
  override state = { lines: [] as string[] }
  lines() {
    return this.state.lines
  }
  add(line: string) {
    this.state.lines.push(line)
  }
}

class Teller extends Actor {
  static readonly options: ActorOptions = { retry: { attempts: 1 } }
  protected override onActivate() {
    if (!world.canStart) throw new Error('no database')
  }
  open() {}
  byAlarm() {
    this.schedule.after(0, this.transfer, 'secret')
  }
  async byOwnSend() {
    await this.context.actor(Teller, this.context.name).send.transfer('secret')
  }
  byStep() {
    this.workflows.start('transfer', this._flow)
  }
  async _flow(flow: Workflow) {
    await flow.step('transfer', () => this.transfer('secret'))
  }
  async transfer(_reason: string) {
    const book = this.context.actor(Book, 'main')
    await book.add('debit')
    await world.between()
    await book.add('credit')
  }
}

const STARTS = {
  'an alarm': (mesh) => mesh.actor(Teller, 'one').byAlarm(),
  'a send to itself': (mesh) => mesh.actor(Teller, 'one').byOwnSend(),
  'a send of the app': (mesh) => mesh.actor(Teller, 'one').send.transfer('secret'),
  'a call whose caller dies': (mesh) => mesh.peer(mesh.peers[0]!).actor(Teller, 'one').transfer('secret'),
  'a step': (mesh) => mesh.actor(Teller, 'one').byStep(),
} satisfies Record<string, (mesh: TestMesh) => Promise<unknown>>
type Start = keyof typeof STARTS
const ALL = Object.keys(STARTS) as Start[]

async function stage() {
  Object.assign(world, { canStart: true, between: async () => {} })
  const mesh = await createTestMesh({ actors: { Teller, Book }, peers: 1, log: () => {} })
  onTestFinished(() => mesh.close())
  await mesh.actor(Teller, 'one').open()
  return mesh
}

/** Crashes the only peer between the debit and the credit, and has the deletion wait for its restart. */
async function deleteAfterCrash(mesh: TestMesh, start: Start, force: boolean, canStart = true) {
  const reached = Promise.withResolvers<void>()
  world.between = () => {
    reached.resolve()
    return new Promise(() => {})
  }
  STARTS[start](mesh).catch(() => {})
  await mesh.peer(mesh.peers[0]!).hasActor(Teller, 'one')
  await Promise.race([reached.promise, mesh.advance('1s')])
  await mesh.crash(mesh.peers[0]!)
  Object.assign(world, { canStart, between: force ? world.between : async () => {} })
  await Promise.all([mesh.node.deleteActor(Teller, 'one', { force }), mesh.restart(mesh.peers[0]!)])
  await mesh.advance('30s')
  expect(await mesh.node.hasActor(Teller, 'one')).toBe(false)
  return { lines: await mesh.actor(Book, 'main').lines(), letters: await mesh.node.admin.deadLetters.list() }
}

const NAMES_THE_DEBIT = [{ type: 'Teller', name: 'one', cause: expect.stringContaining('Book/main.add') }]

test.for(ALL.filter((start) => start !== 'a step'))(
  '[deletion-awaits-reruns]: %s is finished first',
  async (start) => {
    const outcome = await deleteAfterCrash(await stage(), start, false)
    expect(outcome).toEqual({ lines: ['debit', 'credit'], letters: [] })
  },
)

test.for(ALL)('[deletion-reports-half-done]: force leaves one dead letter for %s', async (start) => {
  const outcome = await deleteAfterCrash(await stage(), start, true)
  expect(outcome).toMatchObject({ lines: ['debit'], letters: NAMES_THE_DEBIT })
})

test('[deletion-reports-half-done]: a deletion does not wait for an actor that cannot start', async () => {
  const outcome = await deleteAfterCrash(await stage(), 'an alarm', false, false)
  expect(outcome).toMatchObject({ lines: ['debit'], letters: NAMES_THE_DEBIT })
  expect(outcome.letters).toMatchObject([{ method: 'transfer', code: 'ERASED', args: [] }])
})

test.for(['an alarm', 'a step'] as const)(
  '[deletion-reports-half-done]: the dead letter of %s that has thrown stays, without its arguments',
  async (start) => {
    const mesh = await stage()
    world.between = () => Promise.reject(new Error('no secret'))
    await STARTS[start](mesh)
    await mesh.advance('1s')
    await mesh.node.deleteActor(Teller, 'one')
    await mesh.actor(Teller, 'one').open()
    await mesh.node.deleteActor(Teller, 'one')
    const { deadLetters } = mesh.node.admin
    const letters = await deadLetters.list()
    expect(letters).toMatchObject(NAMES_THE_DEBIT)
    expect(JSON.stringify(letters)).not.toContain('secret')
    await deadLetters.drop(letters.map(({ id }) => id))
    await mesh.settle()
    expect(await deadLetters.list()).toEqual([])
  },
)

class SlowTeller extends Actor {
  override state = { isDebited: false }
  byAlarm() {
    this.schedule.after(0, this.transfer)
  }
  async byOwnSend() {
    await this.context.actor(SlowTeller, this.context.name).send.transfer()
  }
  async transfer() {
    if (this.state.isDebited) await world.between()
    else await this.context.actor(Book, 'main').add('debit')
    this.state.isDebited = true
    return this.checkpoint()
  }
}

const STARTS_OF_ROUNDS = {
  'an alarm': (mesh) => mesh.actor(SlowTeller, 'one').byAlarm(),
  'a send to itself': (mesh) => mesh.actor(SlowTeller, 'one').byOwnSend(),
  'a send of the app': (mesh) => mesh.actor(SlowTeller, 'one').send.transfer(),
} satisfies Record<string, (mesh: TestMesh) => Promise<unknown>>

test.for(
  Object.entries(STARTS_OF_ROUNDS).flatMap((start) =>
    [false, true].map((force) => [...start, force] as const),
  ),
)(
  '[deletion-reports-half-done]: %s whose writes lie before its checkpoint leaves one dead letter (%$)',
  async ([, start, force]) => {
    const mesh = await createTestMesh({
      actors: { SlowTeller, Book },
      peers: 1,
      patienceMs: 10,
      log: () => {},
    })
    onTestFinished(() => mesh.close())
    const round = Promise.withResolvers<void>()
    world.between = () => round.promise
    await start(mesh)
    await mesh.advance('1s')
    const deletion = mesh.node.deleteActor(SlowTeller, 'one', { force })
    await mesh.advance('1s')
    round.resolve()
    await deletion
    await mesh.advance('30s')
    expect(await mesh.actor(Book, 'main').lines()).toEqual(['debit'])
    expect(await mesh.node.admin.deadLetters.list()).toMatchObject([{ name: 'one', method: 'transfer' }])
  },
)
