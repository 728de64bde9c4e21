// Transactions, as an app sees them. sim/transactions/ tries them under faults.

import { AsyncLocalStorage } from 'node:async_hooks'
import { describe, expect, onTestFinished, test } from 'vitest'
import {
  Actor,
  index,
  type MeshNode,
  PublicError,
  type Transaction,
  unique,
  type Workflow,
} from '../../node/index.ts'
import { createTestMesh, type TestMesh } from './index.ts'

class Purse extends Actor {
  static readonly options = {
    methods: {
      give: { transaction: true },
      giveAll: { transaction: true },
      run: { transaction: true },
      sum: { transaction: true, read: true },
      coins: { read: true },
      log: { read: true },
      alarms: { read: true },
    },
  }
  override state = { coins: 10, log: [] as string[] }
  coins(): number {
    return this.state.coins
  }
  log(): readonly string[] {
    return this.state.log
  }
  alarms(): number {
    return this.schedule.list().length
  }
  put(coins: number): number {
    if (this.state.coins + coins < 0) throw new PublicError('EMPTY', 'too few coins')
    this.state.coins += coins
    return this.state.coins
  }
  note(text: string): void {
    this.state.log.push(text)
  }
  async give(to: string, coins: number): Promise<number> {
    await this.context.actor(Purse, to).put(coins)
    return this.put(-coins)
  }
  async plainGive(to: string, coins: number): Promise<number> {
    await this.context.actor(Purse, to).put(coins)
    return this.put(-coins)
  }
  async giveAll(names: readonly string[]): Promise<void> {
    await Promise.all(names.map((name) => this.context.actor(Purse, name).put(1)))
    this.put(-names.length)
  }
  async sum(names: readonly string[]): Promise<number> {
    let sum = this.state.coins
    for (const name of names) sum += await this.context.actor(Purse, name).coins()
    return sum
  }
  /** These run the code of the test: as a transaction, and as an ordinary method. */
  run(script: number): Promise<unknown> {
    return scripts[script]!(this)
  }
  plain(script: number): Promise<unknown> {
    return scripts[script]!(this)
  }
  purse(name: string) {
    return this.context.actor(Purse, name)
  }
  later(to: string): void {
    void this.purse(to).send.note('sent')
    this.schedule.after(1000, this.note, 'alarm')
    this.workflows.start('w', this.flow)
  }
  async flow(flow: Workflow): Promise<void> {
    await flow.turn('note', () => this.note('workflow'))
  }
}

const scripts: ((self: Purse) => Promise<unknown>)[] = []
const script = (code: (typeof scripts)[number]): number => scripts.push(code) - 1

class User extends Actor {
  static readonly options = {
    methods: {
      join: { creates: true },
      handle: { read: true },
      swap: { transaction: true },
      leave: { transaction: true },
      takeAndFind: { transaction: true },
    },
  }
  static readonly indexes = { handle: unique((state: { handle: string }) => state.handle) }
  override state = { handle: '' }
  join(handle: string): void {
    this.state.handle = handle
  }
  handle(): string {
    return this.state.handle
  }
  rename(handle: string): string {
    const old = this.state.handle
    this.state.handle = handle
    return old
  }
  async swap(other: string): Promise<void> {
    this.state.handle = await this.context.actor(User, other).rename(this.state.handle)
  }
  async takeAndFind(handle: string): Promise<string | undefined> {
    this.state.handle = handle
    return (await this.context.index(User, 'handle').get(handle))?.name
  }
  async leave(): Promise<void> {
    const { rows } = await this.context.index(Post, 'byAuthor').page({ prefix: [this.context.name] })
    for (const { name } of rows) await this.context.actor(Post, name).remove()
    this.context.deleteSelf()
  }
}

class Post extends Actor {
  static readonly options = { methods: { write: { creates: true, transaction: true } } }
  static readonly indexes = { byAuthor: index((state: { author: string }) => ({ key: state.author })) }
  override state = { author: '' }
  async write(author: string): Promise<void> {
    this.state.author = author
    await this.context.actor(User, author).handle()
  }
  remove(): void {
    this.context.deleteSelf()
  }
}

