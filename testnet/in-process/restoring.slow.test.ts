// Actors go back to a time, as an app sees it. sim/restoring.slow.test.ts has the archive, and moments in the middle of transfers.

import { expect, onTestFinished, test, vi } from 'vitest'
import type { RestoreActorsOptions } from '../../node/api/restoring.ts'
import { Actor, type ActorClass, unique } from '../../node/index.ts'
import { createTestMesh, type TestMeshOptions } from './index.ts'

const started = vi.fn()

class Account extends Actor<{ cents: number; email?: string }> {
  static readonly options = { idleMs: 1000 }
  static readonly indexes = { email: unique((s: { email?: string }) => s.email) }
  override state: { cents: number; email?: string } = { cents: 0 }
  protected override onActivate() {
    started()
  }
  pay(cents: number) {
    this.state.cents += cents
  }
  use(email: string) {
    this.state.email = email
  }
  payLater(ms: number) {
    this.schedule.after(ms, this.pay, 1)
  }
}

class Spoiling extends Account {
  override pay(cents: number) {
    this.state.cents = cents
  }
}

class Visits extends Actor<{ count: number }> {
  override state = { count: 0 }
  add() {
    return ++this.state.count
  }
}

async function stage(options: Partial<TestMeshOptions> = {}, type: ActorClass = Account) {
  const mesh = await createTestMesh({ actors: { Account: type, Visits }, peers: 1, ...options })
  onTestFinished(() => mesh.close())
  const account = (name: string) => mesh.actor('Account', name) as never as Account
  return {
    mesh,
    account,
    pay: (names: string, cents: number) => Promise.all([...names].map((name) => account(name).pay(cents))),
    deploy: (Account: ActorClass) => mesh.deploy({ actors: { Account, Visits } }),
    restore: (options: RestoreActorsOptions) => mesh.node.admin.actors.restore('Account', options),
    states: (names: string) => mesh.node.states('Account', [...names]) as Promise<Account['state'][]>,
    async cents(names: string) {
      return (await this.states(names)).map((state) => state?.cents)
    },
    /** A time with a quiet minute on both sides. */
    async mark(): Promise<number> {
      await mesh.advance('2m')
      const { now } = mesh
      await mesh.advance('1m')
      return now
    },
  }
}

test.each([
  ['one peer', { peers: 1 }],
  ['three peers', { peers: 3 }],
])(
  'a bad release is mended after its rollback, while other types keep their changes: %s',
  async (_, options) => {
    const it = await stage(options)
    const { mesh, pay, restore } = it
    await pay('abcde', 500)
    const at = await it.mark()
    await it.deploy(Spoiling)
    await pay('abcn', 1)
    await mesh.node.deleteActor('Account', 'd')
    await mesh.actor(Visits, 'home').add()
    await it.deploy(Account)
    const plan = await restore({ at, dryRun: true })
    expect(await it.cents('abcden')).toEqual([1, 1, 1, undefined, 500, 1])
    const done = await restore({ at })
    expect(done).toEqual({ ...plan, undoAt: expect.any(Number) })
    expect(done).toMatchObject({
      at,
      changed: { count: 3 },
      broughtBack: { first: ['d'] },
      createdSince: { first: ['n'] },
      unchanged: { first: ['e'] },
      failed: { count: 0 },
    })
    expect(done.examples[0]).toEqual({ name: 'a', field: 'cents', before: '1', after: '500' })
    expect(await it.cents('abcden')).toEqual([500, 500, 500, 500, 500, 1])
    expect(await mesh.actor(Visits, 'home').add()).toBe(2)

    await mesh.advance('1m')
    started.mockClear()
    expect(await restore({ at })).toMatchObject({ changed: { count: 0 }, unchanged: { count: 5 } })
    expect(started).not.toHaveBeenCalled()
    await restore({ at: done.undoAt, deleteCreated: true })
    expect(await it.cents('abcden')).toEqual([1, 1, 1, undefined, 500, 1])
  },
)

