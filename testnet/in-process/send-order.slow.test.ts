// The sends of one sender to one actor take effect in order, however they are made (node/kernel/task-queue/outbox.ts).

import { expect, onTestFinished, test } from 'vitest'
import { Actor, type ActorOptions } from '../../node/index.ts'
import { makeTarget, outboxFor } from '../../node/kernel/call/target.ts'
import { createTestMesh, type TestMesh, type TestMeshOptions } from './index.ts'
import type { PeerNode } from './peer-node.ts'

/** By value, how many more attempts to set it throw. */
const failures = new Map<string, number>()
/** The value 'unlucky' meets a hiccup, which begins with its first attempt and lasts until this time. */
let hiccupUntil: number | undefined

class Account extends Actor {
  static readonly options: ActorOptions = { methods: { values: { read: true } } }
  override state = { values: [] as string[] }
  set(value: string): void {
    const left = failures.get(value) ?? 0
    failures.set(value, left - 1)
    if (value === 'unlucky') hiccupUntil ??= Date.now() + 900
    const meetsHiccup = value === 'unlucky' && Date.now() < hiccupUntil!
    if (left > 0 || value === 'bad' || meetsHiccup) throw new Error('the service is down')
    this.state.values.push(value)
  }
  ignore(): void {}
  values(): string[] {
    return this.state.values
  }
}

class Mailer extends Account {
  static override readonly options: ActorOptions = { sendsInOrder: false }
}

class Clerk extends Actor {
  static readonly options: ActorOptions = { methods: { sendAndCallAtOnce: { transaction: true } } }
  async beginAndSend(): Promise<void> {
    const account = this.context.actor(Account, 'ada')
    account.set('granted').catch(() => {})
    await account.send.set('revoked')
  }
  async sendAndCall(): Promise<void> {
    const account = this.context.actor(Account, 'ada')
    await account.send.set('sent')
    await account.values()
    await this.context.actor(Account, 'bob').ignore()
    await account.set('called')
  }
  async sendAndCallAtOnce(): Promise<void> {
    await this.sendAndCall()
  }
  async tell(type: string, ...values: string[]): Promise<void> {
    for (const value of values) await this.context.actor(type, 'ada').send['set']!(value)
  }
}

class Guest extends Actor {
  static readonly options: ActorOptions = { idleMs: 30_000 }
  look(): void {}
  async arrive(): Promise<void> {
    await this.context.actor(Account, 'ada').send.set('granted')
  }
  async quit(): Promise<void> {
    await this.arrive()
    this.context.deleteSelf()
  }
  protected override async onDeactivate(): Promise<void> {
    for (const name of ['ada', 'bob']) await this.context.actor(Account, name).send.set('revoked')
  }
}

async function stage(options: TestMeshOptions = {}) {
  failures.clear()
  hiccupUntil = undefined
  const lines: string[] = []
  const actors = { Account, Mailer, Clerk, Guest }
  const mesh = await createTestMesh({ peers: 1, actors, log: (line) => lines.push(line), ...options })
  onTestFinished(() => mesh.close())
  return { mesh, lines, account: mesh.actor(Account, 'ada'), mailer: mesh.actor(Mailer, 'ada') }
}

async function retryAll(mesh: TestMesh, force = false): Promise<unknown[]> {
  const { deadLetters } = mesh.node.admin
  const ids = (await deadLetters.list()).map(({ id }) => id)
  await deadLetters.retry(ids, { force })
  await mesh.advance('2 minutes')
  return (await deadLetters.list()).map(({ code }) => code)
}

type SendBoth = (mesh: TestMesh) => Promise<unknown>

/** Each sends 'granted' and then 'revoked' to the account of Ada. */
const WAYS: Readonly<Record<string, SendBoth>> = {
  'from two peers, once by the name of the type': async (mesh) => {
    await mesh.peer(0).actor(Account, 'ada').send.set('granted')
    await mesh.peer(1).actor('Account', 'ada').send['set']!('revoked')
  },
  unawaited: (mesh) =>
    Promise.all(['granted', 'revoked'].map((value) => mesh.actor(Account, 'ada').send.set(value))),
  'in two transactions': async (mesh) => {
    for (const value of ['granted', 'revoked'])
      await mesh.node.transaction((tx) => tx.actor(Account, 'ada').send.set(value))
  },
  'in a transaction with a key, and after it': async (mesh) => {
    const grant = () =>
      mesh.node.transaction(
        async (tx) => {
          await tx.actor(Account, 'bob').set('paid')
          await tx.actor(Account, 'ada').send.set('granted')
        },
        { idempotencyKey: 'order 1', name: 'grant', args: [] },
      )
    await grant()
    await mesh.actor(Account, 'ada').send.set('revoked')
    await grant()
  },
  'with a crash of all peers in between': async (mesh) => {
    await mesh.actor(Account, 'ada').send.set('granted')
    await mesh.advance(500)
    await mesh.crash(...mesh.peers)
    await Promise.all(mesh.peers.map((peer) => mesh.restart(peer)))
    await mesh.actor(Account, 'ada').send.set('revoked')
  },
}