class Legacy extends Actor {
  count = 0
  getState() {
    return { count: this.count }
  }
  loadState({ count }: { count: number }): void {
    this.count = count
  }
  add(): void {
    this.count++
  }
}

class Plan extends Actor {
  override state = { used: 0 }
  take(): void {
    if (this.state.used === 2) throw new PublicError('FULL', 'This plan has two projects.')
    this.state.used++
  }
}

class Project extends Actor {
  static readonly options = { methods: { open: { transaction: true } } }
  static readonly indexes = { slug: unique((state: { slug: string }) => state.slug) }
  override state = { slug: '' }
  async open(slug: string): Promise<void> {
    this.state.slug = slug
    await this.context.actor(Plan, 'small').take()
  }
}

async function meshOf(peers: number, more: { patienceMs?: number } = {}): Promise<TestMesh> {
  const mesh = await createTestMesh({
    peers,
    ...more,
    actors: { Purse, User, Post, Legacy, Plan, Project },
    log: () => {},
  })
  onTestFinished(() => mesh.close())
  return mesh
}

const coinsOf = ({ actor }: Pick<MeshNode, 'actor'>, names: string): Promise<number[]> =>
  Promise.all([...names].map((name) => actor(Purse, name).coins()))

const codeOf = (work: Promise<unknown>): Promise<unknown> =>
  work.then(
    () => 'ok',
    (error) => error.code ?? error.message,
  )