test('a name, a prefix and bounds choose the actors', async () => {
  const { account, mark, restore } = await stage()
  const names = ['a', 'ab', 'a\u{1f600}', 'b', 'c']
  for (const name of names) await account(name).pay(1)
  const at = await mark()
  const chosen = async (range: RestoreActorsOptions) => (await restore({ at, ...range })).unchanged.first
  expect(await chosen({})).toEqual(names)
  expect(await chosen({ name: 'a' })).toEqual(['a'])
  expect(await chosen({ prefix: 'a' })).toEqual(names.slice(0, 3))
  expect(await chosen({ prefix: 'a', gt: 'a' })).toEqual(names.slice(1, 3))
  expect(await chosen({ gte: 'b', lte: 'c' })).toEqual(['b', 'c'])
  expect(await chosen({ gte: 'b', lt: 'c' })).toEqual(['b'])
  expect(await chosen({ gte: 'c', lt: 'b' })).toEqual([])
})

test.each([
  ['hashed', Account],
  [
    'dedicated',
    class extends Account {
      static override readonly options = { idleMs: 1000, resources: {} }
    },
  ],
])('an actor that was stopped, or deleted and made again, gets its alarm back: %s', async (_, type) => {
  const it = await stage({ peers: 3 }, type)
  for (const name of 'ab') await it.account(name).payLater(3600_000)
  await it.pay('c', 1)
  await it.mesh.node.deleteActor('Account', 'c')
  const at = await it.mark()
  await it.mesh.node.deleteActor('Account', 'a', { keepName: true })
  await it.mesh.node.deleteActor('Account', 'b')
  await it.pay('bc', 70)
  await it.restore({ at, deleteCreated: true })
  await it.restore({ at, deleteCreated: true })
  await it.mesh.advance('2h')
  expect(await it.cents('abc')).toEqual([1, 1, undefined])
})

test.each(['awake', 'asleep'])(
  '[swaps-go-together]: unique values go back in any order, unless an outsider has them: %s',
  async (how) => {
    const { mesh, account, mark, restore, states } = await stage({ peers: 3 })
    const use = async (...steps: string[]) => {
      for (const [name, email] of steps) await account(name!).use(email!)
    }
    await use('a1', 'b2', 'c3', 'd4', 'e5', 'f6')
    const at = await mark()
    await use('a0', 'b1', 'a2') // a swap
    await use('c7', 'd3') // a chain
    await use('f8', 'z6', 'e9', 'f5') // e waits for f, whose value an outsider has
    if (how === 'asleep') await mesh.advance('1m')
    const { failed, changed } = await restore({ at, lt: 'z' })
    expect(failed.first.map(({ name, code }) => `${name} ${code}`).sort()).toEqual(['e TAKEN', 'f TAKEN'])
    expect(changed.count).toBe(4)
    expect((await states('abcdefz')).map(({ email }) => email).join('')).toBe('1234956')
    await expect(restore({ at, name: 'f' })).rejects.toMatchObject({ code: 'TAKEN' })
    expect((await restore({ at, deleteCreated: true })).failed.count).toBe(0)
    expect(await mesh.node.index(Account, 'email').get('6')).toMatchObject({ name: 'f' })
  },
)

test('changes that relaxed durability has not written yet are taken back, too', async () => {
  class Relaxed extends Account {
    static override readonly options = { idleMs: 0, durability: { everyMs: 30_000 } }
  }
  const it = await stage({}, Relaxed)
  await it.pay('a', 5)
  const at = await it.mark()
  await it.pay('a', 1)
  await it.restore({ at })
  expect(await it.cents('a')).toEqual([5])
})

test('a watch sees that its actor goes back', async () => {
  class Meter extends Actor<{ count: number }> {
    static readonly options = { methods: { count: { read: true } } }
    override state = { count: 0 }
    add() {
      this.state.count++
    }
    count() {
      return this.state.count
    }
  }
  const { mesh, mark } = await stage({ peers: 3, actors: { Meter } })
  for (const name of ['a', 'b', 'c']) await mesh.node.createActor(Meter, name)
  const at = await mark()
  const ref = mesh.node.actor(Meter, 'a')
  await ref.add()
  const counts = ref.watch.count()[Symbol.asyncIterator]()
  expect((await counts.next()).value).toBe(1)
  expect(await mesh.node.admin.actors.restore(Meter, { at })).toMatchObject({
    changed: { count: 1 },
    unchanged: { count: 2 },
  })
  expect((await counts.next()).value).toBe(0)
  await counts.return?.()
})

