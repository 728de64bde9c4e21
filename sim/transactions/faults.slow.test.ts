// Transactions under faults at chosen steps. Purse/a is the primary, Purse/b is written, and Purse/c is only read.

import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { ActorLog } from '../../checkpoint/records/actor-log.ts'
import { decode, encode } from '../../checkpoint/records/codec.ts'
import type { ActorKey } from '../../mesh/ids.ts'
import { Actor, type ActorClass } from '../../node/api/actor.ts'
import { unique } from '../../node/api/indexes.ts'
import type { Transaction } from '../../node/api/transactions.ts'
import { Host } from '../../node/kernel/host/host.ts'
import type { CallFrame, Reply } from '../../node/kernel/messages/frames.ts'
import { step } from '../../node/kernel/messages/transaction-frames.ts'
import { STEP } from '../../node/kernel/type/reserved.ts'
import { sleep } from '../../node/ports/timing.ts'
import { sweep } from '../../test/sweep.ts'
import { runtimeMesh } from '../../testnet/in-process/test-support/runtime-mesh.ts'
import { code, watch } from '../actor-stage.ts'

const scripts: ((self: Purse) => unknown)[] = []
const script = (code: (typeof scripts)[number]): number => scripts.push(code) - 1

/** The names of the purses that cannot start. */
const broken = new Set<string>()

class Purse extends Actor {
  static readonly options = {
    methods: {
      give: { transaction: true },
      run: { transaction: true },
      look: { transaction: true, read: true },
      coins: { read: true },
    },
  }
  static readonly indexes = { label: unique((state: { label: string }) => state.label || undefined) }
  override state = { coins: 10, label: '' }
  override onActivate(): void {
    if (broken.has(this.context.name)) throw new Error('broken')
  }
  coins(): number {
    return this.state.coins
  }
  put(coins: number): void {
    this.state.coins += coins
  }
  mark(label: string): void {
    this.state.label = label
  }
  async give(): Promise<void> {
    await this.purse('c').coins()
    await this.purse('b').put(5)
    this.put(-5)
  }
  /** These run the code of the test: as a transaction, as one that only reads, and as an ordinary method. */
  async run(script: number): Promise<unknown> {
    return scripts[script]!(this)
  }
  async look(script: number): Promise<unknown> {
    return scripts[script]!(this)
  }
  async plain(script: number): Promise<unknown> {
    return scripts[script]!(this)
  }
  purse(name: string) {
    return this.context.actor(Purse, name)
  }
  end(): void {
    this.context.deleteSelf()
  }
  lookSoon(script: number): void {
    this.schedule.after(10, this.look, script)
  }
}

interface Arrival {
  /** Its method or the kind of its step, and the name of its actor: "prepare b". */
  readonly what: string
  readonly frame: CallFrame
  readonly reply: Reply
  deliver(): void
}

/** Each of the three purses has its own host, which has the same name. The app has a fourth peer. */
async function stage(type: ActorClass = Purse) {
  const mesh = runtimeMesh()
  const { runtime: app, clock } = await mesh.add('app', [])
  for (const name of 'abc') await mesh.add(name, [type])
  const purse = (name: string) => app.ref(Purse, name)
  for (const name of 'abc') {
    await mesh.await(purse(name).put(0))
    if (mesh.hostOf(`Purse/${name}`) !== name) await mesh.await(mesh.move(`Purse/${name}`, name))
    await mesh.untilTrue(() => mesh.hostOf(`Purse/${name}`) === name)
    await mesh.await(purse(name).put(0))
  }
  await mesh.clock.run(1000)

  const arrivals: Arrival[] = []
  const held = new Map<string, Arrival[]>()
  const { receive } = Host.prototype
  const spy = vi.spyOn(Host.prototype, 'receive').mockImplementation(function (this: Host, frame, reply) {
    const kind = frame.method === STEP ? step(decode(frame.args)).kind : frame.method
    const what = `${kind} ${frame.actor.replace('Purse/', '')}`
    const arrival = { what, frame, reply, deliver: () => receive.call(this, frame, reply) }
    arrivals.push(arrival)
    if (held.has(what)) held.get(what)!.push(arrival)
    else arrival.deliver()
  })
  onTestFinished(() => spy.mockRestore())

  return {
    mesh,
    app,
    purse,
    sleep: (ms: number) => sleep(clock, ms),
    /** Such frames wait before their host, until `pass`. */
    hold(...whats: string[]): void {
      for (const what of whats) held.set(what, [])
    },
    pass(...whats: string[]): void {
      for (const what of whats.length > 0 ? whats : [...held.keys()]) {
        const waiting = held.get(what)!
        held.delete(what)
        for (const each of waiting) each.deliver()
      }
    },
    /** Resolves with the first such frame, once it has come. */
    async arrival(what: string): Promise<Arrival> {
      await mesh.until(what, () => arrivals.some((each) => each.what === what))
      return arrivals.find((each) => each.what === what)!
    },
    /** It writes first, so it also shows that no lock is left. */
    coins: (names = 'abc') =>
      mesh.await(
        Promise.all(
          [...names].map((name) =>
            purse(name)
              .put(0)
              .then(() => purse(name).coins()),
          ),
        ),
      ),
  }
}
type Stage = Awaited<ReturnType<typeof stage>>

