// What an index needs to catch up: whom it asks, and how often the index function runs.

import { expect, test, vi } from 'vitest'
import { runtimeMesh } from '../../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor, type ActorClass } from '../../../api/actor.ts'
import { index, unique } from '../../../api/indexes.ts'
import { Residents } from '../../../kernel/host/residents.ts'
import { STATES, type TailRequest } from '../query-requests.ts'
import { rankedHosts } from '../rows/index-hosts.ts'

let runs = 0

class Score extends Actor {
  static readonly options: object = {
    idleMs: 100,
    methods: { give: { transaction: true }, count: { transaction: true }, annotate: { transaction: true } },
  }
  static readonly indexes = {
    points: index(({ points }: Score['state']) => {
      runs++
      return { key: points }
    }),
    nick: unique(({ nick }: Score['state']) => nick),
  }
  override state = { points: 0, nick: '', note: 0, image: Buffer.of(1) }
  set(changes: Partial<Score['state']>) {
    Object.assign(this.state, changes)
  }
  async give(to: string, points: number): Promise<void> {
    this.state.points -= points
    await this.context.actor(Score, to).set({ points })
  }
  async annotate(other: string, note: number): Promise<void> {
    this.state.note = note
    await this.context.actor(Score, other).set({ note })
  }
  count(): Promise<number> {
    return this.context.index(Score, 'points').count()
  }
}

/** Three replicas, and `more` hosts without copies. Each host has an actor, and `reader` has the index. */
async function stage(more: number, type: ActorClass = Score) {
  const mesh = runtimeMesh()
  const hosts = ['a', 'b', 'c', ...Array.from({ length: more }, (_, n) => `h${n}`)]
  for (const host of hosts.slice(3)) mesh.withoutCopies.add(host)
  for (const host of hosts) await mesh.add(host, [type])
  const reader = rankedHosts(mesh.registry, 'Score', 'points')[0]!.peer
  const { runtime } = mesh.node(reader)
  const score = (name: string) => runtime.ref(type as typeof Score, name)
  const nameAt = new Map<string, string>()
  for (let n = 0; n < 200 && nameAt.size < hosts.length; n++) {
    await mesh.await(score(`s${n}`).set({ points: 0 }))
    nameAt.set(mesh.hostOf(`Score/s${n}`), `s${n}`)
  }
  expect(nameAt.size).toBe(hosts.length)
  const points = runtime.index(type as typeof Score, 'points')
  const count = (key: number) => mesh.await(points.count({ prefix: [key] }))
  await mesh.clock.run(3000)
  for (const _ of [1, 2]) await count(0)
  /** The requests that `reader` sends during `work`, without long polls. */
  const requestsOf = async (work: () => Promise<unknown>): Promise<readonly string[]> => {
    const requests: string[] = []
    mesh.network.traceService = (from, to, frame) => {
      const { kind, body } = frame.body as { kind: string; body: TailRequest }
      if (from === reader && frame.service === 'ask' && body.after === undefined)
        requests.push(kind === 'tail' ? `tail ${to}` : kind)
    }
    await work()
    return [...requests]
  }
  const others = hosts.filter((host) => host !== reader)
  const stateAt = async (host: string) =>
    (await points.page({ states: true })).rows.find(({ name }) => name === nameAt.get(host))!.state
  return {
    mesh,
    reader,
    others,
    nameAt,
    stateAt,
    count,
    requestsOf,
    at: (host: string) => score(nameAt.get(host)!),
  }
}

test.each([3, 12])(
  'with %i hosts, a query asks two replicas at most, and only the writers with news',
  async (hosts) => {
    const { mesh, reader, others, at, count, requestsOf } = await stage(hosts - 3)
    const vouchers = mesh.withoutCopies.has(reader) ? ['vouch', 'vouch'] : ['vouch']
    expect(await requestsOf(() => count(0))).toEqual(vouchers)
    const writer = others.at(-1)!
    const requests = await requestsOf(async () => {
      await mesh.await(at(writer).set({ points: 7 }))
      expect(await count(7)).toBe(1)
    })
    // A voucher that would spare only one writer is not worth its request.
    const asked = hosts === 3 ? others : [writer]
    expect(['vouch', ...asked.map((host) => `tail ${host}`)]).toEqual(expect.arrayContaining([...requests]))
    expect(requests.length).toBeLessThanOrEqual(6) // The change wakes a pass of its own.
  },
)

test.each([3, 12])(
  'with %i hosts, a change runs the function once, and no state is read for its rows',
  async (hosts) => {
    const { mesh, others, at, count, nameAt } = await stage(hosts - 3)
    using reads = vi.spyOn(Residents.prototype, 'withResolved')
    runs = 0
    for (const host of others) await mesh.await(at(host).set({ points: 7 }))
    await mesh.await(mesh.roll(others[0]!))
    await mesh.clock.run(2000)
    expect(await count(7)).toBe(others.length)
    expect([runs, reads.mock.calls.length]).toEqual([others.length, 0])
    await mesh.await(at(others[0]!).give(nameAt.get(others[1]!)!, 3))
    expect([await count(4), await count(3)]).toEqual([1, 1])
  },
)

