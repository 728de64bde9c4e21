// Many states in one go, with changes and faults in the middle of a read.

import { expect, expectTypeOf, onTestFinished, test, vi } from 'vitest'
import { runtimeMesh } from '../../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor, type ActorClass } from '../../../api/actor.ts'
import { index } from '../../../api/indexes.ts'
import type { Workflow } from '../../../api/workflow-types.ts'
import { Compactor } from '../../../kernel/storage/compaction/compactor.ts'
import { sleep } from '../../../ports/timing.ts'
import { STATES } from '../query-requests.ts'

type State = { isOpen: boolean; at: number; coins: number }

let starts = 0

class Ticket extends Actor<State> {
  static readonly options = {
    idleMs: 1000,
    methods: { give: { transaction: true }, peek: { transaction: true } },
  }
  static readonly indexes = { open: index((s: State) => s.isOpen && { key: s.at, value: s.coins }) }
  override state = { isOpen: true, at: 0, coins: 10 }
  protected override onActivate() {
    starts++
  }
  set(changes: Partial<State>) {
    Object.assign(this.state, changes)
  }
  async give(to: string) {
    this.state.coins--
    await this.context.actor(Ticket, to).take()
  }
  take() {
    this.state.coins++
  }
  peek() {
    return this.context.states(Ticket, ['t0'])
  }
}

const release = <Class extends object>(type: Class) =>
  Object.defineProperty(type, 'name', { value: 'Ticket' })

/** Tickets t0, t1, … at the times 0, 1, … */
async function stage(count: number, peers = 'abc') {
  const mesh = runtimeMesh()
  for (const name of peers) await mesh.add(name, [Ticket])
  const { runtime } = mesh.node('a')
  const ticket = (name: string) => runtime.ref(Ticket, name)
  await mesh.await(Promise.all(Array.from({ length: count }, (_, at) => ticket(`t${at}`).set({ at }))))
  const moveTo = async (host: string, name: string): Promise<void> => {
    if (mesh.hostOf(`Ticket/${name}`) !== host) void mesh.move(`Ticket/${name}`, host)
    await mesh.untilTrue(() => mesh.hostOf(`Ticket/${name}`) === host)
  }
  const open = runtime.index(Ticket, 'open')
  await mesh.await(open.count())
  return { mesh, ticket, moveTo, open, states: runtime.queries.states }
}

test.each(['a', 'abc'])(
  'the peers %s give the states of names and of rows, and start no actor',
  async (peers) => {
    const { mesh, open, states } = await stage(300, peers)
    await mesh.clock.run(3000)
    starts = 0
    const names = Array.from({ length: 300 }, (_, n) => `t${299 - n}`)
    const found = await mesh.await(states(Ticket, ['nobody', ...names, 't299']))
    expectTypeOf(found).toEqualTypeOf<readonly (State | undefined)[]>()
    expect(found.map((state) => state?.at)).toEqual([undefined, ...names.map((_, n) => 299 - n), 299])
    expect(found[1]).not.toBe(found.at(-1))
    const first = await mesh.await(open.page({ reverse: true, limit: 2, states: true }))
    expectTypeOf(first.rows[0]!.state).toEqualTypeOf<State>()
    expect(first.rows[0]).toEqual({
      name: 't299',
      key: 299,
      value: 10,
      state: { isOpen: true, at: 299, coins: 10 },
    })
    const second = await mesh.await(open.page({ reverse: true, limit: 2, states: true, after: first.next }))
    expect(second.rows.map(({ state }) => state.at)).toEqual([297, 296])
    expect(starts).toBe(0)
  },
)

test('a wrong read is refused with advice', async () => {
  const { mesh, ticket, open, states } = await stage(1, 'a')
  await expect(states(Ticket, 't0' as never)).rejects.toThrow(/as a list/)
  await expect(states(Ticket, [''])).rejects.toThrow(/name must be a string/)
  await expect(mesh.await(states('Tickte', ['t0']))).rejects.toMatchObject({ code: 'UNKNOWN_TYPE' })
  await expect(states(Ticket, Array(1001).fill('t0'))).rejects.toThrow(/at most 1000/)
  await expect(mesh.await(ticket('t0').peek())).rejects.toThrow(/Call a read-only method/)
  expect(() => open.watch({ states: true } as never)).toThrow(/read-only method, and watch that/)
})