const FAULTS: Readonly<Record<string, (at: Stage, name: string) => unknown>> = {
  crash: ({ mesh }, name) => mesh.crash(name),
  fence: ({ mesh }, name) => mesh.fence(name),
  move: ({ mesh }, name) => mesh.move(`Purse/${name}`),
  kill: ({ app }, name) => app.restart(Purse, name, { force: true }).catch(() => {}),
}

describe.each(['method', 'function'])('a %s takes effect once', (kind) => {
  const cases = ['prepare b', 'validate c', 'commit b'].flatMap((what) =>
    Object.keys(FAULTS).flatMap((fault) => [...'ab'].map((name) => [fault, name, what] as const)),
  )
  test.each(cases)('with a %s of %s before "%s"', async (fault, name, what) => {
    const at = await stage()
    const { purse, app, mesh } = at
    const work = async (tx: Transaction): Promise<void> => {
      await tx.actor(Purse, 'a').put(-5)
      await tx.actor(Purse, 'c').coins()
      await tx.actor(Purse, 'b').put(5)
    }
    at.hold(what)
    const given = code(kind === 'method' ? purse('a').give() : app.transactions.run(work))
    await at.arrival(what)
    FAULTS[fault]!(at, name)
    await mesh.clock.run(50)
    at.pass()
    expect(await mesh.await(given)).toBeUndefined()
    expect(await at.coins()).toEqual([5, 15, 10])
  })
})

