// The bound on an actor's memory, and the room for large states, in a mesh with one small host.

import { expect, test } from 'vitest'
import type { ActorKey, PeerId } from '../mesh/ids.ts'
import { Actor } from '../node/api/actor.ts'
import type { Workflow } from '../node/api/workflow-types.ts'
import { ofHeavyStates } from '../node/ops/observe/state-warnings.ts'
import { nameOf } from '../testnet/in-process/mesh.ts'
import { code, meshOf } from './actor-stage.ts'

const MIB = 2 ** 20
const KB = 1000

let held = Promise.withResolvers<void>()

class Room extends Actor {
  static readonly options = { methods: { size: { read: true }, sayTwice: { transaction: true } } }
  override state = { items: [] as unknown[] }
  say(item: unknown): void {
    this.state.items.push(item)
  }
  replace(item: unknown): void {
    this.state.items[0] = item
  }
  drop(): void {
    this.state.items.pop()
  }
  size(): number {
    return this.state.items.length
  }
  count(items: unknown[]): number {
    return items.length
  }
  sayInRounds(rounds: number): void {
    this.say('x'.repeat(400 * KB))
    if (rounds > 1) return this.checkpoint(rounds - 1)
  }
  async sayTwice(item: unknown): Promise<void> {
    const other = this.context.actor(Room, 'other')
    await other.say(item)
    await other.say(item)
  }
  remind(id: string, text: string): void {
    this.schedule.with({ id }).after(60_000, this.say, text)
  }
  async forward(text: string): Promise<void> {
    await this.context.actor(Room, 'other').send.say(text)
  }
  review(): void {
    this.workflows.start('review', this._review)
  }
  async _review(flow: Workflow): Promise<void> {
    await flow.sleep('an hour', 3_600_000)
  }
  /** Stays busy until the test lets it go. */
  async hold(): Promise<void> {
    await held.promise
  }
  repeated(): string[] {
    return Array(100_000).fill('x'.repeat(MIB))
  }
}

/** The last peer may have 1 MiB of objects in an actor, and the others eight. */
async function stage() {
  const sizes = new Map<PeerId, number>([[nameOf(2), 1]])
  const limitsOf = (id: PeerId) => {
    const stateBytes = (sizes.get(id) ?? 8) * MIB
    return { stateBytes, arrayBytes: 2 * stateBytes }
  }
  const at = await meshOf(3, {
    types: [Room],
    limitsOf,
    describe: () => ({ types: ['Room'] }),
  })
  const call = (name: string, method: string, ...args: unknown[]) =>
    at.mesh.await(at.runtimes.get(nameOf(0))!.call('Room', name, method, args))
  const warnings = () => [...at.runtimes.values()].flatMap(({ host }) => ofHeavyStates(host))
  return { at, sizes, call, warnings }
}

const text = (kb: number, letter = 'x'): string => letter.repeat(kb * KB)

test('[bound-of-smallest-host]: growth is refused at every host, after a warning, and all else works', async () => {
  const { call, warnings } = await stage()
  for (const name of ['a', 'b', 'c', 'd']) {
    await call(name, 'say', text(400))
    expect(warnings().filter(({ text }) => text.includes(`Room/${name}`))).toEqual([])
    await call(name, 'say', text(400))
    expect(warnings()).toContainEqual(
      expect.objectContaining({ code: 'STATE_FILLS', text: expect.stringContaining(`Room/${name} `) }),
    )
    await expect(call(name, 'say', text(400))).rejects.toMatchObject({ code: 'STATE_FULL', executed: 'no' })
    await call(name, 'drop')
    await call(name, 'say', text(400))
    expect(await call(name, 'size')).toBe(2)
    await call(name, 'drop')
    await call(name, 'drop')
  }
})

test('[state-has-a-bound]: for tiny objects, typed arrays, checkpoints and transactions', async () => {
  const { call } = await stage()
  const rows = Array.from({ length: 10_000 }, () => ({}))
  await call('rows', 'say', rows)
  expect(await code(call('rows', 'say', rows))).toBe('STATE_FULL')
  await call('bytes', 'say', new Uint8Array(1500 * KB))
  expect(await code(call('bytes', 'say', new Uint8Array(1000 * KB)))).toBe('STATE_FULL')
  expect(await code(call('rounds', 'sayInRounds', 5))).toBe('STATE_FULL')
  expect(await call('rounds', 'size')).toBe(2)
  await expect(call('root', 'sayTwice', text(600))).rejects.toThrow('of what one actor may have')
  await call('root', 'sayTwice', text(400))
  expect(await call('other', 'size')).toBe(2)
})