describe.each([1, 3])('with %i peers', (peers) => {
  test('a method changes both actors, or neither', async () => {
    const mesh = await meshOf(peers)
    const ada = mesh.actor(Purse, 'a')
    expect(await ada.give('b', 4)).toBe(6)
    expect(await codeOf(ada.give('b', 7))).toBe('EMPTY')
    expect(await codeOf(ada.give('c', 7))).toBe('EMPTY')
    expect(await coinsOf(mesh, 'abc')).toEqual([6, 14, 10])
    expect(await mesh.node.hasActor(Purse, 'c')).toBe(false)
  })

  test('sends, alarms and workflows of any participant begin only with the commit', async () => {
    const mesh = await meshOf(peers)
    const begin = (fails: boolean) =>
      script(async (self) => {
        await self.purse('b').later('c')
        expect(await self.purse('b').alarms()).toBe(1)
        if (fails) throw new Error('no')
      })
    expect(await codeOf(mesh.actor(Purse, 'a').run(begin(true)))).toBe('ACTOR_ERROR')
    await mesh.advance('5s')
    expect([await mesh.actor(Purse, 'b').log(), await mesh.actor(Purse, 'c').log()]).toEqual([[], []])
    await mesh.actor(Purse, 'a').run(begin(false))
    await mesh.advance('5s')
    expect(await mesh.actor(Purse, 'b').log()).toEqual(['workflow', 'alarm'])
    expect(await mesh.actor(Purse, 'c').log()).toEqual(['sent'])
  })

  test('later calls see the earlier ones, and plain reads do not', async () => {
    const mesh = await meshOf(peers)
    const [reached, goOn] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const running = mesh.node.transaction(async (tx) => {
      const bob = tx.actor(Purse, 'b')
      await bob.put(1)
      await bob.note('one')
      await bob.put(2)
      reached.resolve()
      await goOn.promise
      return [await bob.coins(), await bob.log()]
    })
    await reached.promise
    expect(await coinsOf(mesh, 'b')).toEqual([10])
    goOn.resolve()
    expect(await running).toEqual([13, ['one']])
    expect([await coinsOf(mesh, 'b'), await mesh.actor(Purse, 'b').log()]).toEqual([[13], ['one']])
  })

  test('[wound-wait]: crossing transfers all succeed, and each sum beside them is right', async () => {
    const mesh = await meshOf(peers)
    const names = [...'abcd']
    await Promise.all(names.map((name) => mesh.actor(Purse, name).put(990)))
    const pair = (n: number) => [names[n % 4]!, names[(n + 1 + ((n >> 2) % 3)) % 4]!] as const
    const work = Array.from({ length: 60 }, (_, n) => {
      const [from, to] = pair(n)
      if (n % 5 === 0) return mesh.actor(Purse, from).sum(names.filter((name) => name !== from))
      if (n % 2 === 0)
        return mesh
          .actor(Purse, from)
          .give(to, n)
          .then(() => 4000)
      return mesh.node.transaction(async (tx) => {
        await tx.actor(Purse, from).put(-n)
        await tx.actor(Purse, to).put(n)
        return 4000
      })
    })
    expect(new Set(await Promise.all(work))).toEqual(new Set([4000]))
    expect((await coinsOf(mesh, 'abcd')).reduce((a, b) => a + b)).toBe(4000)
  })

  test('[obstacle-comes-first]: a stream of plain calls in the other direction neither fails nor starves it', async () => {
    const mesh = await meshOf(peers)
    await Promise.all([mesh.actor(Purse, 'a').put(0), mesh.actor(Purse, 'b').put(100_000)])
    let isDone = false
    const stream = async (): Promise<void> => {
      while (!isDone) await mesh.actor(Purse, 'b').plainGive('a', 1)
    }
    const streams = Promise.all([stream(), stream(), stream()])
    for (let n = 0; n < 5; n++) await mesh.actor(Purse, 'a').give('b', 1)
    isDone = true
    await streams
  })

  test('[attempts-keep-order]: the calls of one caller keep their order through conflicts', async () => {
    const mesh = await meshOf(peers)
    const noting = (n: number, other: string) =>
      script(async (self) => {
        await self.purse(other).put(1)
        self.note(`${n}`)
      })
    const numbers = Array.from({ length: 12 }, (_, n) => n)
    await Promise.all(
      numbers.flatMap((n) => [
        mesh.actor(Purse, 'a').run(noting(n, 'b')),
        n % 3 ? mesh.actor(Purse, 'b').run(noting(n, 'a')) : mesh.actor(Purse, 'b').note(`${n}`),
      ]),
    )
    for (const name of 'ab') expect(await mesh.actor(Purse, name).log()).toEqual(numbers.map(String))
  })

  test('two users swap their unique names, and a third cannot take one', async () => {
    const mesh = await meshOf(peers)
    const [ada, bob] = [mesh.actor(User, 'ada'), mesh.actor(User, 'bob')]
    await Promise.all([ada.join('x'), bob.join('y')])
    const [, third] = await Promise.all([ada.swap('bob'), codeOf(mesh.actor(User, 'eve').join('y'))])
    expect([await ada.handle(), await bob.handle(), third]).toEqual(['y', 'x', 'TAKEN'])
    const { rows } = await mesh.node.index(User, 'handle').page()
    expect(rows.map(({ key, name }) => [key, name])).toEqual([
      ['x', 'bob'],
      ['y', 'ada'],
    ])
  })

  test('a value that is taken, or given twice, fails the whole transaction', async () => {
    const mesh = await meshOf(peers)
    await mesh.actor(User, 'ada').join('x')
    const join = (one: string, other: string) =>
      mesh.node.transaction(async (tx) => {
        await tx.actor(Purse, 'f').put(1)
        await tx.actor(User, 'bob').join(one)
        await tx.actor(User, 'eve').join(other)
      })
    await expect(join('y', 'x')).rejects.toMatchObject({ code: 'TAKEN', index: 'handle' })
    await expect(join('y', 'y')).rejects.toMatchObject({ code: 'TAKEN', index: 'handle' })
    expect([await coinsOf(mesh, 'f'), await mesh.node.hasActor(User, 'bob')]).toEqual([[10], false])
    await join('y', 'z')
  })

  test('a taken name uses up no quota, and a full quota takes no name', async () => {
    const mesh = await meshOf(peers)
    const codes: unknown[] = []
    for (const slug of 'aabc') codes.push(await codeOf(mesh.actor(Project, crypto.randomUUID()).open(slug)))
    expect(codes).toEqual(['ok', 'TAKEN', 'ok', 'FULL'])
    expect(await mesh.node.index(Project, 'slug').count()).toBe(2)
  })

  test('of two transactions that want the same two values, one gets both', async () => {
    const mesh = await meshOf(peers)
    const join = (x: string, y: string) =>
      mesh.node.transaction((tx) => Promise.all([tx.actor(User, x).join('x'), tx.actor(User, y).join('y')]))
    const codes = await Promise.all([codeOf(join('a', 'd')), codeOf(join('b', 'c'))])
    expect(codes.sort()).toEqual(['TAKEN', 'ok'])
  })

  test('a lookup by a unique key sees the changes of its transaction', async () => {
    const mesh = await meshOf(peers)
    await Promise.all([mesh.actor(User, 'ada').join('x'), mesh.actor(User, 'eve').join('e')])
    const seen = await mesh.node.transaction(async (tx) => {
      const find = async (handle: string) => (await tx.index(User, 'handle').get(handle))?.name
      await tx.actor(User, 'ada').rename('y')
      await tx.actor(User, 'bob').join('z')
      await tx.deleteActor(User, 'eve')
      const exist = [await tx.hasActor(User, 'bob'), await tx.hasActor(User, 'eve')]
      return [...(await Promise.all([...'xyze'].map(find))), ...exist]
    })
    expect(seen).toEqual([undefined, 'ada', 'bob', undefined, true, false])
    expect(await mesh.actor(User, 'ada').takeAndFind('w')).toBe('ada')
    expect(await mesh.node.hasActor(User, 'eve')).toBe(false)
  })

  test('a post that races with the deletion of its author is refused or deleted', async () => {
    const mesh = await meshOf(peers)
    const outcomes = new Set<boolean>()
    for (let round = 0; round < 6; round++) {
      const author = mesh.actor(User, `author ${round}`)
      const names = [0, 1, 2].map((n) => `${round}.${n}`)
      await author.join(`${round}`)
      const write = (name: string) => codeOf(mesh.actor(Post, name).write(`author ${round}`))
      const posts = names.map(write)
      if (round % 2) await Promise.race(posts)
      await author.leave()
      for (const code of await Promise.all(posts)) outcomes.add(code === 'ok')
      for (const name of names) expect(await mesh.node.hasActor(Post, name)).toBe(false)
    }
    expect(outcomes.size).toBe(2)
  })

  test('an actor that was found absent has to be absent at the commit', async () => {
    const mesh = await meshOf(peers)
    const unlessOther = (own: string, other: string) =>
      mesh.node.transaction(async (tx) => {
        if (!(await tx.hasActor(User, other))) await tx.actor(User, own).join('')
      })
    await Promise.all([unlessOther('a', 'b'), unlessOther('b', 'a')])
    const exist = await Promise.all([mesh.node.hasActor(User, 'a'), mesh.node.hasActor(User, 'b')])
    expect(exist.sort()).toEqual([false, true])
  })

  test('an idempotency key covers the whole, for a method and for a function', async () => {
    const mesh = await meshOf(peers)
    const give = () => mesh.actor(Purse, 'a').with({ idempotencyKey: 'k' }).give('b', 1)
    const work = async (tx: Transaction) => {
      await tx.actor(Purse, 'b').send.note('sent')
      return tx.actor(Purse, crypto.randomUUID()).give('b', 10)
    }
    const run = () => mesh.node.transaction(work, { idempotencyKey: 'k', name: 'give', args: ['b', 10] })
    expect(await Promise.all([give(), give(), run(), run()])).toEqual([9, 9, 0, 0])
    await mesh.deploy()
    expect([await give(), await run()]).toEqual([9, 0])
    expect([await coinsOf(mesh, 'ab'), await mesh.actor(Purse, 'b').log()]).toEqual([[9, 21], ['sent']])
    await mesh.advance('25 hours')
    await run()
    expect(await coinsOf(mesh, 'b')).toEqual([31])
  })
})