test('[states-are-fresh]: an owner that was replaced without knowing it gives no state', async () => {
  const { mesh, moveTo, states } = await stage(1)
  await moveTo('a', 't0')
  await mesh.await(states(Ticket, ['t0']))
  await mesh.clock.run(3000) // Right after the move, the isolated owner gives no state at all, stale or fresh.
  await mesh.await(states(Ticket, ['t0']))
  mesh.abandon('a')
  await mesh.untilTrue(() => !['a', ''].includes(mesh.hostOf('Ticket/t0')))
  await mesh.await(mesh.node('b').runtime.ref(Ticket, 't0').set({ at: 7 }))
  const read = states(Ticket, ['t0'])
  await mesh.clock.run(200)
  mesh.network.heal()
  expect(await mesh.await(read)).toMatchObject([{ at: 7 }])
})

test.each([true, false])(
  '[reads-wait-for-outcome]: who has seen one part of a transaction sees the other, too; with rows: %s',
  async (isOpen) => {
    const { mesh, ticket, moveTo, states } = await stage(2)
    for (const name of ['t0', 't1']) await mesh.await(ticket(name).set({ isOpen }))
    await moveTo('b', 't0')
    await moveTo('c', 't1')
    for (let ms = 0; ms < 60; ms++) {
      const given = ticket('t0').give('t1')
      await mesh.await(sleep(mesh.node('a').clock, ms / 2))
      const [from] = await mesh.await(mesh.node('b').runtime.queries.states(Ticket, ['t0']))
      const [to] = await mesh.await(mesh.node('c').runtime.queries.states(Ticket, ['t1']))
      expect(from!.coins + to!.coins, `${ms}`).toBeGreaterThanOrEqual(20)
      await mesh.await(given)
    }
    expect(await mesh.await(states(Ticket, ['t0', 't1']))).toMatchObject([{ coins: -50 }, { coins: 70 }])
  },
)

test.each([
  ['leaves the index', { isOpen: false }, ['t4', 't2', 't1']],
  ['moves within the page', { at: 9 }, ['t3', 't4', 't2']],
  ['moves to a later page', { at: -1 }, ['t4', 't2', 't1']],
  ['gets another value', { coins: 1 }, ['t4', 't3', 't2']],
])('[states-fit-rows]: an actor %s between its row and its state', async (_, change, names) => {
  const { mesh, ticket, open } = await stage(5, 'a')
  const { peer } = mesh.node('a')
  const ask = peer.ask.bind(peer)
  vi.spyOn(peer, 'ask').mockImplementation(async (to, request, body, ms) => {
    if (request.kind === STATES.kind && JSON.stringify(body).includes('"read"'))
      await ticket('t3').set(change)
    return ask(to, request, body, ms)
  })
  const { rows } = await mesh.await(open.page({ reverse: true, limit: 3, states: true }))
  expect(rows.map(({ name }) => name)).toEqual(names)
  for (const { key, value, state } of rows) expect(state).toEqual({ isOpen: true, at: key, coins: value })
})

test('[states-fit-rows]: a reader whose function differs from that of the rows misses none of them', async () => {
  const { mesh } = await stage(3)
  const Later = release(
    class extends Ticket {
      static override readonly indexes = {
        open: index((s: State) => ({ key: s.at + 100, value: s.coins })),
      } as never
    },
  )
  // It has no replica, because three other hosts have one.
  const { runtime } = await mesh.add('z', [Later])
  const page = runtime.index('Ticket', 'open').page({ lt: 50, states: true })
  expect((await mesh.await(page)).rows).toHaveLength(3)
})