describe('the commit', () => {
  test('[prepared-never-expires]: a participant that hears nothing for a minute still commits', async () => {
    const at = await stage()
    at.hold('commit b', 'outcome a')
    void code(at.purse('a').give())
    await at.mesh.clock.run(60_000)
    at.pass()
    expect(await at.coins()).toEqual([5, 15, 10])
  })

  test('[abort-is-presumed]: a deposed owner of the primary tells nobody of an abort', async () => {
    const at = await stage()
    const { mesh } = at
    const { host } = mesh.node('a').runtime
    const { epoch } = mesh.registry.shards.of('Purse/a' as ActorKey)!
    mesh.abandon('a')
    at.hold('commit b', 'outcome a')
    const given = at.purse('a').give()
    const { frame, reply } = await at.arrival('outcome a')
    // As if the participant's registry were behind.
    host.awake(frame.actor)!.receive({ ...frame, epoch }, reply)
    await mesh.clock.run(500)
    at.pass()
    await mesh.await(given)
    expect(await at.coins()).toEqual([5, 15, 10])
  })

  test('[commit-after-decision]: a decision that is lost with its host has changed no participant', async () => {
    const at = await stage()
    const { mesh } = at
    at.hold('validate c')
    const given = at.purse('a').give()
    await at.arrival('validate c')
    mesh.lose(['append'], 'a')
    at.pass()
    await mesh.clock.run(500)
    mesh.crash('a')
    await mesh.await(given)
    expect(await at.coins()).toEqual([5, 15, 10])
  })

  test('[no-half-call-commits]: a call without an answer fails the transaction although its error is caught', async () => {
    const at = await stage()
    at.hold('put b')
    const given = at.app.transactions.run(async (tx) => {
      await code(tx.actor(Purse, 'b').with({ timeoutMs: 200 }).put(5))
      await tx.actor(Purse, 'a').put(-5)
    })
    const ended = await at.mesh.await(code(given))
    at.pass()
    expect([ended, await at.coins()]).toEqual(['CALL_TIMEOUT', [10, 10, 10]])
  })

  test('[attempt-has-new-name]: a late abort of the first attempt does not end the second', async () => {
    const at = await stage()
    at.hold('validate c', 'commit b', 'outcome a')
    const given = at.purse('a').give()
    await at.arrival('validate c')
    await at.mesh.await(at.app.restart(Purse, 'c', { force: true }))
    at.pass('validate c')
    const abort = await at.arrival('abort b')
    await at.arrival('commit b')
    abort.deliver()
    at.pass()
    await at.mesh.await(given)
    expect(await at.coins()).toEqual([5, 15, 10])
  })

  test('[vote-proves-lock]: a call of a lost run that returns after the vote adds nothing to the change', async () => {
    const at = await stage()
    const slow = Promise.withResolvers<void>()
    const stray = script(async (self) => {
      await slow.promise
      void self.purse('c').send.put(100)
    })
    at.hold('prepare b', 'commit b', 'outcome a')
    const given = at.purse('a').run(
      script(async (self) => {
        await self.purse('b').plain(script((b) => void b.purse('c').send.put(1)))
      }),
    )
    await at.arrival('prepare b')
    const { frame, reply } = await at.arrival('plain b')
    const late = { ...frame, token: 'late', id: { ...frame.id, path: 'late' }, args: encode([stray]) }
    at.mesh.node('b').runtime.host.receive(late, reply)
    at.pass('prepare b')
    await at.arrival('commit b')
    slow.resolve()
    await at.mesh.clock.run(10)
    at.pass()
    await at.mesh.await(given)
    await at.mesh.clock.run(1000)
    expect(await at.coins('c')).toEqual([11])
  })

  test('[decision-stays-until-applied]: the repeat of a nested call is not answered earlier', async () => {
    const at = await stage()
    at.hold('commit b', 'outcome a')
    const give = script((a) => a.purse('b').put(5))
    const given = at.purse('c').plain(script((c) => c.purse('a').run(give)))
    const seen = watch(given)
    await at.arrival('commit b')
    await at.mesh.await(at.app.restart(Purse, 'c', { force: true }))
    await at.mesh.clock.run(2000)
    expect(seen.settled).toBe(false)
    at.pass()
    await at.mesh.await(given)
    expect(await at.coins()).toEqual([10, 15, 10])
  })

  test.each([...'ab'])('it ends from the log although %s cannot start at its next host', async (name) => {
    const at = await stage()
    at.hold('commit b', 'outcome a')
    const given = at.purse('a').give()
    await at.arrival('commit b')
    await at.mesh.await(at.mesh.roll(name))
    await at.mesh.clock.run(2000)
    broken.add(name)
    onTestFinished(() => broken.clear())
    at.mesh.crash(name)
    at.pass()
    if (name === 'a') expect(await at.coins('b')).toEqual([15])
    else await at.mesh.await(given)
    broken.clear()
    await at.mesh.await(given)
    expect(await at.coins()).toEqual([5, 15, 10])
  })

  test.each([...'ab'])('a forced deletion of %s after the decision leaves the other part', async (name) => {
    const at = await stage()
    at.hold('commit b', 'outcome a')
    const given = at.purse('a').give()
    await at.arrival('commit b')
    const deleted = at.app.delete(Purse, name, { force: true })
    await at.mesh.clock.run(2000)
    at.pass()
    await at.mesh.await(Promise.all([given, deleted]))
    expect(await at.coins()).toEqual(name === 'a' ? [10, 15, 10] : [5, 10, 10])
  })
})