describe('[obstacle-comes-first], while an attempt takes its first locks', () => {
  const patient = { timeoutMs: 60_000 }

  /** A call that waits in the middle until the test lets it go on. */
  function paused(call: (script: number) => Promise<unknown>, first?: string, then?: string) {
    const { promise, resolve: goOn } = Promise.withResolvers<void>()
    const code = script(async (self) => {
      if (first) await self.purse(first).put(1)
      await promise
      if (then) await self.purse(then).put(1)
    })
    return { goOn, ended: codeOf(call(code)) }
  }

  async function pass(mesh: TestMesh, seconds: number): Promise<void> {
    for (const end = mesh.now + seconds * 1000; mesh.now < end;) await mesh.advance(100)
  }

  test('a long wait for the obstacle does not count as slow code', async () => {
    const mesh = await meshOf(3, { patienceMs: 10 })
    const holder = paused(mesh.actor(Purse, 'b').with(patient).plain)
    await pass(mesh, 1)
    const giving = codeOf(mesh.actor(Purse, 'a').with(patient).give('b', 1))
    await pass(mesh, 12)
    holder.goOn()
    expect([await holder.ended, await giving]).toEqual(['ok', 'ok'])
  })

  test('it gives way to a plain call that has taken its root meanwhile', async () => {
    const mesh = await meshOf(3, { patienceMs: 10 })
    const holder = paused(mesh.actor(Purse, 'b').with(patient).plain)
    await pass(mesh, 1)
    const giving = codeOf(mesh.actor(Purse, 'a').with(patient).give('b', 1))
    await pass(mesh, 6)
    const rival = paused(mesh.peer(0).actor(Purse, 'a').with(patient).plain, undefined, 'b')
    await pass(mesh, 0.5)
    holder.goOn()
    await pass(mesh, 0.5)
    rival.goOn()
    expect([await holder.ended, await rival.ended, await giving]).toEqual(['ok', 'ok', 'ok'])
  })

  test('if its caller is in the deadlock and it holds nothing, another transaction gives way', async () => {
    const mesh = await meshOf(3, { patienceMs: 10 })
    // The choice among equal victims depends on their hosts.
    for (const names of ['abcd', 'efgh', 'ijkl', 'mnop', 'qrst', 'uvwx']) {
      const [caller, root, obstacle, other] = [...names] as [string, string, string, string]
      const older = paused(mesh.actor(Purse, other).run, obstacle, caller)
      await pass(mesh, 0.5)
      const giving = codeOf(
        mesh.actor(Purse, caller).plain(script((self) => self.purse(root).give(obstacle, 1))),
      )
      await pass(mesh, 0.5)
      older.goOn()
      expect([await older.ended, await giving]).toEqual(['ok', 'ok'])
    }
  })
})