test('[heavy-state-may-shrink]: states from larger hosts open, change and shrink, all at once', {
  tags: 'night',
}, async () => {
  const { at, sizes, call } = await stage()
  const restartAll = async (size: number): Promise<void> => {
    for (const id of at.ids) {
      sizes.set(id, size)
      at.mesh.kill(id)
    }
    await at.mesh.await(Promise.all(at.ids.map((id) => at.mesh.begin(id))))
    await at.mesh.clock.run(5000)
  }
  const names = ['a', 'b', 'c', 'd', 'e', 'f']
  await restartAll(8)
  for (const name of names) for (const kb of [100, 1500]) await call(name, 'say', text(kb))
  await restartAll(1)
  const runtime = at.runtimes.get(nameOf(0))!
  await at.mesh.await(
    Promise.all(names.map((name) => runtime.call('Room', name, 'replace', [text(100, 'y')]))),
  )
  expect(await code(call('a', 'say', 'more'))).toBe('STATE_FULL')
  await call('a', 'drop')
  await call('a', 'say', 'more')
})

test('a value that would fill the memory is refused before it is decoded or encoded', async () => {
  const { call } = await stage()
  const rows = Array.from({ length: 200_000 }, () => ({}))
  await expect(call('a', 'count', rows)).rejects.toMatchObject({ code: 'TOO_LARGE', executed: 'no' })
  await expect(call('a', 'repeated')).rejects.toMatchObject({ code: 'TOO_LARGE', executed: 'no' })
  expect(await code(call('a', 'count', Array(100_000).fill(text(1000))))).toBe('TOO_LARGE')
})

test('[state-has-a-bound]: large arguments of alarms and sends are growth, and small ones pass', async () => {
  const { call } = await stage()
  await call('a', 'say', text(1000))
  await call('a', 'remind', 'first', text(60))
  expect(await code(call('a', 'remind', 'second', text(60)))).toBe('STATE_FULL')
  expect(await code(call('a', 'forward', text(60)))).toBe('STATE_FULL')
  await call('a', 'remind', 'first', text(60, 'y'))
  await call('a', 'forward', 'full')
})

test('[waiting-load-is-asked]: the callers of a stuck load are refused, and the load goes, but not its alarm', async () => {
  const limits = { stateBytes: MIB, arrayBytes: 2 * MIB, actorBytes: MIB, idleMs: 1000 }
  const at = await meshOf(1, { types: [Room], limitsOf: () => limits, describe: () => ({ types: ['Room'] }) })
  const runtime = at.runtimes.get(nameOf(0))!
  const begin = (name: string, method: string, ...args: unknown[]) => runtime.call('Room', name, method, args)
  await at.mesh.await(begin('c', 'remind', 'later', 'rung'))
  for (const name of ['a', 'b', 'c', 'd']) {
    await at.mesh.await(begin(name, 'say', text(900)))
    await at.mesh.clock.run(2000)
  }
  held = Promise.withResolvers()
  const holding = [begin('a', 'hold'), begin('b', 'hold')]
  await at.mesh.clock.run(1000)
  const refusals = [begin('c', 'size'), begin('d', 'drop')].map((call) =>
    call.catch((error: unknown) => error),
  )
  for (const error of await at.mesh.await(Promise.all(refusals)))
    expect(error).toMatchObject({
      code: 'OVERLOADED',
      executed: 'unknown', // The actor's answers are not loaded [unchecked-may-have-run].
      message: expect.stringContaining('fewer large actors'),
    })
  await at.mesh.clock.run(2000)
  expect([...runtime.host.residents.awake.keys()].sort()).toEqual(['Room/a', 'Room/b'])
  const { sequence } = runtime.host.residents.inMemory('Room/c' as ActorKey)!.last!
  held.resolve()
  await at.mesh.await(Promise.all(holding))
  await at.mesh.clock.run(60_000)
  expect(runtime.host.residents.inMemory('Room/c' as ActorKey)?.last?.sequence).toBeGreaterThan(sequence)
  const sizes = await at.mesh.await(Promise.all([begin('c', 'size'), begin('d', 'size')]))
  expect(sizes).toEqual([2, 1])
})

test('[heavy-states-load-in-turn]: an actor whose weight is in its alarms counts as heavy', {
  tags: 'night',
}, async () => {
  const { call, warnings } = await stage()
  for (let n = 0; n < 20; n++) await call('a', 'remind', `${n}`, text(60))
  expect(warnings()).toMatchObject([{ code: 'STATE_FILLS' }])
})

test('[heavy-states-load-in-turn]: a large state loads although a module has stored a section beside it', async () => {
  const limits = { stateBytes: MIB, arrayBytes: 2 * MIB, idleMs: 1000 }
  const at = await meshOf(1, { types: [Room], limitsOf: () => limits, describe: () => ({ types: ['Room'] }) })
  const runtime = at.runtimes.get(nameOf(0))!
  const call = (method: string, ...args: unknown[]) => at.mesh.await(runtime.call('Room', 'a', method, args))
  await call('say', text(900))
  await call('review')
  await at.mesh.clock.run(5000)
  expect(runtime.host.residents.awake.size).toBe(0)
  await call('say', 'again')
  expect(await call('size')).toBe(2)
})