describe('writers on one host', () => {
  // These transactions read Purse/c, so with an index they would prepare [lock-orders-queries].
  const Unindexed = Object.defineProperties(class extends Purse {}, {
    name: { value: 'Purse' },
    indexes: { value: undefined },
  })

  /** Purse/b has joined Purse/a. `blocks` gets the block of each actor's acknowledged write. */
  async function together() {
    const at = await stage(Unindexed)
    const { mesh } = at
    await mesh.await(mesh.move('Purse/b', 'a'))
    await mesh.untilTrue(() => mesh.hostOf('Purse/b') === 'a')
    await at.coins()
    await mesh.clock.run(10_000) // The moves are followed by copies.
    const blocks: string[] = []
    const { acknowledged } = ActorLog.prototype
    const spy = vi.spyOn(ActorLog.prototype, 'acknowledged').mockImplementation(function (
      this: ActorLog,
      ...args
    ) {
      blocks.push(`${args[1]} ${args[2]}`)
      acknowledged.apply(this, args)
    })
    onTestFinished(() => spy.mockRestore())
    return { ...at, blocks }
  }

  test('commit in one block, without a prepare', async () => {
    const at = await together()
    at.hold('prepare b', 'commit b')
    await at.mesh.await(at.purse('a').give())
    await at.mesh.clock.run(2000)
    expect(at.blocks).toEqual([at.blocks[0], at.blocks[0]])
    expect(await at.coins()).toEqual([5, 15, 10])
  })

  test('[local-commit-is-small]: a large commit has two phases', async () => {
    const at = await together()
    const large = script((a) =>
      a
        .purse('b')
        .put(1)
        .then(() => 'x'.repeat(300_000)),
    )
    await at.mesh.await(at.purse('a').run(large))
    await at.arrival('prepare b')
  })

  const faults = ['crash a', 'fence a', 'move a', 'move b', 'kill a', 'kill b', 'roll a']
  const cases = faults.flatMap((fault) => ['vote', 'write'].map((moment) => [fault, moment]))
  sweep(cases, 6)(
    'take effect once after "%s" during the %s, also if the primary has no change',
    async (what, moment) => {
      const at = await together()
      const [fault, name] = what!.split(' ') as [string, string]
      const strike = () => (fault === 'roll' ? at.mesh.roll(name) : FAULTS[fault]!(at, name))
      const tie = vi.spyOn(ActorLog, 'tie')
      onTestFinished(() => tie.mockRestore())
      at.hold('validate c')
      const given = at.purse('a').run(script((a) => Promise.all([a.purse('c').coins(), a.purse('b').put(5)])))
      await at.arrival('validate c')
      if (moment === 'vote') {
        void strike()
        await at.mesh.clock.run(50)
      } else
        tie.mockImplementation((...args) => {
          tie.mockRestore()
          ActorLog.tie(...args)
          void at.sleep(0).then(strike)
        })
      at.pass()
      await at.mesh.await(given)
      expect(await at.coins()).toEqual([10, 15, 10])
    },
  )

  test('[validate-after-prepare]: who has changed what a transaction read sees what it wrote', async () => {
    const at = await together()
    await at.coins('d')
    at.hold('validate d')
    const work = script((a) => Promise.all([a.purse('b').put(5), a.purse('c').coins(), a.purse('d').coins()]))
    const given = at.purse('a').run(work)
    await at.arrival('validate d')
    await at.mesh.await(at.purse('c').put(1))
    const seen = at.purse('b').coins()
    await at.mesh.clock.run(500)
    at.pass()
    expect(await at.mesh.await(given.then(() => seen))).toBe(15)
  })
})