describe('[no-half-call-commits]', () => {
  test('the error of a call that has changed nothing can be caught', async () => {
    const mesh = await meshOf(3)
    await mesh.node.transaction(async (tx) => {
      await tx.actor(Purse, 'a').put(1)
      expect(await codeOf(tx.actor(Purse, 'a').put(-20))).toBe('EMPTY')
      expect(await codeOf(tx.actor(User, 'nobody').handle())).toBe('NOT_FOUND')
    })
    expect(await coinsOf(mesh, 'a')).toEqual([11])
  })

  test('the error of a method that has changed a third actor cannot', async () => {
    const mesh = await meshOf(3)
    const half = mesh.node.transaction((tx) => codeOf(tx.actor(Purse, 'a').give('b', 20)))
    expect(await codeOf(half)).toBe('EMPTY')
    expect(await coinsOf(mesh, 'ab')).toEqual([10, 10])
  })

  test('a call that is not awaited fails it, and code that goes on after its end makes no call', async () => {
    const mesh = await meshOf(3)
    const late: Promise<unknown>[] = []
    const forgetful = mesh.node.transaction((tx) => {
      late.push(codeOf(tx.actor(Purse, 'a').put(1)).then(() => codeOf(tx.actor(Purse, 'b').put(1))))
    })
    await expect(forgetful).rejects.toThrow('did not await its call of Purse/a.put')
    const slow = Promise.withResolvers<void>()
    const leaving = script(async (self) => {
      late.push(slow.promise.then(async () => self.purse('b').put(1)).catch((error) => error.code))
      await self.purse('c').put(-20)
    })
    expect(await codeOf(mesh.actor(Purse, 'a').run(leaving))).toBe('EMPTY')
    slow.resolve()
    expect(await Promise.all(late)).toEqual(['BAD_STATE_CHANGE', 'BAD_STATE_CHANGE'])
    expect(await coinsOf(mesh, 'abc')).toEqual([10, 10, 10])
  })
})