test.each([0, 2])(
  '[vouchers-meet-commit]: a query sees a change that any one replica lacks; %i more hosts',
  async (more) => {
    const { mesh, others, at, count } = await stage(more)
    let points = 0
    for (const writer of others)
      for (const lacking of ['a', 'b', 'c'].filter((replica) => replica !== writer)) {
        mesh.network.fate = () => 0
        await mesh.clock.run(2000)
        // After this change, the index rests, so no long poll tells it of the next one.
        await mesh.await(at(writer).set({ points: ++points }))
        await mesh.clock.run(50)
        for (const _ of [1, 2]) await count(points)
        mesh.network.fate = (from, to, { kind }) =>
          kind === 'append' && from === writer && to === lacking ? 'lost' : 0
        await mesh.await(at(writer).set({ points: ++points }))
        expect(await count(points), `${writer} ${lacking}`).toBe(1)
      }
  },
)

test('nobody vouches for a writer that may have answered a change without writing it', async () => {
  class Relaxed extends Score {
    static override readonly options = { durability: { everyMs: 60_000 } }
  }
  const { mesh, others, at, count } = await stage(
    0,
    Object.defineProperty(Relaxed, 'name', { value: 'Score' }),
  )
  await mesh.await(at(others[0]!).set({ points: 7 }))
  expect(await count(7)).toBe(1)
})

test('[intent-outlasts-write]: a round of claims hears every writer, and so does a transaction', async () => {
  const { mesh, reader, others, at, requestsOf } = await stage(0)
  const tails = expect.arrayContaining(others.map((host) => `tail ${host}`))
  expect(await requestsOf(() => mesh.await(at(reader).set({ nick: 'ada' })))).toEqual(tails)
  await mesh.clock.run(1000)
  expect(await requestsOf(() => mesh.await(at(reader).count()))).toEqual(tails)
})

test('[rows-are-of-newest-record]: a late acknowledgement in a rolled journal brings no older rows', async () => {
  const { mesh, others, at, count } = await stage(0)
  const writer = others[0]!
  const { key } = mesh.journalsOf(writer)[0]!
  mesh.network.fate = (_from, _to, message) => (message.kind === 'ack' && message.log === key ? 200 : 0)
  const first = at(writer).set({ points: 1 })
  await mesh.clock.run(20)
  await mesh.await(mesh.roll(writer))
  await mesh.await(Promise.all([first, at(writer).set({ points: 2 })]))
  for (let n = 0; n < 50; n++) {
    expect(await count(2)).toBe(1)
    await mesh.clock.run(10)
  }
})

test.each([3, 12])(
  'with %i hosts, a page asks only the owners of the states that have changed',
  { tags: 'night' },
  async (hosts) => {
    const { mesh, others, at, stateAt, requestsOf } = await stage(hosts - 3)
    const read = () => mesh.await(stateAt(others[0]!))
    const fetches = async () => (await requestsOf(read)).filter((kind) => kind === 'states').length
    expect(await fetches()).toBe(hosts - 1)
    runs = 0
    expect([await fetches(), runs]).toEqual([0, 0])
    await mesh.await(at(others[0]!).set({ note: 1 }))
    expect(await fetches()).toBe(1)
    const given = await read()
    given.image.fill(0)
    expect(await read()).toMatchObject({ note: 1, image: Buffer.of(1) })
  },
)

test('[shown-state-is-current]: who has seen one part of a transaction sees the other in a page, although no row has moved', async () => {
  const { mesh, others, at, nameAt, stateAt } = await stage(0)
  const [primary, participant] = others as [string, string]
  // The outcome's record takes long, so that the feed has only the vote.
  mesh.network.fate = (from, _to, { kind }) => (kind === 'append' && from === participant ? 50 : 0)
  for (let note = 1; note <= 5; note++) {
    for (const _ of [1, 2]) await mesh.await(stateAt(participant))
    const answered = at(primary).annotate(nameAt.get(participant)!, note)
    const { states } = mesh.node(primary).runtime.queries
    while ((await mesh.await(states(Score, [nameAt.get(primary)!])))[0]!.note !== note)
      await mesh.clock.run(1)
    expect(await mesh.await(stateAt(participant))).toMatchObject({ note })
    await mesh.await(answered)
  }
})

test('[shown-state-is-current]: a state that the feed has overtaken on its way is not kept', async () => {
  const { mesh, reader, others, at, stateAt } = await stage(0)
  const { peer, runtime } = mesh.node(reader)
  const ask = peer.ask.bind(peer)
  const slow = vi.spyOn(peer, 'ask').mockImplementation(async (to, request, body, ms) => {
    const answer = await ask(to, request, body, ms)
    if (request.kind !== STATES.kind || to !== others[0]) return answer
    slow.mockRestore()
    await at(to).set({ note: 1 })
    await runtime.index(Score, 'points').count()
    return answer
  })
  expect(await mesh.await(stateAt(others[0]!))).toMatchObject({ note: 0 })
  expect(await mesh.await(stateAt(others[0]!))).toMatchObject({ note: 1 })
})