test('an actor that cannot start with its spoiled state is mended', async () => {
  class Fussy extends Account {
    protected override onActivate() {
      if (this.state.cents < 0) throw new Error('in debt')
    }
  }
  const it = await stage({ log: () => {} }, Fussy)
  await it.pay('a', 5)
  const at = await it.mark()
  await it.pay('a', -9)
  await it.mesh.advance('1m')
  await expect(it.pay('a', 0)).rejects.toThrow('in debt')
  await it.restore({ at })
  await it.pay('a', 1)
  expect(await it.cents('a')).toEqual([6])
})

test('an earlier version is migrated, and a later one is refused with advice that works', async () => {
  const second = (factor: number) =>
    class extends Account {
      static readonly version = 1
      static migrate = ({ cents }: Account['state']) => ({ cents: cents * factor })
      static downgrade = ({ cents }: Account['state']) => ({ cents: cents / factor })
    }
  const it = await stage()
  await it.pay('a', 5)
  const at = await it.mark()
  await it.deploy(second(0))
  await it.mesh.restart(0, { actors: { Account, Visits } })
  await expect(it.restore({ at })).rejects.toThrow('Start a host whose class has version 1')
  await it.deploy(second(10))
  await it.restore({ at })
  expect(await it.cents('a')).toEqual([50])
  expect((await it.mesh.peer(0).admin.actors.restore('Account', { at })).unchanged.count).toBe(1)

  const later = await it.mark()
  await it.mesh.node.admin.actors.migrate('Account', { to: 0 })
  await it.deploy(Account)
  expect((await it.restore({ at: later, dryRun: true })).failed.first).toMatchObject([
    { name: 'a', why: expect.stringContaining('has version 1, but the hosts have version 0') },
  ])
})

test('[missing-log-is-no-absence]: a time whose logs are gone is refused, and nothing changes', async () => {
  const it = await stage()
  await it.pay('ab', 5)
  const at = await it.mark()
  await it.pay('a', 1)
  await it.mesh.node.admin.actors.erase({ all: true })
  await expect(it.restore({ at, deleteCreated: true })).rejects.toMatchObject({
    code: 'BAD_INPUT',
    message: expect.stringMatching(/is gone.*Nothing was changed.*retains/),
  })
  expect(await it.cents('ab')).toEqual([6, 5])
})

test('bad input is refused', async () => {
  const { mesh, restore } = await stage()
  const at = mesh.now
  await expect(restore({})).rejects.toThrow('give a time')
  await expect(restore({ at: at + 3600_000 })).rejects.toThrow('in the future')
  await expect(restore({ at: at - 3600_000 })).rejects.toThrow('did not exist yet')
  await expect(restore({ at, names: ['a'] } as never)).rejects.toThrow('options.names does not exist')
  await expect(mesh.node.admin.actors.restore('Acount', { at })).rejects.toThrow(
    'no running host has the class',
  )
  await expect(mesh.node.admin.actors.restore('mesh:kv', { at })).rejects.toThrow(
    'key-value store cannot go back',
  )
})

test('the day of history outlasts a deployment right after the clocks have jumped ahead', async () => {
  const { mesh, pay, deploy, restore, states } = await stage({ peers: 3 })
  await pay('abcdef', 1)
  await mesh.advance('3 days')
  const at = mesh.now
  await mesh.advance('10s')
  await pay('abcdef', 1)
  await deploy(Account)
  await mesh.advance('1h')
  await restore({ at })
  expect(await states('af')).toEqual([{ cents: 1 }, { cents: 1 }])
})