describe('limits', () => {
  test.each(['root', 'nested', 'app'])('slow code (%s) fails once, and frees its actors', async (where) => {
    const mesh = await meshOf(3, { patienceMs: 10 })
    let runs = 0
    const slow = script(async (self) => {
      runs++
      await self.purse('c').put(1)
      await new Promise(() => {})
    })
    const ada = mesh.actor(Purse, 'a')
    const hang = {
      root: () => ada.run(slow),
      nested: () => ada.run(script((self) => self.purse('b').plain(slow))),
      app: () =>
        mesh.node.transaction((tx) => scripts[slow]!({ purse: (name) => tx.actor(Purse, name) } as Purse)),
    }
    const ended = codeOf(hang[where as keyof typeof hang]())
    // In small steps, because after one jump all time limits would end together.
    for (let ms = 0; ms < 6000; ms += 100) await mesh.advance(100)
    expect([await ended, runs]).toEqual(['TRANSACTION_LIMIT', 1])
    expect(await mesh.actor(Purse, 'c').give('a', 1)).toBe(9)
  })

  test('too many actors', async () => {
    const mesh = await meshOf(1)
    const names = Array.from({ length: 257 }, (_, n) => `${n}`)
    await expect(mesh.actor(Purse, 'a').giveAll(names)).rejects.toThrow('more than 256 actors')
    expect(await coinsOf(mesh, '01')).toEqual([10, 10])
  })

  test('what cannot take part is refused with advice', async () => {
    const mesh = await meshOf(3)
    const { node } = mesh
    const ada = mesh.actor(Purse, 'a')
    const refused = async (work: (tx: Transaction) => Promise<unknown>, text: string) =>
      expect(node.transaction(work)).rejects.toThrow(text)
    await refused((tx) => tx.actor(Legacy, 'x').add(), 'keeps its state in its own fields')
    await refused(
      (tx) => tx.actor(Purse, 'a').with({ idempotencyKey: 'k' }).put(1),
      'Give the key to the transaction',
    )
    await expect(ada.plain(script(() => node.transaction((tx) => tx.kv.get('k'))))).rejects.toThrow(
      'transaction: true',
    )
    await expect(ada.plain(script((self) => self.give('b', 1)))).rejects.toThrow('this.give() outside of one')
    expect(await ada.run(script((self) => self.give('b', 1)))).toBe(9)
    await expect(ada.run(script((self) => self.purse('b').give('a', 1)))).rejects.toThrow('each actor waits')
  })
})

test('a key that another transaction has used is refused, also after a deployment', async () => {
  const mesh = await meshOf(3)
  const put = (name: string, coins: number) =>
    mesh.node.transaction((tx) => tx.actor(Purse, 'a').put(coins), {
      idempotencyKey: 'k',
      name,
      args: [coins],
    })
  expect(await Promise.all([put('pay', -3), codeOf(put('refund', -3))])).toEqual([7, 'KEY_REUSED'])
  await mesh.deploy()
  expect([await codeOf(put('pay', -4)), await put('pay', -3)]).toEqual(['KEY_REUSED', 7])
  // @ts-expect-error: the key lacks its name and args
  const unnamed = mesh.node.transaction((tx) => tx.actor(Purse, 'a').put(1), { idempotencyKey: 'other' })
  await expect(unnamed).rejects.toThrow('Give it a name and args')
  expect(await coinsOf(mesh, 'a')).toEqual([7])
})