describe('beside plain calls', () => {
  test.each(['a', 'b'])(
    '[lock-orders-queries]: who has changed what a transaction read sees its states in a page; Purse/b is at %s',
    async (host) => {
      const at = await stage()
      const { mesh, purse } = at
      if (host !== 'b') await mesh.await(mesh.move('Purse/b', host))
      await mesh.untilTrue(() => mesh.hostOf('Purse/b') === host)
      for (const name of 'ab') await mesh.await(purse(name).mark(name))
      await at.coins('d')
      await mesh.clock.run(10_000)
      const labels = mesh.node('c').runtime.index(Purse, 'label')
      const coins = async () => (await labels.page({ states: true })).rows.map(({ state }) => state.coins)
      await mesh.await(coins())
      at.hold('validate d')
      const given = purse('a').run(script((a) => Promise.all([a.give(), a.purse('d').coins()])))
      await at.arrival('validate d')
      await mesh.await(purse('c').put(1))
      const seen = coins()
      await mesh.clock.run(500)
      at.pass()
      expect(await mesh.await(given.then(() => seen))).toEqual([5, 15])
    },
  )

  test('[validate-after-prepare]: who has changed what a transaction read sees what it wrote', async () => {
    const at = await stage()
    at.hold('prepare b')
    const given = at.purse('a').give()
    await at.arrival('prepare b')
    const seen = at
      .purse('c')
      .put(1)
      .then(() => at.purse('b').coins())
    await at.mesh.clock.run(500)
    at.pass()
    expect(await at.mesh.await(Promise.all([seen, given]))).toEqual([15, undefined])
  })

  test('[lock-orders-queries]: who has changed what a transaction read finds the rows of its primary', async () => {
    const at = await stage()
    const labelling = script(async (self) => {
      await Promise.all([self.purse('b').coins(), self.purse('c').coins()])
      self.mark('new')
    })
    await at.mesh.await(at.app.index(Purse, 'label').get('new'))
    at.hold('validate b')
    const labelled = at.purse('a').run(labelling)
    await at.arrival('validate b')
    const found = at
      .purse('c')
      .put(1)
      .then(() => at.app.index(Purse, 'label').get('new'))
    await at.mesh.clock.run(500)
    at.pass()
    expect(await at.mesh.await(Promise.all([found, labelled]))).toMatchObject([{ name: 'a' }, undefined])
  })

  test('[reads-wait-for-outcome]: who has seen one part sees the other', async () => {
    const at = await stage()
    at.hold('commit b', 'outcome a')
    const given = at.purse('a').give()
    await at.arrival('commit b')
    expect(await at.mesh.await(at.purse('a').coins())).toBe(5)
    const seen = at.purse('b').coins()
    await at.mesh.clock.run(500)
    at.pass()
    expect(await at.mesh.await(Promise.all([seen, given]))).toEqual([15, undefined])
  })

  test('[reads-wait-for-outcome]: who has changed what a transaction read finds its primary deleted', async () => {
    const at = await stage()
    at.hold('validate b')
    const leave = script(async (self) => {
      await Promise.all([self.purse('b').coins(), self.purse('c').coins()])
      self.end()
    })
    const left = at.purse('a').run(leave)
    await at.arrival('validate b')
    await at.mesh.await(at.purse('c').put(1))
    const exists = at.app.has(Purse, 'a')
    await at.mesh.clock.run(500)
    at.pass()
    expect(await at.mesh.await(Promise.all([exists, left]))).toEqual([false, undefined])
  })

  test('[prepared-keys-hold-index]: a prepared value stays taken when its claim is lost with its host', async () => {
    const at = await stage()
    at.hold('commit b', 'outcome a')
    const marked = at.purse('a').run(script((self) => self.purse('b').mark('x')))
    await at.arrival('commit b')
    at.mesh.crash('b')
    const rival = code(at.purse('c').mark('x'))
    await at.mesh.clock.run(10_000)
    at.pass()
    expect(await at.mesh.await(Promise.all([rival, marked]))).toEqual(['TAKEN', undefined])
  })

  test.each([
    ['commits', ['commit b', 'outcome a'], ['TAKEN', undefined, 'b']],
    ['aborts', ['validate c', 'abort b', 'outcome a'], [undefined, 'b', 'rival']],
  ])(
    '[prepared-keys-hold-index]: an open commit holds only its own keys, until it %s',
    async (_, held, end) => {
      const at = await stage()
      const holderOf = async (label: string) => (await at.app.index(Purse, 'label').get(label))?.name
      await at.mesh.await(Promise.all([at.purse('b').mark('old'), at.purse('idle').mark('idle')]))
      let attempts = 0
      const relabel = async (self: Purse): Promise<void> => {
        if (attempts++ === 0) await Promise.all([self.purse('b').mark('new'), self.purse('c').coins()])
      }
      at.hold(...held)
      const relabelled = at.purse('a').run(script(relabel))
      await at.arrival(held[0]!)
      const waiting = [code(at.purse('rival').mark('new')), holderOf('old')]
      const early = watch(Promise.race(waiting))
      const readFeed = async (): Promise<void> => {
        for await (const { state } of at.mesh.node('c').runtime.queries.changes(Purse, { follow: false }))
          expect(state).not.toMatchObject({ label: 'new' })
      }
      await at.mesh.await(Promise.all([at.purse('other').mark('other'), readFeed()]), 1500)
      expect(await at.mesh.await(holderOf('idle'), 1500)).toBe('idle')
      await at.mesh.clock.run(6000)
      expect(early.settled).toBe(false)
      at.pass()
      await at.mesh.await(relabelled)
      const outcomes = [...(await at.mesh.await(Promise.all(waiting))), await at.mesh.await(holderOf('new'))]
      expect(outcomes).toEqual(end)
    },
  )

  test('[attempts-keep-order]: a root does not hold back the call for which its obstacle waits', async () => {
    const at = await stage()
    const callBack = script((b) => at.sleep(50).then(() => b.purse('a').put(1)))
    const giveLater = script((a) => at.sleep(20).then(() => a.purse('b').put(1)))
    const both = script((c) => Promise.all([c.purse('a').run(giveLater), c.purse('b').plain(callBack)]))
    await at.mesh.await(at.purse('c').plain(both), 3000)
    expect(await at.coins()).toEqual([11, 11, 10])
  })

  test('a question for an actor that is in a deadlock with a plain call is asked again', async () => {
    const at = await stage()
    const { runtime } = at.mesh.node('a')
    const ask = script(() => at.sleep(20).then(() => runtime.has(Purse, 'b')))
    const callBack = script((b) => at.sleep(50).then(() => b.purse('a').put(1)))
    const both = Promise.all([at.purse('a').run(ask), at.purse('b').plain(callBack)])
    expect(await at.mesh.await(code(both))).toBe('[true,null]')
  })

  test('[first-success-creates]: a root that gives up between attempts does not discard what another call creates', async () => {
    const at = await stage()
    const { mesh, purse } = at
    const create = script(async (self) => {
      self.put(1)
      await at.sleep(2000)
    })
    const giveLater = script((self) => at.sleep(30).then(() => self.purse('b').put(1)))
    const slowly = script((b) => at.sleep(200).then(() => b.purse('new').plain(create)))
    const given = code(purse('new').with({ timeoutMs: 1500 }).run(giveLater))
    await mesh.await(Promise.all([purse('b').plain(slowly), given]))
    expect(await mesh.await(purse('new').coins())).toBe(11)
  })
})