test.each(Object.keys(WAYS))('[sends-in-order]: the app sends %s, and the first throws', async (way) => {
  const { mesh, account } = await stage({ peers: 3 })
  failures.set('granted', 3)
  await WAYS[way]!(mesh)
  await mesh.advance('1 minute')
  expect(await account.values()).toEqual(['granted', 'revoked'])
})

test('[sends-in-order]: no call and no other target waits for a send that has thrown', async () => {
  const { mesh, account } = await stage()
  const outboxOf = (name: string): string => outboxFor(makeTarget('Account', name, undefined, [])).key
  const names = Array.from({ length: 200 }, (_, n) => `${n}`)
  const neighbour = mesh.actor(Account, names.find((name) => outboxOf(name) === outboxOf('ada'))!)
  await account.send.set('bad')
  await neighbour.send.set('sent')
  await account.set('called')
  await mesh.advance(500)
  expect([await account.values(), await neighbour.values()]).toEqual([['called'], ['sent']])
})

test('[retry-keeps-order]: letters of the app are retried in order, and only by force after a later send', async () => {
  const { mesh, account } = await stage()
  for (const value of ['a', 'b']) failures.set(value, 5)
  for (const value of ['a', 'b']) await account.send.set(value)
  await mesh.advance('2 minutes')
  failures.set('a', 1)
  expect(await retryAll(mesh)).toEqual([])
  failures.set('c', 5)
  await account.send.set('c')
  await account.send.ignore() // It counts although it changes nothing, as does a value that is set again.
  await mesh.advance('2 minutes')
  await mesh.deploy()
  expect(await retryAll(mesh)).toEqual(['OVERTAKEN'])
  expect(await account.values()).toEqual(['a', 'b'])
  expect(await retryAll(mesh, true)).toEqual([])
  expect(await account.values()).toEqual(['a', 'b', 'c'])
})

test('[waiting-uses-up-pauses]: twenty bad sends hold up the next one for minutes, not for half an hour', async () => {
  const { mesh, account } = await stage()
  for (let n = 0; n < 20; n++) await account.send.set('bad')
  await account.send.set('good')
  await mesh.advance('3 minutes')
  expect(await account.values()).toEqual(['good'])
  const letters = await mesh.node.admin.deadLetters.list()
  expect(letters.map(({ attempts }) => attempts)).toEqual(Array(20).fill(5))
})

test('[waiting-uses-up-pauses]: a send that has waited outlasts a hiccup, and a new one has all its pauses', async () => {
  const { mesh, account } = await stage()
  for (const value of ['bad', 'unlucky']) await account.send.set(value)
  await mesh.advance('84 seconds')
  failures.set('late', 4)
  await account.send.set('late')
  await mesh.advance('1 minute')
  expect(await account.values()).toEqual(['unlucky'])
  await mesh.advance('1 minute')
  expect(await account.values()).toEqual(['unlucky', 'late'])
})

test.each(['stays', 'restarts'])('[unordered-send-steps-aside], while its host %s', async (host) => {
  const { mesh, mailer } = await stage()
  for (const value of ['a', 'c']) failures.set(value, 2)
  for (const value of ['a', 'b']) await mailer.send.set(value)
  await mesh.actor(Clerk, 'one').tell('Mailer', 'c', 'd')
  await mesh.advance(500)
  expect((await mailer.values()).toSorted()).toEqual(['b', 'd'])
  if (host === 'restarts') {
    await mesh.crash(0)
    await mesh.restart(0)
  }
  await mesh.advance('1 minute')
  expect((await mailer.values()).toSorted()).toEqual(['a', 'b', 'c', 'd'])
})

test('[unordered-send-steps-aside], also on peers without the class, and its letter needs no force', async () => {
  const peers = [{ actors: { Mailer } }, { actors: { Clerk } }, { actors: { Clerk } }]
  const { mesh } = await stage({ peers, actors: {} })
  const names = ['ada', ...Array.from({ length: 8 }, (_, n) => `${n}`)]
  const mailers = names.map((name) => mesh.peer(1).actor('Mailer', name))
  failures.set('old', 5)
  await mesh.peer(1).actor(Clerk, 'one').tell('Mailer', 'old', 'new')
  for (const mailer of mailers.slice(1)) for (const value of ['bad', 'new']) await mailer.send['set']!(value)
  await mesh.advance(500)
  const awake = [1, 2].flatMap((peer) => [...(mesh.peer(peer) as PeerNode).runtime.host.residents.awake])
  expect(awake.some(([actor]) => actor.startsWith('mesh:outbox/'))).toBe(true)
  for (const mailer of mailers) expect(await mailer['values']!()).toEqual(['new'])
  await mesh.advance('2 minutes')
  expect(await retryAll(mesh)).not.toContain('OVERTAKEN')
  expect(await mailers[0]!['values']!()).toEqual(['new', 'old'])
})

