// The calls of one caller keep their order: through a move, and through a crash after a call that has left no record of its own.

import { expect, onTestFinished, test } from 'vitest'
import { Actor } from '../../node/api/actor.ts'
import type { ActorOptions } from '../../node/api/actor-options.ts'
import { createTestMesh, everyCrash } from './index.ts'
import type { PeerNode } from './peer-node.ts'

const outcomeOf = (call: Promise<unknown>): Promise<unknown> =>
  call.catch((error: { code: string }) => {
    if (error.code === 'MESH_UNAVAILABLE') throw error
    return error.code
  })

class Account extends Actor {
  static readonly options: ActorOptions = {
    methods: { open: { creates: true }, balance: { read: true }, depositAtomically: { transaction: true } },
  }
  override state = { balance: 0 }
  open(balance: number) {
    this.state.balance = balance
    return balance
  }
  deposit(amount: number) {
    return this.open(this.state.balance + amount)
  }
  depositAtomically(amount: number) {
    return this.deposit(amount)
  }
  async depositAndTell(amount: number) {
    await this.context.actor(Account, 'bank').open(amount)
    return this.deposit(amount)
  }
  empty() {
    return this.open(0)
  }
  withdraw(amount: number) {
    if (amount > this.state.balance) throw new Error('no funds')
    return this.deposit(-amount)
  }
  /** Changes nothing while the account is empty, and has a large result. */
  clear() {
    return String(this.state.balance).padEnd(10_000 + this.open(0))
  }
  balance() {
    return this.state.balance
  }
}

class Clerk extends Actor {
  work() {
    const account = this.context.actor(Account, 'ada')
    return Promise.all([outcomeOf(account.deposit(1)), account.open(100)])
  }
}

class Auditor extends Actor {
  async work() {
    const account = this.context.actor('Account', 'ada')
    const [before] = await Promise.all([account['balance']!(), account['deposit']!(5)])
    return before
  }
}

const actors = { Account, Clerk }

test('[write-awaits-unrecorded]: a rerun does not make a refused write after the creation', {
  tags: 'night',
}, async () => {
  await everyCrash({ actors }, async (mesh) => {
    expect(await mesh.actor(Clerk, 'one').work()).toEqual(['NOT_FOUND', 100])
  })
})

test('[write-awaits-unrecorded]: a read of a caller without the class does not see its later write', async () => {
  const peers = [{ actors }, { actors }, { actors: { Auditor } }, { actors: { Auditor } }]
  await everyCrash({ peers, only: (crash) => /^before \d+$/.test(crash) }, async (mesh) => {
    await mesh.actor(Account, 'ada').open(0)
    expect(await mesh.actor(Auditor, 'one').work()).toBe(0)
  })
})

test('[earlier-answers-go-first]: a write with a large answer and no change stays before the next', async () => {
  await everyCrash({ actors, only: (crash) => /^after \d+$/.test(crash) }, async (mesh) => {
    const account = mesh.actor(Account, 'ada')
    await account.open(0)
    const [before] = await Promise.all([account.clear(), account.deposit(9)])
    expect([before.trim(), await account.balance()]).toEqual(['0', 9])
  })
})

test.each(['deposit', 'depositAtomically', 'depositAndTell'] as const)(
  '[earlier-answers-go-first]: writes that have thrown or changed nothing stay before %s',
  { tags: 'night' },
  async (method) => {
    await everyCrash({ actors }, async (mesh) => {
      const account = mesh.actor(Account, 'ada')
      await account.open(0)
      const outcomes = await Promise.all(
        [account.withdraw(5), account.empty(), account[method](9)].map(outcomeOf),
      )
      expect([...outcomes, await account.balance()]).toEqual(['ACTOR_ERROR', 0, 9, 9])
    })
  },
)

class Diary extends Actor {
  override state = { count: 0, strays: [] as number[] }
  note(n: number) {
    if (n !== this.state.count++) this.state.strays.push(n)
  }
  async ponder(n: number, ms: number) {
    this.note(n)
    await new Promise((resolve) => setTimeout(resolve, ms))
  }
}

test.for([
  ['leaves', 1],
  ['crashes', 1],
  ['crashes', 400],
] as const)('[moved-calls-go-together]: the host %s, with %i calls at a time', async ([way, burst]) => {
  const mesh = await createTestMesh({ peers: 3, actors: { Diary }, log() {} })
  onTestFinished(() => mesh.close())
  await mesh.actor(Diary, 'ada').note(0)
  const host = mesh.hostOf(mesh.actor(Diary, 'ada'))
  const caller = mesh.peer(mesh.peers.find((peer) => peer !== host)!)
  const diary = caller.actor(Diary, 'ada')
  const calls: Promise<void>[] = []
  let hasMoved = false
  const call = (): void => {
    for (let n = 0; n < burst; n++) calls.push(diary.note(calls.length + 1))
  }
  ;(caller as PeerNode).peer.driver.onRegistry(call)
  const ended = way === 'leaves' ? mesh.peer(host).leave() : mesh.crash(host)
  const moved = ended.then(() => calls.at(-1)).finally(() => (hasMoved = true))
  for (let round = 0; !hasMoved || round < 100; round++) {
    if (burst === 1 || round < 3) call()
    await mesh.advance(5)
  }
  await Promise.all([moved, ...calls])
  expect(await caller.states(Diary, ['ada'])).toMatchObject([{ strays: [] }])
})