test.each(['awake', 'asleep'])(
  "a restore takes back the constructor's arguments of an actor that is %s",
  async (phase) => {
    class Wallet extends Actor {
      readonly #currency: string
      constructor(currency = 'none') {
        super()
        this.#currency = currency
      }
      currency() {
        return this.#currency
      }
    }
    const { mesh, mark, restore } = await stage({}, Wallet)
    const { admin } = mesh.node
    const currencies = () => Promise.all([...'ab'].map((name) => mesh.actor(Wallet, name).currency()))
    await mesh.actor(Wallet, 'a', 'EUR').currency()
    await mesh.actor(Wallet, 'b').currency()
    const at = await mark()
    for (const name of 'ab') {
      await mesh.node.deleteActor(Wallet, name)
      await mesh.actor(Wallet, name, 'JPY').currency()
    }
    const { record } = await admin.actors.state(Wallet, 'a')
    if (phase === 'asleep') await mesh.advance('1h')

    expect(await restore({ at })).toMatchObject({ changed: { count: 2 } })
    expect(await currencies()).toEqual(['EUR', 'none'])
    expect(await restore({ at })).toMatchObject({ unchanged: { count: 2 } })
    const { records } = await admin.actors.history(Wallet, 'a')
    expect(records.find(({ kind }) => kind === 'restore')?.method).toBe('backup')
    await restore({ name: 'a', record })
    expect(await currencies()).toEqual(['JPY', 'none'])
  },
)

/** Ada gives Bob a coin, which he cannot take until `mend` is called. */
async function stageStuckGift() {
  let isBroken = true
  class Payer extends Account {
    async give(to: string) {
      this.state.cents -= 1
      await this.context.actor(Payer, to).send.take()
    }
    take() {
      if (isBroken) throw new Error('broken')
      this.state.cents += 1
    }
  }
  const it = await stage({ log: () => {} }, Payer)
  const { mesh } = it
  const { deadLetters } = mesh.node.admin
  await it.pay('ab', 5)
  await mesh.actor(Payer, 'a').give('b')
  await mesh.advance('3s')
  return {
    ...it,
    mend() {
      isBroken = false
    },
    async retryAll() {
      await deadLetters.retry((await deadLetters.list()).map(({ id }) => id))
      await mesh.advance('3s')
    },
  }
}

test('a send that has become a dead letter is left to its retry, and so arrives once', async () => {
  const { mesh, restore, states, mend, retryAll } = await stageStuckGift()
  const at = mesh.now
  await mesh.advance('10m')
  mend()

  expect(await restore({ at })).toMatchObject({
    sentAgain: { count: 0 },
    stillUnderWay: { first: [{ from: 'a', to: 'b', method: 'take' }] },
  })
  await retryAll()
  expect(await states('ab')).toEqual([{ cents: 4 }, { cents: 6 }])
})

test.each(['kept', 'being retried'])(
  'a letter that was %s, and was delivered since, comes back once',
  async (phase) => {
    const it = await stageStuckGift()
    const { mesh, restore, retryAll } = it
    const whileSent = mesh.now
    await mesh.advance('10m')
    if (phase === 'being retried') await retryAll()
    const at = mesh.now
    await mesh.advance('3s')
    it.mend()
    await retryAll()
    await mesh.advance('10m')
    expect(await it.cents('ab')).toEqual([4, 6])

    for (const time of [at, at, whileSent]) {
      await restore({ at: time })
      expect(await mesh.node.admin.deadLetters.list()).toMatchObject([{ name: 'b', from: { name: 'a' } }])
      expect(await it.cents('ab')).toEqual([4, 5])
    }
    await retryAll()
    expect(await it.cents('ab')).toEqual([4, 6])
  },
)

test('in the midst of a rollback, a restore and its undoing say what the newer version needs', async () => {
  class Newer extends Account {
    static readonly version = 1
    static migrate = (state: object) => state
    static downgrade = (state: object) => state
  }
  const it = await stage({ peers: 3 }, Newer)
  const { mesh } = it
  await it.pay('a', 1)
  const at = await it.mark()
  await it.pay('a', 1)
  await mesh.restart(0, { actors: { Account, Visits } })
  const { actors } = mesh.node.admin
  await actors.migrate('Account', { to: 0 })
  expect(await it.cents('a')).toEqual([2])

  await expect(it.restore({ at, name: 'a' })).rejects.toThrow('Choose a time before that release')
  await expect(actors.migrate('Account', { to: 1 })).rejects.toThrow('put its release on those hosts')
  await it.deploy(Newer)
  expect(await actors.migrate('Account', { to: 1 })).toMatchObject({ version: 1, phase: 'done' })
  await it.restore({ at })
  expect(await it.cents('a')).toEqual([1])
})