test('[transaction-posts-its-sends]: many at once send to many actors, and one that fails sends nothing', async () => {
  const { mesh, mailer } = await stage({ peers: 3 })
  const names = ['a', 'b', 'c', 'd', 'e', 'f']
  const tell = (value: string, more = 0) =>
    mesh.node.transaction(async (tx) => {
      for (const name of names) await tx.actor(Account, name).send.set(value)
      await tx.actor(Mailer, 'ada').send.set(value)
      for (let n = 0; n < more; n++) await tx.actor(Account, 'a').send.ignore()
    })
  await Promise.all(names.map((value) => tell(value)))
  const refused = tell('refused', 6000)
  await expect(refused).rejects.toMatchObject({ code: 'TASK_QUEUE_FULL' })
  await mesh.advance('5 seconds')
  const order = await mesh.actor(Account, 'a').values()
  expect([order.toSorted(), (await mailer.values()).toSorted()]).toEqual([names, names])
  for (const name of names) expect(await mesh.actor(Account, name).values()).toEqual(order)
})

test('[open-write-goes-first]: a send does not pass the unawaited write that its method has begun', async () => {
  const { mesh, account } = await stage()
  failures.set('granted', 2)
  await mesh.actor(Clerk, 'one').beginAndSend()
  await mesh.advance('1 minute')
  expect(await account.values()).toEqual(['granted', 'revoked'])
})

test.each(['moves', 'is deleted', 'deletes itself'])(
  '[hook-send-waits-behind-own]: an actor %s while its send waits for a retry',
  async (way) => {
    const { mesh, account } = await stage({ peers: way === 'moves' ? 3 : 1 })
    const guest = mesh.actor(Guest, 'one')
    failures.set('granted', 4)
    await (way === 'deletes itself' ? guest.quit() : guest.arrive())
    if (way === 'moves') await mesh.restart(mesh.hostOf(guest))
    if (way === 'is deleted') void mesh.node.deleteActor(Guest, 'one').catch(() => {})
    await mesh.advance('3 minutes')
    expect((await account.values()).slice(0, 2)).toEqual(['granted', 'revoked'])
    expect(await mesh.actor(Account, 'bob').values()).toContain('revoked')
  },
)

const ENDS: Readonly<Record<string, (mesh: TestMesh) => Promise<unknown>>> = {
  'falls asleep': (mesh) => mesh.advance('40 seconds'),
  'is restarted': (mesh) => mesh.node.admin.actors.restart(Guest, 'one'),
  'is restarted, and its host crashes': async (mesh) => {
    await mesh.node.admin.actors.restart(Guest, 'one')
    await mesh.crash(0)
    await mesh.restart(0)
  },
}

test.each(Object.keys(ENDS))('[own-send-awaits-posted]: an actor %s, and sends again', async (way) => {
  const { mesh, account } = await stage()
  const guest = mesh.actor(Guest, 'one')
  await guest.look()
  failures.set('revoked', 8) // Four times at each of its two targets.
  await ENDS[way]!(mesh)
  await guest.arrive()
  await mesh.actor(Clerk, 'one').tell('Account', 'of another')
  await mesh.advance('2 minutes')
  expect((await account.values()).slice(0, 3)).toEqual(['of another', 'revoked', 'granted'])
  await mesh.advance('10 minutes')
  let starts = 0
  mesh.on('actor:activated', () => starts++)
  await mesh.advance('10 minutes')
  expect(starts).toBe(0)
})

test("[own-send-awaits-posted]: the app's sends hold up no actor", async () => {
  const { mesh, account } = await stage()
  const guest = mesh.actor(Guest, 'one')
  await guest.look()
  await ENDS['is restarted']!(mesh)
  await account.send.set('bad')
  await guest.arrive()
  await mesh.advance('2 seconds')
  expect(await account.values()).toEqual(['revoked', 'granted'])
})

test('a write that overtakes a send of its own method or transaction is logged once', async () => {
  const { mesh, lines } = await stage()
  for (const name of ['one', 'two']) {
    await mesh.actor(Clerk, name).sendAndCall()
    await mesh.actor(Clerk, name).sendAndCallAtOnce()
    await mesh.node.transaction(async (tx) => {
      await tx.actor(Account, 'ada').send.set('sent')
      await tx.actor(Account, 'ada').ignore()
    })
  }
  expect(lines.filter((line) => line.includes('The call takes effect first'))).toEqual([
    expect.stringContaining('Clerk.sendAndCall sends Account.set, and then calls set of'),
    expect.stringContaining('Clerk.sendAndCallAtOnce sends Account.set, and then calls set of'),
    expect.stringContaining('a transaction sends Account.set, and then calls ignore of'),
  ])
})

test('sendsInOrder must be true or false', async () => {
  class Odd extends Actor {
    static readonly options = { sendsInOrder: 'false' as unknown as boolean }
  }
  await expect(createTestMesh({ actors: { Odd } })).rejects.toThrow("Odd.options.sendsInOrder is 'false'")
})