test('during a deployment, each release reads the states in its own version', async () => {
  class Second extends Actor {
    static readonly version = 1
    static migrate = ({ coins, ...rest }: State) => ({ ...rest, cents: 100 * coins })
    override state = { isOpen: true, at: 0, cents: 0 }
  }
  class Reversible extends Second {
    static downgrade = ({ cents, ...rest }: Second['state']) => ({ ...rest, coins: cents / 100 })
  }
  const { mesh, states } = await stage(1)
  const deploy = async (type: ActorClass) => {
    if (mesh.nodes.has('d' as never)) mesh.crash('d')
    const { runtime } = await mesh.add('d', [release(type)])
    expect(await mesh.await(runtime.queries.states(type, ['t0']))).toEqual([
      { isOpen: true, at: 0, cents: 1000 },
    ])
  }
  await deploy(Reversible)
  expect(await mesh.await(states(Ticket, ['t0']))).toEqual([{ isOpen: true, at: 0, coins: 10 }])
  await deploy(Second)
  await expect(mesh.await(states(Ticket, ['t0']))).rejects.toThrow(/version 1.*static downgrade/)
  expect(await mesh.await(states('Ticket', ['t0']))).toMatchObject([{ cents: 1000 }])
})

test('a state that cannot be migrated fails a read of its name, and is left out of a partial page', async () => {
  const { mesh } = await stage(3, 'a')
  const Second = release(
    class extends Ticket {
      static readonly version = 1
      static migrate(state: State) {
        if (state.at === 1) throw new Error('not this one')
        return state
      }
    },
  )
  mesh.crash('a')
  const { runtime } = await mesh.add('a', [Second])
  await expect(mesh.await(runtime.queries.states(Second, ['t0', 't1']))).rejects.toThrow(/t1.*not this one/)
  const { rows } = await mesh.await(runtime.index(Second, 'open').page({ states: true, allowPartial: true }))
  expect(rows.map(({ name }) => name)).toEqual(['t0', 't2'])
})

test('right after a change at another host, a query takes one round trip, and its states one more', async () => {
  const { mesh, ticket, moveTo, open } = await stage(2)
  await moveTo('b', 't0')
  await moveTo('c', 't1')
  await mesh.clock.run(3000)
  mesh.network.chaos = () => ({ heldMs: 20 })
  const { clock } = mesh.node('a')
  const tripsOf = async (states: boolean): Promise<number> => {
    await ticket('t0').take()
    await ticket('t1').take()
    const since = clock.now()
    await (states ? open.page({ states }) : open.page())
    return Math.round((clock.now() - since) / 40)
  }
  const median = async (states: boolean) => {
    const trips = []
    for (let n = 0; n < 9; n++) trips.push(await mesh.await(tripsOf(states)))
    return trips.sort()[4]
  }
  expect([await median(false), await median(true)]).toEqual([1, 2])
})

test('a state that cannot be downgraded fails a read of its name at once, and is left out of a partial page', async () => {
  const Second = release(
    class extends Ticket {
      static readonly version = 1
      static migrate(state: State) {
        return state
      }
      static downgrade(state: State): State {
        state.coins = 0
        if (state.at === 1) throw new Error('not this one')
        return state
      }
    },
  )
  const { mesh, open, states } = await stage(3)
  const { runtime } = await mesh.add('d', [Second])
  const names = ['t0', 't1', 't2']
  await mesh.await(runtime.queries.states(Second, names))
  await mesh.await(runtime.ref(Second, 't1').take())
  await expect(mesh.await(states(Ticket, names))).rejects.toMatchObject({
    code: 'ACTOR_UNAVAILABLE',
    message: expect.stringMatching(/t1.*not this one.*with the newer class/),
  })
  await expect(mesh.await(open.page({ states: true }))).rejects.toMatchObject({ code: 'INDEX_NOT_READY' })
  const { rows } = await mesh.await(open.page({ states: true, allowPartial: true }))
  expect(rows.map(({ name }) => name)).toEqual(['t0', 't2'])
  expect(await mesh.await(runtime.queries.states(Second, ['t1']))).toMatchObject([{ coins: 11 }])
})