test('parallel calls of one transaction that wait for each other fail it at once', async () => {
  const at = await stage()
  const callOf = (other: string) => script((self) => at.sleep(20).then(() => self.purse(other).put(1)))
  const both = script((a) => Promise.all([a.purse('b').plain(callOf('c')), a.purse('c').plain(callOf('b'))]))
  await expect(at.mesh.await(at.purse('a').run(both), 3000)).rejects.toThrow('each actor waits')
  expect(await at.coins()).toEqual([10, 10, 10])
})

test('an alarm whose method is a reading transaction rings once', async () => {
  const at = await stage()
  let runs = 0
  await at.mesh.await(
    at.purse('a').lookSoon(
      script((self) =>
        self
          .purse('b')
          .coins()
          .then(() => runs++),
      ),
    ),
  )
  await at.mesh.clock.run(2000)
  expect(runs).toBe(1)
})

test('the key-value store takes part', async () => {
  const at = await stage()
  const { kv, transactions } = at.app
  const set = (value: number, fails: boolean) =>
    transactions.run(async (tx) => {
      await tx.kv.put('k', value)
      await tx.actor(Purse, 'a').put(value)
      expect(await tx.kv.get('k')).toMatchObject({ value })
      if (fails) throw new Error('no')
    })
  await at.mesh.await(set(1, false))
  expect(await at.mesh.await(code(set(2, true)))).toBe('Error: no')
  expect([await at.mesh.await(kv.get('k')), await at.coins('a')]).toMatchObject([{ value: 1 }, [11]])
})