test('the function keeps the asynchronous context of the app, and a signal cancels it', async () => {
  const mesh = await meshOf(3)
  const request = new AsyncLocalStorage<string>()
  const read = async (tx: Transaction) => [await tx.actor(Purse, 'a').coins(), request.getStore()]
  expect(await request.run('mine', () => mesh.node.transaction(read))).toEqual([10, 'mine'])
  const life = new AbortController()
  const cancelled = mesh.node.transaction(
    async (tx) => {
      await tx.actor(Purse, 'a').put(1)
      life.abort()
    },
    { signal: life.signal },
  )
  await expect(cancelled).rejects.toMatchObject({ code: 'CALL_CANCELLED', executed: 'no' })
  expect(await mesh.actor(Purse, 'a').put(0)).toBe(10)
})

test('the key-value store takes part', async () => {
  const mesh = await meshOf(3)
  const set = (coins: number) =>
    mesh.node.transaction(async (tx) => {
      for (const key of 'xy') await tx.kv.put(key, coins)
      await tx.actor(Purse, 'a').put(coins)
    })
  expect([await codeOf(set(1)), await codeOf(set(-20))]).toEqual(['ok', 'EMPTY'])
  expect([await mesh.kv.get('x'), await mesh.kv.get('y')]).toMatchObject([{ value: 1 }, { value: 1 }])
})

test('the actor that keeps the key of a function is not counted', async () => {
  const mesh = await meshOf(1)
  await mesh.node.transaction((tx) => tx.actor(Purse, 'a').put(1), {
    idempotencyKey: 'k',
    name: 'put',
    args: [],
  })
  await mesh.advance('1 minute')
  expect(mesh.node.admin.status().actorsTotal).toBe(1)
})

test('if the process of a function dies, its locks end without a change', async () => {
  const mesh = await meshOf(3)
  const ada = mesh.actor(Purse, 'a')
  await ada.put(0)
  const peer = (mesh.hostOf(ada) + 1) % 3
  const locked = Promise.withResolvers<void>()
  const dying = mesh.peer(peer).transaction(async (tx) => {
    await tx.actor(Purse, 'a').put(5)
    locked.resolve()
    await new Promise(() => {})
  })
  dying.catch(() => {})
  await locked.promise
  await mesh.crash(peer)
  expect(await ada.put(1)).toBe(11)
})

test.each([1, 3])(
  'an actor that has slept through three releases takes part, with %i peers',
  async (peers) => {
    // Each release renames the field, and counts in a unit that is ten times smaller.
    const release = (version: number) => {
      const field = `coins${version}`
      class Wallet extends Actor<Record<string, number>> {
        static readonly version = version
        static readonly options = { methods: { give: { transaction: true } }, idleMs: 1000 }
        override state = { [field]: 10 ** version }
        add(coins: number): number {
          this.state[field]! += coins
          if (this.state[field]! < 0) throw new PublicError('EMPTY', 'too few coins')
          return this.state[field]!
        }
        async give(to: string, coins: number): Promise<void> {
          await this.context.actor('Wallet', to)['add']!(coins)
          this.add(-coins)
        }
      }
      const migrate = (state: Record<string, number>, from: number) => ({
        [field]: state[`coins${from}`]! * 10 ** (version - from),
      })
      return { actors: { Wallet: Object.assign(Wallet, version > 0 && { migrate }) } }
    }
    const mesh = await createTestMesh({ peers, ...release(0), log: () => {} })
    onTestFinished(() => mesh.close())
    const [ada, bob] = [mesh.actor('Wallet', 'ada'), mesh.actor('Wallet', 'bob')]
    await Promise.all([ada['add']!(1), bob['add']!(2)])
    await mesh.advance('1 minute')
    for (const version of [1, 2, 3]) await mesh.deploy(release(version))
    expect([await codeOf(ada['give']!('bob', 2001)), await codeOf(ada['give']!('bob', 500))]).toEqual([
      'EMPTY',
      'ok',
    ])
    await mesh.deploy()
    expect([await ada['add']!(0), await bob['add']!(0)]).toEqual([1500, 3500])
  },
)
