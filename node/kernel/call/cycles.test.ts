import { describe, expect, test } from 'vitest'
import { actorKey, bootId, peerId } from '../../../mesh/ids.ts'
import { TestClock } from '../../../testnet/in-process/test-support/clocks.ts'
import { type KernelMesh, kernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import type { ActorRef } from '../../api/actor.ts'
import { Actor } from '../../api/actor.ts'
import type { ActorOptions } from '../../api/actor-options.ts'
import type { RefuseFrame } from '../messages/frames.ts'
import { Cycles } from './cycles.ts'
import { Waits } from './waits.ts'

/** Makes payments by calls, in every way in which an actor can wait for another. */
class Account extends Actor<{ cents: number; starts: number }> {
  static readonly options: ActorOptions = {
    methods: { look: { read: true }, lookThrough: { read: true }, mirror: { read: true } },
  }
  override state = { cents: 100, starts: 0 }
  protected override async onActivate(): Promise<void> {
    const { name } = this.context
    this.state.starts++
    if (name.startsWith('greets ')) await this.context.actor(Exclusive, name.slice('greets '.length)).look()
  }
  put(cents: number): number {
    this.state.cents += cents
    return this.state.cents
  }
  async give(cents: number, ...to: string[]): Promise<number> {
    this.state.cents -= cents * to.length
    await Promise.all(to.map((name) => this.#other(name).put(cents)))
    return this.state.cents
  }
  /** The last actor pays the first. */
  async pass(cents: number, ...way: string[]): Promise<number> {
    const [next, ...rest] = way
    this.state.cents -= cents
    if (next === undefined) return this.state.cents
    await (rest.length > 0 ? this.#other(next).pass(cents, ...rest) : this.#other(next).put(cents))
    return this.state.cents
  }
  async waitThenGive(ms: number, to: string): Promise<number> {
    await this.#other('clock').sleep(ms)
    return await this.give(1, to)
  }
  async sleep(ms: number): Promise<void> {
    for (let at = 0; at < ms; at++) await this.#other('nobody').look()
  }
  /** Continues with the first answer. */
  async either(ms: number, to: string): Promise<unknown> {
    return await Promise.race([this.#other(to).put(0), this.sleep(ms)])
  }
  look(): number {
    return this.state.cents
  }
  async lookThrough(other: string): Promise<number> {
    return await this.#other(other).mirror(this.context.name)
  }
  async mirror(other: string): Promise<number> {
    return await this.#other(other).look()
  }
  async askBack(other: string): Promise<number> {
    this.state.cents -= 1
    return await this.#other(other).mirror(this.context.name)
  }
  async endless(other: string): Promise<number> {
    return await this.#other(other).endless(this.context.name)
  }
  #other(name: string): ActorRef<Account> {
    return this.context.actor(Account, name)
  }
}
class Reader extends Account {
  static override readonly options: ActorOptions = { methods: { endless: { read: true } } }
  override async endless(other: string): Promise<number> {
    return await this.context.actor(Reader, other).endless(this.context.name)
  }
}
/** Keeps its state in a field, so that its reads wait for its writes. */
class Exclusive extends Actor<{ cents: number }> {
  static readonly options: ActorOptions = { methods: { look: { read: true } } }
  #cents = 100
  getState(): { cents: number } {
    return { cents: this.#cents }
  }
  loadState({ cents }: { cents: number }): void {
    this.#cents = cents
  }
  async give(cents: number, to: string): Promise<number> {
    this.#cents -= cents
    await this.context.actor(Account, to).put(cents)
    return this.#cents
  }
  look(): number {
    return this.#cents
  }
}

type Pair = [ActorRef<Account>, ActorRef<Account>]

async function peers(seed = 1): Promise<KernelMesh> {
  const mesh = kernelMesh(seed)
  for (const name of 'abc') await mesh.add(name, [Account, Reader, Exclusive])
  return mesh
}
const outcomes = (mesh: KernelMesh, ...calls: Promise<unknown>[]): Promise<PromiseSettledResult<unknown>[]> =>
  mesh.await(Promise.allSettled(calls))
const refused = (all: readonly PromiseSettledResult<unknown>[]): readonly unknown[] =>
  all.flatMap((one) => (one.status === 'rejected' ? [one.reason] : []))
async function total(mesh: KernelMesh, ...names: string[]): Promise<number> {
  let sum = 0
  for (const name of names) sum += await mesh.await(mesh.node('a').runtime.ref(Account, name).look())
  return sum
}

describe.each([1, 2, 3, 4, 5])('seed %i', (seed) => {
  test('two actors call each other at once: one call is refused, and the other answered', async () => {
    const mesh = await peers(seed)
    const [ada, bob] = ['ada', 'bob'].map((name) => mesh.node('b').runtime.ref(Account, name)) as Pair
    await outcomes(mesh, ada.look(), bob.look())
    const began = mesh.clock.now
    const errors = refused(await outcomes(mesh, ada.give(10, 'bob'), bob.give(10, 'ada')))
    expect(errors).toHaveLength(1)
    expect(errors[0]).toMatchObject({ name: 'MeshError', code: 'REENTRANT_CALL' })
    expect(errors[0]).toMatchObject({
      executed: 'no',
      message: expect.stringMatching(/Account\/(\w+) → Account\/\w+ → Account\/\1:/),
    })
    expect(mesh.clock.now - began).toBeLessThan(1000)
    expect(await total(mesh, 'ada', 'bob')).toBe(200)
  })

  test('a ring, a group in which each waits for two others, and callers that wait behind them', async () => {
    const mesh = await peers(seed)
    const names = ['n0', 'n1', 'n2', 'n3']
    const refs = names.map((name) => mesh.node('a').runtime.ref(Account, name))
    await outcomes(mesh, ...refs.map((ref) => ref.look()))
    const began = mesh.clock.now
    const ring = refs.map((ref, at) => ref.give(1, names[(at + 1) % 4]!))
    const behind = refs.map((ref) => ref.put(0))
    expect(refused(await outcomes(mesh, ...ring)).length).toBeLessThan(2)
    expect(refused(await outcomes(mesh, ...behind))).toEqual([])
    const crowd = refs.map((ref, at) => ref.give(1, names[(at + 1) % 4]!, names[(at + 2) % 4]!))
    for (const error of refused(await outcomes(mesh, ...crowd)))
      expect(error).toMatchObject({ name: 'MeshError', code: 'REENTRANT_CALL' })
    expect(mesh.clock.now - began).toBeLessThan(5000)
  })
})

test('an onActivate that calls its own caller: the caller gets the error, and the actor starts', async () => {
  const mesh = await peers()
  const { runtime } = mesh.node('a')
  const began = mesh.clock.now
  const [error] = refused(await outcomes(mesh, runtime.ref(Exclusive, 'ada').give(10, 'greets ada')))
  expect(error).toMatchObject({ name: 'MeshError', code: 'REENTRANT_CALL' })
  expect(mesh.clock.now - began).toBeLessThan(1000)
  expect(await mesh.await(runtime.ref(Account, 'greets ada').put(0))).toBe(100)
  expect(await mesh.await(runtime.ref(Exclusive, 'ada').give(10, 'greets ada'))).toBe(90)
})

test('calls that can be answered are: a read-only call back, and a write from an actor that only reads', async () => {
  const mesh = await peers()
  const ada = mesh.node('c').runtime.ref(Account, 'ada')
  expect(await mesh.await(ada.askBack('bob'))).toBe(100)
  expect(await mesh.await(ada.lookThrough('bob'))).toBe(99)
})

test('[no-false-deadlock] a run that can still continue is in no cycle, however long it takes', async () => {
  const mesh = await peers()
  const [ada, bob] = ['ada', 'bob'].map((name) => mesh.node('a').runtime.ref(Account, name)) as Pair
  await outcomes(mesh, ada.look(), bob.look())
  const began = mesh.clock.now
  expect(refused(await outcomes(mesh, ada.either(200, 'bob'), bob.give(10, 'ada')))).toEqual([])
  expect(mesh.clock.now - began).toBeGreaterThan(300)
})

/** Number of refused calls if two actors wait for each other, and one makes this many more calls between the two walks. It may also wait for a third, which is at work. */
function refusedAfter(changes: number, waitsForBusy = false): number {
  const clock = new TestClock()
  const boot = bootId(peerId('a'), 'boot')
  const run = (name: string): Waits => new Waits(actorKey('Account', name), name, 1, clock, () => {})
  const runs = { ada: run('ada'), bob: run('bob'), cem: run('cem') }
  const call = (from: Waits, to: Waits): void => {
    const awaited = {
      actor: to.actor,
      at: boot,
      id: { caller: boot, n: 1, path: '' },
      token: `to ${to.actor}`,
    }
    from.add({ to: to.actor, awaited }, false)
  }
  call(runs.ada, runs.bob)
  call(runs.bob, runs.ada)
  if (waitsForBusy) call(runs.ada, runs.cem)
  let looks = 0
  const refusals: RefuseFrame[] = []
  const cycles = new Cycles({
    boot: () => boot,
    holder: ({ actor }) => {
      if (++looks === 3) for (let made = 0; made < changes; made++) call(runs.ada, runs.bob)
      return {
        waits: Object.values(runs).find((each) => each.actor === actor),
        isQueued: true,
        isStart: false,
        isTransaction: false,
      }
    },
    refuse: (frame) => refusals.push(frame),
    send: () => {},
  })
  cycles.look(runs.ada)
  return refusals.length
}

test('[no-false-deadlock] a run that also waits for one at work is in no cycle', () => {
  expect([refusedAfter(0), refusedAfter(0, true)]).toEqual([1, 0])
})

test('[confirm-cycle-twice] a cycle that changed since the first walk does not count', () => {
  expect([refusedAfter(0), refusedAfter(1)]).toEqual([1, 0])
})

test('reads that call themselves without end are refused after some rounds', async () => {
  const mesh = await peers()
  const [error] = refused(await outcomes(mesh, mesh.node('c').runtime.ref(Reader, 'one').endless('one')))
  expect(error).toMatchObject({ name: 'MeshError', code: 'REENTRANT_CALL' })
})

test('a long wait is not a cycle, whether for a busy actor or for one that can still continue', async () => {
  const mesh = await peers()
  const { runtime } = mesh.node('a')
  const calls = [
    runtime.ref(Account, 'ada').waitThenGive(200, 'bob'),
    runtime.ref(Account, 'cem').give(1, 'ada'),
    runtime.ref(Account, 'dot').give(1, 'cem'),
  ]
  const began = mesh.clock.now
  expect(refused(await outcomes(mesh, ...calls))).toEqual([])
  expect(mesh.clock.now - began).toBeGreaterThan(500)
})