test.each([
  [1e6, false],
  [0, true],
])(
  '[cache-has-same-chain]: with %i bytes for records, a sleeper is read from the store: %s',
  async (recordBytes, isRead) => {
    const mesh = runtimeMesh()
    for (const name of 'ab') await mesh.add(name, [Ticket], { limits: { recordBytes } })
    const { runtime } = mesh.node('a')
    const reads = [...mesh.peers.values()].map(({ store }) => vi.spyOn(store, 'read'))
    for (let at = 1; at <= 30; at++) {
      await mesh.await(runtime.ref(Ticket, 'x').set({ at }))
      await mesh.untilTrue(() => [...mesh.nodes.values()].every(({ runtime }) => runtime.host.count === 0))
      const host = mesh.hostOf('Ticket/x')
      if (at % 3 === 0) void mesh.move('Ticket/x')
      if (at % 3 === 0) await mesh.untilTrue(() => ![host, ''].includes(mesh.hostOf('Ticket/x')))
      if (at % 7 === 0) await mesh.await(mesh.roll(host))
      for (const read of reads) read.mockClear()
      expect(await mesh.await(runtime.queries.states(Ticket, ['x']))).toEqual([
        { isOpen: true, at, coins: 10 },
      ])
      if (at === 1) expect(reads.some(({ mock }) => mock.calls.length > 0)).toBe(isRead)
    }
  },
)

test('[unread-section-is-kept]: a new host gives the state of a sleeping actor that has a workflow', async () => {
  class Order extends Actor {
    static readonly options = { idleMs: 1000, methods: { flows: { read: true } } }
    override state = { cents: 5 }
    place() {
      this.workflows.start('wait', this._wait)
    }
    flows() {
      return this.workflows.list().length
    }
    async _wait(flow: Workflow) {
      await flow.sleep('day', 86_400_000)
    }
  }
  const mesh = runtimeMesh()
  for (const name of 'abc') await mesh.add(name, [Order])
  const { runtime } = mesh.node('a')
  await mesh.await(runtime.ref(Order, 'x').place())
  await mesh.clock.run(5000)
  const next = mesh.hostOf('Order/x') === 'a' ? 'b' : 'a'
  // Among many actors, the new host would revisit or copy this one only much later.
  const look = vi.spyOn(Compactor.prototype, 'look').mockReturnValue()
  onTestFinished(() => look.mockRestore())
  vi.spyOn(mesh.node(next).runtime.host.residents, 'wake').mockResolvedValue()
  void mesh.move('Order/x', next)
  await mesh.untilTrue(() => mesh.hostOf('Order/x') === next)
  expect(await mesh.await(runtime.queries.states(Order, ['x']))).toEqual([{ cents: 5 }])
  expect(await mesh.await(runtime.ref(Order, 'x').flows())).toBe(1)
})

test.each([false, true])(
  '[large-state-loads-once]: readers of a large state share one load (with a call: %s)',
  async (isCalled) => {
    class Table extends Actor {
      override state = { cells: new Uint8Array() }
      fill(): void {
        this.state.cells = new Uint8Array(100_000).fill(7)
      }
    }
    const mesh = runtimeMesh()
    for (const name of 'abc') await mesh.add(name, [Table], { limits: { partBytes: 1000 } })
    await mesh.await(mesh.node('a').runtime.ref(Table, 't').fill())
    await mesh.await(mesh.move('Table/t'))
    await mesh.clock.run(5000)
    const { runtime } = mesh.node(mesh.hostOf('Table/t'))
    const { reader } = runtime.parts
    const read = reader.read.bind(reader)
    const loads = vi.spyOn(reader, 'read').mockImplementation(async (...args) => {
      await sleep(runtime.parts.clock, 500)
      return read(...args)
    })
    const called = isCalled && runtime.ref(Table, 't').fill()
    await mesh.clock.run(100)
    const states = await mesh.await(Promise.all([1, 2, 3].map(() => runtime.queries.states(Table, ['t']))))
    await mesh.await(Promise.resolve(called))
    expect(states).toHaveLength(3)
    expect(loads).toHaveBeenCalledTimes(1)
  },
)
